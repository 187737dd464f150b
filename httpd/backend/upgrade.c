#include "httpd/backend/upgrade.h"

#include "httpd/backend/availability_watch.h"
#include "httpd/backend/confirm.h"
#include "httpd/backend/own_write.h"

void upgrade_at_turn_end(struct front *front)
{
    if (!availability_may_upgrade(front) || front->upgrade.is_waiting)
        return;
    struct own_write write = {
        .since = MESSAGES_VERSION_MIN, .may_use_reserve = true, .finishes_upgrade = true};
    confirm_encode(NULL, &write.command);
    own_retry_send(&front->upgrade, front, write);
}
