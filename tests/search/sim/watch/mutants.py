#!/usr/bin/env python3
"""Builds the simulator of watches with deliberate bugs, one at a time. It must find each.

usage: mutants.py SOURCE_ROOT WORK_DIR LIBRARY...

Prints how many seeds each bug took. Exits with 1 if one is not found, if its text does not exist any more, or if the
unchanged sources ("nothing") do not survive the same seeds.
"""

import concurrent.futures
import os
import shutil
import sys

from search.sim.mutants import apply_bug, compile_all, first_violation, link

SEEDS = 5000  # as in CI

# For each file of httpd/: the bug, a text, and what replaces it. The rules are those of httpd/feed/README.md.
MUTANTS = {
    "feed/feed.c": [
        ("rule 1: the cache is used for other keys", "filter_includes(&chunk->asked, watch) &&", ""),
        ("rule 1: the cache is used without replaced values",
         "(chunk->asked.with_replaced || !watch->with_replaced)", "1"),
        ("rule 1: the rest of a revision counts as all of it", "+ (chunk->asked.skip > 0)", ""),
        ("rule 1: a cursor goes back", "if (position_is_before(to, cursor_of(watcher))) return;", ""),
        ("rule 1: a busy cursor moves with the tail", "return is_idle(watcher) &&", "return"),
        ("rule 1: the table loses keys when it grows", "{ insert_key(watcher); }",
         "{ watcher->key_link.le_next = NULL; watcher->key_link.le_prev = &watcher->key_link.le_next; }"),
        ("rule 2: idle before the tail", "position_is_before(cursor_of(watcher), feed->tail) ||", ""),
        ("rule 2: a new watcher keeps the call",
         "if (!filter_includes(&feed->tails[i].watch, &watcher->watch))", "if (0)"),
        ("rule 2: the filter is narrowed to idle watchers", "state < WATCHER_STATES_COUNT; state++) TAILQ_FOREACH",
         "state < WATCHER_WOKEN; state++) TAILQ_FOREACH"),
        ("rule 3: the tail begins at a cursor", "feed->tail.revision = feed->applied + 1;",
         "feed->tail.revision = watcher->watch.from;"),
        ("rule 3: a future start moves the tail", "watcher->is_accepted = true;",
         "watcher->is_accepted = true; feed->tail = (struct position){watcher->watch.from, 0};"),
        ("rule 3: the tail stays ahead after a restart",
         "if (is_lower) stop_tail(feed);", "if (is_replaced) stop_tail(feed);"),
        ("rule 3: the first call after a restart waits", "read->waits = epoch == feed->epoch;", "read->waits = true;"),
        ("rule 4: a large delete cancels other prev_kv watches",
         "if (chunk->head.status && chunk->asked.with_replaced) {",
         "if (chunk->head.status && chunk->asked.with_replaced) {"
         " for (watcher = TAILQ_FIRST(&feed->lists[WATCHER_IDLE]); watcher; watcher = next) {"
         " next = TAILQ_NEXT(watcher, link); if (watcher->watch.with_replaced) {"
         " watcher->gone_oldest = chunk->head.oldest; set_state(watcher, WATCHER_WOKEN); } }"),
        ("rule 4: a lost reply ends a watcher",
         "set_state(read->reader, WATCHER_BEHIND);", "set_gone(read->reader, 1);"),
        ("rule 4: a restart ends watchers", "is_lower && epoch == feed->epoch", "is_lower"),
        ("rule 4: replaced data ends nobody", "set_gone(watcher, oldest);", ";"),
        ("rule 4: an earlier replacement ends a watcher", "feed->epoch && feed->is_current", "feed->epoch"),
        ("rule 4: an obsolete reply hides a replacement", "note_obsolete(feed, *reply, epoch);", ";"),
        ("rule 4: a gap is skipped", "set_gone(watcher, chunk->head.oldest);",
         "advance(watcher, (struct position){chunk->head.oldest, 0});"),
        ("rule 4: a compaction ends a watcher", "read->follows = watcher->is_accepted;", ""),
        ("rule 4: a compacted start is accepted", "read->follows = watcher->is_accepted;", "read->follows = true;"),
        ("rule 4: a compacted start comes from the cache",
         "watcher->reads_alone = !watcher->is_accepted; TAILQ_INSERT_TAIL", "TAILQ_INSERT_TAIL"),
        ("rule 5: progress is above the store", "return taken < newest ? taken : newest;", "return taken;"),
        ("rule 5: progress ignores the cursor", "return taken < newest ? taken : newest;", "return newest;"),
        ("rule 5: progress goes back with storaged", "if (applied > feed->newest || !feed->is_current)", ""),
        ("rule 5: progress is of earlier data", "watcher->feed->is_current ?", "1 ?"),
        ("a paused client holds back the tail", "if (!feed->tail.revision || read->feed ||",
         "if (!TAILQ_EMPTY(&feed->lists[WATCHER_TOLD]) || !feed->tail.revision || read->feed ||"),
        ("a paused client holds back reads",
         "!watcher->has_space(watcher->context)) set_state(watcher, WATCHER_WOKEN);",
         "!watcher->has_space(watcher->context)) return NULL;"),
        ("a lost read is not repeated", "set_state(read->reader, WATCHER_BEHIND);", ";"),
        ("the tail insists on replaced values", "&& feed->tail.revision >= feed->replaced_from", ""),
        ("the last revision wakes nobody", "if (!watcher->until || chunk->end.revision <= watcher->until)", ""),
        ("changes after the last revision are taken", "return !watcher_has_all(watcher);", "return true;"),
        ("the end of a chunk ends a revision", "ret_event->has_revision && !has_later", "!has_later"),
        ("the cache stays", "if (feed->idle_count == feed->count) trim(&feed->shared, 0, 0);", ""),
    ],
    "feed/chunk.c": [("next_skip counts one more",
                      "chunk->head.next_skip}", "chunk->head.next_skip + !!chunk->head.next_skip}")],
    "feed/filter.c": [("a range has too long a prefix", "return same + is_successor;", "return watch->key_bytes;")],
    "backend/reads/changes.c": [("news wait for another turn", "loop_again(front->loop);", ";")],
    "etcd/watch/events.c": [
        ("a revision is split between chunks", "if (!event.has_revision || !has_memory", "if (!has_memory"),
        ("a revision is split by size", "&& event.change.index != revision", ""),
        ("fragments are not marked", ".fragment = is_fragment", ""),
        ("an event is newer than its header",
         "watcher_progress(&watch->watcher), bytes", "watch->stream->revision, bytes"),
        ("requests are answered within a revision", "stream->duplex.is_paused = watch != NULL;", ""),
        ("a stream goes on after half a revision", "if (stream->long_revision.sent_bytes) break_off(stream);", ""),
        ("granted memory wakes nobody", "stream_wake(request->answer.stream);", ""),
    ],
    "etcd/watch/progress.c": [
        ("progress is below a delivered event", "watch_stream_at_least(stream, stream->progress)",
         "(stream->delivered = 0, watch_stream_at_least(stream, stream->progress))"),
        ("progress is below the start", "needed = watch->floor > needed ? watch->floor : needed;", ""),
        ("a notification is below the start", "|| reached < watch->floor", ""),
        ("progress is sent within a revision", "if (stream->long_revision.watch) return; if (TAILQ_EMPTY",
         "if (TAILQ_EMPTY"),
        ("idle watches answer no request", "wake_at(stream, needed);", ""),
        ("a second request is forgotten", "stream->progress = stream->newest_progress;", "stream->progress = 0;"),
        ("there is only one notification", "progress_begin(stream);", ""),
        ("ids: a waiting request examines all watches", "TAILQ_INSERT_HEAD", "TAILQ_INSERT_TAIL"),
    ],
    "etcd/watch/stream.c": [
        ("headers are of replaced data", "return highest < newest ? highest : newest;", "return highest;"),
        ("ids: they are searched in a list", "struct etcd_watch **found =",
         "struct etcd_watch *each; TAILQ_FOREACH(each, &stream->watches, link) if (each->id == id) return each;"
         " struct etcd_watch **found ="),
    ],
    "etcd/watch/watch.c": [
        ("order: the response to cancel overtakes others", ".canceled = true}); watch_stream_remove(watch);",
         ".canceled = true}); watch_stream_remove(watch); struct buffer *all = &stream->duplex.unsent;"
         " if (stream->duplex.encoding == ENCODING_JSON) { uint8_t *end = memrchr(all->bytes, 10, all->length - 1);"
         " size_t rest = end ? end + 1 - all->bytes : 0; end = buffer_reserve(all, rest);"
         " memcpy(end, all->bytes, rest);"
         " memmove(all->bytes, all->bytes + rest, all->length); }"),
        ("a request uses an earlier revision", "duplex_allow(&stream->duplex, bytes);",
         "duplex_allow(&stream->duplex, stream->duplex.out.request->body.length);"),
        ("an id is chosen twice", "while (watch_stream_find(stream, stream->next_id)) stream->next_id++;", ""),
    ],
}


def judge(root, folder, libraries, file, name, *patch):
    """Returns whether the result is the right one, and a line to print. The changed file hides that of the library."""
    os.makedirs(folder, exist_ok=True)
    try:
        copy = shutil.copy(os.path.join(root, "httpd", file), folder)
        apply_bug([patch] if patch else [], [copy])
        binary = link(compile_all([copy], [root], folder, ["-fsanitize-coverage=trace-pc"]), libraries, folder)
        seed, how = first_violation([binary, "--ids", "40000"] if name.startswith("ids:") else [binary], SEEDS)
    except RuntimeError as error:
        return False, f"  BROKEN  {name}: {error}"
    finally:
        shutil.rmtree(folder)
    return bool(seed) == bool(patch), f"{seed:>8}  {name}: {how}" if seed else f"SURVIVES  {name}"


def main(root, work, *libraries):
    mutants = [("feed/feed.c", "nothing")] + [(file, *mutant) for file in MUTANTS for mutant in MUTANTS[file]]
    os.makedirs(work, exist_ok=True)
    objects = compile_all([os.path.join(root, "tests/search/sim/watch/main.c")], [root], work)
    linked = [*objects.values(), "-Wl,--start-group", *libraries, "-Wl,--end-group"]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        jobs = [pool.submit(judge, root, os.path.join(work, str(i)), linked, *mutant)
                for i, mutant in enumerate(mutants)]
        for job in jobs:
            print(job.result()[1], flush=True)
    print(f"{sum(job.result()[0] for job in jobs[1:])} of {len(jobs) - 1} bugs found")
    sys.exit(0 if all(job.result()[0] for job in jobs) else 1)


if __name__ == "__main__":
    main(*sys.argv[1:])
