/* Puts load on a server and says how long its answers took, as one line of JSON.
 *
 *   bench_load --dialect conure|etcd2|etcd3|redis --address IP:PORT --operation put|get|stale|mixed
 *              [--connections 64] [--seconds 5] [--value-bytes 100] [--keys 10000] [--rate 0]
 *   bench_load --fill ...      puts every key once, instead
 *
 * counter/run.py also uses the operations increment, put-once and increment-once (dialect.h).
 *
 * With more than one --address, the connections are distributed evenly among them. Loads that use
 * other keys at the same time have a --first-key of their own.
 *
 * One thread; each connection has one request outstanding. Keys are random ones of so many, each of
 * 16 characters. Without a rate a connection asks again as soon as it is answered. With one,
 * requests are due at even intervals whether the ones before were answered or not, and the time
 * counts from when they were due: so a server that stops for a second is seen to have kept a
 * second's worth of requests waiting (no coordinated omission). Owner: tests/bench. */
#include "common/clock.h"
#include "tests/bench/dialect.h"
#include "tests/bench/latency.h"
#include "tests/support/lib/chance.h"

#include <arpa/inet.h>
#include <errno.h>
#include <getopt.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECTIONS_MAX 4096u
#define ADDRESSES_MAX 16u
#define PATIENCE_S 10u /* for the last answers when the time is over */

struct connection {
    int fd;
    bool waits;  /* for an answer */
    bool is_new; /* has had no answer since it was closed */
    uint64_t due_us, answered_us;
    struct buffer request;
    size_t sent, got; /* of the request, of the answer */
    char *answer;
};

static struct {
    const struct dialect *dialect;
    struct sockaddr_in addresses[ADDRESSES_MAX];
    unsigned addresses_count;
    int operation; /* an enum operation; -1: half puts, half gets */
    unsigned connections, seconds;
    size_t value_bytes;
    uint64_t first_key, keys, rate;
    bool fills;
} options = {
    .operation = OPERATION_PUT, .connections = 64, .seconds = 5, .value_bytes = 100, .keys = 10000};

static struct connection connections[CONNECTIONS_MAX];
static struct latency latency;
static uint64_t begun, good, bad, outstanding;
static struct chance chance;
static int epoll_fd;
static char value[DIALECT_VALUE_BYTES_MAX];

static void fail(const char *what)
{
    fprintf(stderr, "bench_load: %s: %s\n", what, strerror(errno));
    exit(1);
}

/* ---- connections ---- */

static void open_connection(unsigned number)
{
    struct connection *connection = &connections[number];
    const struct sockaddr_in *address = &options.addresses[number % options.addresses_count];
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.u32 = number};
    int on = 1;
    connection->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connection->fd < 0 ||
        connect(connection->fd, (const struct sockaddr *)address, sizeof(*address)))
        fail("connect");
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (epoll_ctl(epoll_fd, EPOLL_CTL_ADD, connection->fd, &event))
        fail("epoll_ctl");
}

static void connect_all(void)
{
    epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    for (unsigned i = 0; i < options.connections; i++) {
        connections[i].answer = malloc(DIALECT_ANSWER_BYTES_MAX + 1);
        open_connection(i);
    }
}

/* A server may close a connection after an answer. The request that was sent meanwhile is sent again
 * with a new connection. */
static void connect_again(struct connection *connection)
{
    if (connection->is_new)
        fail("the server closes connections without an answer");
    connection->is_new = true;
    (void)close(connection->fd);
    open_connection((unsigned)(connection - connections));
    connection->sent = 0;
}

/* ---- requests ---- */

static void send_more(struct connection *connection)
{
    while (connection->sent < connection->request.length) {
        ssize_t count =
            send(connection->fd, connection->request.bytes + connection->sent,
                 connection->request.length - connection->sent, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (count < 0 && errno == EAGAIN)
            return;
        if (count < 0 && (errno == EPIPE || errno == ECONNRESET)) {
            connect_again(connection);
            continue;
        }
        if (count < 0)
            fail("send");
        connection->sent += (size_t)count;
    }
}

/* Faster than snprintf, because this process uses the same processors as the servers. */
static void write_hex(char into[DIALECT_KEY_BYTES + 1], uint64_t number)
{
    for (unsigned i = DIALECT_KEY_BYTES; i--; number >>= 4)
        into[i] = "0123456789abcdef"[number & 15];
    into[DIALECT_KEY_BYTES] = '\0';
}

static void ask(struct connection *connection, uint64_t due_us)
{
    char key[DIALECT_KEY_BYTES + 1];
    uint64_t number = options.fills ? begun : chance_below(&chance, options.keys);
    /* a unique key for each number, in no order */
    struct chance spread = {options.first_key + number};
    enum operation operation = options.operation >= 0    ? (enum operation)options.operation
                               : chance_is(&chance, 500) ? OPERATION_PUT
                                                         : OPERATION_GET;
    write_hex(key, chance_next(&spread));
    connection->request.length = 0;
    options.dialect->request(&connection->request, operation, key, value, options.value_bytes);
    connection->sent = connection->got = 0;
    connection->due_us = due_us;
    connection->waits = true;
    begun++;
    outstanding++;
    send_more(connection);
}

/* ---- answers ---- */

static void take(struct connection *connection)
{
    for (;;) {
        ssize_t count = recv(connection->fd, connection->answer + connection->got,
                             DIALECT_ANSWER_BYTES_MAX - connection->got, MSG_DONTWAIT);
        if (count < 0 && errno == EAGAIN)
            return;
        if ((!count || (count < 0 && errno == ECONNRESET)) && !connection->got) {
            connect_again(connection);
            send_more(connection);
            continue;
        }
        if (count <= 0)
            fail(count ? "recv" : "the server closed a connection in the middle of an answer");
        connection->got += (size_t)count;
        bool is_good = false;
        size_t length = options.dialect->answer(connection->answer, connection->got, &is_good);
        if (!length)
            continue;
        if (!is_good && !bad)
            fprintf(stderr, "bench_load: the first bad answer: %.*s\n", (int)connection->got,
                    connection->answer);
        good += is_good;
        bad += !is_good;
        outstanding--;
        connection->waits = connection->is_new = false;
        connection->answered_us = clock_monotonic_us();
        latency_add(&latency, connection->answered_us - connection->due_us);
        return;
    }
}

static bool is_over(uint64_t now_us, uint64_t end_us)
{
    return options.fills ? begun >= options.keys : now_us >= end_us;
}

/* Sends the requests that are due on the free connections, those with the earliest time first. */
static void ask_what_is_due(uint64_t begin_us, uint64_t end_us)
{
    static unsigned next;
    for (unsigned i = 0; i < options.connections; i++) {
        struct connection *connection = &connections[(next + i) % options.connections];
        if (connection->waits)
            continue;
        uint64_t now_us = clock_monotonic_us();
        if (is_over(now_us, end_us))
            return;
        uint64_t due_us = options.rate ? begin_us + begun * 1000000u / options.rate : now_us;
        if (due_us > now_us) {
            next = (next + i) % options.connections;
            return;
        }
        ask(connection, due_us);
    }
}

static void report(uint64_t begin_us)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    double seconds = (double)(clock_monotonic_us() - begin_us) / 1e6;
    double cpu_s = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                   (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
    printf(
        "{\"good\":%llu,\"bad\":%llu,\"unanswered\":%llu,\"seconds\":%.3f,\"per_second\":%.1f,"
        "\"p50_us\":%llu,\"p99_us\":%llu,\"p999_us\":%llu,\"most_us\":%llu,\"own_cpu_s\":%.3f}\n",
        (unsigned long long)good, (unsigned long long)bad, (unsigned long long)outstanding, seconds,
        (double)good / seconds, (unsigned long long)latency_at_us(&latency, 500),
        (unsigned long long)latency_at_us(&latency, 990),
        (unsigned long long)latency_at_us(&latency, 999), (unsigned long long)latency.most_us,
        cpu_s);
}

static void run(void)
{
    uint64_t begin_us = clock_monotonic_us(), end_us = begin_us + options.seconds * 1000000ull;
    uint64_t last_us = options.fills ? UINT64_MAX : end_us + PATIENCE_S * 1000000ull;
    struct epoll_event events[256];
    ask_what_is_due(begin_us, end_us);
    for (uint64_t now_us = begin_us; now_us < last_us; now_us = clock_monotonic_us()) {
        bool has_to_ask = !is_over(now_us, end_us);
        if (!has_to_ask && !outstanding)
            break;
        int count = epoll_wait(epoll_fd, events, 256, options.rate && has_to_ask ? 1 : 100);
        for (int i = 0; i < count; i++) {
            struct connection *connection = &connections[events[i].data.u32];
            if (connection->sent < connection->request.length)
                send_more(connection);
            if (!connection->waits)
                continue;
            take(connection);
            if (!connection->waits && !options.rate && !is_over(connection->answered_us, end_us))
                ask(connection, connection->answered_us);
        }
        if (options.rate)
            ask_what_is_due(begin_us, end_us);
    }
    report(begin_us);
}

/* ---- options ---- */

static void usage(void)
{
    fprintf(stderr,
            "usage: bench_load --dialect conure|etcd2|etcd3|redis --address IP:PORT...\n"
            "       [--operation put|get|stale|mixed] [--connections 1..4096] [--seconds N]\n"
            "       [--value-bytes 0..1048576] [--keys N] [--first-key N] [--rate PER_SECOND]\n"
            "       [--fill]\n");
    exit(2);
}

static uint64_t number_in(const char *text, uint64_t least, uint64_t most)
{
    char *end;
    uint64_t number = strtoull(text, &end, 10);
    if (!*text || *end || number < least || number > most)
        usage();
    return number;
}

static int operation_of(const char *text)
{
    static const char *const names[] = {"put",       "get",      "stale",
                                        "increment", "put-once", "increment-once"};
    for (int i = 0; i <= OPERATION_INCREMENT_ONCE; i++)
        if (!strcmp(names[i], text))
            return i;
    if (strcmp(text, "mixed"))
        usage();
    return -1;
}

static struct sockaddr_in address_of(char *text)
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    char *colon = strrchr(text, ':');
    if (!colon)
        usage();
    *colon = '\0';
    address.sin_port = htons((uint16_t)number_in(colon + 1, 1, 65535));
    if (inet_pton(AF_INET, text, &address.sin_addr) != 1)
        usage();
    return address;
}

int main(int argc, char **argv)
{
    static const struct option names[] = {{"dialect", 1, NULL, 'd'},
                                          {"address", 1, NULL, 'a'},
                                          {"operation", 1, NULL, 'o'},
                                          {"connections", 1, NULL, 'c'},
                                          {"seconds", 1, NULL, 's'},
                                          {"value-bytes", 1, NULL, 'v'},
                                          {"keys", 1, NULL, 'k'},
                                          {"rate", 1, NULL, 'r'},
                                          {"fill", 0, NULL, 'f'},
                                          {"first-key", 1, NULL, 'i'},
                                          {0}};
    for (int option; (option = getopt_long(argc, argv, "", names, NULL)) != -1;) {
        switch (option) {
        case 'd':
            options.dialect = dialect_of(optarg);
            break;
        case 'a':
            if (options.addresses_count == ADDRESSES_MAX)
                usage();
            options.addresses[options.addresses_count++] = address_of(optarg);
            break;
        case 'o':
            options.operation = operation_of(optarg);
            break;
        case 'c':
            options.connections = (unsigned)number_in(optarg, 1, CONNECTIONS_MAX);
            break;
        case 's':
            options.seconds = (unsigned)number_in(optarg, 1, 1000000);
            break;
        case 'v':
            options.value_bytes = number_in(optarg, 0, DIALECT_VALUE_BYTES_MAX);
            break;
        case 'k':
            options.keys = number_in(optarg, 1, UINT32_MAX);
            break;
        case 'i':
            options.first_key = number_in(optarg, 0, UINT32_MAX);
            break;
        case 'r':
            options.rate = number_in(optarg, 0, 10000000);
            break;
        case 'f':
            options.fills = true;
            break;
        default:
            usage();
        }
    }
    if (optind != argc || !options.dialect || !options.addresses_count)
        usage();
    chance.state = clock_monotonic_us();
    memset(value, 'v', sizeof(value));
    connect_all();
    run();
    return bad || outstanding;
}
