/* The marks with which a path in the YAML file may begin, so that the folder of a node works
 * wherever it is copied. Other relative paths refer to the working directory.
 *
 *   {config_dir}  the directory of the file
 *   {state_dir}   /var/lib/conuredb if that is the directory of the service, which cannot write
 *                 there; otherwise {config_dir}/data */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>

/* Whether this YAML file is in the directory of the service. */
bool places_is_of_service(const char *file);
/* Appends `text` with its mark replaced, and a NUL. `file` is the path of the YAML file. */
int places_expand(const char *text, const char *file, struct buffer *into, struct error *error);
