#include "proto/status/load.h"

#include "proto/format_table.h"

const struct format load_report_format = {
    sizeof(struct load_report), MEMBERS(BLOB(load_report, json, 0, LOAD_REPORT_BYTES_MAX))};

static const struct format member_load_format = {
    sizeof(struct member_load),
    MEMBERS(MEMBER(member_load, id), BLOB(member_load, json, 0, LOAD_REPORT_BYTES_MAX))};

const struct format loads_ok_format = {0, NO_MEMBERS, .record = &member_load_format};
