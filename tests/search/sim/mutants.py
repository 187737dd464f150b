#!/usr/bin/env python3
"""Builds the simulator and the code that it runs with deliberate bugs, one at a time. The simulator must find each.

usage: mutants.py SOURCE_ROOT WORK_DIR LIBRARY... [--seeds N]

For each bug, it copies the sources, changes a line, and runs seeds until there is a violation or a failed
assertion. Prints how many seeds this took. Exits with 1 if a bug is not found, if its line does not exist any
more, or if a hazard has no bug. The unchanged sources ("nothing") must survive the same seeds.
"""

import argparse
import concurrent.futures
import glob
import os
import re
import shutil
import subprocess
import sys

CC = os.environ.get("CC", "cc").split()

# The files that are copied and changed. The libraries contain the other ones.
MUTATED = ["raftd/core/*.[ch]", "tests/search/sim/*.[ch]"]

# Known mistakes in implementations of Raft, and the rules of the paper. There is a bug for each.
HAZARDS = {
    "figure 8": "an entry of an old term is committed by counting",
    "change before commit": "a membership change before a commit of the own term leads to two majorities",
    "configuration at append": "configuration takes effect at apply, not append",
    "configuration rolled back": "configuration not rolled back, or an uncommitted one in a snapshot",
    "removed disturbs": "a removed server disrupts the cluster",
    "leaving leader": "leaving leader must serve until C_new commits, not counting itself",
    "learner": "learner leads, votes or counts",
    "wiped disk": "same id with a wiped disk",
    "wedge": "PreVote and CheckQuorum block each other",
    "vote cleared": "vote cleared within a term",
    "vote durable": "vote not durable before the reply",
    "own log durable": "acknowledgement before the own log is durable",
    "acked and lost": "a follower acknowledged entries that it lost",
    "read before commit": "read index before the term's first commit",
    "read id reused": "reused read id matched late acks",
    "lease": "lease reads and clock drift",
    "snapshot": "stale, repeated, conflicting snapshot install",
    "torn tail": "torn tail vs damage inside the log",
    "directory": "directory not synced after create/rename",
    "sync retried": "fsync retried after an error",
    "disk full": "disk full",
    "disk hangs": "the disk hangs, but heartbeats continue",
    "applied index": "applied index not atomic with data",
    "applied twice": "retry after an unknown outcome applies twice",
    "restored disk": "a follower restored from an older copy never catches up",
    "large packets": "large packets are lost but heartbeats arrive",
    "dead leader": "(elections after the process of the leader has ended)",
    "committed and lost": "a node keeps serving committed entries that the cluster has lost",
    "elections": "(paper 5.2, 5.4.1: who may win)",
    "terms": "(paper 5.1: what a term means)",
    "log matching": "(paper 5.3: logs agree)",
}

# (name, hazard, [(text that exists exactly once in the sources, regardless of line breaks, what replaces it)])
# A bug in the simulator's node is a bug in the caller of the core: the disk, the store, or the answers to clients.
MUTANTS = [
    ("vote for an older log", "elections", [
        ("return is_free && is_log_as_new(raft, message);",
         "return is_free;"),
    ]),
    ("vote twice in a term", "vote cleared", [
        ("return is_free && is_log_as_new(raft, message);",
         "(void)is_free; return is_log_as_new(raft, message);"),
    ]),
    ("vote cleared within a term", "vote cleared", [
        ("    if (term > raft->hard_state.term) {\n"
         "        raft->hard_state = (struct raft_hard_state){.term = term};",
         "    if (term >= raft->hard_state.term) {\n"
         "        raft->hard_state = (struct raft_hard_state){.term = term};"),
    ]),
    ("term not made durable", "vote durable", [
        ("raft->hard_state = (struct raft_hard_state){.term = term};\n"
         "        update->hard_state_changed = true;",
         "raft->hard_state = (struct raft_hard_state){.term = term};"),
    ]),
    ("own vote not made durable", "vote durable", [
        ("raft->self};\n"
         "    update->hard_state_changed = true;",
         "raft->self};"),
    ]),
    ("given vote not made durable", "vote durable", [
        ("    update->hard_state_changed = true;\n"
         "    raft->hard_state.vote = message->from;",
         "    raft->hard_state.vote = message->from;"),
    ]),
    ("old-term entry committed by counting (figure 8)", "figure 8", [
        ("if (index < raft->term_first_index || index <= raft->commit_index)",
         "if (index <= raft->commit_index)"),
    ]),
    ("leader counts itself before its disk", "own log durable", [
        ("    if (raft->configuration.members[position].number == raft->self)\n"
         "        return raft->persisted_index;\n",
         "    if (raft->configuration.members[position].number == raft->self)\n"
         "        return raft->terms.last_index;\n"),
    ]),
    ("follower acknowledges before its disk", "acked and lost", [
        ("uint64_t index = raft->verified_index < raft->persisted_index ? raft->verified_index\n"
         "                                                                  : raft->persisted_index;",
         "uint64_t index = raft->verified_index;"),
    ]),
    ("acknowledges what is not the leader's", "acked and lost", [
        ("uint64_t index = raft->verified_index < raft->persisted_index ? raft->verified_index\n"
         "                                                                  : raft->persisted_index;",
         "uint64_t index = raft->persisted_index;"),
    ]),
    ("half is a quorum", "elections", [
        ("return voters / 2 + 1;",
         "return voters / 2 + (voters < 3);"),
    ]),
    ("learner counts", "learner", [
        ("        if (raft->configuration.members[i].voter)\n"
         "            reached[voters++]",
         "            reached[voters++]"),
    ]),
    ("learner leads", "learner", [
        ("    return raft_is_voter(&raft->configuration, raft->self) ||\n",
         "    return raft_progress(raft, raft->self) ||\n"),
    ]),
    ("membership changes before an own-term commit", "change before commit", [
        ("    } else if (raft->configuration.index > raft->commit_index ||\n"
         "               !raft_has_committed_own_term(raft)) {",
         "    } else if (raft->configuration.index > raft->commit_index) {"),
    ]),
    ("several membership changes at once", "change before commit", [
        ("    } else if (raft->configuration.index > raft->commit_index ||\n"
         "               !raft_has_committed_own_term(raft)) {",
         "    } else if (!raft_has_committed_own_term(raft)) {"),
    ]),
    ("two voters changed in one step", "change before commit", [
        ("voters_changed(&raft->configuration, wanted) > 1 ||",
         ""),
    ]),
    ("configuration not in force when it is appended", "configuration at append", [
        ("        if (event->entries[i].configuration)\n",
         "        if (0)\n"),
    ]),
    ("configuration not rolled back", "configuration rolled back", [
        ("    if (raft->configuration.index >= truncate_from)\n",
         "    if (0 && truncate_from)\n"),
    ]),
    ("leader outside its configuration counts itself", "leaving leader", [
        ("    uint64_t index = voters ? quorum_index(reached, voters) : 0;\n"
         "    if (index < raft->term_first_index",
         "    if (!raft_progress(raft, raft->self) && voters < RAFT_MEMBERS_MAX)\n"
         "        reached[voters++] = raft->persisted_index;\n"
         "    uint64_t index = voters ? quorum_index(reached, voters) : 0;\n"
         "    if (index < raft->term_first_index"),
    ]),
    ("removed server with the newest log never starts an election", "leaving leader", [
        ("           (raft->configuration.index > raft->commit_index &&",
         "           (0 &&"),
    ]),
    ("read before the term's first commit", "read before commit", [
        ("if (!is_wanted || !raft_has_committed_own_term(raft))",
         "if (!is_wanted)"),
    ]),
    ("read without a round", "lease", [
        ("uint64_t confirmed = confirmed_round(raft);",
         "uint64_t confirmed = raft->round + 0 * confirmed_round(raft);"),
    ]),
    ("round used again", "read id reused", [
        ("    raft->round++;\n"
         "    raft->round_index = raft->commit_index;",
         "    for (uint32_t i = 0; i < raft->reads_count; i++)\n"
         "        raft->reads[i].round = raft->round;\n"
         "    raft->round_index = raft->commit_index;"),
    ]),
    ("messages of an old term count", "terms", [
        ("if (message->term < raft->hard_state.term) {",
         "if (0) {"),
    ]),
    ("a newer term does not depose", "terms", [
        ("    if (message->term > raft->hard_state.term || is_from_leader)\n",
         "    if (is_from_leader)\n"),
    ]),
    ("entries accepted without checking the one before", "log matching", [
        ("    if (message->index <= raft->commit_index)\n"
         "        return true;",
         "    if (message->index <= raft->terms.last_index)\n"
         "        return true;"),
    ]),
    ("conflicting entries kept", "log matching", [
        ("             terms_at(&raft->terms, index) != event->entries[known].term))",
         "             0))"),
    ]),
    ("agreeing entries truncated", "log matching", [
        ("    while (known < event->message->count) {\n"
         "        uint64_t index = event->message->index + known + 1;\n",
         "    while (known < event->message->count) {\n"
         "        uint64_t index = event->message->index + known + 1;\n"
         "        if (index > raft->commit_index)\n"
         "            break;\n"),
    ]),
    ("truncated entries count as durable", "acked and lost", [
        ("        if (raft->persisted_index >= first)\n"
         "            raft->persisted_index = first - 1;\n",
         ""),
    ]),
    ("a write that was overtaken counts", "acked and lost", [
        ("if (terms_at(&raft->terms, event->index) != event->term)",
         "if (event->index > raft->terms.last_index)"),
    ]),
    ("commit learned beyond what is known to agree", "log matching", [
        ("    if (commit_index > raft->verified_index)\n"
         "        commit_index = raft->verified_index;\n",
         "    if (commit_index > raft->terms.last_index)\n"
         "        commit_index = raft->terms.last_index;\n"),
    ]),
    ("applied before it is durable here", "own log durable", [
        ("update->apply_index = raft->commit_index < raft->persisted_index ? raft->commit_index\n"
         "                                                                     : raft->persisted_index;",
         "update->apply_index = raft->commit_index;"),
    ]),
    ("old snapshot installed", "snapshot", [
        ("return raft->role == RAFT_FOLLOWER && index > raft->commit_index &&\n"
         "           index > raft->verified_index &&",
         "return raft->role == RAFT_FOLLOWER && (index || term); return"),
        ("if (event->message->index > raft->commit_index ||",
         "if (1 ||"),
    ]),
    ("a refusal counts as an acknowledgement", "log matching", [
        ("    if (!message->ok) {\n"
         "        progress_on_reject(",
         "    if (0) {\n"
         "        progress_on_reject("),
    ]),
    ("sent entries count as received", "log matching", [
        ("        progress->next = last_index + 1;\n",
         "        progress->next = last_index + 1;\n"
         "        progress->match = last_index;\n"),
    ]),
    ("a new leader keeps what it knew about members in its last term", "log matching", [
        ("        .next = last_index + 1,\n",
         "        .next = last_index + 1,\n"
         "        .match = progress->match,\n"),
    ]),
    ("a rejection is not followed back", "wedge", [
        ("    progress->next = next > progress->match ? next : progress->match + 1;\n",
         ""),
    ]),
    ("a lost probe is never sent again", "wedge", [
        ("if (progress->stall_ms < stall_ms_max)",
         "if (1 || stall_ms_max)"),
    ]),
    ("compacting forgets the term of the base", "snapshot", [
        ("    terms->base_term = terms->runs[begun - 1].term;\n",
         ""),
    ]),
    ("a learner's vote counts", "learner", [
        ("        if (!member->voter || member->number == raft->self ||",
         "        if (member->number == raft->self ||"),
        ("        if (raft->configuration.members[i].voter)\n"
         "            count += raft->configuration.members[i].number == raft->self",
         "            count += raft->configuration.members[i].number == raft->self"),
    ]),
    ("a node that hears a leader takes part in elections", "removed disturbs", [
        ("    begin_candidacy(raft, RAFT_PRE_CANDIDATE, update);\n"
         "    ask_for_votes(raft, RAFT_PREVOTE, raft->hard_state.term + 1, update);",
         "    campaign(raft, update);"),
        ("raft->hard_state.term && raft_hears_leader(raft) &&",
         "raft->hard_state.term && 0 &&"),
    ]),
    ("a node that returns with an old term receives no answer", "wedge", [
        ("    if (messages[message->type].is_from_leader)\n"
         "        (void)message_add(",
         "    if (0)\n"
         "        (void)message_add("),
        ("    else if (message->type == RAFT_VOTE)",
         "    else if (0)"),
    ]),
    ("reads on a lease", "lease", [
        ("raft->round : raft->progress[i].round;",
         "raft->round : raft->progress[i].silence_ms < raft->timing.election_ms ? raft->round : 0;"),
    ]),
    ("a leader whose disk hangs does not step down", "disk hangs", [
        ("if (is_disk_hung(raft)) {",
         "if (0) {"),
    ]),
    ("a candidate does not repeat a request that was lost", "wedge", [
        ("    if (raft->heartbeat_ms >= raft->timing.heartbeat_ms)\n"
         "        ask_for_votes(",
         "    if (0)\n"
         "        ask_for_votes("),
    ]),
    ("an uncommitted configuration in a snapshot", "configuration rolled back", [
        ("    packet->store = node->store;",
         "    packet->store = node->store;\n"
         "    packet->store.configuration = node->raft.configuration;"),
    ]),
    # The next seven change only the simulator's model of a disk and a store. They prove that its checks notice such a
    # loss, and nothing about raftd or storaged. README.md names the tests of the real code.
    ("a wiped disk under the old number", "wiped disk", [
        ("    node->incarnation++;\n"
         "    node->is_running = true;",
         "    node->incarnation++;\n"
         "    if (node->incarnation % 4 == 3) {\n"
         "        struct raft_configuration first = node->checkpoint.configuration;\n"
         "        first.index = 0;\n"
         "        node->hard_state = begin.hard_state = (struct raft_hard_state){0};\n"
         "        begin.commit_index = 0;\n"
         "        model_log_reset(&node->disk, 0, 0, &first);\n"
         "        node->checkpoint = (struct model_store){.configuration = first};\n"
         "    }\n"
         "    node->is_running = true;"),
    ]),
    ("a sync counts for what was written after it began", "acked and lost", [
        ("    event.term = job->count ? job->entries[job->count - 1].term : 0;",
         "    event.term = job->count ? terms_last(&node->raft.terms) : 0;\n"
         "    event.index = node->raft.terms.last_index;"),
    ]),
    ("damage inside the log is removed like a torn tail", "torn tail", [
        ("    node->incarnation++;\n"
         "    node->is_running = true;",
         "    node->incarnation++;\n"
         "    if (node->incarnation % 4 == 3 && node->disk.count > 3)\n"
         "        node->disk.count -= 3;\n"
         "    node->is_running = true;"),
    ]),
    ("a new segment's name is not synced", "directory", [
        ("    node_trace(cluster, node, \"crashes\");",
         "    node->disk.count -= node->disk.count % 8;\n"
         "    node_trace(cluster, node, \"crashes\");"),
    ]),
    ("a failed sync is retried and succeeds", "sync retried", [
        ("    disk_job_carry_out(node, job, job->count);\n"
         "    struct raft_event",
         "    static uint64_t calls;\n"
         "    disk_job_carry_out(node, job, job->count);\n"
         "    if (job->count && ++calls % 50 == 0)\n"
         "        node->lost_from = job->first_index;\n"
         "    struct raft_event"),
        ("    node_trace(cluster, node, \"crashes\");",
         "    if (node->lost_from > node->disk.base_index && node->lost_from <= model_log_last(&node->disk))\n"
         "        model_log_truncate(&node->disk, node->lost_from);\n"
         "    node->lost_from = 0;\n"
         "    node_trace(cluster, node, \"crashes\");"),
        ("    bool is_running, is_paused, is_disk_stalled;",
         "    bool is_running, is_paused, is_disk_stalled;\n"
         "    uint64_t lost_from;"),
    ]),
    ("an incomplete write on a full disk counts as complete", "disk full", [
        ("    disk_job_carry_out(node, job, job->count);\n"
         "    struct raft_event",
         "    disk_job_carry_out(node, job, job->count - (job->count > 1));\n"
         "    struct raft_event"),
    ]),
    ("the applied index does not match the data", "applied index", [
        ("        node->checkpoint = node->store;\n",
         "    {\n"
         "        struct model_store before = node->checkpoint;\n"
         "        node->checkpoint = node->store;\n"
         "        node->checkpoint.applied_index = before.applied_index;\n"
         "        node->checkpoint.applied_term = before.applied_term;\n"
         "    }\n"),
    ]),
    # These change the core again, except the last one, which changes the simulator's client.
    ("followers wait although the process of the leader has ended", "dead leader", [
        ("    raft->timeout_base_ms = quick_timeout_ms(raft->timing);\n",
         ""),
    ]),
    ("a single follower that loses its leader begins a new term", "dead leader", [
        ("    raft->timeout_base_ms = quick_timeout_ms(raft->timing);\n"
         "    become_follower(raft, raft->hard_state.term, 0, update);\n",
         "    raft_on_timeout_now(raft, event, update);\n"),
    ]),
    ("a leader whose entries are lost does not step down", "large packets", [
        ("    if (!members_have_quorum(raft, is_reached)) {",
         "    if (0) {"),
    ]),
    ("a leader that stepped down starts an election at once", "large packets", [
        ("    raft->election_timeout_ms += raft->timing.disk_ms;\n",
         ""),
    ]),
    ("a large entry in flight counts as lost", "large packets", [
        ("if (progress) progress->stall_ms = progress->lag_ms = 0;", "if (progress) progress->stall_ms = 0;"),
    ]),
    ("entries that arrived are sent again until they are durable", "large packets", [
        ("    progress->next = progress->arrived + 1;\n",
         "    progress->next = progress->match + 1;\n"),
    ]),
    ("a member that has lost entries is not replaced", "restored disk", [
        ("    if (!message->ok)\n"
         "        progress->has_lost_entries = true;\n",
         ""),
    ]),
    ("a member is replaced because of entries that it never acknowledged", "restored disk", [
        ("    message->index = progress->match;\n"
         "    message->log_term = terms_at(&raft->terms, progress->match);",
         "    message->index = raft->terms.last_index;\n"
         "    message->log_term = terms_at(&raft->terms, raft->terms.last_index);"),
    ]),
    ("a node that has lost entries votes for a log without them", "restored disk", [
        (" &&\n"
         "           is_as_new(message->index, message->log_term, raft->lost_index, raft->lost_term);",
         ";"),
    ]),
    ("a node that has lost entries starts an election", "restored disk", [
        ("    return raft_is_electable(raft) && !raft_lacks_entries(raft) &&",
         "    return raft_is_electable(raft) &&"),
    ]),
    ("a committed entry is compared with the wrong entry of the leader", "committed and lost", [
        ("    uint64_t own_term = terms_at(&raft->terms, index);\n",
         "    uint64_t own_term = terms_last(&raft->terms);\n"),
    ]),
    ("a put without an answer is sent again", "applied twice", [
        ("    if (client->is_busy) /* there was no answer in time, so the outcome stays unknown */\n",
         "    if (client->is_busy)\n"
         "        timeline_add(cluster, 1,\n"
         "                     (struct scheduled){.kind = CLIENT_REQUEST,\n"
         "                                        .node = client->target,\n"
         "                                        .client = scheduled->client,\n"
         "                                        .operation = client->operation});\n"
         "    if (client->is_busy)\n"),
    ]),
]


def pattern_of(text):
    """Matches the text regardless of line breaks."""
    return r"\s+".join(re.escape(word) for word in text.split())


def run(command, **more):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **more)


def compile_all(sources, roots, folder, flags=()):
    """Objects by the name of their source, with its folder."""
    objects = {}
    for source in sources:
        name = os.path.join(*source.split(os.sep)[-2:])
        objects[name] = os.path.join(folder, name.replace(os.sep, "-") + ".o")
        done = run([*CC, "-std=gnu23", "-O1", "-w", "-D_GNU_SOURCE", *(f"-iquote{root}" for root in roots),
                    *flags, "-c", "-o", objects[name], source])
        if done.returncode:
            raise RuntimeError("does not build:\n" + done.stdout)
    return objects


def mutated_files(root):
    return sorted(file for pattern in MUTATED for file in glob.glob(os.path.join(root, pattern)))


def sources_of(files):
    return [file for file in files if file.endswith(".c")]


def link(objects, libraries, folder):
    binary = os.path.join(folder, "conure-sim")
    done = run([*CC, "-o", binary, *sorted(objects.values()), *libraries, "-lisal", "-lgnutls", "-lpthread"])
    if done.returncode:
        raise RuntimeError("does not link:\n" + done.stdout)
    return binary


def first_violation(command, seeds):
    """The first seed with a violation, counted from 1, and its text; (None, "") if there is none."""
    done = run([*command, "--seeds", str(seeds), "--count"], timeout=800)
    if done.returncode == 0:
        return None, ""
    lines = [line for line in done.stdout.splitlines() if line]
    running = [line.split()[1] for line in lines if line.startswith("running ")]
    return int(running[-1]) if running else 1, lines[-1]


def apply_bug(patches, files):
    """Returns the files that it changed."""
    texts, changed = {}, set()
    for file in files:
        with open(file) as source:
            texts[file] = source.read()
    for before, after in patches:
        matches = [(file, match) for file in texts for match in re.findall(pattern_of(before), texts[file])]
        if len(matches) != 1:
            raise RuntimeError(f"its text exists {len(matches)} times instead of once: {before}")
        file, match = matches[0]
        texts[file] = texts[file].replace(match, " " + after + " ")
        with open(file, "w") as source:
            source.write(texts[file])
        changed.add(file)
    return changed


def first_violation_with(mutant, objects, options, folder):
    """`objects` are those of the unchanged sources."""
    _, _, patches = mutant
    shutil.rmtree(folder, ignore_errors=True)
    for file in mutated_files(options.root):
        copy = os.path.join(folder, os.path.relpath(file, options.root))
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        shutil.copy(file, copy)
    try:
        changed = apply_bug(patches, mutated_files(folder))
        if any(file.endswith(".h") for file in changed):
            changed = sources_of(mutated_files(folder))
        objects = objects | compile_all(sorted(changed), [folder, options.root], folder)
        binary = link(objects, options.libraries, folder)
        return first_violation([binary], options.seeds)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def judge(mutant, *where):
    """Returns the number of seeds, or None if the bug was not found, and a line to print."""
    name = mutant[0]
    try:
        seed, how = first_violation_with(mutant, *where)
    except (RuntimeError, subprocess.TimeoutExpired) as error:
        return None, f"  BROKEN  {name}: {error}"
    return seed, f"SURVIVES  {name}" if seed is None else f"{seed:>8}  {name}: {how}"


def parse():
    parser = argparse.ArgumentParser()
    parser.add_argument("root")
    parser.add_argument("work")
    parser.add_argument("libraries", nargs="+")
    parser.add_argument("--seeds", type=int, default=9000)
    return parser.parse_args()


def main():
    options = parse()
    os.makedirs(options.work, exist_ok=True)
    objects = compile_all([*sources_of(mutated_files(options.root)),
                           os.path.join(options.root, "tests/support/lib/operations.c")], [options.root], options.work)
    print(f"seeds until the bug was found (at most {options.seeds}), the bug, the violation")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        jobs = [pool.submit(judge, mutant, objects, options, os.path.join(options.work, str(i)))
                for i, mutant in enumerate([("nothing", None, []), *MUTANTS])]
        seeds = []
        for job in jobs:
            seed, line = job.result()
            seeds.append(seed)
            print(line, flush=True)
    print("\nhazard: seeds until its bugs were found")
    results = list(zip([mutant[1] for mutant in MUTANTS], seeds[1:]))
    for hazard, title in HAZARDS.items():
        print(f"  {title}: {', '.join(str(seed) for of, seed in results if of == hazard) or 'NO BUG'}")
    caught = sum(seed is not None for _, seed in results)
    is_silent = jobs[0].result()[1].startswith("SURVIVES")
    print(f"{caught} of {len(MUTANTS)} bugs found; without a bug: {'no' if is_silent else 'A'} violation")
    sys.exit(0 if caught == len(MUTANTS) and is_silent and set(HAZARDS) == {of for of, _ in results} else 1)


if __name__ == "__main__":
    main()
