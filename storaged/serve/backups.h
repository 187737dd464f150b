/* Answers BACKUP (proto/reads/backup.h): httpd reads the complete state for a client. A backup contains the
 * same records as a snapshot for another node (snapshots.h), in the format of a file
 * (proto/contracts/backup_file.h; restore.h describes its content). Owner: storaged. */
#pragma once

#include "storaged/serve/snapshots.h"

struct backups;

struct backups *backups_new(struct loop *loop, struct store *store);
void backups_free(struct backups *backups);
/* Return 0 or -EPROTO. */
int backups_on_request(struct backups *backups, struct bus_request *request);
int backups_on_close(struct backups *backups, struct bus_request *request);
void backups_scout(struct backups *backups, struct bus_request request);
/* The client has disconnected. */
void backups_on_gone(struct backups *backups, uint64_t link);
