#include "storaged/serve/user_feed.h"

#include "common/bus/waiting.h"
#include "proto/message.h"
#include "storaged/store/system.h"
#include "storaged/store/users.h"

#include <stdlib.h>

struct user_feed {
    struct store *store;
    struct waiting_list clients;
    struct buffer message;
    enum user_record kind; /* that is being added to it */
    bool has_sent;
};

/* To all clients if `only` is NULL. */
static void send_message(struct user_feed *feed, const struct waiting *only)
{
    const struct waiting *each;
    LIST_FOREACH(each, &feed->clients, others)
    {
        struct buffer copied = {.bytes = feed->message.bytes, .length = feed->message.length};
        if (!only || each == only)
            bus_reply(&each->route, PROTO_USERS, &copied);
    }
    feed->has_sent = true;
    buffer_free(&feed->message);
}

/* Each command ends with RECORD_AUTH. */
static void on_record(void *context, const struct users_record *record)
{
    struct user_feed *feed = context;
    if (!feed->message.length)
        users_begin(&feed->message, &(struct users_head){.is_complete = false});
    users_add(&feed->message, record);
    if (record->kind == RECORD_AUTH)
        send_message(feed, NULL);
}

static int add_record(void *context, struct bytes name, struct bytes value)
{
    struct user_feed *feed = context;
    users_add(&feed->message, &(struct users_record){(uint8_t)feed->kind, true, name.bytes,
                                                     value.bytes, name.length, value.length});
    return 0;
}

static int send_all(struct user_feed *feed, const struct waiting *only)
{
    static const enum user_record kinds[] = {RECORD_NUMBER, RECORD_ROLE, RECORD_AUTH, RECORD_USER};
    int code = 0;
    if (!feed->has_sent && !system_has(feed->store, RECORD_AUTH))
        return 0;
    struct view *view = store_borrow_view(feed->store);
    users_begin(&feed->message, &(struct users_head){.is_complete = true});
    for (size_t i = 0; !code && i < sizeof(kinds) / sizeof(*kinds); i++) {
        feed->kind = kinds[i];
        code = users_walk(view, kinds[i], add_record, feed);
    }
    view_close(view);
    if (code)
        buffer_free(&feed->message);
    else
        send_message(feed, only);
    return code;
}

int user_feed_add(struct user_feed *feed, const struct bus_route *route)
{
    if (waiting_of(&feed->clients, route->link))
        return 0;
    struct waiting *client = memory_new_zeroed(1, sizeof(*client));
    client->route =
        (struct bus_route){.server = route->server, .link = route->link}; /* of no call */
    LIST_INSERT_HEAD(&feed->clients, client, others);
    int code = send_all(feed, client);
    if (code)
        user_feed_on_gone(feed, route->link);
    return code;
}

void user_feed_on_gone(struct user_feed *feed, uint64_t link)
{
    struct waiting *client = waiting_of(&feed->clients, link);
    if (client)
        LIST_REMOVE(client, others);
    free(client);
}

static void forget_clients(struct user_feed *feed)
{
    for (struct waiting *each = LIST_FIRST(&feed->clients), *next; each; each = next) {
        next = LIST_NEXT(each, others);
        free(each);
    }
    LIST_INIT(&feed->clients);
}

void user_feed_on_installed(struct user_feed *feed)
{
    users_on_record(feed->store, on_record, feed);
    forget_clients(feed);
}

struct user_feed *user_feed_new(struct store *store)
{
    struct user_feed *feed = memory_new_zeroed(1, sizeof(*feed));
    feed->store = store;
    users_on_record(store, on_record, feed);
    return feed;
}

void user_feed_free(struct user_feed *feed)
{
    users_on_record(feed->store, NULL, NULL);
    forget_clients(feed);
    buffer_free(&feed->message);
    free(feed);
}
