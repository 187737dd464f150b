/* The headers If-Match and If-None-Match (RFC 9110, section 13.1). The entity tag of a key is its
 * revision in quotes, which never returns. So a tag also counts if a proxy that compresses answers
 * has made it weak (W/"5") or has added its method ("5-gzip"). */
#pragma once

#include "httpd/http/head.h"
#include "proto/commands/command.h"

/* For writes: sets the command's condition and revision. Either text may be NULL: there is no such
 * header. Returns 0, or 400 if both are given, or one is not of the form If-Match: "REVISION" or *,
 * If-None-Match: *. A list of tags may name only one revision. */
int condition_parse(const char *if_match, const char *if_none_match, struct command *command,
                    struct problem *problem);

/* For reads, where each header may list several tags: 200, 304 if the client has this revision
 * already, or 412. */
unsigned condition_check_read(const struct head *head, uint64_t revision);
