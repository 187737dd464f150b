"""A real Prometheus with the supplied rules, whose durations are a tenth of the real ones."""
import json
import pathlib
import re
import time
import urllib.parse

from support.lib.http_client import fetch
from support.lib.ports import free_ports
from support.lib.process import Process

MONITORING = pathlib.Path(__file__).resolve().parents[3] / "deploy/monitoring"
SPEED = 10
UNITS_S = {"s": 1, "m": 60, "h": 3600, "d": 86400}


def shortened(rules):
    return re.sub(r"(\[|for: )(\d+)([smhd])\b", lambda at: f"{at[1]}{int(at[2]) * UNITS_S[at[3]] // SPEED}s", rules)


def dashboard_queries(rate_interval):
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    return [target["expr"].replace("$job", "conuredb").replace("$__rate_interval", rate_interval)
            for panel in panels for target in panel["targets"]]


class Prometheus(Process):
    def __init__(self, nodes):
        super().__init__("prometheus")
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.discover(nodes)
        (self.folder / "alerts.yml").write_text(shortened((MONITORING / "alerts.yml").read_text()))
        (self.folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1500ms", "evaluation_interval": "1s"}, "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "conuredb", "file_sd_configs": [{"files": ["targets.json"]}]}]}))

    def command(self):
        return ["prometheus", f"--config.file={self.folder}/prometheus.yml", f"--web.listen-address={self.address}",
                f"--storage.tsdb.path={self.folder}/series"]

    def is_ready(self):
        return len(self.query("up == 1")) == self.targets_count

    def discover(self, nodes):
        """Service discovery finds these nodes from now on."""
        self.targets_count, new = len(nodes), self.folder / "new"
        new.write_text(json.dumps([{"targets": [node.http], "labels": {"instance": node.name}} for node in nodes]))
        new.rename(self.folder / "targets.json")

    def api(self, target):
        return json.loads(fetch(f"http://{self.address}/api/v1/{target}"))["data"]

    def query(self, expression):
        return self.api(f"query?query={urllib.parse.quote(expression)}")["result"]

    def alerts(self):
        """Those that are pending or firing."""
        return self.api("alerts")["alerts"]

    def fired_since(self, moment):
        range_s = int(time.monotonic() - moment)
        return [each["metric"] for each in self.query(f'max_over_time(ALERTS{{alertstate="firing"}}[{range_s}s])')]
