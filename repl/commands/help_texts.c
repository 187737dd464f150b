#include "repl/commands/help_texts.h"

#include <string.h>

struct text {
    const char *name, *text;
};

static const struct text commands[] = {
    {"put",
     "If a condition such as --if-absent does not hold, nothing changes, and the exit code is 4. "
     "A TTL is between 1s and 366d."},
    {"get",
     "With --json, the result includes the key's revision and, if the key expires, the fields "
     "ttl_s and remaining_s. These two fields are missing with --at or --stale."},
    {"delete",
     "Deleting a missing key succeeds, unless you add --if-exists. With --prefix, the keys are "
     "deleted atomically up to the cluster's limit for a range delete, which is normally 262144 "
     "keys, and otherwise in steps. Add --dry-run to list them first."},
    {"increment",
     "The key holds a decimal 64-bit integer, and a missing key counts as 0. AMOUNT is 1 by "
     "default, and may be negative."},
    {"renew",
     "The key must have been written with --ttl. For a key that belongs to a lease, use \"lease "
     "renew\"."},
    {"copy",
     "With --prefix, the command copies all keys that begin with FROM, and replaces FROM with TO "
     "in their names. If a target exists, the command writes nothing and exits with 4, unless "
     "you add --overwrite. A target that equals its source does not count, so you can repeat an "
     "interrupted copy of a prefix. A copy gets the remaining TTL of its source, or joins its "
     "lease. See also \"help plans\"."},
    {"move",
     "The command works like \"copy\", but also deletes each source key. Up to 512 keys and "
     "about 12 MiB move atomically. Even a larger move loses no key if it is interrupted."},
    {"watch",
     "The command runs until you press Ctrl-C. If the server fails, the watch continues on the "
     "next server, and neither misses nor repeats a change."},
    {"du",
     "A folder includes its subfolders, and the row \"(other)\" sums up the keys that no other "
     "row includes. With --since, the command shows which folders have grown the most, and who "
     "has added most of the data."},
    {"export",
     "All keys come from one revision, and \"import\" reads the result. The last line has the "
     "number of keys.\n\n"
     "A key that expires has the seconds that it has left. That time is missing with --stale, for "
     "a lease that has ended since --at, and if the token may neither use the lease nor read all "
     "keys. \"import\" then needs --assume-ttl to write the key."},
    {"import",
     "The command reads FILE, or standard input. It recognizes backups, the exports of ConureDB, "
     "etcd (\"etcdctl get -w json\") and Consul, and CSV with the header \"key,value\" by their "
     "content. It recognizes JSON, YAML, .env and properties files by their names, and joins "
     "nested names with a slash. If the file is invalid, the error names the line, and nothing "
     "is written. If a key occurs twice in an export or in CSV, its last value counts, or its "
     "first with --if-absent. In a configuration file, line endings within a value become LF.\n\n"
     "Keys that the token may write but not read are written without a comparison, even over a "
     "concurrent change or a key that would have expired.\n\n"
     "See also \"help plans\", and config-files.md in the manual."},
    {"push",
     "Each file becomes the key PREFIX/PATH. File modes and empty folders are not stored, and "
     "folders such as .git and lost+found are skipped. Links are followed, but nothing is "
     "written if a link leaves DIR or a file is unreadable. See also \"help plans\".\n\n"
     "A pattern of --exclude that contains a slash is compared with the path below DIR, and any "
     "other pattern with the name of each file and folder."},
    {"pull",
     "The command writes the keys of one revision under temporary names, and renames the files "
     "when all are complete. It then runs COMMAND, and returns its exit code. COMMAND sees a "
     "single revision, but a program that reads DIR during the renames can see two. A replaced "
     "file keeps its mode, owner and extended attributes, but loses its set-user-ID and "
     "set-group-ID bits and its capabilities. Other hard links keep the old content. A key that "
     "cannot be a path is left out, and the exit code is then 1.\n\n"
     "The command holds all values in memory. It needs disk space for a second copy of the "
     "changed files, and with --check, also for a copy of all files.\n\n"
     "With --watch, the command repeats this after each change, and deletes the file of a key "
     "that it sees disappear. No file changes while COMMAND runs, so COMMAND must exit. While "
     "the cluster is unavailable, the files remain."},
    {"env",
     "The name of a variable is the rest of its key in upper case, with an underscore for each "
     "slash, dash and dot. With the prefix \"app\", the key \"app/db/host\" becomes DB_HOST. "
     "A value of a single line loses its line ending and byte order mark. Keys override "
     "inherited variables. The program also inherits CONURE_TOKEN, which you can avoid by using "
     "--token-file instead.\n\n"
     "The program does not start if a key would set a protected variable, such as PATH or "
     "LD_PRELOAD. No list of such variables is complete, so restrict who can write the prefix. "
     "With --watch, the program gets SIGTERM when its variables change, and SIGKILL after 5 "
     "seconds. It keeps running while the cluster is unavailable."},
    {"log",
     "The newest change comes first, and times are in UTC. Long values are shortened, unless you "
     "add --json, --hex or --base64.\n\n"
     "With --prefix or --glob, the command lists the newest 40 changes to many keys, without "
     "their values. With --since or --limit, it lists up to 10000. It fails if it cannot list "
     "all changes since the moment that --since names."},
    {"diff",
     "OLD and NEW are revisions or times. Without NEW, the command compares OLD with the current "
     "value. Without OLD, it shows the key's last change."},
    {"revert",
     "Without a revision or --at, the command undoes the key's last change, even a deletion. "
     "With --prefix, it restores all keys under a prefix, and with --glob, --deleted or "
     "--author, the keys that match one or more patterns. A key that did not exist at that "
     "moment is deleted.\n\n"
     "A key that had a TTL or a lease is restored only with an expiry. If the command has to "
     "skip a key that would not have expired anyway, it restores the others and exits with 4. "
     "See also \"help plans\", and undo.md in the manual."},
    {"erase-history",
     "All members erase the values that were replaced or deleted up to REVISION, which may be "
     "\"now\". These changes can then not be undone, so the command always asks for confirmation."},
    {"lease", "actions:\n"
              "  create TTL  \tcreate a lease, and print its ID for \"put --lease\"\n"
              "  list        \tlist all leases; needs the permission to read all keys\n"
              "  renew ID    \trestart the TTL of a lease\n"
              "  show ID     \tshow the remaining time and the keys of a lease\n"
              "  delete ID   \trevoke a lease, and delete its keys"},
    {"lock",
     "The command renews the lock while the program runs, and returns the program's exit code. "
     "If it cannot renew the lock, it stops the program and all of its child processes before "
     "another client can acquire the lock, and exits with 5. It cannot stop the processes of "
     "another user, such as those that sudo starts. Processes that the program leaves behind are "
     "stopped too, so start a daemon through a service manager, for example with systemd-run. If "
     "this client dies, the lock is released after the longer of --ttl and --hold.\n\n"
     "A cron job that must run on only one machine needs --hold, because a short job can end "
     "before the next machine starts it. The lock can stay held for up to twice that time, so "
     "choose less than half of the job's interval:\n\n"
     "    conure-repl lock job --hold 5m --conflict-exit-code 0 -- ./job"},
    {"elect",
     "Run the same command on each machine. It works like \"lock\", but waits for the lock "
     "indefinitely. If this machine loses the lock, the command stops the program, and starts it "
     "again once it has regained the lock. The command ends when the program exits on its own, "
     "or after SIGTERM, SIGINT or SIGQUIT."},
    {"token", "You can repeat --read and --write, and the prefix \"\" means all keys.\n\n"
              "actions:\n"
              "  create ID  \tcreate a token and print it; it cannot be shown again\n"
              "  change ID  \treplace all permissions of a token, and keep its secret and expiry\n"
              "  list       \tshow the permissions and the expiry of all tokens\n"
              "  delete ID  \tdelete a token"},
    {"backup",
     "The snapshot contains every write that was acknowledged before the command began, and "
     "\"conure-launch restore\" creates a cluster from it. It is not encrypted. It replaces an "
     "older FILE only after it was verified. A token needs the permissions --cluster and --read "
     "\"\".\n\n"
     "If FILE is a dash, the snapshot goes to standard output. Check the exit code then, because "
     "the output of a failed command is incomplete."},
    {"scrub",
     "The nodes in --server check their data one after the other, and the command waits for the "
     "results. It exits with 1 if a node finds damage, and otherwise with 5 if a node could not "
     "check everything. A token needs the permission --cluster."},
    {"wait",
     "The cluster is healthy if it has a leader, and every member is connected, caught up and "
     "ready. After starting new nodes, pass the expected number of voters as N, because the "
     "cluster is also healthy before they join. After 2 minutes, or after --timeout, the command "
     "prints what is still wrong and exits with 5.\n\n"
     "The shell must be able to reach each member at the URL that \"members\" shows."},
    {"top",
     "The screen is refreshed every second, until you press q or Ctrl-C. If the token may read "
     "all keys, it also shows the busiest prefixes and clients. If the output is not a terminal, "
     "the command prints one page and exits."},
    {"join",
     "ID is the node_id of the new node, and ADDR is its Raft address. A node that was started "
     "without seeds has created a cluster of its own, and can be added only until something is "
     "written to that cluster. To avoid this, start the node with \"bootstrap: false\"."},
    {"remove",
     "To remove a node that is still joining, stop that node first. Otherwise, it contacts its "
     "seeds and joins again."},
    {"reset-clock",
     "Run this command after you have corrected a clock that was ahead. Earlier changes keep "
     "their timestamps."},
    {"finish-upgrade",
     "Run this command after a rolling upgrade. You cannot downgrade afterwards. If a member is "
     "down or runs an older release, the command names that member and exits with 1."},
};

static const struct text topics[] = {
    {"scripts",
     "With --json, each result is one line of JSON. Errors, warnings and progress go to standard "
     "error. Put \"--\" before a key or value that looks like an option.\n\n"
     "A script on standard input continues after a command has failed, and returns the exit code "
     "of the last command that failed. The options with which you start a script or a session "
     "are the defaults of its commands. A command refuses an option that it cannot obey, and "
     "then does nothing.\n\n"
     "Before a change that cannot be undone, or that may not be what you meant, a command prints "
     "a warning and asks for confirmation. Without a terminal, it exits with 1 instead, unless "
     "you add --yes.\n\n"
     "The shell fails over to the next server, and retries a write of keys until it knows the "
     "outcome, without applying the write twice. If the timeout expires first, the exit code is "
     "5, and the write may or may not have been applied.\n\n"
     "List the servers of only one cluster. The shell refuses servers of different clusters when "
     "a session begins and before it fails over, but a single command such as \"put\" goes to "
     "the first server without this check."},
    {"quoting",
     "At the prompt and in scripts, keys and values may be quoted. Within '...', all text is "
     "taken literally. Within \"...\" and outside of quotes, you can use the escapes \\xNN \\n "
     "\\r \\t \\\\ \\\" \\' and a backslash before a space. A valid JSON object or array needs "
     "no quotes.\n\n"
     "On the command line, your Unix shell handles the quotes, and conure-repl uses the operands "
     "unchanged unless you add -e."},
    {"plans",
     "The commands \"import\", \"push\", \"copy\", \"move\" and \"revert\" compare the wanted "
     "keys with the store, and write only the differences. Up to 1024 changes and about 12 MiB "
     "are one transaction. A larger plan takes several, and you can repeat the command if it is "
     "interrupted. Afterwards, the command prints how to undo the change.\n\n"
     "If another client changes a planned key in the meantime, the command stops with the exit "
     "code 4. Only a revert of many keys skips that key and goes on. A key that would have "
     "expired never becomes permanent, and the keys of etcd's locks are skipped.\n\n"
     "A plan of more than 4 MiB is sorted in temporary files in TMPDIR, which need space for "
     "about three times the data."},
    {"settings",
     "The settings file saves you from repeating the servers and credentials. The shell reads "
     "~/.config/conure/shell.yaml, or the file or folder that --settings names. Options override "
     "environment variables, which override the file. \"conure-launch init\" writes such a "
     "file:\n\n"
     "    server: [\"https://10.0.0.1:8081\", \"https://10.0.0.2:8081\"]\n"
     "    cacert: ca.pem\n"
     "    token_file: admin.token\n"
     "    cert: client.pem\n"
     "    key: client.key\n\n"
     "Only \"server\" is required, and paths are relative to the file. The shell uses the file's "
     "CA, certificate and token only for the servers that the file lists. To connect to another "
     "server, such as a load balancer, pass the credentials as options."},
    {"exit-codes",
     "The commands \"lock\", \"elect\", \"env\" and \"pull\" return the exit code of the program "
     "that they run.\n\n"
     "  0  \tsuccess\n"
     "  1  \tfailure\n"
     "  2  \twrong usage\n"
     "  3  \tthe key, lease, token or member does not exist\n"
     "  4  \ta condition did not hold, or another client changed a key at the same time\n"
     "  5  \tthe cluster is unavailable, or the outcome of a write is unknown\n"
     "  6  \ta dry run with --exit-code has found changes"},
};

const char *help_texts_of_command(const char *name)
{
    for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++)
        if (!strcmp(name, commands[i].name))
            return commands[i].text;
    return nullptr;
}

const char *help_texts_of_topic(const struct word *name)
{
    for (size_t i = 0; i < sizeof(topics) / sizeof(*topics); i++)
        if (word_is(name, topics[i].name))
            return topics[i].text;
    return nullptr;
}
