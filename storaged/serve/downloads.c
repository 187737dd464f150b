#include "storaged/serve/downloads.h"

#include "common/datadir.h"
#include "common/entropy.h"
#include "common/logger.h"
#include "proto/contracts/backup_file.h"
#include "proto/message.h"
#include "proto/reads/backup.h"
#include "storaged/etcd/export.h"
#include "storaged/store/system.h"
#include "storaged/store/users.h"
#include "storaged/store/view_chunks.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum download_kind : uint8_t {
    DOWNLOAD_SNAPSHOT,
    DOWNLOAD_BACKUP,
    DOWNLOAD_EXPORT,
    DOWNLOAD_KINDS
};

struct download {
    uint64_t number; /* 0: this slot is free; numbers are never reused */
    uint64_t link;
    struct view *view;
    uint32_t idle_ms;
    uint32_t next_part;
    /* Of a snapshot or backup: */
    struct view_chunks next, last; /* the beginnings of these chunks */
    bool is_complete;
    /* Of an export: */
    struct exporter *exporter;
};

struct downloads {
    struct loop *loop;
    struct store *store;
    struct download slots[DOWNLOAD_KINDS][DOWNLOADS_MAX];
    uint64_t number_last;
    struct buffer part, reply;
};

/* ---- views ---- */

static struct download *find_download(struct downloads *downloads, enum download_kind kind,
                                      uint64_t link, uint64_t number)
{
    struct download *slots = downloads->slots[kind];
    for (unsigned i = 0; number && i < DOWNLOADS_MAX; i++)
        if (slots[i].number == number && slots[i].link == link)
            return &slots[i];
    return nullptr;
}

static void close_download(struct download *download)
{
    if (!download || !download->number)
        return;
    export_free(download->exporter);
    view_close(download->view);
    *download = (struct download){};
}

/* Prefers a free slot. raftd replaces its oldest snapshot, and a client only an expired download. */
static struct download *choose_slot(struct downloads *downloads, enum download_kind kind)
{
    struct download *slots = downloads->slots[kind], *oldest = slots;
    for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
        if (slots[i].number < oldest->number)
            oldest = &slots[i];
    if (!oldest->number || kind == DOWNLOAD_SNAPSHOT)
        return oldest;
    for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
        if (view_is_expired(slots[i].view))
            return &slots[i];
    return nullptr;
}

/* Returns nullptr if there are too many downloads or views. */
static struct download *open_download(struct downloads *downloads, enum download_kind kind,
                                      uint64_t link, uint32_t idle_ms)
{
    struct download *download = choose_slot(downloads, kind);
    struct view *view;
    close_download(download);
    if (!download || store_view(downloads->store, loop_now_ms(downloads->loop) + idle_ms, &view))
        return nullptr;
    assert(!download->view && !download->exporter);
    view_allow_all(view, kind == DOWNLOAD_SNAPSHOT ? VIEW_OF_CLUSTER : VIEW_OF_BACKUP);
    *download = (struct download){.number = ++downloads->number_last,
                                  .link = link,
                                  .view = view,
                                  .idle_ms = idle_ms,
                                  .next = view_chunks_of(view)};
    return download;
}

static void renew_view(struct downloads *downloads, struct download *download)
{
    view_set_deadline(download->view, loop_now_ms(downloads->loop) + download->idle_ms);
}

static void send_reply(struct downloads *downloads, struct bus_request *request, uint16_t type)
{
    bus_reply(&request->route, type, &downloads->reply);
    buffer_clear(&downloads->reply, 2 * LIMIT_BATCH_BYTES_SOFT);
    buffer_clear(&downloads->part, 2 * LIMIT_BATCH_BYTES_SOFT);
}

/* ---- chunks of records ---- */

/* Only the next chunk and the last one can be read. */
static bool has_chunk(const struct download *download, uint32_t chunk)
{
    if (chunk == download->next_part)
        return !download->is_complete;
    return download->next_part > 0 && chunk == download->next_part - 1;
}

/* If the chunk is requested again or cannot be read, the position does not change. */
static int read_chunk(struct download *download, uint32_t chunk, struct buffer *into)
{
    bool is_repeated = chunk != download->next_part;
    struct view_chunks from = is_repeated ? download->last : download->next, position = from;
    int code = view_chunks_read(&position, DOWNLOADS_CHUNK_BYTES, DOWNLOADS_RECORDS_MAX, into);
    if (code < 0)
        return code;
    download->last = from;
    download->next = position;
    download->next_part = chunk + 1;
    download->is_complete = code == CURSOR_END;
    return code;
}

static uint16_t status_of_chunk(struct downloads *downloads, const struct download *download,
                                int code)
{
    if (code >= 0)
        return PROTO_STATUS_OK;
    if (code != -ESTALE) {
        store_log_damage(downloads->store);
        return PROTO_STATUS_DAMAGED;
    }
    logger_warning("snapshot_expired", "index=%llu chunk=%u",
                   (unsigned long long)view_state(download->view)->applied_index,
                   download->next_part);
    return PROTO_STATUS_TIMEOUT;
}

/* Replaces the content of `into` by a SNAPSHOT_CHUNK. `download` is nullptr if it was not found. */
static void make_chunk(struct downloads *downloads, struct download *download, uint32_t chunk,
                       struct buffer *into)
{
    uint16_t status = PROTO_STATUS_NOT_FOUND;
    int code = 0;
    snapshot_chunk_begin(into, nullptr);
    if (download && has_chunk(download, chunk)) {
        renew_view(downloads, download);
        code = read_chunk(download, chunk, into);
        status = status_of_chunk(downloads, download, code);
    }
    if (code < 0)
        snapshot_chunk_begin(into, nullptr);
    snapshot_chunk_seal(into, status, code == CURSOR_END);
}

static void scout_chunk(const struct download *download)
{
    if (download)
        view_chunks_scout(&download->next, DOWNLOADS_CHUNK_BYTES, DOWNLOADS_RECORDS_MAX);
}

/* ---- snapshots ---- */

static struct snapshot_opened open_snapshot(struct downloads *downloads, uint32_t live_ms)
{
    const struct download *download = open_download(downloads, DOWNLOAD_SNAPSHOT, DOWNLOADS_RAFTD,
                                                    MIN(live_ms, DOWNLOADS_IDLE_MS_MAX));
    if (!download)
        return (struct snapshot_opened){.status = PROTO_STATUS_BUSY};
    const struct view_state *state = view_state(download->view);
    struct bytes configuration = store_configuration(downloads->store);
    struct snapshot_opened opened = {.view = download->number,
                                     .index = state->applied_index,
                                     .term = state->applied_term,
                                     .keys = state->keys,
                                     .configuration = configuration.bytes,
                                     .configuration_bytes = configuration.length};
    memcpy(opened.state_hash, state->state_hash, sizeof(opened.state_hash));
    return opened;
}

int downloads_on_snapshot_open(struct downloads *downloads, struct bus_request *request)
{
    struct snapshot_open open;
    int code = snapshot_open_decode(&request->body, &open);
    if (code)
        return code;
    struct snapshot_opened opened = open_snapshot(downloads, open.live_ms);
    snapshot_opened_encode(&downloads->reply, &opened);
    send_reply(downloads, request, PROTO_SNAPSHOT_OPENED);
    return 0;
}

int downloads_on_snapshot_read(struct downloads *downloads, struct bus_request *request)
{
    struct snapshot_read read;
    int code = snapshot_read_decode(&request->body, &read);
    if (code)
        return code;
    make_chunk(downloads, find_download(downloads, DOWNLOAD_SNAPSHOT, DOWNLOADS_RAFTD, read.view),
               read.chunk, &downloads->reply);
    send_reply(downloads, request, PROTO_SNAPSHOT_CHUNK);
    return 0;
}

void downloads_scout_snapshot(struct downloads *downloads, struct bus_request request)
{
    struct snapshot_read read;
    if (!snapshot_read_decode(&request.body, &read))
        scout_chunk(find_download(downloads, DOWNLOAD_SNAPSHOT, DOWNLOADS_RAFTD, read.view));
}

/* ---- backups ---- */

static void add_backup_begin(struct downloads *downloads, const struct view_state *state)
{
    struct buffer *into = &downloads->reply;
    backup_put_header(into);
    size_t begin = backup_begin_record(into, BACKUP_BEGIN);
    wire_put_u64(into, state->applied_index);
    wire_put_u64(into, state->applied_term);
    wire_put_u64(into, state->keys);
    wire_put_u64(into, store_clock_ms(downloads->store));
    backup_end_record(into, begin);
}

/* The members of the cluster are left out: a restored cluster has others. */
static void add_backup_end(struct buffer *into, const struct view_state *state)
{
    struct install_end end = {
        .index = state->applied_index, .term = state->applied_term, .keys = state->keys};
    memcpy(end.state_hash, state->state_hash, sizeof(end.state_hash));
    size_t begin = backup_begin_record(into, BACKUP_END);
    format_put(into, &install_end_format, &end);
    backup_end_record(into, begin);
}

/* Adds a chunk and, after the last one, the end. */
static struct backup_part add_backup_records(struct downloads *downloads, struct download *download,
                                             uint32_t number)
{
    struct snapshot_part chunk = {.status = PROTO_STATUS_DAMAGED};
    make_chunk(downloads, download, number, &downloads->part);
    struct wire_reader reader = wire_reader_of(downloads->part.bytes, downloads->part.length);
    (void)snapshot_part_decode(&reader, &chunk);
    if (chunk.status != PROTO_STATUS_OK)
        return (struct backup_part){.status = chunk.status, .view = download->number};
    size_t begin = backup_begin_record(&downloads->reply, BACKUP_RECORDS);
    wire_put_bytes(&downloads->reply, chunk.chunk, chunk.chunk_bytes);
    backup_end_record(&downloads->reply, begin);
    if (chunk.is_last)
        add_backup_end(&downloads->reply, view_state(download->view));
    return (struct backup_part){.is_last = chunk.is_last, .view = download->number};
}

/* The first part opens the view, and the last one or an error closes it. */
static struct backup_part add_backup_part(struct downloads *downloads, uint64_t link,
                                          const struct backup_request *wanted)
{
    struct download *download =
        wanted->view ? find_download(downloads, DOWNLOAD_BACKUP, link, wanted->view)
                     : open_download(downloads, DOWNLOAD_BACKUP, link, DOWNLOADS_IDLE_MS_MAX);
    if (!download)
        return (struct backup_part){.status =
                                        wanted->view ? PROTO_STATUS_NOT_FOUND : PROTO_STATUS_BUSY,
                                    .view = wanted->view};
    if (!wanted->view)
        add_backup_begin(downloads, view_state(download->view));
    struct backup_part part = add_backup_records(downloads, download, wanted->part);
    if (part.is_last || part.status != PROTO_STATUS_OK)
        close_download(download);
    return part;
}

int downloads_on_backup(struct downloads *downloads, struct bus_request *request)
{
    struct backup_request wanted;
    int code = backup_decode(&request->body, &wanted);
    if (code)
        return code;
    backup_part_begin(&downloads->reply);
    struct backup_part part = add_backup_part(downloads, request->route.link, &wanted);
    backup_part_finish(&downloads->reply, &part);
    send_reply(downloads, request, PROTO_BACKUP_PART);
    return 0;
}

void downloads_scout_backup(struct downloads *downloads, struct bus_request request)
{
    struct backup_request wanted;
    if (backup_decode(&request.body, &wanted))
        return;
    if (wanted.view) {
        scout_chunk(find_download(downloads, DOWNLOAD_BACKUP, request.route.link, wanted.view));
        return;
    }
    struct view *view = store_borrow_view(downloads->store);
    scout_chunk(&(struct download){.next = view_chunks_of(view)});
    view_close(view);
}

/* ---- exports ---- */

/* A front end whose first call has timed out does not know what to close. */
static void close_expired_exports(struct downloads *downloads)
{
    struct download *slots = downloads->slots[DOWNLOAD_EXPORT];
    for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
        if (slots[i].number && view_is_expired(slots[i].view))
            close_download(&slots[i]);
}

static int begin_export(struct store *store, struct download *download)
{
    if (system_has(store, 'P') && !users_are_enabled(store))
        logger_warning("snapshot_without_auth",
                       "reason=\"etcd ignores tokens: an etcd that is restored from this snapshot "
                       "serves every client until you run etcdctl auth enable\"");
    return export_begin(&download->exporter, store, download->view, DATADIR_STORE_PATH);
}

static uint16_t status_of_export(struct store *store, int code)
{
    if (code >= 0)
        return PROTO_STATUS_OK;
    if (code == -EBUSY || code == -ESTALE)
        return code == -EBUSY ? PROTO_STATUS_BUSY : PROTO_STATUS_TIMEOUT;
    if (code == -EBADMSG)
        store_log_damage(store);
    else
        logger_warning("backup_failed", "reason=\"cannot sort the keys: %s\"", strerror(-code));
    return code == -ENOSPC ? PROTO_STATUS_NO_SPACE : PROTO_STATUS_DAMAGED;
}

static struct export_part make_export_part(struct downloads *downloads, uint64_t link,
                                           const struct backup_request *wanted)
{
    struct download *download =
        wanted->view || wanted->part
            ? find_download(downloads, DOWNLOAD_EXPORT, link, wanted->view)
            : open_download(downloads, DOWNLOAD_EXPORT, link, DOWNLOADS_IDLE_MS_MAX);
    if (!download || download->next_part != wanted->part)
        return (struct export_part){.status =
                                        wanted->view ? PROTO_STATUS_TIMEOUT : PROTO_STATUS_BUSY};
    int code = wanted->view ? 0 : begin_export(downloads->store, download);
    if (!code)
        code = export_step(download->exporter, &downloads->part);
    struct export_part part = {.status = status_of_export(downloads->store, code),
                               .part = downloads->part.bytes,
                               .part_bytes = downloads->part.length};
    if (code) {
        close_download(download);
        return part;
    }
    renew_view(downloads, download);
    download->next_part++;
    part.view = download->number;
    part.remaining = export_remaining_bytes(download->exporter);
    return part;
}

int downloads_on_export(struct downloads *downloads, struct bus_request *request)
{
    struct backup_request wanted;
    int code = backup_decode(&request->body, &wanted);
    if (code)
        return code;
    close_expired_exports(downloads);
    struct export_part part = make_export_part(downloads, request->route.link, &wanted);
    export_part_encode(&downloads->reply, &part);
    send_reply(downloads, request, PROTO_EXPORT_PART);
    return 0;
}

void downloads_scout_export(struct downloads *downloads, struct bus_request request)
{
    struct backup_request wanted;
    if (backup_decode(&request.body, &wanted))
        return;
    const struct download *download =
        find_download(downloads, DOWNLOAD_EXPORT, request.route.link, wanted.view);
    if (!wanted.view)
        export_scout_first(downloads->store);
    else if (download)
        export_scout(download->exporter);
}

/* ---- the end of a download ---- */

/* All three messages consist of the number of the view. */
int downloads_on_close(struct downloads *downloads, struct bus_request *request)
{
    static const uint16_t replies[] = {[DOWNLOAD_SNAPSHOT] = PROTO_SNAPSHOT_CLOSED,
                                       [DOWNLOAD_BACKUP] = PROTO_BACKUP_CLOSED,
                                       [DOWNLOAD_EXPORT] = PROTO_EXPORT_CLOSED};
    enum download_kind kind = request->type == PROTO_SNAPSHOT_CLOSE ? DOWNLOAD_SNAPSHOT
                              : request->type == PROTO_BACKUP_CLOSE ? DOWNLOAD_BACKUP
                                                                    : DOWNLOAD_EXPORT;
    uint64_t link = kind == DOWNLOAD_SNAPSHOT ? DOWNLOADS_RAFTD : request->route.link, number;
    int code = backup_close_decode(&request->body, &number);
    if (code)
        return code;
    close_download(find_download(downloads, kind, link, number));
    bus_reply(&request->route, replies[kind], nullptr);
    return 0;
}

void downloads_on_gone(struct downloads *downloads, uint64_t link)
{
    for (unsigned kind = 0; kind < DOWNLOAD_KINDS; kind++)
        for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
            if (downloads->slots[kind][i].link == link)
                close_download(&downloads->slots[kind][i]);
}

/* ---- life ---- */

struct downloads *downloads_new(struct loop *loop, struct store *store)
{
    struct downloads *downloads = memory_new_zeroed(1, sizeof(*downloads));
    downloads->number_last = entropy_counter_start();
    downloads->loop = loop;
    downloads->store = store;
    return downloads;
}

void downloads_free(struct downloads *downloads)
{
    if (!downloads)
        return;
    for (unsigned kind = 0; kind < DOWNLOAD_KINDS; kind++)
        for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
            close_download(&downloads->slots[kind][i]);
    buffer_free(&downloads->part);
    buffer_free(&downloads->reply);
    free(downloads);
}
