#include "httpd/api/openapi.h"

#include "httpd/http/reply.h"

/* Debian's ccache overlooks a change to an embedded file, unless the source mentions __TIME__. */
const char openapi_text[] = {
#embed "openapi.json" suffix(, '\0')
};

void openapi_serve(struct request *request)
{
    request_answer(request, HTTP_OK, reply_static(openapi_text, "application/json"));
}
