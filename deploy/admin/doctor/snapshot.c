/* Shows a snapshot that any member is receiving. It can take so long that the node seems to hang. */
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/doctor/checks.h"

#include <string.h>

void check_snapshot(struct doctor *doctor)
{
    if (!doctor->is_running)
        return;
    struct fetched status = fetch(doctor->config, (struct fetch_call){.path = "/status"});
    const cJSON *snapshot = json_get(status.json, "snapshot");
    const char *id = json_get_text(snapshot, "node_id"),
               *message = json_get_text(snapshot, "message");
    doctor->is_receiving = snapshot && !strcmp(id, json_get_text(status.json, "node_id"));
    if (cJSON_IsTrue(json_get(snapshot, "is_stalled")))
        finding_warning("%s" THEN
                        "Check the disks of %s and of the leader, and the network between them. "
                        "If the transfer fails, the leader begins another one.",
                        message, id);
    else if (snapshot)
        finding_ok(
            "%s" THEN
            "Keep %s and the leader running: an interrupted transfer begins again from zero.",
            message, id);
    fetched_free(&status);
}
