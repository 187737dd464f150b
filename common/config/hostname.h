/* "{hostname}" in a value stands for the host name up to its first dot, so that all nodes can have the
 * same configuration. It applies only to names and addresses: braces are valid in a path. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

/* Appends the text with each "{hostname}" replaced, and a NUL. Errors: a negative errno with a line. */
int hostname_expand(const char *text, struct buffer *into, struct error *error);
