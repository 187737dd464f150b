/* The longest author (commands/author.h), which both commands and local reads contain. */
#pragma once

#define AUTHOR_BYTES_MAX 261u
