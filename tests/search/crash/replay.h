/* Creates the possible crash states of a journal (disk.h) and checks each of them. Owner:
 * tests/search/crash.
 *
 * After a power loss, POSIX, ext4 and a disk with a cache allow the following:
 *   - Data written to a file since its last sync: each block has any of its contents since then,
 *     independently of the others. One block may be torn at a multiple of 512 bytes.
 *   - The length of a file is any that it had since its last sync. Bytes between an old and a new
 *     end that were not written back are zeros or random.
 *   - Names created, renamed or removed since the last sync of their directory: each operation is
 *     either there or not, even if the file itself was synced.
 * Everything else is as written.
 *
 * Crashes are tried before each sync, when most is pending, and where the test asks for it. With up
 * to `exhaustive_max` pending choices, all combinations are tried. Otherwise these: prefixes in
 * time, everything except one choice, and random combinations; and always one torn block. */
#pragma once

#include "tests/search/crash/disk.h"
#include "tests/search/crash/random.h"

#define REPLAY_SECTOR_BYTES 512u

struct replay_options {
    /* An absolute path of an empty folder; its subfolder state/ contains the crash state. */
    const char *folder;
    uint32_t block_bytes;    /* 4096 or 512 */
    unsigned exhaustive_max; /* at most 12 */
    bool tear;               /* also try a torn block */
    /* Number of random states, and of random prefixes, omissions and torn blocks. */
    unsigned samples;
    unsigned skipped_percent; /* of the moments; the end of the journal is always tried */
    struct random *random;
    /* Called for each mark of the test. Returns true if crashes must be tried here. */
    bool (*on_mark)(void *context, uint64_t number, uint64_t value);
    /* Checks the crash state, which is the working directory and must not be changed. Returns false
     * to stop. */
    bool (*check)(void *context);
    void *context;
};

struct replay_result {
    uint64_t points; /* moments of a crash that were tried */
    uint64_t states; /* crash states that were checked */
    bool stopped;    /* the check returned false */
};

/* Afterwards, the working directory is the same as before, and the folder is empty again. */
void replay_run(const struct disk *disk, const struct replay_options *options,
                struct replay_result *result);
