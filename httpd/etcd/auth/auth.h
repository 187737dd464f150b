/* The service Auth: users and roles (proto/commands/user.h). A token can log in too, with its id as the name and
 * its secret as the password. */
#pragma once

#include "httpd/http/request.h"

/* authenticate.c */
void auth_serve_authenticate(struct request *request);

/* identify.c: for front.identify */
int auth_identify(struct request *request, struct problem *problem);

/* queries.c */
request_fn auth_serve_status, auth_serve_user_get, auth_serve_user_list, auth_serve_role_get,
    auth_serve_role_list;

/* changes.c */
request_fn auth_serve_enable, auth_serve_disable, auth_serve_user_add, auth_serve_user_delete,
    auth_serve_change_password, auth_serve_grant_role, auth_serve_revoke_role, auth_serve_role_add,
    auth_serve_role_delete, auth_serve_grant_permission, auth_serve_revoke_permission;
