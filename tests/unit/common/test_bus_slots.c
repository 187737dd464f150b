/* Replies in shared memory (common/bus/bus_slots.h). The server and each caller have their own event loop, so that
 * a test decides who runs. */
#include "tests/unit/common/bus_fixture.h"

#include "common/bus/bus_handoff.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define LARGE (100u << 10)
#define CAPACITY (LIMIT_BUS_SLOT_BYTES - 64)
#define EPOCH 11u

/* ---- the system ---- */

static enum refusal {
    NOTHING,
    NO_MEMFD,
    NO_SEAL,
    NO_SERVER_MAP,
    NO_CLIENT_MAP,
    SMALL_FILES,
    REFUSALS
} refusal;
static uint64_t skipped_ms, memory_bytes = 4ull << 30;
static unsigned creations;

static int fail_with(int code)
{
    errno = code;
    return -1;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses): the linker dictates the names */
#define WRAP(type, name, ...)                                                                      \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

WRAP(uint64_t, clock_monotonic_ms, void)
{
    return __real_clock_monotonic_ms() + skipped_ms;
}

WRAP(uint64_t, memory_limit_bytes, void)
{
    return memory_bytes;
}

WRAP(int, memfd_create, const char *name, unsigned flags)
{
    creations++;
    return refusal == NO_MEMFD ? fail_with(EPERM) : __real_memfd_create(name, flags);
}

WRAP(int, fcntl64, int fd, int command, long argument)
{
    return refusal == NO_SEAL && command == F_ADD_SEALS ? fail_with(EINVAL)
                                                        : __real_fcntl64(fd, command, argument);
}

WRAP(void *, mmap64, void *address, size_t bytes, int protection, int flags, int fd, off_t at)
{
    if (refusal == (protection & PROT_WRITE ? NO_SERVER_MAP : NO_CLIENT_MAP))
        return MAP_FAILED;
    return __real_mmap64(address, bytes, protection, flags, fd, at);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */

/* Returns the start of a mapping of slots with these permissions that contains `inside`, or of any if
 * that is NULL. */
static uint8_t *find_slots(const char *permissions, const void *inside)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    char line[512], found[8];
    void *begin, *end, *result = NULL;
    while (!result && fgets(line, sizeof(line), maps))
        if (strstr(line, "conure-replies") && sscanf(line, "%p-%p %7s", &begin, &end, found) == 3 &&
            !strcmp(found, permissions) &&
            (!inside ||
             ((uintptr_t)inside >= (uintptr_t)begin && (uintptr_t)inside < (uintptr_t)end)))
            result = begin;
    (void)fclose(maps);
    return result;
}

/* ---- the server ---- */

static char slots_path[80];
static bool keeps_buffer;

static uint8_t byte_of(uint32_t number, size_t at)
{
    return (uint8_t)(number + at + at / 251);
}

/* A request names the number of its call and the size of the reply. */
static void on_sized_request(void *context, struct bus_request *request)
{
    uint32_t number = wire_get_u32(&request->body), bytes = wire_get_u32(&request->body);
    buffer_append(bus_reply_begin(&request->route), "given up", 8);
    struct buffer *reply = bus_reply_begin(&request->route);
    (void)context;
    requests++;
    ck_assert_uint_eq(reply->length, 0);
    for (size_t at = 0; at < bytes; at++)
        *buffer_extend(reply, 1) = byte_of(number, at);
    if (keeps_buffer)
        *reply = (struct buffer){0};
    bus_reply(&request->route, TYPE_REPLY, reply);
}

static void on_parted(void *context, uint32_t peer, uint64_t link)
{
    (void)context, (void)peer, (void)link;
    parted++;
}

static void start_sharing(const char *path)
{
    struct bus_server_options options = {.loop = loop,
                                         .url = url,
                                         .slots_path = path,
                                         .epoch = EPOCH,
                                         .on_hello = on_hello,
                                         .on_request = on_sized_request,
                                         .on_disconnected = on_parted};
    ck_assert_int_eq(bus_server_new(&server, &options, NULL), 0);
}

/* ---- the callers ---- */

struct caller {
    struct loop *loop;
    struct bus_client *client;
    uint32_t sent, ended, sizes[64];
    unsigned in_slots, in_socket, lost;
};

static int on_any_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    (void)context, (void)body;
    *ret_epoch = EPOCH;
    return 0;
}

static void on_sized_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct caller *caller = context;
    uint32_t number = caller->ended++;
    size_t at = 0;
    caller->lost += end != BUS_REPLIED;
    if (end != BUS_REPLIED)
        return;
    ck_assert_uint_eq(type, TYPE_REPLY);
    ck_assert_uint_eq(body->left, caller->sizes[number % 64]);
    while (at < body->left && body->at[at] == byte_of(number, at))
        at++;
    ck_assert_uint_eq(at, body->left);
    *(find_slots("r--s", body->at) ? &caller->in_slots : &caller->in_socket) += 1;
}

static void turn_both(struct caller *caller)
{
    (void)loop_turn(caller->loop, 1);
    (void)loop_turn(loop, 1);
}

static void await_connection(struct caller *caller)
{
    WAIT_UNTIL(bus_client_is_up(caller->client), turn_both(caller));
}

static void connect_caller(struct caller *caller, const char *path)
{
    *caller = (struct caller){0};
    ck_assert_int_eq(loop_new(&caller->loop), 0);
    struct bus_client_options options = {.loop = caller->loop,
                                         .url = url,
                                         .slots_path = path,
                                         .hello = (const uint8_t *)"h",
                                         .hello_bytes = 1,
                                         .on_welcome = on_any_welcome,
                                         .on_up = on_up,
                                         .on_down = on_down};
    ck_assert_int_eq(bus_client_new(&caller->client, &options, NULL), 0);
    await_connection(caller);
}

static void disconnect_caller(struct caller *caller)
{
    bus_client_free(caller->client);
    loop_free(caller->loop);
}

/* Returns when the server has replied. The caller has not read anything. */
static void send_calls(struct caller *caller, unsigned count, uint32_t bytes)
{
    struct buffer body = {0};
    unsigned expected = requests + count;
    for (unsigned i = 0; i < count; i++) {
        body.length = 0;
        wire_put_u32(&body, caller->sent);
        wire_put_u32(&body, caller->sizes[caller->sent % 64] = bytes);
        caller->sent++;
        ck_assert_int_eq(bus_call(caller->client, TYPE_ECHO, &body, clock_monotonic_ms() + 3600000,
                                  on_sized_reply, caller),
                         0);
    }
    buffer_free(&body);
    bus_client_flush(caller->client);
    WAIT_FOR(requests == expected);
}

static void read_replies(struct caller *caller)
{
    caller->in_slots = caller->in_socket = 0;
    WAIT_UNTIL(caller->ended == caller->sent, turn_both(caller));
}

/* Returns how many of the replies lay in slots. */
static unsigned exchange(struct caller *caller, unsigned count, uint32_t bytes)
{
    send_calls(caller, count, bytes);
    read_replies(caller);
    ck_assert_uint_eq(caller->in_slots + caller->in_socket, count);
    return caller->in_slots;
}

/* The slots follow the first large reply. The empty reply follows them. */
static void earn_slots(struct caller *caller)
{
    ck_assert_uint_eq(exchange(caller, 1, LARGE), 0);
    ck_assert_uint_eq(exchange(caller, 1, 0), 0);
}

static void begin_server(void)
{
    start_loop();
    (void)snprintf(slots_path, sizeof(slots_path), "%s.slots", url + strlen("ipc://"));
    start_sharing(slots_path);
}

static void begin(struct caller *caller)
{
    begin_server();
    connect_caller(caller, slots_path);
}

static void end(struct caller *caller)
{
    disconnect_caller(caller);
    finish();
    (void)unlink(slots_path);
    ck_assert(!find_slots("r--s", NULL) && !find_slots("rw-s", NULL));
}

static void skip_period(void)
{
    skipped_ms += LIMIT_BUS_SLOTS_IDLE_MS;
    (void)loop_turn(loop, 0);
    (void)loop_turn(loop, 0);
}

/* ---- tests ---- */

START_TEST(test_slots_take_replies_between_both_size_limits)
{
    static const struct {
        uint32_t bytes;
        unsigned in_slots;
    } cases[] = {{0, 0},
                 {LIMIT_BUS_SLOT_BODY_BYTES_MIN - 1, 0},
                 {CAPACITY, 1},
                 {LIMIT_BUS_SLOT_BODY_BYTES_MIN, 1},
                 {CAPACITY + 1, 0},
                 {LIMIT_VALUE_BYTES_CAP, 0},
                 {LARGE, 1}};
    struct caller caller;
    begin(&caller);
    ck_assert_uint_eq(exchange(&caller, 3, LIMIT_BUS_SLOT_BODY_BYTES_MIN - 1), 0);
    ck_assert_uint_eq(creations, 0);
    earn_slots(&caller);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        ck_assert_uint_eq(exchange(&caller, 1, cases[i].bytes), cases[i].in_slots);
    ck_assert_uint_eq(creations, 1);
    end(&caller);
}
END_TEST

START_TEST(test_slots_suffice_for_a_fast_caller_and_further_replies_take_the_socket)
{
    struct caller caller;
    begin(&caller);
    earn_slots(&caller);
    for (unsigned round = 0; round < 20; round++) {
        ck_assert_uint_eq(exchange(&caller, LIMIT_BUS_SLOTS_MAX, LARGE), LIMIT_BUS_SLOTS_MAX);
        ck_assert_uint_eq(exchange(&caller, LIMIT_BUS_SLOTS_MAX + round, LARGE),
                          LIMIT_BUS_SLOTS_MAX);
    }
    end(&caller);
}
END_TEST

START_TEST(test_slots_are_fewer_on_a_small_node)
{
    static const unsigned slots_of_mib[][2] = {{127, 0}, {128, 2}, {256, 4}, {4096, 8}};
    struct caller caller;
    for (unsigned i = 0; i < sizeof(slots_of_mib) / sizeof(*slots_of_mib); i++) {
        memory_bytes = (uint64_t)slots_of_mib[i][0] << 20;
        begin(&caller);
        earn_slots(&caller);
        ck_assert_uint_eq(exchange(&caller, 12, LARGE), slots_of_mib[i][1]);
        end(&caller);
    }
}
END_TEST

START_TEST(test_slots_of_a_node_are_shared_by_its_callers)
{
    struct caller callers[3];
    memory_bytes = 256u << 20;
    begin(&callers[0]);
    earn_slots(&callers[0]);
    connect_caller(&callers[1], slots_path);
    earn_slots(&callers[1]);
    ck_assert_uint_eq(exchange(&callers[0], 8, LARGE), 4);
    ck_assert_uint_eq(exchange(&callers[1], 8, LARGE), 0);
    skip_period();
    skip_period();
    for (unsigned i = 0; i < 2; i++) {
        earn_slots(&callers[i]);
        ck_assert_uint_eq(exchange(&callers[i], 8, LARGE), 2);
    }
    connect_caller(&callers[2], slots_path);
    ck_assert_uint_eq(exchange(&callers[2], 1, 0), 0); /* the server notices its wish for slots */
    skip_period();
    skip_period();
    for (unsigned i = 0; i < 3; i++) {
        earn_slots(&callers[i]);
        ck_assert_uint_eq(exchange(&callers[i], 8, LARGE), 0);
    }
    disconnect_caller(&callers[1]);
    disconnect_caller(&callers[2]);
    WAIT_FOR(parted == 2);
    skip_period();
    earn_slots(&callers[0]);
    ck_assert_uint_eq(exchange(&callers[0], 8, LARGE), 4);
    end(&callers[0]);
}
END_TEST

START_TEST(test_slots_take_no_descriptors_if_these_are_scarce)
{
    struct rlimit files;
    struct caller caller;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &files), 0);
    for (unsigned suffice = 0; suffice < 2; suffice++) {
        files.rlim_cur = LIMIT_BUS_SLOTS_OPEN_FILES_MIN - 1 + suffice;
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
        begin(&caller);
        ck_assert_int_eq(access(slots_path, F_OK), suffice ? 0 : -1);
        earn_slots(&caller);
        ck_assert_uint_eq(exchange(&caller, 1, LARGE), suffice);
        end(&caller);
    }
}
END_TEST

/* The callback makes the next call, and lets the server answer it before it reads its own reply. */
static void on_reply_with_next_call(void *context, enum bus_end end, uint16_t type,
                                    struct wire_reader *body)
{
    send_calls(context, LIMIT_BUS_SLOTS_MAX, LARGE);
    on_sized_reply(context, end, type, body);
}

START_TEST(test_slot_belongs_to_the_caller_until_its_callback_returns)
{
    struct caller caller;
    struct buffer body = {0};
    begin(&caller);
    earn_slots(&caller);
    wire_put_u32(&body, caller.sent);
    wire_put_u32(&body, caller.sizes[caller.sent++] = LARGE);
    ck_assert_int_eq(bus_call(caller.client, TYPE_ECHO, &body, clock_monotonic_ms() + 3600000,
                              on_reply_with_next_call, &caller),
                     0);
    read_replies(&caller);
    ck_assert_uint_eq(caller.in_slots, LIMIT_BUS_SLOTS_MAX);
    ck_assert_uint_eq(caller.in_socket, 1);
    buffer_free(&body);
    end(&caller);
}
END_TEST

START_TEST(test_slots_of_a_hung_caller_do_not_affect_another)
{
    struct caller hung, other;
    begin(&hung);
    earn_slots(&hung);
    connect_caller(&other, slots_path);
    earn_slots(&other);
    send_calls(&hung, 20, LARGE);
    for (unsigned round = 0; round < 5; round++) {
        ck_assert_uint_eq(exchange(&other, LIMIT_BUS_SLOTS_MAX, LARGE), LIMIT_BUS_SLOTS_MAX);
        skip_period(); /* the server gives up the slots of the hung one, which still has them */
    }
    read_replies(&hung);
    ck_assert_uint_eq(hung.in_slots, LIMIT_BUS_SLOTS_MAX);
    disconnect_caller(&other);
    end(&hung);
}
END_TEST

START_TEST(test_slots_are_returned_when_idle_and_come_back)
{
    struct caller caller;
    begin(&caller);
    for (unsigned round = 1; round <= 3; round++) {
        earn_slots(&caller);
        for (unsigned period = 0; period < 3; period++) {
            ck_assert_uint_eq(exchange(&caller, 1, LARGE), 1);
            skip_period();
        }
        ck_assert_uint_eq(exchange(&caller, 1, 100), 0);
        skip_period();
        ck_assert_ptr_null(find_slots("rw-s", NULL));
        WAIT_UNTIL(!find_slots("r--s", NULL), turn_both(&caller));
        ck_assert_uint_eq(creations, round);
    }
    end(&caller);
}
END_TEST

START_TEST(test_slots_that_the_system_refuses_are_tried_again_later)
{
    struct rlimit usual;
    struct caller caller;
    ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &usual), 0);
    for (enum refusal each = NO_MEMFD; each < REFUSALS; each++) {
        refusal = each;
        creations = 0;
        if (each == SMALL_FILES)
            ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){8u << 20, usual.rlim_max}),
                             0);
        begin(&caller);
        for (unsigned i = 0; i < 5; i++)
            ck_assert_uint_eq(exchange(&caller, 2, LARGE), 0);
        ck_assert_uint_eq(creations, 1);
        refusal = NOTHING;
        ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &usual), 0);
        skip_period();
        earn_slots(&caller);
        ck_assert_uint_eq(exchange(&caller, 2, LARGE), 2);
        end(&caller);
    }
}
END_TEST

/* As with a daemon that offers no slots. The socket of the first server stays behind. */
START_TEST(test_slots_need_both_sides)
{
    struct caller caller;
    begin_server();
    connect_caller(&caller, NULL);
    earn_slots(&caller);
    ck_assert_uint_eq(exchange(&caller, 2, LARGE), 0);
    disconnect_caller(&caller);
    const char *paths[] = {NULL, "/nonexistent/slots.sock"};
    for (unsigned i = 0; i < 2; i++) {
        bus_server_free(server);
        start_sharing(paths[i]);
        connect_caller(&caller, slots_path);
        earn_slots(&caller);
        ck_assert_uint_eq(exchange(&caller, 2, LARGE), 0);
        if (!i)
            disconnect_caller(&caller);
    }
    ck_assert_uint_eq(creations, 0);
    end(&caller);
}
END_TEST

START_TEST(test_slots_outlast_their_server_and_the_next_one_has_its_own)
{
    struct caller caller;
    begin(&caller);
    for (unsigned round = 1; round <= 3; round++) {
        earn_slots(&caller);
        send_calls(&caller, 3, LARGE);
        ck_assert(bus_server_flush(server));
        bus_server_free(server);
        start_sharing(slots_path);
        read_replies(&caller);
        ck_assert_uint_eq(caller.in_slots, 3);
        WAIT_UNTIL(downs == round, turn_both(&caller));
        ck_assert_ptr_null(find_slots("r--s", NULL));
        await_connection(&caller);
    }
    end(&caller);
}
END_TEST

/* More than the backlog of the socket for descriptors holds. */
START_TEST(test_slots_are_available_after_many_callers_that_needed_none)
{
    struct caller caller;
    begin(&caller);
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX + 5; i++) {
        disconnect_caller(&caller);
        connect_caller(&caller, slots_path);
    }
    earn_slots(&caller);
    ck_assert_uint_eq(exchange(&caller, 1, LARGE), 1);
    end(&caller);
}
END_TEST

START_TEST(test_slot_with_another_generation_is_not_read)
{
    struct caller caller;
    begin(&caller);
    earn_slots(&caller);
    send_calls(&caller, 1, LARGE);
    find_slots("rw-s", NULL)[0]++;
    read_replies(&caller);
    ck_assert_uint_eq(caller.lost, 1);
    await_connection(&caller);
    earn_slots(&caller);
    ck_assert_uint_eq(exchange(&caller, 1, LARGE), 1);
    end(&caller);
}
END_TEST

static void raw_send_bytes(int fd, uint16_t type, const struct buffer *body)
{
    uint8_t header[FRAME_HEADER_BYTES];
    frame_encode_header(&(struct frame){type, 1, EPOCH, body->bytes, (uint32_t)body->length},
                        header);
    ck_assert_int_eq(write(fd, header, sizeof(header)), sizeof(header));
    ck_assert_int_eq(write(fd, body->bytes, body->length), (ssize_t)body->length);
}

/* Plays the client by hand, up to the announcement of the slots. Returns their descriptor. */
static int raw_earn_slots(int fd, uint64_t *ret_generation)
{
    static uint8_t bytes[2 * FRAME_HEADER_BYTES + LIMIT_BUS_SLOT_BODY_BYTES_MIN + 13];
    struct buffer body = {0};
    raw_send(fd, FRAME_TYPE_HELLO, 1, 0, "h");
    WAIT_FOR(raw_receive(fd, bytes, FRAME_HEADER_BYTES + 8));
    int handoff_fd = bus_handoff_connect(slots_path);
    wire_put_u32(&body, 0);
    wire_put_u32(&body, LIMIT_BUS_SLOT_BODY_BYTES_MIN);
    raw_send_bytes(fd, TYPE_ECHO, &body);
    buffer_free(&body);
    WAIT_FOR(raw_receive(fd, bytes, sizeof(bytes)));
    *ret_generation = wire_load_u64(bytes + sizeof(bytes) - 13);
    int memory_fd = bus_handoff_receive(handoff_fd);
    ck_assert_int_ge(memory_fd, 0);
    (void)close(handoff_fd);
    return memory_fd;
}

START_TEST(test_slots_cannot_be_changed_by_the_caller)
{
    char path[32];
    uint64_t generation;
    begin_server();
    int fd = raw_earn_slots(raw_connect(), &generation);
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    const int fds[] = {fd, open(path, O_RDWR | O_CLOEXEC)};
    for (unsigned i = 0; i < 2; i++) {
        uint8_t *memory = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fds[i], 0);
        ck_assert_uint_eq(wire_load_u64(memory), generation);
        ck_assert_int_eq(mprotect(memory, 4096, PROT_READ | PROT_WRITE), -1);
        ck_assert(mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fds[i], 0) == MAP_FAILED);
        ck_assert_int_eq(write(fds[i], "x", 1), -1);
        ck_assert_int_eq(ftruncate(fds[i], 0), -1);
        ck_assert_int_eq(fallocate(fds[i], FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4096),
                         -1);
    }
    finish();
    (void)unlink(slots_path);
}
END_TEST

START_TEST(test_slots_that_were_not_sent_cannot_be_returned)
{
    struct buffer body = {0};
    uint64_t generation;
    begin_server();
    for (unsigned is_short = 0; is_short < 2; is_short++) {
        int fd = raw_connect();
        (void)close(raw_earn_slots(fd, &generation));
        body.length = 0;
        wire_put_u64(&body, generation + !is_short);
        body.length -= is_short;
        raw_send_bytes(fd, FRAME_TYPE_SLOTS_READ, &body);
        WAIT_FOR(raw_is_closed(fd));
        (void)close(fd);
        ck_assert_ptr_null(find_slots("rw-s", NULL));
    }
    buffer_free(&body);
    finish();
    (void)unlink(slots_path);
}
END_TEST

START_TEST(test_slot_that_a_handler_keeps_fails_an_assertion)
{
    int status;
    pid_t child = fork();
    if (!child) {
        struct caller caller;
        begin(&caller);
        earn_slots(&caller);
        (void)unlink(slots_path);
        (void)unlink(url + strlen("ipc://"));
        (void)signal(SIGABRT, SIG_DFL);
        keeps_buffer = true;
        send_calls(&caller, 1, LARGE);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}
END_TEST

UNIT_MAIN("bus_slots", test_slots_take_replies_between_both_size_limits,
          test_slots_suffice_for_a_fast_caller_and_further_replies_take_the_socket,
          test_slots_are_fewer_on_a_small_node, test_slots_of_a_node_are_shared_by_its_callers,
          test_slots_take_no_descriptors_if_these_are_scarce,
          test_slot_belongs_to_the_caller_until_its_callback_returns,
          test_slots_of_a_hung_caller_do_not_affect_another,
          test_slots_are_returned_when_idle_and_come_back,
          test_slots_that_the_system_refuses_are_tried_again_later, test_slots_need_both_sides,
          test_slots_outlast_their_server_and_the_next_one_has_its_own,
          test_slots_are_available_after_many_callers_that_needed_none,
          test_slot_with_another_generation_is_not_read, test_slots_cannot_be_changed_by_the_caller,
          test_slots_that_were_not_sent_cannot_be_returned,
          test_slot_that_a_handler_keeps_fails_an_assertion)
