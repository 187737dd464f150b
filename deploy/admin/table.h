/* Prints the status as a table. */
#pragma once

#include <cjson/cJSON.h>
#include <stdio.h>

/* Prints "-" for members that are missing or have another type. */
void table_print(FILE *into, const cJSON *report);
