#include "httpd/etcd/auth/bcrypt.h"

#include "common/worker.h"
#include "httpd/etcd/rpc/etcd.h"
#include "proto/message.h"

#include <crypt.h>
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#define PASSWORD_BYTES_MAX 72u
#define COST_MIN 4u
#define WAITING_MAX 256u
#define WAIT_MS_MAX 30000u

struct bcrypt {
    struct loop *loop;
    struct worker *worker; /* started for the first password */
    struct worker_job job;
    struct request_list waiting; /* sorted by round; a client has one call in each */
    uint64_t round;              /* of the last call that began */
    struct request *current;     /* NULL if it has ended before its job */
    struct crypt_data data;      /* the thread uses only this and `hash` */
    const char *hash;            /* the result, in `data` */
};

static const struct etcd_error failed = {ETCD_INTERNAL, "the password cannot be hashed"};

unsigned bcrypt_cost(struct bytes hash)
{
    const uint8_t *text = hash.bytes; /* "$2a$10$..." */
    if (hash.length != BCRYPT_TEXT_BYTES || memcmp(text, "$2", 2) || !text[2] ||
        !strchr("aby", text[2]) || text[3] != '$' || !isdigit(text[4]) || !isdigit(text[5]) ||
        text[6] != '$')
        return 0;
    unsigned cost = (unsigned)(10 * (text[4] - '0') + text[5] - '0');
    return cost >= COST_MIN && cost <= BCRYPT_COST_MAX ? cost : 0;
}

bool bcrypt_accepts(struct bytes password)
{
    return !password.length || !memchr(password.bytes, 0, password.length);
}

void bcrypt_set_salt(struct bcrypt_call *call, unsigned cost, const void *salt)
{
    if (!crypt_gensalt_rn("$2a$", cost, salt, BCRYPT_SALT_BYTES, call->text, sizeof(call->text)))
        call->text[0] = '\0'; /* the job fails */
}

static int run(void *context)
{
    struct bcrypt *bcrypt = context;
    struct crypt_data *data = &bcrypt->data;
    bcrypt->hash = crypt_rn(data->input, data->setting, data, sizeof(*data));
    return bcrypt->hash && strlen(bcrypt->hash) == BCRYPT_TEXT_BYTES ? 0 : -EINVAL;
}

static void begin_next(struct bcrypt *bcrypt)
{
    while (!bcrypt->job.is_submitted && !TAILQ_EMPTY(&bcrypt->waiting)) {
        struct request *request = TAILQ_FIRST(&bcrypt->waiting);
        struct bcrypt_call *call = request->data;
        size_t length = call->password.length;
        bcrypt->round = call->round;
        request_take_slot(request, &bcrypt->current);
        if (call->may_begin && !call->may_begin(&call->call))
            continue;
        if (length)
            memcpy(bcrypt->data.input, call->password.bytes,
                   length < PASSWORD_BYTES_MAX ? length : PASSWORD_BYTES_MAX);
        memcpy(bcrypt->data.setting, call->text, sizeof(call->text));
        worker_submit(bcrypt->worker, &bcrypt->job);
    }
}

static void on_done(void *context, int code)
{
    struct bcrypt *bcrypt = context;
    struct bcrypt_call *call = bcrypt->current ? bcrypt->current->data : NULL;
    if (call && !code)
        memcpy(call->text, bcrypt->hash, BCRYPT_TEXT_BYTES + 1);
    if (call)
        request_stop_waiting(bcrypt->current);
    explicit_bzero(&bcrypt->data, sizeof(bcrypt->data));
    if (call && code)
        call_fail(&call->call, &failed);
    else if (call)
        call->on_hash(&call->call);
    begin_next(bcrypt);
}

static void refuse_busy(struct request *request)
{
    call_fail_status(request->data, PROTO_STATUS_BUSY);
}

static bool is_same_client(const struct bcrypt_call *a, const struct bcrypt_call *b)
{
    return a->user == b->user &&
           IN6_ARE_ADDR_EQUAL(&a->call.request->address, &b->call.request->address);
}

/* Adds the call to the first round that has none of its client. Returns the number of waiting calls. */
static unsigned insert(struct bcrypt *bcrypt, struct bcrypt_call *call)
{
    struct request *request = call->call.request, *later = NULL;
    unsigned count = 1;
    call->round = bcrypt->round;
    for (struct request *each = TAILQ_FIRST(&bcrypt->waiting); each;
         each = TAILQ_NEXT(each, link), count++) {
        const struct bcrypt_call *other = each->data;
        if (is_same_client(call, other)) {
            call->round = other->round + 1;
            later = NULL;
        } else if (!later && other->round > call->round) {
            later = each;
        }
    }
    request_move(request, &bcrypt->waiting);
    if (later) {
        TAILQ_REMOVE(&bcrypt->waiting, request, link);
        TAILQ_INSERT_BEFORE(later, request, link);
    }
    return count;
}

void bcrypt_add(struct bcrypt_call *call)
{
    struct request *request = call->call.request;
    struct bcrypt *bcrypt = etcd_of(request->front)->bcrypt;
    if (!bcrypt->worker && worker_new(&bcrypt->worker, bcrypt->loop)) {
        call_fail(&call->call, &failed);
        return;
    }
    request_set_timeout(request, WAIT_MS_MAX, refuse_busy);
    if (insert(bcrypt, call) > WAITING_MAX)
        refuse_busy(TAILQ_LAST(&bcrypt->waiting, request_list));
    begin_next(bcrypt);
}

struct bcrypt *bcrypt_new(struct loop *loop)
{
    struct bcrypt *bcrypt = memory_new_zeroed(1, sizeof(*bcrypt));
    bcrypt->loop = loop;
    bcrypt->job = (struct worker_job){.run = run, .done = on_done, .context = bcrypt};
    TAILQ_INIT(&bcrypt->waiting);
    return bcrypt;
}

void bcrypt_free(struct bcrypt *bcrypt)
{
    if (bcrypt && bcrypt->worker)
        worker_free(bcrypt->worker);
    free(bcrypt);
}
