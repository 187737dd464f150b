/* The limits of conure-launch init, each with its reason. */
#pragma once

/* The nodes and clients of a cluster. More are refused. */
#define INIT_ENTRIES_MAX 64u
/* The validity of the CA, and the default for certificates. Apple's clients accept at most 825 days. */
#define INIT_CA_DAYS 3650
#define INIT_DAYS_DEFAULT 730
#define INIT_DAY_S 86400L
/* Certificates are valid this long before they are created, for machines whose clock is behind. */
#define INIT_BACKDATE_S INIT_DAY_S
/* A file with settings that init updates. A larger one is refused, because it is something else. */
#define INIT_SETTINGS_BYTES_MAX (1u << 20)
