/* Watchers of a front end that needs lineage: any range of keys, and the lineage of records. The
 * tests of GET /watch cover the rest. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "httpd/backend/reads/changes.h"
#include "tests/unit/injected_clock.h"

#include <stdio.h>
#include <string.h>

#define QUIET_MS 1500u

static struct fixture fixture;
static struct bus_route asked; /* the last WATCH */
static struct watch question;
static char question_key[LIMIT_KEY_BYTES_CAP + 1], question_end[LIMIT_KEY_BYTES_CAP + 2];
static unsigned questions;
static uint64_t last_applied;
static bool with_replaced; /* of the next watcher */

static void copy_text(char *into, const uint8_t *bytes, size_t length)
{
    memcpy(into, bytes, length);
    into[length] = '\0';
}

static void on_storaged(struct fixture *which, struct bus_request *request)
{
    (void)which;
    if (request->type != PROTO_WATCH)
        return;
    ck_assert_int_eq(watch_decode(&request->body, &question), 0);
    ck_assert(question.with_lineage);
    copy_text(question_key, question.key, question.key_bytes);
    copy_text(question_end, question.end, question.end_bytes);
    asked = request->route;
    questions++;
}

static void expect_question(uint8_t filter, const char *key, const char *end)
{
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!questions && clock_monotonic_ms() < until_ms)
        fixture_turn(&fixture, 1);
    ck_assert_uint_eq(questions, 1);
    ck_assert_uint_eq(question.filter, filter);
    ck_assert_str_eq(question_key, key);
    ck_assert_str_eq(question_end, end);
    questions = 0;
}

/* Each key was changed once, by the entry after the one before. There are further changes until
 * `applied`; 0: none. */
static void answer_part(uint64_t first, const char *const *keys, uint64_t applied)
{
    struct buffer reply = {0};
    watch_ok_begin(&reply, NULL);
    for (; *keys; keys++, first++)
        watch_ok_add(&reply, &(struct watch_change){.index = first,
                                                    .kind = WATCH_PUT,
                                                    .key = (const uint8_t *)*keys,
                                                    .key_bytes = strlen(*keys),
                                                    .lineage = {first, 1, 1024}});
    applied = applied ? applied : first - 1;
    last_applied = applied > last_applied ? applied : last_applied;
    watch_ok_finish(&reply,
                    &(struct watch_head){.oldest = 1, .applied = last_applied, .next = first});
    bus_reply(&asked, PROTO_WATCH_OK, &reply);
    buffer_free(&reply);
}

static void answer(uint64_t first, const char *const *keys)
{
    answer_part(first, keys, 0);
}

/* ---- watchers ---- */

static void on_news(void *context)
{
    (void)watcher_peek(context, &(struct feed_event){0});
}

static void start(struct watcher *watcher)
{
    watcher->context = watcher;
    watcher->watch.with_replaced = with_replaced;
    watcher_begin(fixture.front.feed, watcher);
    feed_on_applied(fixture.front.feed, last_applied, changes_epoch(&fixture.front));
}

static void begin(struct watcher *watcher, uint64_t from, const char *key, const char *end)
{
    *watcher = (struct watcher){.watch = {.from = from,
                                          .filter = WATCH_RANGE,
                                          .key = (const uint8_t *)key,
                                          .key_bytes = strlen(key),
                                          .end = (const uint8_t *)end,
                                          .end_bytes = strlen(end)},
                                .on_news = on_news};
    start(watcher);
}

static void begin_key(struct watcher *watcher, uint64_t from, const char *key)
{
    *watcher = (struct watcher){.watch = {.from = from,
                                          .filter = WATCH_KEY,
                                          .key = (const uint8_t *)key,
                                          .key_bytes = strlen(key)},
                                .on_news = on_news};
    start(watcher);
}

static void expect_change(struct watcher *watcher, uint64_t revision, const char *key)
{
    struct feed_event event;
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (watcher->state != WATCHER_TOLD && clock_monotonic_ms() < until_ms)
        fixture_turn(&fixture, 1);
    ck_assert(watcher_peek(watcher, &event));
    struct watch_change change = event.change;
    watcher_take(watcher, &event);
    ck_assert_uint_eq(change.index, revision);
    ck_assert_uint_eq(change.key_bytes, strlen(key));
    ck_assert_mem_eq(change.key, key, change.key_bytes);
    ck_assert_uint_eq(change.lineage.created, revision);
    ck_assert_uint_eq(change.lineage.lease, 1024);
}

static void expect_no_more(struct watcher *watcher)
{
    struct feed_event event;
    ck_assert(!watcher_peek(watcher, &event));
}

static void open_fixture(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = on_storaged;
    fixture.front.needs_lineage = true;
    last_applied = 5;
    with_replaced = false;
    questions = 0;
}

/* ---- the tests ---- */

/* All keys from "a/" to "a0" begin with "a/". */
START_TEST(test_changes_of_all_ranges_come_with_one_question)
{
    struct watcher all, some;
    open_fixture();
    begin(&all, 6, "a/", "a0");
    with_replaced = true;
    begin(&some, 6, "a/k", "a/m");
    expect_question(WATCH_PREFIX, "a/", "");
    ck_assert(question.with_replaced);
    answer(6, (const char *const[]){"a/a", "a/k", "a/lll", "a/m", NULL});
    expect_change(&all, 6, "a/a");
    expect_change(&all, 7, "a/k");
    expect_change(&all, 8, "a/lll");
    expect_change(&all, 9, "a/m");
    expect_no_more(&all);
    expect_change(&some, 7, "a/k");
    expect_change(&some, 8, "a/lll");
    expect_no_more(&some);
    watcher_end(&all);
    watcher_end(&some);
    fixture_close(&fixture);
}
END_TEST

/* Other keys are then not read for it. */
START_TEST(test_changes_that_a_watcher_has_missed_are_asked_for_its_range)
{
    struct watcher live, late;
    open_fixture();
    begin(&live, 6, "b", "");
    expect_question(WATCH_PREFIX, "", "");
    answer(6, (const char *const[]){"b", NULL});
    expect_change(&live, 6, "b");
    expect_no_more(&live);
    expect_question(WATCH_PREFIX, "", "");
    begin(&late, 2, "a", "c");
    expect_question(WATCH_RANGE, "a", "c");
    answer(2, (const char *const[]){"a", "b", NULL});
    expect_change(&late, 2, "a");
    expect_change(&late, 3, "b");
    watcher_end(&live);
    watcher_end(&late);
    fixture_close(&fixture);
}
END_TEST

/* After changes for thousands of clients there is a pause, but not because the last ones were long ago. */
START_TEST(test_changes_after_a_quiet_time_are_asked_for_at_once)
{
    struct watcher live, late;
    open_fixture();
    begin(&live, 6, "b", "");
    expect_question(WATCH_PREFIX, "", "");
    answer(6, (const char *const[]){"b", NULL});
    expect_change(&live, 6, "b");
    expect_no_more(&live);
    expect_question(WATCH_PREFIX, "", "");
    struct bus_route shared = asked;
    fixture_turn(&fixture, QUIET_MS);
    begin(&late, 2, "a", "c");
    expect_question(WATCH_RANGE, "a", "c");
    answer(2, (const char *const[]){"a", "b", "c", "c", "c", NULL});
    expect_change(&late, 2, "a");
    asked = shared;
    clock_stop_after_ms(QUIET_MS * 3 / 4);
    answer(7, (const char *const[]){"b", NULL});
    expect_change(&live, 7, "b");
    expect_no_more(&live);
    expect_question(WATCH_PREFIX, "", "");
    clock_resume();
    watcher_end(&live);
    watcher_end(&late);
    fixture_close(&fixture);
}
END_TEST

/* Two questions wait for the changes after 20 when the first watcher asks for those after 6. */
START_TEST(test_changes_between_two_parts_are_not_left_out)
{
    struct watcher slow, second, third;
    open_fixture();
    last_applied = 20;
    begin(&slow, 6, "ka", "kb");
    expect_question(WATCH_RANGE, "ka", "kb");
    answer_part(6, (const char *const[]){"ka", NULL}, 20);
    expect_change(&slow, 6, "ka");
    begin(&second, 21, "kb", "kc");
    expect_question(WATCH_PREFIX, "k", "");
    begin(&third, 21, "c", "d");
    expect_question(WATCH_PREFIX, "", "");
    clock_stop_after_ms(HTTPD_WATCH_BEAT_MS / 2);
    expect_no_more(&slow);
    expect_question(WATCH_RANGE, "ka", "kb");
    clock_resume();
    ck_assert_uint_eq(question.from, 7);
    answer(7, (const char *const[]){"ka", NULL});
    expect_change(&slow, 7, "ka");
    watcher_end(&slow);
    watcher_end(&second);
    watcher_end(&third);
    fixture_close(&fixture);
}
END_TEST

/* The others go on from the next revision, too. */
START_TEST(test_changes_reach_only_the_watchers_of_the_key)
{
    enum { WATCHERS = 200 };
    static struct watcher watchers[WATCHERS], twin, gone;
    static char keys[WATCHERS][8];
    open_fixture();
    for (unsigned i = 0; i < WATCHERS; i++) {
        snprintf(keys[i], sizeof(keys[i]), "k/%u", i);
        begin_key(&watchers[i], 6, keys[i]);
    }
    begin_key(&twin, 6, "k/7");
    begin_key(&gone, 6, "k/7");
    expect_question(WATCH_PREFIX, "k/", "");
    /* Only some start in each loop iteration. One that the tail has passed by then reads alone. */
    while (feed_has_news(fixture.front.feed))
        fixture_turn(&fixture, 1);
    watcher_end(&gone);
    answer(6, (const char *const[]){"k/7", "k/x", "k/8", "k/7", NULL});
    expect_change(&watchers[7], 6, "k/7");
    expect_change(&watchers[7], 9, "k/7");
    expect_no_more(&watchers[7]);
    expect_change(&twin, 6, "k/7");
    expect_change(&watchers[8], 8, "k/8");
    ck_assert(watchers[9].state == WATCHER_IDLE_BY_KEY);
    ck_assert_uint_eq(watcher_progress(&watchers[9]), 9);
    expect_question(WATCH_PREFIX, "k/", "");
    ck_assert_uint_eq(question.from, 10);
    answer(10, (const char *const[]){"k/9", NULL});
    expect_change(&watchers[9], 10, "k/9");
    for (unsigned i = 0; i < WATCHERS; i++)
        watcher_end(&watchers[i]);
    watcher_end(&twin);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("changes", test_changes_between_two_parts_are_not_left_out,
          test_changes_reach_only_the_watchers_of_the_key,
          test_changes_of_all_ranges_come_with_one_question,
          test_changes_that_a_watcher_has_missed_are_asked_for_its_range,
          test_changes_after_a_quiet_time_are_asked_for_at_once)
