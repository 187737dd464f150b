#include "httpd/backend/writes/audit_writes.h"

#include "common/logger.h"
#include "common/text.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/writes/write.h"
#include "httpd/http/route.h"
#include "proto/commands/eval.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/commands/txn.h"
#include "proto/message.h"

struct audited {
    char client[AUDIT_CLIENT_BYTES];
    unsigned method;
    bool is_once;
    struct buffer command; /* without the commands that wrap it */
    /* When it has ended: */
    bool is_unknown; /* then every operation that it may have carried out is logged */
    uint64_t revision;
    struct wire_reader result;
};

/* `end` is NULL for a single key. `count`: the keys that the operation has changed. */
static void log_keys(const struct audited *write, const char *outcome, struct bytes key,
                     const struct bytes *end, uint64_t count)
{
    struct buffer text = {0};
    if (!write->is_unknown && !count)
        return;
    if (write->is_unknown)
        buffer_printf(&text, "unknown ");
    else
        buffer_printf(&text, "%s revision=%llu ", outcome, (unsigned long long)write->revision);
    if (end && !write->is_unknown)
        buffer_printf(&text, "keys=%llu ", (unsigned long long)count);
    buffer_printf(&text, "%s", end ? "from=" : "");
    audit_append_keys(&text, key, end);
    logger_audit("action=write method=%s %s outcome=%.*s", route_method_name(write->method),
                 write->client, (int)text.length, (const char *)text.bytes);
    buffer_free(&text);
}

/* ---- the kinds of commands ---- */

static bool has_succeeded(const struct audited *write, struct command_result *ret_result)
{
    return !write->is_unknown &&
           !command_result_decode(write->result.at, write->result.left, ret_result) &&
           ret_result->status == PROTO_STATUS_OK;
}

static void log_key(struct audited *write)
{
    struct command command;
    struct command_result result = {0};
    if (command_decode(write->command.bytes, write->command.length, &command))
        return;
    bool is_put = command.operation == COMMAND_PUT;
    log_keys(write, is_put ? "written" : "deleted", (struct bytes){command.key, command.key_bytes},
             NULL, has_succeeded(write, &result) && (is_put || result.existed));
}

static void log_lock(struct audited *write)
{
    struct lock_command command;
    struct command_result result = {0};
    if (lock_command_decode(write->command.bytes, write->command.length, &command))
        return;
    bool is_done = has_succeeded(write, &result);
    const char *acquired = result.existed ? "queued" : "locked";
    log_keys(write, command.operation == COMMAND_RELEASE_LOCK ? "unlocked" : acquired,
             (struct bytes){command.name, command.name_bytes}, NULL, is_done);
}

static void log_branch(const struct audited *write, struct message_list operations,
                       struct message_list results)
{
    struct txn_operation each;
    while (txn_operation_next(&operations, &each)) {
        struct txn_result_record result = {0};
        struct bytes key = {each.key, each.key_bytes}, end = {each.value, each.value_bytes};
        if (!write->is_unknown && !txn_result_next(&results, &result))
            return;
        if (each.kind == TXN_PUT || each.kind == TXN_INCREMENT)
            log_keys(write, "written", key, NULL, 1);
        else if (each.kind == TXN_DELETE)
            log_keys(write, "deleted", key, NULL, result.existed);
        else if (each.kind == TXN_DELETE_RANGE)
            log_keys(write, "deleted", key, &end, result.revision);
    }
}

static void log_txn(struct audited *write)
{
    struct txn txn;
    struct txn_result_head head = {0};
    struct message_list results = {0};
    if (txn_decode(write->command.bytes, write->command.length, &txn) ||
        (!write->is_unknown && (txn_result_decode(&write->result, &head, &results) || head.status)))
        return;
    if (write->is_unknown || head.succeeded)
        log_branch(write, txn.thens, results);
    if (write->is_unknown || !head.succeeded)
        log_branch(write, txn.elses, results);
}

static void log_eval(struct audited *write)
{
    bool is_taken[EVAL_BRANCHES_MAX] = {true};
    struct eval eval;
    struct eval_item item;
    struct eval_result head;
    struct message_list outcomes = {0};
    if (eval_decode(write->command.bytes, write->command.length, &eval) ||
        (!write->is_unknown &&
         (eval_result_decode(&write->result, &head, &outcomes) || head.status)))
        return;
    for (unsigned begins = 0; eval_next(&eval.items, &item); begins += item.kind == EVAL_BEGIN) {
        struct eval_outcome outcome = {0};
        struct bytes key = {item.key, item.key_bytes}, end = {item.end, item.end_bytes};
        if (!write->is_unknown && (item.kind == EVAL_COMPARE || !is_taken[item.branch] ||
                                   !eval_result_next(&outcomes, &outcome)))
            continue;
        if (item.kind == EVAL_BEGIN)
            is_taken[outcome.count ? eval_then(begins) : eval_else(begins)] = true;
        else if (item.kind == EVAL_PUT)
            log_keys(write, "written", key, NULL, 1);
        else if (item.kind == EVAL_DELETE)
            log_keys(write, "deleted", key, item.flags & EVAL_HAS_END ? &end : NULL, outcome.count);
    }
}

static void log_nothing(struct audited *write)
{
    (void)write;
}

/* The commands that each function can decode. It would silently skip any other, and so would its
 * counterpart in storaged/salvage/entries.c. */
#define DECODES_key(it)                                                                            \
    ((it) == COMMAND_PUT || (it) == COMMAND_PUT_WITH_LEASE || (it) == COMMAND_DELETE)
#define DECODES_lock(it) ((it) == COMMAND_ACQUIRE_LOCK || (it) == COMMAND_RELEASE_LOCK)
#define DECODES_txn(it) ((it) == COMMAND_TXN || (it) == COMMAND_TXN_WITH_INCREMENTS)
#define DECODES_eval(it) ((it) == COMMAND_EVAL)
#define DECODES_nothing(it) true
#define COMMAND(name, number, since, audit)                                                        \
    _Static_assert(DECODES_##audit(number),                                                        \
                   "log_" #audit " and inspect_" #audit " cannot decode " #name);
#define WRAPPER(name, number, since)
#include "proto/commands/commands.def"

static void (*const loggers[UINT8_MAX + 1])(struct audited *write) = {
#define COMMAND(name, number, since, audit) [number] = log_##audit,
#define WRAPPER(name, number, since)
#include "proto/commands/commands.def"
};

/* ---- a message ---- */

void audit_writes_add(struct audit_writes *writes, const struct request *request)
{
    struct audited write = {.method = request->method, .is_once = request->head.idempotency_key};
    if (request->connection) { /* otherwise the front end writes for itself */
        audit_describe_client(request, write.client);
        request->write->kind->encode_command(request, &write.command);
    }
    buffer_append(&writes->each, &write, sizeof(write));
}

/* Finds the result of the command. false: nothing was changed, for example because an earlier
 * request had the same Idempotency-Key. */
static bool take_result(struct audited *write, const struct result_record *record)
{
    struct once_result once;
    write->is_unknown = record->status == PROTO_STATUS_UNKNOWN;
    write->revision = record->index;
    write->result = wire_reader_of(record->result, record->result_bytes);
    if (record->status || !write->is_once)
        return write->is_unknown || !record->status;
    if (once_result_decode(record->result, record->result_bytes, &once) || once.status)
        return false;
    write->result = wire_reader_of(once.result, once.result_bytes);
    return once.index == record->index;
}

void audit_writes_take(struct audit_writes *writes, const struct result_record *record)
{
    if (writes->next == writes->each.length)
        return;
    struct audited *write = (struct audited *)(void *)(writes->each.bytes + writes->next);
    writes->next += sizeof(*write);
    if (write->command.length && take_result(write, record))
        loggers[write->command.bytes[0]](write);
    buffer_free(&write->command);
}

void audit_writes_end(struct audit_writes *writes, unsigned status)
{
    while (writes->next < writes->each.length)
        audit_writes_take(writes, &(struct result_record){.status = (uint16_t)status});
    buffer_free(&writes->each);
}
