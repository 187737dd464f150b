#include "raftd/survey.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"
#include "proto/contracts/applied_file.h"
#include "proto/contracts/backup_file.h"
#include "proto/raft/apply.h"
#include "raftd/disk/hard_state.h"
#include "raftd/disk/log_salvage.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

struct survey {
    struct hard_state state;
    struct loop *loop;
    struct log *log;
    struct membership membership; /* the newest one */
    uint64_t time_ms;             /* of the last entry; 0: unknown */
    struct buffer entries;        /* as in APPLY */
    uint64_t next_index;          /* after them */
    struct buffer out;
    struct applied_entry applied; /* for a salvage */
    bool is_outdated;             /* the log has another entry at that index */
};

static int fail(const struct error *error, int code)
{
    fprintf(stderr, "conure-raftd: %s\n", error->text);
    return error_exit_code(code);
}

/* ---- opening ---- */

static void on_durable(void *context, uint64_t index, uint64_t term)
{
    (void)context, (void)index, (void)term;
}

static void on_failed(void *context, int code)
{
    (void)context, (void)code; /* nothing is written */
}

static int open_log(struct survey *survey, struct error *error)
{
    const struct hard_state *state = &survey->state;
    struct log_options options = {.loop = survey->loop,
                                  .previous_index = state->compacted_index,
                                  .previous_term = state->compacted_term,
                                  .applied_index = applied_file_read().index,
                                  .proven = applied_file_read_proven(state->identity.number),
                                  .on_durable = on_durable,
                                  .on_failed = on_failed};
    uint64_t torn_bytes;
    memcpy(options.cluster_id, state->identity.cluster_id, sizeof(options.cluster_id));
    return log_open(&survey->log, &options, &torn_bytes, error);
}

/* `node_id`: see hard_state_load. */
static int survey_open(struct survey *survey, const struct config *config, const char *node_id,
                       struct error *error)
{
    int lock_fd; /* closed when the process ends */
    int code = datadir_enter(config->data_dir, error);
    if (!code)
        code = datadir_lock("raftd", LIMIT_LOCK_WAIT_MS, &lock_fd, error);
    if (!code)
        code = hard_state_load(&survey->state, node_id, error);
    if (code == -ENOENT)
        return error_set(error, code, "%s does not contain the data of a node", config->data_dir);
    if (!code)
        code = loop_new(&survey->loop);
    return code ? code : open_log(survey, error);
}

static void survey_close(struct survey *survey)
{
    if (survey->log)
        log_seal(survey->log);
    log_close(survey->log);
    loop_free(survey->loop);
    buffer_free(&survey->entries);
    buffer_free(&survey->out);
}

/* ---- what the node has ---- */

static bool read_entry(void *context, const struct record *record)
{
    struct survey *survey = context;
    struct wire_reader body = wire_reader_of(record->data, record->data_bytes);
    if (record->kind == ENTRY_CLOCK && record->data_bytes == 8)
        survey->time_ms = wire_load_u64(record->data);
    else if (record->kind == ENTRY_CONFIGURATION)
        (void)membership_decode(&body, &survey->membership);
    return true;
}

static void print(const struct survey *survey)
{
    const struct membership *membership = &survey->membership;
    char cluster_id[33];
    unsigned voters = 0;
    for (uint32_t i = 0; i < membership->count; i++)
        voters += membership->servers[i].voter;
    printf("first=%llu last=%llu term=%llu time=%llu voters=%u learners=%u members=",
           (unsigned long long)log_first_index(survey->log),
           (unsigned long long)log_last_index(survey->log),
           (unsigned long long)log_last_term(survey->log), (unsigned long long)survey->time_ms,
           voters, membership->count - voters);
    for (uint32_t i = 0; i < membership->count; i++)
        printf("%s%s", i ? "," : "", membership->servers[i].id);
    identity_format_cluster(&survey->state.identity, cluster_id);
    printf("\ncluster=%s urls=", cluster_id);
    for (uint32_t i = 0; i < membership->count; i++)
        if (membership->numbers[i] != survey->state.identity.number)
            printf(" %s", membership->servers[i].http_url);
    printf("\n");
}

int survey_print(const struct config *config)
{
    static struct survey survey; /* large */
    struct error error = {""};
    int code = survey_open(&survey, config, config->node_id, &error);
    if (code)
        return fail(&error, code);
    survey.membership = survey.state.membership;
    if (log_last_index(survey.log) >= log_first_index(survey.log))
        code = log_read(survey.log, log_first_index(survey.log), log_last_index(survey.log),
                        read_entry, &survey);
    if (code)
        code = error_set_errno(&error, code, "cannot read the log");
    else
        print(&survey);
    survey_close(&survey);
    return code ? fail(&error, code) : EXIT_CODE_OK;
}

int survey_print_last(const struct config *config)
{
    static struct survey survey; /* large */
    struct error error = {""};
    int code = survey_open(&survey, config, NULL, &error);
    if (code)
        return fail(&error, code);
    printf("last=%llu\n", (unsigned long long)log_last_index(survey.log));
    survey_close(&survey);
    return EXIT_CODE_OK;
}

/* ---- entries ---- */

/* Writes the collected entries as one record. */
static bool write_entries(struct survey *survey)
{
    struct buffer *out = &survey->out;
    if (survey->entries.length) {
        size_t begin = backup_begin_record(out, BACKUP_ENTRIES);
        buffer_append(out, survey->entries.bytes, survey->entries.length);
        backup_end_record(out, begin);
    }
    bool is_written = fwrite(out->bytes, 1, out->length, stdout) == out->length;
    out->length = survey->entries.length = 0;
    return is_written;
}

static bool add_entry(void *context, const struct record *record)
{
    struct survey *survey = context;
    struct apply_entry entry = {.term = record->term,
                                .kind = record->kind,
                                .data = record->data,
                                .data_bytes = record->data_bytes};
    bool is_due = survey->entries.length >= LIMIT_BATCH_BYTES_SOFT ||
                  record->index != survey->next_index ||
                  (survey->entries.length &&
                   format_count(&survey->entries, &apply_format) >= LIMIT_BATCH_RECORDS_MAX);
    if (is_due && !write_entries(survey))
        return false;
    if (!survey->entries.length)
        apply_begin(&survey->entries, &(struct apply_head){record->index});
    apply_add(&survey->entries, &entry);
    survey->next_index = record->index + 1;
    return true;
}

static int finish_entries(struct survey *survey, struct error *error)
{
    bool is_written = write_entries(survey) && !fflush(stdout) && !ferror(stdout);
    return is_written ? 0
                      : error_set_errno(error, errno ? -errno : -EIO, "cannot write the entries");
}

static int write_all(struct survey *survey, uint64_t index, struct error *error)
{
    uint64_t first = log_first_index(survey->log), last = log_last_index(survey->log);
    if (index > last || index + 1 < first)
        return error_set(error, -EBADMSG,
                         "conure.db has applied index %llu, but the log in raft/ has the entries "
                         "%llu to %llu: they do not belong together",
                         (unsigned long long)index, (unsigned long long)first,
                         (unsigned long long)last);
    backup_put_header(&survey->out);
    int code = index < last ? log_read(survey->log, index + 1, last, add_entry, survey) : 0;
    if (code)
        return error_set_errno(error, code, "cannot read the log");
    return finish_entries(survey, error);
}

int survey_write_entries(const struct config *config, const char *index)
{
    static struct survey survey; /* large */
    struct error error = {""};
    int code = survey_open(&survey, config, config->node_id, &error);
    if (code)
        return fail(&error, code);
    code = write_all(&survey, strtoull(index, NULL, 10), &error);
    survey_close(&survey);
    return code ? fail(&error, code) : EXIT_CODE_OK;
}

static bool salvage_entry(void *context, const struct record *record)
{
    struct survey *survey = context;
    if (record->index == survey->applied.index)
        survey->is_outdated = record->term != survey->applied.term;
    return add_entry(survey, record);
}

int survey_salvage(const struct config *config)
{
    static struct survey survey; /* large */
    struct error error = {""};
    uint64_t last_index;
    if (chdir(config->data_dir) < 0)
        return fail(&error, error_set_errno(&error, -errno, "cannot use %s", config->data_dir));
    backup_put_header(&survey.out);
    /* After a crash, only this file shows that the last segment or write has vanished. */
    survey.applied = applied_file_read();
    int code = log_salvage(!file_is_present(APPLIED_FILE_PATH), salvage_entry, &survey, &last_index,
                           &error);
    last_index = MAX(last_index, survey.applied.index);
    if (!code && last_index != LOG_END_UNKNOWN && !survey.is_outdated && write_entries(&survey))
        apply_begin(&survey.entries, &(struct apply_head){last_index + 1});
    if (!code)
        code = finish_entries(&survey, &error);
    survey_close(&survey);
    return code ? fail(&error, code) : EXIT_CODE_OK;
}
