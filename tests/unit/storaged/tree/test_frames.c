/* When the memory of frames returns to the system. The test controls the time, and counts slabs. */
#include "tests/unit/storaged/fixture.h"

#include "storaged/store/checkpointer.h"
#include "storaged/store/private.h"
#include "storaged/tree/pager_private.h"

#include <sys/mman.h>

enum { PERIOD_CHECKPOINTS = CHECKPOINT_MEMORY_KEEP_MS / CHECKPOINT_WAIT_MS };

static struct loop *loop;
static struct worker *worker;
static struct store *store;
static struct checkpointer *checkpointer;
static uint64_t now_ms;
static unsigned returned_slabs;

uint64_t read_time(void) __asm__("__wrap_clock_monotonic_ms");
uint64_t read_time(void)
{
    return now_ms;
}

int real_munmap(void *at, size_t bytes) __asm__("__real_munmap");
int count_munmap(void *at, size_t bytes) __asm__("__wrap_munmap");
int count_munmap(void *at, size_t bytes)
{
    returned_slabs += bytes > (1u << 20) - PAGE_BYTES && bytes < 1u << 20;
    return real_munmap(at, bytes);
}

static void use_memory(struct pager *pager, unsigned mib)
{
    struct frame_list list = {0};
    while (list.count < (mib << 20) / PAGE_BYTES)
        frames_add(&list, frame_new(pager, 0, 1));
    while (list.count)
        frame_release(pager, list.frames[--list.count]);
    free(list.frames);
}

/* Needs 4 MiB for each checkpoint. Returns how many slabs were returned. */
static unsigned keep_writing(void)
{
    returned_slabs = 0;
    for (unsigned i = 0; i <= 2 * PERIOD_CHECKPOINTS; i++) {
        use_memory(store->pager, 4);
        (void)put(store, "beat", 4, &i, sizeof(i));
        checkpointer_check(checkpointer);
        now_ms += CHECKPOINT_WAIT_MS;
        for (unsigned turn = 0; turn < 100; turn++, now_ms++) {
            loop_turn(loop, 0);
            worker_drain(worker);
        }
        ck_assert_uint_eq(store_durable_index(store), store_applied_index(store));
    }
    return returned_slabs;
}

START_TEST(test_frames_of_a_peak_return_and_those_of_a_steady_load_stay)
{
    enter_folder();
    store = open_store();
    ck_assert_int_eq(loop_new(&loop), 0);
    ck_assert_int_eq(worker_new(&worker, loop), 0);
    checkpointer = checkpointer_new(
        &(struct checkpointer_options){.loop = loop, .worker = worker, .store = store});
    use_memory(store->pager, 24);
    ck_assert_uint_eq(keep_writing(), 20);
    ck_assert_uint_eq(keep_writing(), 0);
    use_memory(pager_memory(store->pager), 10);
    ck_assert_uint_ge(keep_writing(), 10);
    ck_assert_int_eq(checkpointer_finish(checkpointer), 0);
    worker_free(worker);
    store_close(store);
    loop_free(loop);
    leave_folder();
}
END_TEST

UNIT_MAIN("frames", test_frames_of_a_peak_return_and_those_of_a_steady_load_stay)
