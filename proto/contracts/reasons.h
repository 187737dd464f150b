/* Reasons have a code for programs and a sentence for people. The function that finds a reason sets
 * both, and decisions use only the code, which never changes after a release. A sentence that quotes another
 * reason passes on its code. Codes travel as texts, so a daemon can show one that it does not know.
 *
 * Each row of reasons.def defines the code reason_NAME and the printf format sentence_NAME. */
#pragma once

#include <stdbool.h>

struct reason {
    char code[32]; /* both are empty if there is no reason */
    char text[480];
};

#define REASON(name, advice, sentence)                                                             \
    static const char reason_##name[] = #name, sentence_##name[] = sentence;                       \
    _Static_assert(sizeof(#name) <= sizeof(((struct reason *)0)->code), "the code is too long");
#include "proto/contracts/reasons.def"
#undef REASON

/* The code and the format, as two arguments: reason_set(&reason, BECAUSE(seed_silent), url) */
#define BECAUSE(name) reason_##name, sentence_##name

/* Returns `reason`. */
const struct reason *reason_set(struct reason *reason, const char *code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Whether a reason that another process has sent is `wanted`. `code` is empty if the reason has
 * travelled in a frozen message; only then does the text count. */
bool reason_is(const char *wanted, const char *code, const char *text);
