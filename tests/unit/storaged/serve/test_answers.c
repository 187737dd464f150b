/* storaged sends the results of APPLY_AND_ANSWER to the front ends that wait for them. */
#include "tests/unit/unit.h"

#include "proto/commands/command.h"
#include "proto/raft/propose.h"
#include "tests/unit/injected_clock.h"
#include "tests/unit/storaged/harness.h"

enum { FRONTS = 2 };

/* What a front end has received. */
struct front {
    struct bus_client *client;
    unsigned answers;
    uint64_t correlation;
    struct buffer result;
};

static struct harness harness;
static struct front fronts[FRONTS];

static void on_answer(void *context, uint16_t type, struct wire_reader *body)
{
    struct front *front = context;
    struct call_result call;
    ck_assert_uint_eq(type, PROTO_CALL_RESULT);
    ck_assert_int_eq(call_result_decode(body, &call), 0);
    front->answers++;
    front->correlation = call.correlation;
    front->result.length = 0;
    buffer_append(&front->result, call.result, call.result_bytes);
}

/* The front ends have the boot epochs 20 and 21. */
static void open_fronts(void)
{
    enter_folder();
    harness_open(&harness);
    for (unsigned i = 0; i < FRONTS; i++) {
        fronts[i] = (struct front){.answers = 0};
        fronts[i].client =
            harness_dial_as(&harness, PROTO_ROLE_HTTPD, 20 + i, on_answer, &fronts[i]);
    }
}

static void close_fronts(void)
{
    for (unsigned i = 0; i < FRONTS; i++) {
        bus_client_free(fronts[i].client);
        buffer_free(&fronts[i].result);
    }
    harness_close(&harness);
    check_clean();
    leave_folder();
}

static void add_put(struct buffer *message, char key)
{
    struct buffer bytes = {0};
    command_encode(
        &bytes,
        &(struct command){.operation = COMMAND_PUT, .key = (const uint8_t *)&key, .key_bytes = 1});
    apply_and_answer_add(message, &(struct apply_entry){.term = 1,
                                                        .kind = ENTRY_COMMAND,
                                                        .data = bytes.bytes,
                                                        .data_bytes = bytes.length});
    buffer_free(&bytes);
}

/* Applies `puts` entries after one with the time. The indexes of the calls begin with 1 for that one.
 * Returns the answered index in the same way. */
static uint64_t apply_and_answer(const struct waiting_call *calls, unsigned calls_count,
                                 unsigned puts)
{
    static const uint8_t time[8];
    uint64_t before = store_applied_index(harness.storaged.store);
    struct applied_and_answered_head head;
    struct message_list results;
    struct buffer list = {0}, body = {0};
    struct answer reply;
    waiting_calls_begin(&list);
    for (unsigned i = 0; i < calls_count; i++) {
        struct waiting_call call = calls[i];
        call.first_index += before;
        waiting_calls_add(&list, &call);
    }
    apply_and_answer_begin(&body,
                           &(struct apply_and_answer_head){before + 1, list.bytes, list.length});
    apply_and_answer_add(&body, &(struct apply_entry){1, ENTRY_CLOCK, time, sizeof(time)});
    for (unsigned i = 0; i < puts; i++)
        add_put(&body, (char)('a' + i));
    clock_stop_after_ms(0); /* after LIMIT_APPLY_MS_SOFT, storaged leaves the other entries */
    harness_request(&harness, PROTO_APPLY_AND_ANSWER, &body, &reply);
    clock_resume();
    struct wire_reader reader = answer_body(&reply, PROTO_APPLIED_AND_ANSWERED);
    ck_assert_int_eq(applied_and_answered_decode(&reader, &head, &results), 0);
    ck_assert_uint_eq(head.applied.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(head.applied.applied_index, before + 1 + puts);
    ck_assert_uint_eq(results.left, 1 + puts);
    answer_free(&reply);
    buffer_free(&list);
    return head.answered_index ? head.answered_index - before : 0;
}

static void check_results(const struct front *front, uint64_t first_index, unsigned count)
{
    struct wire_reader body = wire_reader_of(front->result.bytes, front->result.length);
    struct result_head head;
    struct message_list list;
    struct result_record record;
    struct command_result result;
    ck_assert_int_eq(result_decode(&body, &head, &list), 0);
    ck_assert_uint_eq(list.left, count);
    while (result_next(&list, &record)) {
        ck_assert_uint_eq(record.status, PROTO_STATUS_OK);
        ck_assert_uint_eq(record.index, first_index);
        ck_assert_int_eq(command_result_decode(record.result, record.result_bytes, &result), 0);
        ck_assert_uint_eq(result.revision, first_index++);
    }
}

START_TEST(test_answers_reach_the_front_ends_that_wait_for_them)
{
    static const struct waiting_call calls[] = {{20, 7, 2, 2}, {21, 9, 5, 1}};
    open_fronts();
    uint64_t before = store_applied_index(harness.storaged.store);
    ck_assert_uint_eq(apply_and_answer(calls, 2, 5), 5); /* nobody waits for the entries 4 and 6 */
    HARNESS_UNTIL(&harness, fronts[0].answers && fronts[1].answers);
    ck_assert_uint_eq(fronts[0].correlation, 7);
    ck_assert_uint_eq(fronts[1].correlation, 9);
    check_results(&fronts[0], before + 2, 2);
    check_results(&fronts[1], before + 5, 1);
    close_fronts();
}
END_TEST

/* raftd sends the results of this call and all later ones. */
START_TEST(test_answers_stop_at_a_call_that_cannot_be_answered)
{
    static const struct waiting_call lost[] = {{20, 7, 2, 1}, {22, 8, 3, 1}, {21, 9, 4, 1}};
    static const struct waiting_call partial[] = {{21, 9, 2, 1}, {20, 7, 3, 2}};
    static const struct waiting_call overlapping[] = {{20, 7, 2, 2}, {21, 9, 3, 1}};
    open_fronts();
    ck_assert_uint_eq(apply_and_answer(lost, 3, 3), 2);
    HARNESS_UNTIL(&harness, fronts[0].answers == 1);
    ck_assert_uint_eq(apply_and_answer(partial, 2, 2), 2);
    HARNESS_UNTIL(&harness, fronts[1].answers == 1);
    ck_assert_uint_eq(apply_and_answer(overlapping, 2, 2), 3);
    HARNESS_UNTIL(&harness, fronts[0].answers == 2);
    ck_assert_uint_eq(fronts[1].answers, 1);
    close_fronts();
}
END_TEST

/* A front end that is busy does not read its socket, and a crash of storaged would lose the result. */
START_TEST(test_answers_behind_a_full_socket_are_left_to_raftd)
{
    static const struct waiting_call calls[] = {{21, 9, 2, 1}, {20, 7, 3, 1}};
    struct buffer large = {0};
    open_fronts();
    call_result_encode(&large, &(struct call_result){.correlation = 1});
    memset(buffer_reserve(&large, 1 << 20), 0, 1 << 20);
    large.length += 1 << 20;
    for (unsigned i = 0; i < 64; i++)
        ck_assert(bus_server_cast(harness.storaged.server, 20, PROTO_CALL_RESULT,
                                  &(struct buffer){.bytes = large.bytes, .length = large.length}));
    ck_assert_uint_eq(apply_and_answer(calls, 2, 2), 2);
    HARNESS_UNTIL(&harness, fronts[0].correlation == 7);
    ck_assert_uint_eq(apply_and_answer(calls, 2, 2), 3);
    buffer_free(&large);
    close_fronts();
}
END_TEST

UNIT_MAIN("answers", test_answers_reach_the_front_ends_that_wait_for_them,
          test_answers_behind_a_full_socket_are_left_to_raftd,
          test_answers_stop_at_a_call_that_cannot_be_answered)
