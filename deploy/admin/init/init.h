/* conure-launch init writes the folders of a secure cluster, and later changes them. It contacts
 * no node. */
#pragma once

#include "common/config/config.h"

int init_run(const struct config *config, int words_count, char **words);
