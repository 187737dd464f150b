#include "storaged/dispatch.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/limits.h"
#include "common/logger.h"
#include "common/process/watchdog.h"
#include "proto/convert/convert.h"
#include "proto/message.h"
#include "proto/raft/apply.h"
#include "proto/raft/quota.h"
#include "storaged/store/shown_hash.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

typedef int storaged_handler(struct storaged *storaged, struct bus_request *request);

/* ---- handlers: return 0, or -EPROTO if the body cannot be decoded ---- */

/* An entry cannot be applied. Skipping it would be wrong (invariant 4), and trying again would not
 * help. The entry may be half applied, so the process exits, also if the store can be repaired. It does not
 * finish the turn, in which a read or a checkpoint would see that state (invariant 5). */
static _Noreturn void storaged_stop_at_entry(struct storaged *storaged, int code)
{
    char reason[600];
    unsigned long long index = store_applied_index(storaged->store) + 1;
    bool is_repairable = code == -EBADMSG && damage_can_be_repaired();
    if (code == -EMSGSIZE)
        logger_error("configuration_too_large", "index=%llu bytes_max=%u", index,
                     LIMIT_CONFIGURATION_BYTES_MAX);
    else
        logger_error("entry_not_applied", "index=%llu reason=%s%s", index,
                     logger_quoted(reason, sizeof(reason), store_damage(storaged->store)),
                     is_repairable ? "" : " remedy=\"" DAMAGE_REMEDY_ALONE "\"");
    if (is_repairable)
        damage_leave_unusable(store_damage(storaged->store));
    exit(is_repairable ? EXIT_CODE_FAILURE : EXIT_CODE_PERMANENT);
}

static void storaged_add_result(struct storaged *storaged, const struct apply_entry *entry,
                                const struct command_result *result)
{
    uint8_t encoded[COMMAND_RESULT_BYTES];
    struct buffer into = {.bytes = encoded, .capacity = sizeof(encoded)};
    struct bytes txn_result = store_txn_result(storaged->store);
    if (entry->kind == ENTRY_COMMAND && !txn_result.length)
        command_result_encode(&into, result);
    else
        into = (struct buffer){.bytes = (uint8_t *)(uintptr_t)txn_result.bytes,
                               .length = txn_result.length};
    format_add(&storaged->reply, storaged->applied_format,
               &(struct applied_result){into.bytes, into.length});
}

void storaged_on_progress(void *context)
{
    struct storaged *storaged = context;
    uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < storaged->applying_ms)
        return;
    storaged->applying_ms = now_ms + APPLYING_MS;
    watchdog_pulse();
    if (!storaged->server)
        return;
    (void)bus_server_cast(storaged->server, storaged->raftd_name, PROTO_APPLYING, NULL);
    (void)bus_server_flush(storaged->server);
}

/* Applies entries until the reply is full, the time is over, or they have changed `allowance` bytes of
 * pages: each of several large deletes may need most of the memory. Returns 0 or the error of
 * store_apply. */
static int storaged_apply_list(struct storaged *storaged, uint64_t first_index, uint64_t allowance,
                               struct message_list *list)
{
    uint64_t now_ms = clock_monotonic_ms(), until_ms = now_ms + LIMIT_APPLY_MS_SOFT;
    const struct pager *pager = store_pager(storaged->store);
    uint64_t dirty_bytes_max = pager_dirty_bytes(pager) + allowance;
    struct apply_entry entry;
    storaged->applying_ms = now_ms + APPLYING_MS;
    while (storaged->reply.length < LIMIT_APPLIED_BYTES_SOFT && clock_monotonic_ms() < until_ms &&
           pager_dirty_bytes(pager) < dirty_bytes_max && apply_next(list, &entry)) {
        struct command_result result;
        int code = store_apply(storaged->store, &entry, &result);
        if (pager_lacks_space(code) && store_applied_index(storaged->store) >= first_index)
            return 0; /* raftd sends the remaining entries again */
        if (code)
            return code;
        if (storaged->archive)
            archive_add(storaged->archive, &entry);
        storaged_add_result(storaged, &entry, &result);
        watchdog_pulse(); /* reading the pages of thousands of keys from a slow disk takes long */
    }
    return 0;
}

/* Reserves space in the file. Returns false if the entries must wait: on a full disk, until the
 * next checkpoint frees pages or lets raftd delete old log files. */
static bool storaged_reserve(struct storaged *storaged, uint64_t bytes, uint64_t entries)
{
    int code = store_reserve(storaged->store, bytes, entries);
    if (code && !pager_lacks_space(code)) {
        logger_error("file_growth_failed", "reason=\"%s\"", strerror(-code));
        exit(EXIT_CODE_FAILURE);
    }
    return code == 0;
}

static void update_quota(struct storaged *storaged)
{
    if (!quota_update(&storaged->quota, catch_up_is_pending(&storaged->catch_up)) ||
        !storaged->server)
        return;
    (void)bus_server_cast(storaged->server, storaged->raftd_name, PROTO_QUOTA_STATE,
                          quota_state_message(storaged->quota.needs_checks));
    (void)bus_server_deliver(storaged->server, storaged->raftd_name);
}

/* Decodes APPLY, or APPLY_AND_ANSWER, which also has calls. */
static int decode_apply(struct bus_request *request, struct apply_and_answer_head *ret_head,
                        struct message_list *ret_calls, struct message_list *ret_list)
{
    struct apply_head head = {0};
    int code;
    *ret_calls = (struct message_list){.left = 0};
    if (request->type == PROTO_APPLY) {
        code = apply_decode(&request->body, &head, ret_list);
        ret_head->first_index = head.first_index;
        return code;
    }
    code = apply_and_answer_decode(&request->body, ret_head, ret_list);
    struct wire_reader calls = wire_reader_of(ret_head->calls, ret_head->calls_bytes);
    return code ? code : waiting_calls_decode(&calls, ret_calls);
}

static int storaged_on_apply(struct storaged *storaged, struct bus_request *request)
{
    struct applied_and_answered_head reply = {.answered_index = 0};
    struct applied_head *head = &reply.applied;
    struct message_list list, calls;
    struct apply_and_answer_head apply;
    uint64_t bytes = request->body.left, allowance = store_allowance_for(storaged->store, bytes);
    int code = decode_apply(request, &apply, &calls, &list);
    if (code)
        return code;
    bool has_calls = request->type == PROTO_APPLY_AND_ANSWER;
    storaged->readers.has_proposer = has_calls;
    storaged->applied_format = has_calls ? &applied_and_answered_format : &applied_format;
    bool is_next = apply.first_index == store_applied_index(storaged->store) + 1;
    bool is_idle = !list.left && is_next;
    if (is_idle && storaged->archive)
        archive_on_idle(storaged->archive);
    format_begin(&storaged->reply, storaged->applied_format, NULL);
    size_t results_at = storaged->reply.length;
    if (!is_next) {
        head->status = PROTO_STATUS_GAP;
    } else if (!allowance || !storaged_reserve(storaged, bytes, list.left)) {
        head->status = PROTO_STATUS_BUSY;
    } else if ((code = storaged_apply_list(storaged, apply.first_index, allowance, &list))) {
        if (!pager_lacks_space(code))
            storaged_stop_at_entry(storaged, code); /* raftd sends them to the next process */
        head->status = PROTO_STATUS_BUSY;
    }
    catch_up_on_applied(&storaged->catch_up);
    token_calls_on_applied(storaged->token_calls);
    update_quota(storaged); /* raftd should know before a client can send its next write */
    store_fill_applied(storaged->store, head);
    if (head->status == PROTO_STATUS_BUSY && head->health == PROTO_STATUS_NO_SPACE)
        catch_up_skip(&storaged->catch_up, "the disk is full");
    if (has_calls && head->status == PROTO_STATUS_OK) {
        struct message_list results = {
            wire_reader_of(storaged->reply.bytes + results_at, storaged->reply.length - results_at),
            format_count(&storaged->reply, storaged->applied_format)};
        reply.answered_index =
            answers_send(storaged->server, calls, results, head->applied_index + 1);
    }
    format_finish(&storaged->reply, storaged->applied_format, &reply);
    bus_reply(&request->route, has_calls ? PROTO_APPLIED_AND_ANSWERED : PROTO_APPLIED,
              &storaged->reply);
    storaged->has_applied = true;
    return 0;
}

static void scout_apply(void *context, struct bus_request request)
{
    struct apply_and_answer_head head;
    struct storaged *storaged = context;
    struct message_list calls, entries;
    storaged->readers.has_proposer = request.type == PROTO_APPLY_AND_ANSWER;
    if (!decode_apply(&request, &head, &calls, &entries))
        store_scout_entries(storaged->store, entries);
}

static void storaged_send_status(struct storaged *storaged, const struct bus_route *route,
                                 struct status_request wanted)
{
    struct store_status status;
    uint8_t hash[sizeof(status.state_hash)] = {};
    if (!wanted.omits_hash)
        shown_hash_get(storaged->store, hash); /* first, because it may find damage */
    store_fill_status(storaged->store, &status);
    damage_fill_status(&storaged->damage, &status);
    memcpy(status.state_hash, hash, sizeof(hash));
    if (storaged->archive)
        archive_fill_status(storaged->archive, &status.archive);
    else
        strcpy(status.archive.reason, "backup_dir is not set");
    status.history = store_history_status(storaged->store);
    status.scrub_percent = storaged->scrub_steps.percent;
    status.quota = quota_status_of(&storaged->quota);
    if (wanted.wants_metrics)
        process_describe(DATADIR_STORE_PATH, &status.process);
    store_status_encode(&storaged->reply, &status);
    bus_reply(route, PROTO_STORE_STATUS_OK, &storaged->reply);
}

/* raftd relies on the durable index in the reply, which is unknown while an install is ending. The
 * reply is then sent afterwards. raftd may ask several times; only the last request is answered. */
static int storaged_on_store_status(struct storaged *storaged, struct bus_request *request)
{
    struct status_request wanted;
    int code = status_request_decode(&request->body, &wanted);
    if (code)
        return code;
    if (request->peer == PROTO_ROLE_RAFTD && storaged->archive) /* it asks after each verdict */
        archive_check_verdict(storaged->archive);
    if (request->peer == PROTO_ROLE_RAFTD && install_is_ending(storaged->install)) {
        storaged->must_report_status = true;
        storaged->status_route = request->route;
    } else {
        storaged_send_status(storaged, &request->route, wanted);
    }
    return 0;
}

int storaged_start_archive(struct storaged *storaged)
{
    const char *backup_dir = storaged->archive_options.backup_dir;
    bool is_wanted = backup_dir && backup_dir[0] && !storaged->damage.is_unusable;
    return is_wanted ? archive_new(&storaged->archive, &storaged->archive_options) : 0;
}

static int storaged_on_install_begin(struct storaged *storaged, struct bus_request *request)
{
    const char *obstacle = damage_keep_lost(storaged->store);
    if (obstacle)
        return install_refuse(request, obstacle);
    damage_on_install_begun(&storaged->damage);
    return install_on_request(storaged->install, request);
}

void storaged_on_install_ended(void *context, bool is_installed)
{
    struct storaged *storaged = context;
    storaged->has_applied = storaged->has_applied || is_installed;
    if (is_installed) {
        damage_on_installed(&storaged->damage);
        if (storaged->archive)
            archive_on_installed(storaged->archive);
        else if (storaged_start_archive(storaged))
            loop_stop(storaged->loop, EXIT_CODE_FAILURE); /* the next start reports the reason */
        catch_up_on_installed(&storaged->catch_up);
        expiry_reset(storaged->expiry);
        quota_start(&storaged->quota, storaged->quota.bytes);
        token_calls_on_installed(storaged->token_calls);
    }
    /* Not at the end of the turn, because new entries may follow in this one. */
    if (is_installed)
        wait_queue_on_applied(storaged->wait_queue);
    if (storaged->must_report_status)
        storaged_send_status(storaged, &storaged->status_route,
                             (struct status_request){.omits_hash = true});
    storaged->must_report_status = false;
    buffer_clear(&storaged->reply, 2 * LIMIT_BATCH_BYTES_SOFT);
}

static int storaged_on_scrub_step(struct storaged *storaged, struct bus_request *request)
{
    return scrub_steps_on_request(&storaged->scrub_steps, request);
}

static int storaged_on_quota_check(struct storaged *storaged, struct bus_request *request)
{
    return quota_on_check(&storaged->quota, request);
}

/* ---- the table of handlers ---- */

/* These handlers only pass the message to a module. */
#define PASS_TO(module, function)                                                                  \
    static int pass_to_##function(struct storaged *storaged, struct bus_request *request)          \
    {                                                                                              \
        return function(storaged->module, request);                                                \
    }
PASS_TO(reads, reads_on_request)
PASS_TO(evaluations, evaluations_on_request)
PASS_TO(scans, scans_on_open)
PASS_TO(scans, scans_on_next)
PASS_TO(scans, scans_on_close)
PASS_TO(watches, watches_on_request)
PASS_TO(downloads, downloads_on_snapshot_open)
PASS_TO(downloads, downloads_on_snapshot_read)
PASS_TO(downloads, downloads_on_backup)
PASS_TO(downloads, downloads_on_export)
PASS_TO(downloads, downloads_on_close)
PASS_TO(install, install_on_request)
PASS_TO(expiry, expiry_on_poll)
PASS_TO(expiry, expiry_on_use)
PASS_TO(expiry, expiry_on_list)
PASS_TO(expiry, expiry_on_renew)
PASS_TO(expiry, expiry_on_due)
PASS_TO(lock_waits, lock_waits_on_request)
PASS_TO(token_calls, token_calls_on_request)

static storaged_handler *const handlers[PROTO_NUMBERS_END] = {
    [PROTO_APPLY] = storaged_on_apply,
    [PROTO_APPLY_AND_ANSWER] = storaged_on_apply,
    [PROTO_READ] = pass_to_reads_on_request,
    [PROTO_EVALUATE] = pass_to_evaluations_on_request,
    [PROTO_STORE_STATUS] = storaged_on_store_status,
    [PROTO_SNAPSHOT_OPEN] = pass_to_downloads_on_snapshot_open,
    [PROTO_SNAPSHOT_READ] = pass_to_downloads_on_snapshot_read,
    [PROTO_SNAPSHOT_CLOSE] = pass_to_downloads_on_close,
    [PROTO_INSTALL_BEGIN] = storaged_on_install_begin,
    [PROTO_INSTALL_CHUNK] = pass_to_install_on_request,
    [PROTO_INSTALL_END] = pass_to_install_on_request,
    [PROTO_SCAN_OPEN] = pass_to_scans_on_open,
    [PROTO_SCAN_NEXT] = pass_to_scans_on_next,
    [PROTO_SCAN_CLOSE] = pass_to_scans_on_close,
    [PROTO_WATCH] = pass_to_watches_on_request,
    [PROTO_LEASE_POLL] = pass_to_expiry_on_poll,
    [PROTO_LEASE_USE] = pass_to_expiry_on_use,
    [PROTO_LEASE_LIST_USE] = pass_to_expiry_on_list,
    [PROTO_TOKEN_TIMES_USE] = pass_to_expiry_on_list,
    [PROTO_RENEW_USE] = pass_to_expiry_on_renew,
    [PROTO_RENEW_KEYS_USE] = pass_to_expiry_on_renew,
    [PROTO_LEASE_DUE] = pass_to_expiry_on_due,
    [PROTO_LOCK_WAIT] = pass_to_lock_waits_on_request,
    [PROTO_TOKENS] = pass_to_token_calls_on_request,
    [PROTO_BACKUP] = pass_to_downloads_on_backup,
    [PROTO_BACKUP_CLOSE] = pass_to_downloads_on_close,
    [PROTO_EXPORT] = pass_to_downloads_on_export,
    [PROTO_EXPORT_CLOSE] = pass_to_downloads_on_close,
    [PROTO_SCRUB_STEP] = storaged_on_scrub_step,
    [PROTO_QUOTA_CHECK] = storaged_on_quota_check,
};

bool storaged_handles(uint16_t type)
{
    return handlers[type] != NULL;
}

#define SCOUT_OF(module, function)                                                                 \
    static void pass_to_##function(void *context, struct bus_request request)                      \
    {                                                                                              \
        function(((struct storaged *)context)->module, request);                                   \
    }
SCOUT_OF(downloads, downloads_scout_snapshot)
SCOUT_OF(downloads, downloads_scout_backup)
SCOUT_OF(downloads, downloads_scout_export)

/* These requests wait for their pages before the handler is called. Those that first wait for an index,
 * or take several steps, have their scouts in their modules. */
static const struct wait_options waits[PROTO_NUMBERS_END] = {
    [PROTO_APPLY] = {.scout = scout_apply},
    [PROTO_APPLY_AND_ANSWER] = {.scout = scout_apply},
    [PROTO_SNAPSHOT_READ] = {.scout = pass_to_downloads_scout_snapshot, .is_bulk = true},
    [PROTO_BACKUP] = {.scout = pass_to_downloads_scout_backup, .is_bulk = true},
    [PROTO_EXPORT] = {.scout = pass_to_downloads_scout_export, .is_bulk = true},
};

static void storaged_refuse(const struct bus_request *request)
{
    logger_warning("message_refused", "type=%u from=%s", request->type,
                   proto_role_name((enum proto_role)request->peer));
    bus_refuse(&request->route, PROTO_STATUS_BAD_REQUEST, "not a valid message for storaged");
}

static void storaged_handle(void *context, struct bus_request *request, bool in_time)
{
    struct storaged *storaged = context;
    (void)in_time;
    pager_trim_verified(store_pager(storaged->store), 0);
    if (handlers[request->type](storaged, request))
        storaged_refuse(request);
    buffer_clear(&storaged->reply, 2 * LIMIT_BATCH_BYTES_SOFT);
}

/* The stand-in for an unusable store is empty, so all other responses would be wrong. */
static bool works_without_store(uint16_t type)
{
    return type == PROTO_STORE_STATUS || type == PROTO_INSTALL_BEGIN ||
           type == PROTO_INSTALL_CHUNK || type == PROTO_INSTALL_END;
}

static bool is_served_in_drain(uint16_t type)
{
    return type == PROTO_SCAN_NEXT || type == PROTO_SCAN_CLOSE || type == PROTO_STORE_STATUS;
}

/* raftd relies on the order of its calls, except for those that read a snapshot. */
static void storaged_on_request(void *context, struct bus_request *request)
{
    struct storaged *storaged = context;
    watchdog_pulse();
    if (!proto_call_allowed(request->type, (enum proto_role)request->peer, PROTO_ROLE_STORAGED,
                            request->body.left) ||
        !handlers[request->type]) {
        storaged_refuse(request);
        return;
    }
    if (storaged->drain_end_ms && !is_served_in_drain(request->type))
        return;
    if (storaged->damage.is_unusable && !works_without_store(request->type)) {
        bus_refuse(&request->route, PROTO_STATUS_DAMAGED, storaged->damage.found.text);
        return;
    }
    struct wait_options options = waits[request->type];
    options.fn = storaged_handle;
    options.context = storaged;
    options.is_ordered = request->peer == PROTO_ROLE_RAFTD && !options.is_bulk;
    wait_queue_add(storaged->wait_queue, *request, &options);
}

static bool must_defer_fronts(const struct storaged *storaged)
{
    return storaged->damage.is_unusable || catch_up_is_pending(&storaged->catch_up);
}

static int storaged_on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                             struct buffer *welcome, struct error *error)
{
    struct storaged *storaged = context;
    struct hello peer;
    if (hello_decode(body, &peer))
        return error_set(error, -EPROTO, "invalid HELLO");
    int code = hello_check(&storaged->hello, &peer, PROTO_ROLE_ANY, error);
    if (!code)
        code = hello_check_process(&peer, bus_server_greeting_pid(storaged->server), error);
    if (code)
        return code;
    if (peer.role == PROTO_ROLE_HTTPD && must_defer_fronts(storaged)) {
        storaged->has_deferred_fronts = true;
        return -EINPROGRESS;
    }
    *ret_peer = (uint32_t)peer.role;
    bus_server_name_client(storaged->server, peer.boot_epoch);
    bus_server_convert_client(storaged->server, converter_for(&storaged->hello, &peer));
    /* There is only one raftd, so its previous connection is gone. */
    if (peer.role == PROTO_ROLE_RAFTD) {
        storaged->raftd_name = peer.boot_epoch;
        store_on_progress(storaged->store, storaged_on_progress, storaged);
        downloads_on_gone(storaged->downloads, DOWNLOADS_RAFTD);
        install_abandon(storaged->install);
    }
    hello_encode(welcome, &storaged->hello);
    return 0;
}

/* What a client has opened ends with its connection. */
static void storaged_on_disconnected(void *context, uint32_t peer, uint64_t link)
{
    struct storaged *storaged = context;
    (void)peer;
    wait_queue_on_gone(storaged->wait_queue, link);
    old_changes_on_gone(storaged->old_changes, link);
    scans_on_gone(storaged->scans, link);
    evaluations_on_gone(storaged->evaluations, link);
    downloads_on_gone(storaged->downloads, link);
    lock_waits_on_gone(storaged->lock_waits, link);
    token_calls_on_gone(storaged->token_calls, link);
}

/* The last chunk of a scan may still be queued, and the next process could not send it. */
static void stop_if_drained(struct storaged *storaged)
{
    if (loop_now_ms(storaged->loop) >= storaged->drain_end_ms ||
        (!scans_are_open(storaged->scans) && bus_server_flush(storaged->server)))
        loop_stop(storaged->loop, EXIT_CODE_OK);
}

void storaged_begin_drain(struct storaged *storaged)
{
    if (storaged->drain_end_ms)
        return;
    storaged->drain_end_ms = loop_now_ms(storaged->loop) + STORAGED_DRAIN_MS_MAX;
    loop_again_at(storaged->loop, &storaged->drain_timer, storaged->drain_end_ms);
}

static void storaged_at_turn_end(void *context)
{
    struct storaged *storaged = context;
    if (damage_is_new(&storaged->damage, storaged->store) && storaged->server)
        (void)bus_server_cast(storaged->server, storaged->raftd_name, PROTO_STORE_DAMAGED,
                              store_damaged_message(&storaged->damage.found));
    if (storaged->damage.found.text[0])
        recheck_flush(&storaged->recheck);
    update_quota(storaged);
    if (storaged->has_deferred_fronts && !must_defer_fronts(storaged)) {
        storaged->has_deferred_fronts = false;
        bus_server_greet_deferred(storaged->server);
    }
    views_expire(store_pager(storaged->store), loop_now_ms(storaged->loop));
    pager_expire_verified(store_pager(storaged->store), loop_now_ms(storaged->loop));
    if (storaged->has_applied) {
        storaged->has_applied = false;
        wait_queue_on_applied(storaged->wait_queue);
        lock_waits_on_applied(storaged->lock_waits);
        checkpointer_check(storaged->checkpointer);
    }
    if (storaged->archive) /* in every turn, because a timer also begins checkpoints */
        archive_on_turn_end(storaged->archive);
    if (storaged->drain_end_ms && storaged->server)
        stop_if_drained(storaged);
}

static bool storaged_has_front(void *context, uint64_t front)
{
    return bus_server_has_client(((struct storaged *)context)->server, front);
}

int storaged_listen(struct storaged *storaged, struct error *error)
{
    struct bus_server_options options = {
        .loop = storaged->loop,
        .url = DATADIR_STORAGED_URL,
        .slots_path = DATADIR_SLOTS_PATH,
        .epoch = storaged->hello.boot_epoch,
        .on_hello = storaged_on_hello,
        .on_request = storaged_on_request,
        .on_disconnected = storaged_on_disconnected,
        .context = storaged,
    };
    storaged->readers.is_connected = storaged_has_front;
    storaged->readers.context = storaged;
    eval_set_readers(storaged->store, &storaged->readers);
    loop_at_turn_end(storaged->loop, storaged_at_turn_end, storaged);
    return bus_server_new(&storaged->server, &options, error);
}

void storaged_stop_listening(struct storaged *storaged)
{
    storaged->scrub_steps.route = (struct bus_route){0};
    storaged->recheck.install = NULL;
    loop_timer_cancel(storaged->loop, &storaged->drain_timer);
    bus_server_free(storaged->server);
    storaged->server = NULL;
}
