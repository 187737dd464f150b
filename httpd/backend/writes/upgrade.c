#include "httpd/backend/writes/upgrade.h"

#include "httpd/backend/auth/confirm.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/writes/own_write.h"

void upgrade_at_turn_end(struct front *front)
{
    if (!availability_may_upgrade(front) || front->upgrade.is_waiting)
        return;
    struct own_write write = {.upgrades_to = MESSAGES_VERSION_MIN, .may_use_reserve = true};
    confirm_encode(NULL, &write.command);
    own_retry_send(&front->upgrade, front, write);
}
