/* The state that the files of this folder share. Private to it. */
#pragma once

#include "raftd/peers/peers.h"

#include "common/bus/tls.h"

/* Accepts connections of more unlisted nodes, but does not connect to them. */
#define PEERS_UNLISTED_MAX RAFT_MEMBERS_MAX
#define PEERS_MAX (3 * RAFT_MEMBERS_MAX) /* members, removed members, and unlisted nodes */

enum { CONTROL, BULK, LINKS };

/* ---- another node (peers.c, link.c, ping.c, pace.c) ---- */

/* One connection. */
struct peer_link {
    struct peer *peer;
    int kind;                  /* CONTROL or BULK */
    struct bus_client *client; /* NULL: not connected */
    bool is_silent;            /* a link that was replaced stays so */
    bool has_sent_port;        /* ETCD_PORT */
    struct peer_pings {
        uint64_t sent_us[PEERS_PINGS_MAX]; /* ring: those in flight, which end in this order */
        unsigned first, count;
        uint64_t answered_us;     /* when the last answered one was sent */
        uint64_t quiet_ms;        /* for how long they have waited without a sign of life */
        uint64_t counted_ms;      /* up to when that is counted */
        uint64_t delivered_bytes; /* at the last check, */
        uint64_t alive_bytes;     /* and when they were last a sign of life */
        bool is_suspect;          /* `control` has been silent since the last answer */
    } pings;
    struct peer_pace {
        uint64_t measured, limit, lowest; /* in bytes per second; without a limit, that is 0 */
    } pace;
    uint64_t up_ms;      /* since when it is connected */
    uint64_t entries_us; /* when ENTRIES was last sent */
    bool has_failed;     /* to create `client` */
};

struct peer {
    struct peers *peers;
    uint64_t number;
    bool is_member;            /* false: an unlisted node */
    bool is_greeted_as_member; /* the value of is_listed in the greeting that it received */
    uint16_t version_max;      /* in its last greeting */
    bool must_reconnect;       /* the next apply_changes() must connect again, */
    bool is_forgotten;         /* or disconnect and forget the peer */
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    /* The address in the membership; empty for an unlisted node. */
    char configured[LIMIT_ADDRESS_BYTES_MAX];
    /* The address in its last greeting, or in a later report of another node; may be empty. */
    char advertised[LIMIT_ADDRESS_BYTES_MAX];
    char address[LIMIT_ADDRESS_BYTES_MAX]; /* the one of the two that is in use */
    uint64_t address_ms;                   /* since then */
    char refusal[128];                     /* the last reason; each is logged once */
    /* When `control` was last connected; 0: its absence was logged. */
    uint64_t up_ms;
    int absence_code; /* the dial code that was last logged */
    uint64_t
        broken_ms; /* when `control` was lost or fell silent; 0: it is connected, or the process has ended */
    uint64_t distance_us; /* its round trip without queues (pace.c) */
    unsigned slow_pings;  /* in a row, up to PEERS_FAR_PINGS */
    uint64_t called_ms;   /* when it was last connected to this node */
    /* A second process with this number, and when it first greeted while the member was connected. */
    uint64_t suspect_epoch, suspect_ms;
    uint64_t copy_epoch;             /* of the last process that was proved to be a copy */
    struct peer_link *links[LINKS];  /* in use */
    struct peer_link *spares[LINKS]; /* about to replace a silent link, or replaced (link.c) */
    struct peer_link slots[2 * LINKS];
    struct buffer queued; /* the RAFT message of this turn */
    struct peers_counters counters;
    struct histogram round_trips;
};

/* Whether messages can be sent, although they may not arrive. False for NULL. */
bool peer_is_open(const struct peer *peer, int link);
/* Besides, the peer is not silent. */
bool peer_is_up(const struct peer *peer, int link);
/* Why the last attempt to connect `control` has failed, as bus_client_dial_code says. */
int peer_dial_code(const struct peer *peer);
/* Closes all connections, and ends their calls. Must not be called from a callback of the bus. */
void peer_disconnect(struct peer *peer);
void peer_connect(struct peer *peer);
/* Opens the links again that have failed, for example for lack of descriptors. */
void peer_retry_connect(struct peer *peer);
/* Connects again soon, with a new greeting. May be called anywhere. */
void peer_reconnect(struct peer *peer);
/* The same, but only if is_listed has changed. A node with a new disk learns only from this field
 * that its address belongs to this cluster. */
void peer_update_greeting(struct peer *peer);
/* Closes the spares that are no longer needed. Must not be called from a callback of the bus. */
void peer_close_unused(struct peer *peer);
/* Calls peer_close_unused, and carries out the changes that are marked. May be called anywhere. */
void peers_apply_changes_soon(struct peers *peers);
/* Begins to replace a link in use. Must not be called from a callback of the bus. */
void peer_link_on_silent(struct peer_link *link);
/* A link in use has shown that it works. */
void peer_link_on_alive(struct peer_link *link);
/* Call every PEERS_PING_MS, after peer_watch_silence. */
void peer_ping(struct peer *peer);
void peer_watch_silence(struct peer *peer);
void peer_note_distance(struct peer *peer, uint64_t round_trip_us);
/* So many bytes of `bulk` have arrived in the last PEERS_PING_MS. */
void peer_pace(struct peer *peer, uint64_t arrived_bytes);
/* Tells this member which others have moved, and the others whether this one has. */
void peer_introduce(const struct peer *peer);
/* Logs once that the peer cannot be reached, and why. */
void peer_log_absence(struct peer *peer, uint64_t now_ms);

/* ---- incoming connections (callers.c) ---- */

/* The connections of one caller on one channel. The bus knows them by their index in
 * peers.callers. */
struct caller {
    uint64_t number;
    enum peer_channel channel;
    uint32_t links_count; /* 0: the slot is free */
    uint64_t boot_epoch;  /* this and the address are from its last greeting */
    char raft_address[LIMIT_ADDRESS_BYTES_MAX];
};

/* ---- inviting a node (invite.c) ---- */

struct invitation {
    struct bus_client *client; /* NULL: there is no invitation */
    struct loop_timer deadline, end;
    uint64_t ms_max; /* without the lookup */
    char address[LIMIT_ADDRESS_BYTES_MAX];
    struct invite invite;
    struct invited answer;
    peers_invited_fn *fn;
    void *context;
};

/* ---- encryption (keys.c) ---- */

/* Notices from now on when the keys change. */
void peers_watch_keys(void *context);
/* For the options of the bus. */
const struct tls *peers_tls(const struct peers *peers);

/* ---- everything ---- */

struct peers {
    struct peers_options options;
    struct peers_self self;
    uint16_t version_min;  /* of the membership */
    uint64_t boot_epoch;   /* identifies this process to members; strangers never learn it */
    uint64_t listen_epoch; /* the epoch of frames to this node; every caller learns it */
    struct tls tls;        /* if there are keys */
    struct loop_timer keys_timer;
    struct bus_server *server;
    struct peer *list[PEERS_MAX]; /* NULL: free */
    bool has_queued;              /* a message since peers_flush */
    uint64_t snapshot_receiver;
    struct membership members;
    bool lacks_slot; /* for one of `members` */
    struct loop_timer tick_timer, change_timer;
    struct caller callers[LIMIT_BUS_PEERS_MAX];
    char refusal[128]; /* the last reason; each is logged once a minute */
    uint64_t refusal_ms;
    struct invitation invitation;
};

/* NULL: neither a member nor an unlisted node. */
struct peer *peers_find(const struct peers *peers, uint64_t number);
/* A node has greeted this one as a member. */
void peers_on_greeting(struct peers *peers, const struct peer_hello *caller);
/* Whether the membership of this node contains it. */
bool peers_is_member(const struct peers *peers, uint64_t number);
/* Whether it has a connection to this node that is not silent. */
bool peers_is_calling(const struct peers *peers, uint64_t number);
int peers_listen(struct peers *peers, struct error *error);
/* Closes the incoming connections of members. */
void peers_drop_callers(struct peers *peers);
/* Whether the node that has sent this greeting may belong to the cluster. Returns 0, or -EPROTO
 * with a line. */
int peers_check_version(const struct peers *peers, const struct hello *hello, struct error *error);
void peers_url(char into[LIMIT_URL_BYTES_MAX], const char *address);
/* The body of this node's HELLO or WELCOME to the member `expected_number`. On the channel
 * PEER_INVITATION, it contains nothing that a stranger could use to greet as a member. */
void peers_hello(const struct peers *peers, enum peer_channel channel, uint64_t expected_number,
                 uint64_t epoch, struct buffer *into);
