#include "storaged/archive/step.h"

#include "common/datadir.h"
#include "common/file.h"

static int run_entries(struct archive_step *step, struct archive_disk *disk)
{
    int code = step->entries.length
                   ? archive_disk_append(disk, &step->entries, step->entries_last, step->time_ms)
                   : 0;
    if (!code)
        buffer_clear(&step->entries, 2 * (size_t)ARCHIVE_STEP_BYTES);
    return code;
}

static int run_base(struct archive_step *step, struct archive_disk *disk)
{
    int code = 0;
    if (step->begins_base)
        code =
            archive_disk_begin_base(disk, step->base_index, step->base_time_ms, step->base_format);
    if (!code && step->chunk.length)
        code = archive_disk_add_chunk(disk, &step->chunk);
    if (!code && step->is_last_chunk)
        code = archive_disk_end_base(disk, &step->end);
    if (code)
        archive_disk_abandon_base(disk);
    return code;
}

int archive_step_run(struct archive_step *step, struct archive_disk *disk)
{
    step->has_made_space = false;
    if (file_is_present(DATADIR_DIFFERS_PATH))
        return archive_disk_mark(disk, &step->error);
    int code = step->opens && step->forgets ? archive_disk_forget() : 0;
    if (!code && step->opens)
        return archive_disk_open(disk, &step->error);
    if (!code)
        code = archive_disk_check_folder(disk);
    if (!code)
        code = run_entries(step, disk);
    if (!code)
        code = run_base(step, disk);
    bool is_full = file_lacks_space(code);
    step->has_made_space = is_full && archive_disk_make_space(disk);
    if (code)
        (void)error_set_errno(&step->error, code, "cannot write to %s", disk->folder);
    step->forgets = code == -EILSEQ;
    if (step->forgets)
        (void)error_set(
            &step->error, code,
            "%s contains other changes, because an older copy of the data directory was "
            "put back: a new backup begins",
            disk->folder);
    if (code && !(is_full && disk->log_fd))
        archive_disk_close(disk);
    return code;
}
