/* One request of a client, and what its response must be. */
#pragma once

#include "httpd/backend/front_state.h"
#include "tests/search/fuzz/front/model.h"

enum call_kind { CALL_UNARY, CALL_WATCH, CALL_OBSERVE };

enum outcome {
    OUTCOME_OK,
    OUTCOME_DENIED,
    OUTCOME_OVERLOADED, /* too many bytes of bodies */
    OUTCOME_NO_STREAM,
    OUTCOME_NOT_DONE, /* another error that promises this */
    OUTCOME_UNKNOWN,
};

struct fuzz_call {
    /* Chosen by call_open. */
    bool is_grpc, is_forbidden;
    bool may_fail;       /* because of its client */
    unsigned first, end; /* a range of the model's keys */
    char key[32], end_key[32], token[96];
    uint64_t began_ms;
    unsigned timeout_ms; /* 0: none */

    /* Set by the front end's `make`. */
    enum call_kind kind;
    const char *method;
    char path[160];
    struct buffer body;
    const struct schema *schema;               /* of etcd's response */
    unsigned keys[3 * MODEL_KEYS], keys_count; /* whose values are expected */
    unsigned change; /* the oldest state that may be read; of a stream, the next change */
    bool is_past;    /* no later state may be read */
    unsigned write;  /* its number; 0: none */

    /* The response. */
    unsigned status;
    struct buffer fields, received;
    struct buffer text; /* decoded, with the values as they are */
};

/* In what httpd.c and etcdd.c differ. */
struct fuzz_front {
    bool has_http2;
    const char *token_scheme;
    struct front *front;
    int (*start)(struct front *front, int listen_fd, int admin_fd, struct error *error);
    void (*end)(struct front *front);
    void (*make)(struct fuzz_call *call);
    /* Moves complete messages from `received` to `text`. */
    void (*decode)(struct fuzz_call *call, bool is_end);
    enum outcome (*outcome)(const struct fuzz_call *call);
};
extern const struct fuzz_front fuzz_front;

void call_create_tokens(void);
void call_open(struct fuzz_call *call, bool is_grpc, bool may_fail);
/* Checks what has arrived of a stream. true: nothing is missing, and the client leaves. */
bool call_is_satisfied(struct fuzz_call *call);
/* The outcome of a response that has ended regularly. */
enum outcome call_outcome(struct fuzz_call *call);
/* Checks the outcome, and frees the call. */
void call_close(struct fuzz_call *call, enum outcome outcome);
void call_require(const struct fuzz_call *call, bool condition, const char *problem);

/* ---- for `make` ---- */

/* Adds its range to the expected keys. `limit` 0: all. */
void call_expect(struct fuzz_call *call, unsigned limit, bool is_reverse);
/* Makes it read or watch from a recent revision, which is returned. */
uint64_t call_go_back(struct fuzz_call *call);
/* Makes it a write. The value is valid until the next call. */
const char *call_write_value(struct fuzz_call *call);
const char *call_write_key(const struct fuzz_call *call);
