#include "tests/unit/unit.h"

#include "deploy/launch/service.h"

#include <stdio.h>
#include <string.h>

/* The complete table as text, with a row for each state and a column for each event. "-" means that
 * nothing happens. */
static const char *const events[EVENT_COUNT] = {
    [EVENT_START] = "start",    [EVENT_STOP] = "stop",     [EVENT_RESTART] = "again",
    [EVENT_READY] = "notified", [EVENT_ALIVE] = "alive",   [EVENT_ENDING] = "leaving",
    [EVENT_SILENT] = "silent",  [EVENT_EXITED] = "exited", [EVENT_EXITED_FATAL] = "fatal",
    [EVENT_TIMEOUT] = "time",
};

static const char *const actions[] = {
    [ACTION_NONE] = "",
    [ACTION_SPAWN] = "spawn",
    [ACTION_NOTE_READY] = "welcome",
    [ACTION_TERMINATE] = "term",
    [ACTION_KILL] = "kill",
    [ACTION_DELAY] = "delay",
    [ACTION_WARN] = "warn",
    [ACTION_NOTE_EXIT] = "settle",
    [ACTION_WATCH] = "watch",
    [ACTION_COUNT_SILENCE] = "doubt",
    [ACTION_AWAIT_EXIT] = "await",
    [ACTION_KILL_HUNG] = "kill-hung",
};

static const struct {
    const char *state, *cells;
} expected[STATE_COUNT] = {
    {"stopped", "start=starting/spawn again=starting/spawn"},
    {"starting", "stop=stopping/term again=restarting/term notified=ready/welcome "
                 "exited=backoff/delay fatal=failed/settle time=starting/warn"},
    {"ready", "stop=stopping/term again=restarting/term alive=ready/watch leaving=ending/await "
              "silent=ending/kill-hung exited=backoff/delay fatal=failed/settle time=ready/doubt"},
    {"stopping", "start=restarting again=restarting exited=stopped/settle fatal=stopped/settle "
                 "time=stopping/kill"},
    {"restarting", "stop=stopping exited=starting/spawn fatal=starting/spawn time=restarting/kill"},
    {"ending", "start=restarting stop=stopping again=restarting exited=backoff/delay "
               "fatal=failed/settle time=ending/kill"},
    {"backoff",
     "start=starting/spawn stop=stopped/settle again=starting/spawn time=starting/spawn"},
    {"failed", "start=starting/spawn stop=stopped/settle again=starting/spawn"},
};

static void write_row(enum state state, char *row, size_t row_bytes)
{
    row[0] = '\0';
    for (unsigned event = 0; event < EVENT_COUNT; event++) {
        struct transition cell = state_transition(state, (enum event)event);
        if (cell.next == state && cell.action == ACTION_NONE)
            continue;
        size_t length = strlen(row);
        snprintf(row + length, row_bytes - length, "%s%s=%s%s%s", length ? " " : "", events[event],
                 state_name(cell.next), cell.action ? "/" : "", actions[cell.action]);
    }
}

START_TEST(test_state_table_is_as_expected)
{
    char row[512];
    for (unsigned state = 0; state < STATE_COUNT; state++) {
        write_row((enum state)state, row, sizeof(row));
        ck_assert_str_eq(state_name((enum state)state), expected[state].state);
        ck_assert_str_eq(row, expected[state].cells);
    }
}
END_TEST

static int has_process(enum state state)
{
    return state == STATE_STARTING || state == STATE_READY || state == STATE_STOPPING ||
           state == STATE_RESTARTING || state == STATE_ENDING;
}

/* Processes must appear only through SPAWN and disappear only through an exit. Otherwise a process
 * could be lost or started twice. */
START_TEST(test_state_has_a_process_from_spawn_to_exit)
{
    for (unsigned state = 0; state < STATE_COUNT; state++)
        for (unsigned event = 0; event < EVENT_COUNT; event++) {
            struct transition cell = state_transition((enum state)state, (enum event)event);
            int exits = event == EVENT_EXITED || event == EVENT_EXITED_FATAL;
            int before = has_process((enum state)state) && !exits;
            int after = has_process(cell.next);
            ck_assert_msg(!before || cell.action != ACTION_SPAWN, "%s: %s starts a second process",
                          state_name((enum state)state), events[event]);
            ck_assert_msg(after == (before || cell.action == ACTION_SPAWN), "%s: %s loses count",
                          state_name((enum state)state), events[event]);
        }
}
END_TEST

START_TEST(test_state_stop_then_exit_ends_stopped_from_anywhere)
{
    for (unsigned state = 0; state < STATE_COUNT; state++) {
        enum state after = state_transition((enum state)state, EVENT_STOP).next;
        after = state_transition(after, EVENT_EXITED).next;
        ck_assert_int_eq(after, STATE_STOPPED);
    }
}
END_TEST

UNIT_MAIN("launch/state", test_state_table_is_as_expected,
          test_state_has_a_process_from_spawn_to_exit,
          test_state_stop_then_exit_ends_stopped_from_anywhere)
