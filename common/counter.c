#include "common/counter.h"

#include "common/text.h"

#include <stdckdint.h>

static bool read_integer(struct bytes text, int64_t *ret_number)
{
    bool is_negative = text.length && text.bytes[0] == '-';
    size_t sign = is_negative ? 1 : 0;
    uint64_t size = 0;
    if (text.length <= sign || text.length > COUNTER_BYTES_MAX ||
        (text.bytes[sign] == '0' && text.length > 1) ||
        !text_read_number(text.bytes + sign, text.length - sign, &size))
        return false;
    return !ckd_mul(ret_number, size, is_negative ? -1 : 1);
}

bool counter_is_valid(struct bytes text)
{
    return read_integer(text, &(int64_t){});
}

bool counter_add(struct bytes value, struct bytes amount, struct counter *ret_sum)
{
    int64_t sum = 0;
    int64_t more = 0;
    if (!read_integer(value, &sum) || !read_integer(amount, &more) || ckd_add(&sum, sum, more))
        return false;
    char *text = (char *)ret_sum->text;
    text[0] = '-';
    const char *end = sum < 0 ? text_write_number(text + 1, -(uint64_t)sum)
                              : text_write_number(text, (uint64_t)sum);
    ret_sum->length = (size_t)(end - text);
    return true;
}
