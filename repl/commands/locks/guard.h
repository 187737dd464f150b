/* Runs a program while this client owns a lock. guard.c explains the processes. */
#pragma once

#include "repl/commands/locks/held_lock.h"

struct guard_result {
    int status;   /* of the program, as from waitpid */
    bool is_lost; /* the lock was lost, so the program was ended */
};

/* `arguments` end with NULL. The lock does not belong to this client afterwards. */
struct guard_result guard_run(struct held_lock *lock, char *const *arguments);
