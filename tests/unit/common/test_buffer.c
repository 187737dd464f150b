#include "tests/unit/unit.h"

#include "common/buffer.h"

#include <string.h>

START_TEST(test_buffer_printf_appends_texts_of_any_length)
{
    struct buffer buffer = {0};
    buffer_append(&buffer, "a", 1);
    buffer_printf(&buffer, "%s=%d", "b", 7);
    ck_assert_uint_eq(buffer.length, 4);
    ck_assert_mem_eq(buffer.bytes, "ab=7", 4);
    for (int width = 1; width < 1000; width++) {
        buffer.length = 0;
        buffer_printf(&buffer, "%*d", width, width % 10);
        ck_assert_uint_eq(buffer.length, (size_t)width);
        ck_assert_int_eq(buffer.bytes[width - 1], '0' + width % 10);
    }
    buffer_free(&buffer);
}
END_TEST

START_TEST(test_buffer_keeps_its_memory_up_to_the_given_size)
{
    struct buffer buffer = {0};
    memset(buffer_reserve(&buffer, 10000), 'x', 10000);
    buffer.length = 10000;
    buffer_clear(&buffer, 10000);
    ck_assert_uint_eq(buffer.length, 0);
    ck_assert_uint_eq(buffer.capacity, 10000);
    buffer_clear(&buffer, 9999);
    ck_assert_uint_eq(buffer.capacity, 0);
    ck_assert_ptr_null(buffer.bytes);
}
END_TEST

START_TEST(test_buffer_that_borrows_moves_to_the_heap_only_when_it_is_full)
{
    struct buffer owner = {0};
    buffer_append(&owner, "head", 4);
    struct buffer spare = buffer_borrow_spare(&owner, 10);
    const size_t capacity = owner.capacity - 14;
    memset(buffer_extend(&spare, capacity), 'x', capacity);
    ck_assert(spare.is_borrowed && spare.bytes == owner.bytes + 14);
    buffer_append(&spare, "y", 1);
    ck_assert(!spare.is_borrowed && spare.bytes != owner.bytes + 14);
    ck_assert_mem_eq(spare.bytes, owner.bytes + 14, capacity);
    ck_assert_int_eq(spare.bytes[capacity], 'y');
    buffer_free(&spare);
    spare = buffer_borrow_spare(&owner, 10000); /* the owner must grow first */
    buffer_append(&spare, "z", 1);
    ck_assert_int_eq(spare.bytes[0], 'z');
    buffer_free(&spare);
    spare = buffer_borrow_spare(&owner, 0);
    buffer_free(&spare);
    ck_assert_mem_eq(owner.bytes, "head", 4);
    buffer_free(&owner);
}
END_TEST

UNIT_MAIN("buffer", test_buffer_that_borrows_moves_to_the_heap_only_when_it_is_full,
          test_buffer_printf_appends_texts_of_any_length,
          test_buffer_keeps_its_memory_up_to_the_given_size)
