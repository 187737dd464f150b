#include "proto/reads/lock_wait.h"

#include "proto/format_table.h"

static const struct format lease_format = {
    sizeof(struct lock_lease), MEMBERS(MEMBER(lock_lease, id), MEMBER(lock_lease, index))};

const struct format lock_wait_format = {0, NO_MEMBERS, .record = &lease_format};
