#include "proto/contracts/event_id.h"

#include "common/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

constexpr uint16_t TAGS_SINCE = 14; /* the MESSAGES_VERSION */
constexpr int TAG_DIGITS = 12;
constexpr int REVISION_DIGITS_MIN = 9;
constexpr uint64_t TAG_MIN = 100'000'000'000;

uint64_t event_id_tag(uint64_t cluster)
{
    return cluster ? TAG_MIN + cluster % (9 * TAG_MIN) : 0;
}

uint64_t event_id_new_tag(uint64_t cluster, uint16_t version_min)
{
    return version_min >= TAGS_SINCE ? event_id_tag(cluster) : 0;
}

char *event_id_format(struct event_id id, char into[EVENT_ID_BYTES])
{
    int length = id.tag ? snprintf(into, EVENT_ID_BYTES, "%" PRIu64 "%0*" PRIu64, id.tag,
                                   REVISION_DIGITS_MIN, id.revision)
                        : snprintf(into, EVENT_ID_BYTES, "%" PRIu64, id.revision);
    if (id.ordinal)
        snprintf(into + length, EVENT_ID_BYTES - (size_t)length, ".%" PRIu32, id.ordinal);
    return into;
}

bool event_id_read(const char *text, struct event_id *ret_id)
{
    size_t length = strcspn(text, " \t"), digits = strcspn(text, ". \t");
    size_t tag_digits = digits >= TAG_DIGITS + REVISION_DIGITS_MIN ? TAG_DIGITS : 0;
    uint64_t tag = 0, revision, ordinal = 0;
    if (text[length + strspn(text + length, " \t")] ||
        (tag_digits && !text_read_number(text, tag_digits, &tag)) ||
        !text_read_number(text + tag_digits, digits - tag_digits, &revision) ||
        revision == UINT64_MAX)
        return false;
    if (digits < length && (!text_read_number(text + digits + 1, length - digits - 1, &ordinal) ||
                            !revision || !ordinal || ordinal > UINT32_MAX))
        return false;
    *ret_id = (struct event_id){.tag = tag, .revision = revision, .ordinal = (uint32_t)ordinal};
    return true;
}
