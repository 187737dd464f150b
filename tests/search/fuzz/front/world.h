/* Time and chance of a run, which depend only on its seed, and what it has reached. */
#pragma once

#include "common/buffer.h"
#include "common/clock.h"
#include "tests/support/lib/chance.h"

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define REQUIRE(condition, ...) ((condition) ? (void)0 : world_fail(__VA_ARGS__))

/* Each must happen in some run. */
enum goal {
    GOAL_CORRECT,
    GOAL_WATCHED,
    GOAL_REFUSED,
    GOAL_RESTART,
    GOAL_BODIES,
    GOAL_MEMORY_WAIT,
    GOAL_MEMORY_ABORT,
    GOAL_VIEWS,
    GOAL_VIEW_ABORT,
    GOAL_SEND_TIME,
    GOALS_OF_HTTP1,
    GOAL_STREAMS = GOALS_OF_HTTP1,
    GOAL_CONNECTION_VIEWS,
    GOAL_DEADLINE,
    GOALS_COUNT,
};

struct world {
    struct chance chance;
    uint64_t now_us;
    uint64_t moves;        /* grows whenever bytes or messages move */
    uint64_t fault_end_ms; /* requests that began earlier may fail because of the backend */
    bool is_ending;        /* no further requests, changes or faults */
    uint64_t *reached;     /* for each goal; shared by all runs */
};
extern struct world world;

unsigned world_below(size_t count);
bool world_one_in(unsigned count);
void world_fail(const char *format, ...) __attribute__((noreturn, format(printf, 1, 2)));
/* The first occurrence of the text, or NULL. */
const char *find_text(const struct buffer *buffer, const char *text);
void drop_front(struct buffer *buffer, size_t length);
