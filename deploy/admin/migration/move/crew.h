/* The standbys of a move, as its command sees them. Each request goes to all of them at once. */
#pragma once

#include "deploy/admin/migration/move/dialog.h"

#include <sys/types.h>

struct crew {
    struct crew_standby {
        const char *name; /* of its member, for messages */
        pid_t pid;
        int fd; /* -1: it is lost */
        bool has_greeted;
        uint64_t heard_ms;
        struct buffer out, in;
        size_t sent_bytes;   /* of `out` */
        unsigned awaited;    /* replies */
        bool is_done;        /* the last request has succeeded, and this is the reply: */
        struct buffer reply; /* otherwise the reason, with a NUL */
    } list[MOVE_MEMBERS_MAX];
    unsigned count;
    unsigned call_ms; /* a standby that needs longer is lost; 0: it only has to send its pulses */
};

/* Runs `hook` for each member of the plan. If the plan has no standbys, the only one is a child process
 * with `config`. Failures are those of the first request. */
void crew_start(struct crew *crew, const struct move_plan *plan, const char *hook,
                const struct config *config);
/* Waits until they have cleaned up. */
void crew_end(struct crew *crew);

/* Returns the first failure: -EINTR (etcd_client_interrupted), -EIO for DIALOG_FAILED, or -EPIPE for a
 * lost standby. From DIALOG_PROGRESS on, a loss is instead reported once, on stderr. */
int crew_ask(struct crew *crew, enum dialog_kind kind, struct bytes data, struct error *error);
/* The same, and all replies must be equal. `ret_reply` may be NULL. */
int crew_agree(struct crew *crew, enum dialog_kind kind, struct bytes data,
               struct buffer *ret_reply, struct error *error);
/* Copies the beginning of a standby's last reply. Returns false, with zeros, if there is none. */
bool crew_reply(const struct crew *crew, unsigned index, void *into, size_t bytes);
