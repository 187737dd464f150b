"""One watch, whose responses are collected in the background."""
import queue
import threading

from fields import covers

PATIENCE_S = 60


class Watch:
    def __init__(self, client, request, compacted, asks_for_progress=False):
        self.request, self.compacted, self.awaits_progress = request, compacted, asks_for_progress
        self.client = client
        self.result, self.reached, self.has_ended = {"events": []}, 0, False
        self.arrived = queue.SimpleQueue()
        requests = [{"create_request": request}] + [{"progress_request": {}}] * asks_for_progress
        responses, self.close = client.watch(requests)
        threading.Thread(target=self.read, args=[responses], daemon=True).start()
        self.wait(lambda: "created" in self.result)
        self.start = request.get("start_revision") or self.result["created"]["header"]["revision"] + 1

    def read(self, responses):
        for response in responses:
            self.arrived.put(response)
        self.arrived.put({"error": "the stream has ended"})

    def take(self, response):
        """A server may group revisions into responses as it likes, but must not split one."""
        self.has_ended = "canceled" in response or "error" in response
        if "created" in response:
            self.result["created"] = response
        elif self.has_ended:
            self.result.update(response)
        elif events := response.get("events"):
            first, last = (events[i]["kv"]["mod_revision"] for i in (0, -1))
            if first <= self.reached or last > response["header"]["revision"]:
                self.result["error"] = "a split revision, or an event that is newer than its header"
            self.result["events"] += [{**event, "watch_id": response.get("watch_id")} for event in events]
            self.reached = last
        else:
            self.awaits_progress = False

    def wait(self, condition):
        while not self.has_ended and not (condition() and self.arrived.empty()):
            try:
                self.take(self.arrived.get(timeout=PATIENCE_S))
            except queue.Empty:
                self.take({"error": "a response is missing"})

    def catch_up(self, changes):
        """`changes` are (revision, key, the filter that hides it). They only say how long to wait."""
        due = max((revision for revision, key, hidden_by in changes
                   if revision >= self.start and revision > self.compacted and covers(self.request, key)
                   and hidden_by not in self.request.get("filters", [])), default=0)
        self.wait(lambda: self.reached >= due and self.start >= self.compacted and not self.awaits_progress)
