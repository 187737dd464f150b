#include "common/process/replaced.h"

#include "common/process/inherit.h"
#include "common/process/sandbox.h"

#include <assert.h>
#include <stddef.h>

static struct {
    struct loop *loop;
    struct loop_timer timer;
    const char *files[REPLACED_FILES_MAX];
    unsigned count;
} watched;

static void check(void *context)
{
    bool is_hidden = false;
    for (unsigned i = 0; i < watched.count; i++)
        is_hidden = is_hidden || sandbox_hides(watched.files[i]);
    if (is_hidden)
        inherit_notify(INHERIT_REPLACED);
    loop_timer_set(watched.loop, &watched.timer,
                   loop_now_ms(watched.loop) + (is_hidden ? REPLACED_REPEAT_MS : REPLACED_CHECK_MS),
                   check, context);
}

/* If a file is hidden from the start, for example by AppArmor, a restart does not help. */
void replaced_watch(struct loop *loop, const char *const *files)
{
    watched.loop = loop;
    for (; *files; files++) {
        assert(watched.count < REPLACED_FILES_MAX);
        if ((*files)[0] && !sandbox_hides(*files))
            watched.files[watched.count++] = *files;
    }
    if (watched.count)
        check(NULL);
}
