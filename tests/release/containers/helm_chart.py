#!/usr/bin/python3
"""Lints the Helm chart, and installs and upgrades it on a real control plane. No pod runs; helm_pods.py does that.

usage: helm_chart.py BUILD HELM_MAJOR_VERSION
"""
import base64
import json
import os
import pathlib
import re
import sys
import tempfile

import control_plane
from control_plane import call, get, helm, kubectl, secret, upgrade
from support.lib.timing import wait_for

ALL_OPTIONS = [
    "replicas=5", "tls.clientAuth=true", "etcd.enabled=true", "backup.enabled=true", "backup.className=slow",
    "storage.className=fast", "restore.existingClaim=old", "restore.path=backups", "restore.at=2026-12-01 14:03:20",
    "serviceMonitor.enabled=true,serviceMonitor.tokenSecret=scrape", "serviceMonitor.labels.release=prometheus",
    "service.type=LoadBalancer",
    "service.annotations.a=b", "hosts={kv.example.com}", "spread=required", "nodeSelector.disk=ssd", "podLabels.a=b",
    "podAnnotations.a=b", "tolerations[0].operator=Exists", "priorityClassName=high", "image.pullSecrets={registry}",
    "resources.limits.memory=1Gi", "clusterDomain=example.org", "settings.http_processes=null",
    "--set-json=settings.value_bytes_max=16777216", "settings.etcd_trust_client_ca=true",
    "networkPolicy.enabled=true", "networkPolicy.clients[0].podSelector.matchLabels.app=shop", "quorumWaitSeconds=0",
    "extraEnv[0].name=A,extraEnv[0].value=b", "extraVolumes[0].name=more,extraVolumes[0].secret.secretName=more",
    "extraVolumeMounts[0].name=more,extraVolumeMounts[0].mountPath=/more"]
OWN_SECRETS = ["existingSecret=auth", "tls.existingSecret=tls", "tls.clientAuth=true", "serviceMonitor.enabled=true",
               "serviceMonitor.tokenSecret=scrape", "backup.enabled=true", "backup.existingClaim=shared"]
INSTALLATIONS = {"db": [], "all": ALL_OPTIONS, "own": OWN_SECRETS, "plain": ["tls.enabled=false", "replicas=1"],
                 "x" * 52 + "a": ["replicas=16"], "x" * 52 + "b": [], "1.0": [],
                 "named": ["fullnameOverride=" + "y" * 52]}
# Each value, and a word of the error.
BAD_VALUES = {"replicas=0": "replicas", "replicas=17": "replicas", "replicas=three": "replicas", "replica=3": "replica",
              "members=4": "at most replicas", "storage.size=10": "size", "tls.enable=false": "enable",
              "tls.enabled=false,tls.clientAuth=true": "clientAuth", "settings.node_id=a": "node_id",
              "settings.history={1,2}": "history", "fullnameOverride=" + "y" * 53: "fullnameOverride",
              "hosts={" + ",".join("abcdefghijklm") + "}": "hosts", "restore.at=17": "at", "spread=yes": "spread",
              "restore.path=backups": "restore.existingClaim", "image.repository=a:5000/b:1": "image.tag",
              "image.repository=b@sha256:12": "image.tag", "quorumWaitSeconds=-1": "quorumWaitSeconds",
              "networkPolicy.client=a": "client", "extraEnv.A=b": "extraEnv",
              "serviceMonitor.enabled=true": "serviceMonitor.tokenSecret"}


def refusal(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return str(error).split("\n", 1)[1]  # without the command
    raise AssertionError(f"{arguments} was accepted")


def of_release(kind, release):
    return get(kind, f"--selector=app.kubernetes.io/instance={release}")["items"]


def secrets(release):
    return {each["metadata"]["name"]: each["data"] for each in of_release("secrets", release)}


def pod_template(release):
    return of_release("statefulsets", release)[0]["spec"]["template"]


def test_offline():
    for values in [], ALL_OPTIONS, OWN_SECRETS:
        helm("lint", "--strict", *values)
    yield "helm lint passes"
    for value, word in BAD_VALUES.items():
        text = refusal(helm, "template", "db", value)
        assert word in text, text
    yield f"{len(BAD_VALUES)} bad values are refused"
    assert helm("template", "db", *OWN_SECRETS) == helm("template", "db", *OWN_SECRETS)
    yield "with existing Secrets, helm template is reproducible"
    empty = "hosts=null,podLabels=null,serviceMonitor.labels=null,settings=null,networkPolicy=null,extraEnv=null"
    assert '"a:5000/b:1.0"' in helm("template", "db", *OWN_SECRETS, empty, "image.repository=a:5000/b,image.tag=1.0")
    yield "a list or a map may be null, as after a key without a value"
    for values, count in ("replicas=1", 1), ("replicas=2", 2), ("replicas=16", 16), ("members=1", 3):
        assert re.search(r"seeds: (.*)", helm("template", "db", values))[1].count("https://") == count
    yield "every pod is a seed"
    secret_text = helm("template", "db", "hosts={192.0.2.1}").split("name: db-conuredb-tls\n")[1]
    certificate = base64.b64decode(re.search(r"tls.crt: (\S+)", secret_text)[1]).decode()
    assert "does match" in call("openssl", "x509", "-noout", "-checkip", "192.0.2.1", input=certificate)
    yield "the certificate is valid for an IP address in hosts"


def test_admission():
    kubectl("create", "priorityclass", "high", "--value=1000")
    for release, values in INSTALLATIONS.items():
        helm("install", release, *values)
        count = of_release("statefulsets", release)[0]["spec"]["replicas"]
        wait_for(f"the pods of {release} are admitted", lambda: len(of_release("pods", release)) == count)
    assert not secrets("own") and list(secrets("plain")) == ["plain-conuredb-auth"]
    flags = pod_template("all")["spec"]["containers"][0]["args"]
    assert flags == ["--etcd-processes=2", "--etcd-trust-client-ca=true", "--follower-mode=forward",
                     "--value-bytes-max=16777216"], flags
    assert [pod_template(each)["spec"]["terminationGracePeriodSeconds"] for each in ("db", "all")] == [600, 120]
    peers, clients = of_release("networkpolicies", "all")[0]["spec"]["ingress"]
    assert peers == {"from": [{"podSelector": of_release("statefulsets", "all")[0]["spec"]["selector"]}]}
    assert [each["port"] for each in clients["ports"]] == [8081, 2379]
    assert clients["from"][1:] == [{"podSelector": {"matchLabels": {"app": "shop"}}}]
    yield f"the pods of {len(INSTALLATIONS)} installations are admitted"
    helm("install", "bad", "securityContext.allowPrivilegeEscalation=true")
    wait_for("a refusal", lambda: 'violates PodSecurity \\"restricted' in json.dumps(
        get("events", "--field-selector=involvedObject.name=bad-conuredb")))
    assert not of_release("pods", "bad")
    yield "a pod that may gain privileges is not"


def test_upgrades(folder):
    before, template = secrets("db"), pod_template("db")
    assert len(before) == 3 and before["db-conuredb-auth"] != secrets("all")["all-conuredb-auth"]
    for replicas in 5, 3:
        upgrade("db", f"replicas={replicas}")
        assert pod_template("db") == template
    upgrade("db", "settings.history=1GiB")
    assert pod_template("db") != template and secrets("db") == before
    yield "a setting changes the pod template, replicas does not; the Secrets stay"
    call("helm", "uninstall", "db")
    helm("install", "db")
    assert secrets("db") == before
    yield "they also survive a new installation"
    upgrade("db", "hosts={kv.example.com}")
    assert [name for name, data in secrets("db").items() if data != before[name]] == ["db-conuredb-tls"]
    kubectl("delete", "secret", "db-conuredb-tls")
    upgrade("db")
    ca = pathlib.Path(folder, "ca.crt")
    ca.write_text(secret("db-conuredb-ca")["tls.crt"])
    assert secrets("db")["db-conuredb-ca"] == before["db-conuredb-ca"]
    for name in "kv.example.com", "db-conuredb-15.db-conuredb-peers.restricted.svc.cluster.local":
        call("openssl", "verify", "-x509_strict", "-CAfile", ca, "-verify_hostname", name,
             input=secret("db-conuredb-tls")["tls.crt"])
    yield "the same CA issues a certificate for a new name, and replaces a deleted one"
    for replicas, fewer in (3, 1), (4, 2):
        upgrade("db", f"replicas={replicas}")
        text = refusal(upgrade, "db", f"replicas={fewer}")
        assert f"--set members={fewer}" in text, text
    upgrade("db", "members=2")
    upgrade("db", "replicas=2,members=0")
    yield "a scale-down that leaves no quorum is refused, and the remedy is accepted"


def main():
    build = os.path.abspath(sys.argv[1])
    control_plane.provide(build, sys.argv[2])
    with tempfile.TemporaryDirectory(prefix="conure-helm-") as folder:
        with control_plane.running(folder, build, "statefulset"):
            for steps in test_offline(), test_admission(), test_upgrades(folder):
                control_plane.report(steps)


main()
