/* Runs a program while this client owns a lock. guard.c explains the processes. */
#pragma once

#include "repl/commands/locks/held_lock.h"

struct guard_result {
    int status;   /* of the program, as from waitpid */
    bool is_lost; /* the lock was lost, so the program was ended */
};

/* `arguments` end with NULL. Call it after interrupt_catch. It returns false, and starts nothing, if
 * a signal has arrived. A later signal that asks the program to end also sets interrupt_requested.
 * If the lock still has a lease afterwards, the caller must release it. */
bool guard_run(struct held_lock *lock, char *const *arguments, struct guard_result *ret_result);
