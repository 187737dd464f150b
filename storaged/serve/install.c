#include "storaged/serve/install.h"

#include "common/buffer.h"
#include "common/file.h"
#include "common/logger.h"
#include "proto/message.h"
#include "proto/raft/snapshot.h"
#include "storaged/history/authors.h"
#include "storaged/serve/install_space.h"
#include "storaged/store/view_chunks.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TYPE_ABANDON 0u /* an additional step that no message requests */

/* One message on its way through the worker thread. */
struct step {
    struct worker_job job;
    struct install *install; /* NULL: this slot is free */
    struct bus_route route;
    uint16_t type;
    struct buffer body;
    struct install_reply reply;
    struct install_begin begun; /* for the log */
    uint32_t chunk;
    enum bulk_format format; /* of the present store */
    bool has_cut_history;    /* for the log */
};

/* The snapshot that is being received. Only the worker thread uses it while a step is running. */
struct incoming {
    struct bulk *bulk; /* NULL: no snapshot is being received */
    struct install_begin begun;
    uint32_t next_chunk;
    bool has_cut_history; /* its older part did not fit the disk */
    bool skips_values;    /* of the history, because their block was dropped */
    uint64_t author_id;   /* of the newest name in the history; 0: there is none */
};

struct install {
    struct install_options options;
    struct incoming incoming;
    struct install_space space;
    struct step steps[INSTALL_STEPS_MAX];
    struct worker_job retire;
    struct pager *retired; /* the pager of the previous store, until it is closed */
    struct loop_timer deadline;
    bool is_ending, is_stopping;
};

/* ---- steps in the worker thread ----
 *
 * They fill in the reply and return 0, or return the error with which the process must exit. */

static void incoming_abandon(struct incoming *incoming)
{
    if (incoming->bulk)
        bulk_abandon(incoming->bulk);
    *incoming = (struct incoming){0};
}

static int step_refuse(struct step *step, uint16_t status, const char *reason)
{
    incoming_abandon(&step->install->incoming);
    step->reply.status = status;
    snprintf(step->reply.reason, sizeof(step->reply.reason), "%s", reason);
    return 0;
}

/* A system call for the disk failed. */
static int step_fail(struct step *step, int code, const char *reason)
{
    (void)step_refuse(step, file_lacks_space(code) ? PROTO_STATUS_NO_SPACE : PROTO_STATUS_REFUSED,
                      reason);
    return code == -EIO ? code : 0;
}

static int step_run_begin(struct step *step, struct wire_reader *body)
{
    struct incoming *incoming = &step->install->incoming;
    struct error error = {""};
    incoming_abandon(incoming);
    if (install_begin_decode(body, &incoming->begun))
        return step_refuse(step, PROTO_STATUS_BAD_REQUEST, "invalid message");
    /* Index 0: the node leaves its cluster, and the next one may have members of an earlier release. */
    enum bulk_format format = incoming->begun.index ? step->format : BULK_FOR_ALL;
    int code = bulk_begin(&incoming->bulk, DATADIR_TREE_PATH, BULK_REPLACE, format, &error);
    return code ? step_fail(step, code, error.text) : 0;
}

/* The chunk could not be decoded. */
static int step_refuse_chunk(struct step *step, int code)
{
    return code == -EBADMSG
               ? step_refuse(step, PROTO_STATUS_REFUSED, "a chunk was damaged during the transfer")
               : step_refuse(step, PROTO_STATUS_BAD_REQUEST, "invalid chunk");
}

/* A history is complete from any of its blocks on. So if `code` says that the disk is full, the
 * changes so far are dropped for the newer ones. So are the names of authors, but an empty one
 * remains, which gives copies of this file their format version (bulk_add). Returns `code` if that does not help. */
static int incoming_cut_history(struct incoming *incoming, int code)
{
    if (!file_lacks_space(code) || bulk_tree(incoming->bulk) != TREE_HISTORY)
        return code;
    incoming->has_cut_history = incoming->skips_values = true;
    code = bulk_drop_history(incoming->bulk);
    if (code || !incoming->author_id)
        return code;
    struct author_key key = author_key_of(incoming->author_id);
    return bulk_add(incoming->bulk, record_of((struct bytes){key.bytes, AUTHOR_KEY_BYTES},
                                              incoming->author_id, (struct bytes){0}));
}

static int incoming_add(struct incoming *incoming, struct tree_record record)
{
    if (bulk_tree(incoming->bulk) == TREE_HISTORY && record.key.length == AUTHOR_KEY_BYTES)
        incoming->author_id = record.revision;
    else if (incoming->skips_values && record.key.length != CHANGE_KEY_BYTES)
        return 0;
    incoming->skips_values = false;
    return incoming_cut_history(incoming, bulk_add(incoming->bulk, record));
}

/* The history leaves as much space as in a running store. */
static int incoming_limit_history(struct incoming *incoming)
{
    uint64_t free_bytes;
    bool is_short = bulk_tree(incoming->bulk) == TREE_HISTORY &&
                    !file_free_bytes("install.space", DATADIR_STORE_PATH, &free_bytes) &&
                    free_bytes < LIMIT_DISK_HISTORY_BYTES;
    return is_short ? incoming_cut_history(incoming, -ENOSPC) : 0;
}

static int step_add_records(struct step *step, const struct install_chunk *chunk)
{
    struct install_records records;
    struct tree_record record;
    int code = install_records_decode(chunk->chunk, chunk->chunk_bytes, &records);
    if (code)
        return step_refuse_chunk(step, code);
    if (!records.list.left) {
        code = bulk_next_tree(step->install->incoming.bulk);
        if (code == BULK_OUT_OF_ORDER)
            return step_refuse(step, PROTO_STATUS_REFUSED, "there are too many empty chunks");
        return code ? step_fail(step, code, strerror(-code)) : 0;
    }
    while (view_chunks_next_record(&records, &record)) {
        code = incoming_add(&step->install->incoming, record);
        if (code == BULK_OUT_OF_ORDER)
            return step_refuse(step, PROTO_STATUS_REFUSED, "the keys are out of order");
        if (code)
            return step_fail(step, code, strerror(-code));
    }
    code = incoming_limit_history(&step->install->incoming);
    return code ? step_fail(step, code, strerror(-code)) : 0;
}

static int step_run_chunk(struct step *step, struct wire_reader *body)
{
    struct incoming *incoming = &step->install->incoming;
    struct install_chunk chunk;
    if (install_chunk_decode(body, &chunk))
        return step_refuse(step, PROTO_STATUS_BAD_REQUEST, "invalid message");
    step->chunk = chunk.number;
    if (!incoming->bulk || step->chunk != incoming->next_chunk)
        return step_refuse(step, PROTO_STATUS_REFUSED,
                           "a chunk is out of order, or the snapshot was abandoned");
    incoming->next_chunk++; /* incoming_abandon resets it if the chunk is refused */
    return step_add_records(step, &chunk);
}

/* Compares the records with what the sender has. Returns the difference, or NULL if there is
 * none. */
static const char *incoming_error(const struct incoming *incoming, const struct install_end *end)
{
    if (!incoming->bulk)
        return "the snapshot was not begun, or was abandoned";
    if (end->index != incoming->begun.index || end->term != incoming->begun.term)
        return "index or term differ from the beginning of the snapshot";
    if (end->keys != bulk_keys(incoming->bulk))
        return "the number of keys differs from that of the sender";
    if (memcmp(end->state_hash, bulk_state_hash(incoming->bulk), sizeof(end->state_hash)))
        return "the state hash differs from that of the sender";
    return NULL;
}

static int step_run_end(struct step *step, struct wire_reader *body)
{
    struct incoming *incoming = &step->install->incoming;
    struct install_end end;
    struct error error = {""};
    if (install_end_decode(body, &end))
        return step_refuse(step, PROTO_STATUS_BAD_REQUEST, "invalid message");
    const char *reason = incoming_error(incoming, &end);
    if (reason)
        return step_refuse(step, PROTO_STATUS_REFUSED, reason);
    int code = incoming_cut_history(incoming, bulk_end_tree(incoming->bulk));
    if (code)
        return step_fail(step, code, strerror(-code));
    step->has_cut_history = incoming->has_cut_history;
    struct bulk_end last = {.applied_index = end.index,
                            .applied_term = end.term,
                            .configuration = {end.configuration, end.configuration_bytes}};
    code = bulk_finish(incoming->bulk, &last, &error);
    incoming->bulk = NULL; /* freed by bulk_finish */
    incoming_abandon(incoming);
    return code ? step_fail(step, code, error.text) : 0;
}

static int step_run_abandon(struct step *step, struct wire_reader *body)
{
    (void)body;
    incoming_abandon(&step->install->incoming);
    return 0;
}

static const struct {
    uint16_t type;
    int (*run)(struct step *step, struct wire_reader *body);
} runs[] = {
    {PROTO_INSTALL_BEGIN, step_run_begin},
    {PROTO_INSTALL_CHUNK, step_run_chunk},
    {PROTO_INSTALL_END, step_run_end},
    {TYPE_ABANDON, step_run_abandon},
};

static int step_run(void *context)
{
    struct step *step = context;
    struct wire_reader body = wire_reader_of(step->body.bytes, step->body.length);
    int code = 0;
    step->begun = step->install->incoming.begun;
    step->chunk = step->install->incoming.next_chunk;
    for (unsigned i = 0; i < sizeof(runs) / sizeof(*runs); i++)
        if (runs[i].type == step->type)
            code = runs[i].run(step, &body);
    if (step->type == PROTO_INSTALL_BEGIN)
        step->begun = step->install->incoming.begun;
    return code;
}

/* ---- replies ---- */

static void install_answer(const struct bus_route *route, const struct install_reply *reply)
{
    struct buffer body = {0};
    install_ok_encode(&body, reply);
    bus_reply(route, PROTO_INSTALL_OK, &body);
    buffer_free(&body);
}

static void step_log_refusal(const struct step *step)
{
    char reason[SNAPSHOT_REASON_BYTES_MAX + 8];
    logger_warning("snapshot_refused", "index=%llu chunk=%u status=%s reason=%s",
                   (unsigned long long)step->begun.index, step->chunk,
                   proto_status_name(step->reply.status),
                   logger_quoted(reason, sizeof(reason), step->reply.reason));
}

/* ---- replacing the store ---- */

static int install_retire(void *context)
{
    struct install *install = context;
    /* Slow for a large file, because its blocks are freed on the disk. */
    pager_close(install->retired);
    return 0;
}

static void install_on_retired(void *context, int code)
{
    struct install *install = context;
    (void)code;
    install->retired = NULL;
}

static int install_replace_store(struct install *install, const struct step *step)
{
    struct error error = {""};
    struct install_options *options = &install->options;
    assert(!install->retired); /* the job that closes it came before this step */
    int code = store_reopen(options->store, DATADIR_TREE_PATH, &install->retired, &error);
    if (code) {
        options->on_failed(options->context, code, error.text);
        return code;
    }
    install->retire =
        (struct worker_job){.run = install_retire, .done = install_on_retired, .context = install};
    worker_submit(options->worker, &install->retire);
    logger_info("store_replaced", "index=%llu term=%llu chunks=%u history=%s",
                (unsigned long long)step->begun.index, (unsigned long long)step->begun.term,
                step->chunk, step->has_cut_history ? "cut" : "complete");
    return 0;
}

/* If the new file cannot be opened, is_ending stays set, so that nobody gets the status of the old
 * store. */
static void install_on_end_done(struct install *install, const struct step *step)
{
    bool is_installed = step->reply.status == PROTO_STATUS_OK;
    assert(install->is_ending);
    if (is_installed && install_replace_store(install, step))
        return;
    install->is_ending = false;
    checkpointer_resume(install->options.checkpointer, is_installed);
    install_answer(&step->route, &step->reply);
    install->options.on_ended(install->options.context, is_installed);
}

/* ---- finishing steps in the event loop ---- */

static void install_set_deadline(struct install *install, bool is_begun);

static void step_on_success(struct step *step)
{
    struct install *install = step->install;
    bool is_ok = step->reply.status == PROTO_STATUS_OK;
    if (!is_ok)
        step_log_refusal(step);
    if (step->reply.status == PROTO_STATUS_NO_SPACE) {
        install_space_on_full(&install->space, install->options.store,
                              loop_now_ms(install->options.loop));
        checkpointer_check(install->options.checkpointer);
    }
    if (step->type == PROTO_INSTALL_END) {
        install_on_end_done(install, step);
    } else if (step->type != TYPE_ABANDON) {
        install_answer(&step->route, &step->reply);
        install_set_deadline(install, is_ok);
    }
}

static void step_on_done(void *context, int code)
{
    struct step *step = context;
    struct install *install = step->install;
    if (code && !install->is_stopping)
        install->options.on_failed(install->options.context, code, step->reply.reason);
    else if (!install->is_stopping)
        step_on_success(step);
    buffer_free(&step->body);
    *step = (struct step){0};
}

static bool install_submit(struct install *install, uint16_t type,
                           const struct bus_request *request)
{
    for (unsigned i = 0; i < INSTALL_STEPS_MAX; i++) {
        struct step *step = &install->steps[i];
        if (step->install)
            continue;
        *step = (struct step){.install = install,
                              .type = type,
                              .format = bulk_format_of(store_pager(install->options.store))};
        step->job = (struct worker_job){.run = step_run, .done = step_on_done, .context = step};
        if (request) {
            step->route = request->route;
            buffer_append(&step->body, request->body.at, request->body.left);
        }
        worker_submit(install->options.worker, &step->job);
        return true;
    }
    return false;
}

/* ---- abandoning a snapshot ---- */

static void install_on_deadline(void *context)
{
    struct install *install = context;
    if (!install_submit(install, TYPE_ABANDON, NULL))
        install_set_deadline(install, true); /* all steps are in use; try again later */
}

static void install_set_deadline(struct install *install, bool is_begun)
{
    loop_timer_cancel(install->options.loop, &install->deadline);
    if (is_begun && !install->is_ending)
        loop_timer_set(install->options.loop, &install->deadline,
                       loop_now_ms(install->options.loop) + INSTALL_MS_MAX, install_on_deadline,
                       install);
}

/* ---- requests ---- */

int install_refuse(const struct bus_request *request, const char *reason)
{
    struct install_reply reply = {.status = PROTO_STATUS_BUSY};
    snprintf(reply.reason, sizeof(reply.reason), "%s", reason);
    logger_warning("snapshot_refused", "status=busy reason=\"%s\"", reason);
    install_answer(&request->route, &reply);
    return 0;
}

/* The empty snapshot, with index 0, needs no space. */
static bool install_has_no_space(struct install *install, const struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct install_begin begin;
    if (request->type != PROTO_INSTALL_BEGIN || install_begin_decode(&body, &begin) || !begin.index)
        return false;
    struct install_reply reply = install_space_check(&install->space, install->options.store,
                                                     loop_now_ms(install->options.loop));
    if (reply.status != PROTO_STATUS_OK)
        install_answer(&request->route, &reply);
    return reply.status != PROTO_STATUS_OK;
}

int install_on_request(struct install *install, struct bus_request *request)
{
    if (install->is_ending)
        return install_refuse(request, "another snapshot is being installed");
    if (install_has_no_space(install, request))
        return 0;
    if (!install_submit(install, request->type, request))
        return install_refuse(request, "the disk is too slow");
    if (request->type == PROTO_INSTALL_END) {
        install->is_ending = true;
        install_set_deadline(install, false);
        checkpointer_pause(install->options.checkpointer);
    }
    return 0;
}

bool install_is_ending(const struct install *install)
{
    return install->is_ending;
}

void install_abandon(struct install *install)
{
    if (!install->is_ending)
        install_on_deadline(install);
}

/* ---- creating and freeing ---- */

struct install *install_new(const struct install_options *options)
{
    struct install *install = memory_new_zeroed(1, sizeof(*install));
    install->options = *options;
    (void)file_unlink("install.unlink", INSTALL_TEMPORARY_PATH);
    return install;
}

void install_free(struct install *install)
{
    if (!install)
        return;
    install->is_stopping = true;
    loop_timer_cancel(install->options.loop, &install->deadline);
    worker_drain(install->options.worker);
    incoming_abandon(&install->incoming);
    free(install);
}
