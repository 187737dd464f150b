#include "httpd/backend/auth/confirm.h"

#include "httpd/backend/auth/access.h"
#include "proto/commands/command.h"
#include "proto/commands/lease.h"

void confirm_encode(const struct request *request, struct buffer *into)
{
    (void)request;
    lease_revoke_encode(into, &(struct lease_revoke){.id = 0});
}

void confirm_client(struct request *request, const struct write_kind *kind)
{
    struct front *front = request->front;
    if (!front->forwards || access_is_certain(request)) {
        kind->answer(request, NULL);
        return;
    }
    *request->write =
        (struct write){.kind = kind, .operation = CONFIRM_OPERATION, .may_use_reserve = true};
    request->head.idempotency_key = NULL; /* it has no meaning for these requests */
    writes_add(front->writes, request);
}
