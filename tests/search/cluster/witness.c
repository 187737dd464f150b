/* Is linked into storaged, and shows the ledger each change that it applies. */
#include "storaged/history/recent.h"
#include "tests/search/cluster/ledger.h"

void __real_history_add(struct history *history, const struct change *change, struct bytes value);
void __wrap_history_add(struct history *history, const struct change *change, struct bytes value);

void __wrap_history_add(struct history *history, const struct change *change, struct bytes value)
{
    static uint64_t revision;
    static unsigned ordinal;
    ordinal = change->revision == revision ? ordinal + 1 : 0;
    revision = change->revision;
    ledger_note(revision, ordinal, change->kind, change->key, value);
    __real_history_add(history, change, value);
}
