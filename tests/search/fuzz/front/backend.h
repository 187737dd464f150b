/* The real storaged, without checkpoints, and a raftd that commits each command at once. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>

/* In the keys of all requests that must be refused. No message may contain it. */
#define FORBIDDEN "forbidden"
/* The value of each write of a client begins with this and its number. */
#define WRITE_MARK "write#"
#define WRITES_MAX 65536u

struct backend_write {
    bool is_applied, is_refused;
};
extern struct backend_write backend_writes[WRITES_MAX];

void backend_open(void);
void backend_step(void);
/* Applies and frees the command. Returns its revision. */
uint64_t backend_apply(struct buffer *command);
/* raftd or storaged restarts or hangs. */
void backend_fault(void);
/* Fails if storaged still has a scan that the front end could have closed. */
void backend_check_idle(void);
