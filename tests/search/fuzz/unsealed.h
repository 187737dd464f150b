/* For a copy of the pager that only a fuzz target uses: every checksum counts as correct. Owner:
 * tests/search/fuzz. */
#pragma once

#include "storaged/tree/page.h"

#define page_is_sealed(page, pages) ((void)(page), (void)(pages), true)
