/* DELETE /history: erases replaced and deleted values on all members. */
#pragma once

#include "httpd/http/request.h"

/* Makes the write of the request. Returns 0, or an HTTP status with its problem. */
int erasure_prepare(struct request *request, struct problem *problem);
