"""Latency metrics, slow requests, the verdict, and the files of deploy/monitoring/ with a real Prometheus."""

import json
import re
import subprocess
import urllib.parse

import pytest
import yaml

import client
import conditions
import consul_server
import harness
import library_package
import zk_client as zk
from clients import certificates
from clients.commands import witan
from clusters import machine_faults
from waiting import eventually

FILES = harness.REPOSITORY / "deploy" / "monitoring"
RULES = yaml.safe_load((FILES / "alerts.yml").read_text())["groups"][0]["rules"]


@pytest.fixture(scope="module")
def faults(tmp_path_factory):
    return {"LD_PRELOAD": machine_faults.library_in(tmp_path_factory.mktemp("faults"))}


def verdicts(server):
    """The verdict of `witan status`, and that of the console."""
    command = [harness.require_witan(), "status", "--json", "--endpoints", server.endpoint]
    done = subprocess.run(command, capture_output=True, timeout=60, check=False)
    return json.loads(done.stdout), consul_server.call(server.endpoint, "POST", "/ui/api/cluster").json["status"]


def use_all_apis(server):
    with client.Client(server.endpoint) as etcd:
        etcd.put(b"/a", b"1")
        etcd.get(b"/a")
    with zk.connect(server.zookeeper_listen) as zookeeper:
        zookeeper.value(zk.set_data("/a"))
        zookeeper.value(zk.get_data("/a"))
    server.put("/v1/kv/a", "1")
    server.get("/v1/kv/a")
    host, port = server.dns_listen.split(":")
    library_package.run("dig", f"@{host}", "-p", port, "+tries=1", "+time=20", "consul.service.consul")


def test_each_api_has_latencies_without_the_requests_that_wait(recommended):
    app, (member,) = recommended.grant("app", "--write", "/consul/a"), recommended.members
    member.restart()  # so that the operator's requests do not count
    with app.etcd() as etcd, app.zookeeper() as zookeeper:
        etcd.put(b"/consul/a", b"1")
        etcd.get(b"/consul/a")
        zookeeper.value(zk.set_data("/consul/a"))
        zookeeper.value(zk.get_data("/consul/a"))
    assert app.consul("PUT", "/v1/kv/a", "1").json
    app.consul("GET", f"/v1/kv/a?index={app.consul('GET', '/v1/kv/a').index}&wait=10ms")
    member.run("dig @127.0.0.1 -p 8600 +tries=1 +time=20 consul.service.consul")
    page = app.metrics().text
    counts = re.findall(r'witan_request_duration_seconds_count\{api="(\w+)",operation="(\w+)"\} (\d+)', page)
    counts = {(api, operation): int(count) for api, operation, count in counts}
    assert counts.pop(("zookeeper", "write")) in (1, 2)  # with the end of the session
    assert counts == {
        ("etcd", "Authenticate"): 1,
        ("etcd", "Put"): 1,
        ("etcd", "Range"): 1,
        ("zookeeper", "read"): 2,  # with the login
        ("consul", "write"): 1,
        ("consul", "read"): 1,
        ("dns", "query"): 1,
    }
    assert "/a" not in page and app.address not in page, "/metrics needs no user, so it names no key and no client"


def test_probes_and_words_need_no_rights(recommended, shop):
    assert [shop.metrics(path=path).status for path in ("/livez", "/readyz")] == [200, 200]
    assert "Mode: " in shop.witan("zookeeper-word", "srvr", shop.field("zookeeper"), "-Dzookeeper.client.secure=true",
                                  "-Dzookeeper.ssl.trustStore.location=shop.context",
                                  "-Dzookeeper.ssl.trustStore.type=PEM")


def test_slow_disk_is_named_by_the_log_and_by_both_verdicts(make_cluster, faults, tmp_path):
    slow = tmp_path / "slow"
    server = make_cluster(1, extra=("--slow-request=100ms",), env=faults | {"SLOW_DISK": str(slow)})[0]
    slow.touch()
    with client.Client(server.endpoint) as etcd:
        for _ in range(32):
            etcd.put(b"/slow/key")
    assert server.output.wait_for("ms of them in the phase disk", 20) and "write of /slow/key" in server.output.text()
    for verdict in verdicts(server):
        assert verdict["verdict"] == "healthy"
        assert [line[:22] for line in verdict["warnings"]] == ["the disk of n1 is slow"]
    requests = consul_server.call(server.endpoint, "POST", "/ui/api/load").json["members"]["n1"]["slow"]
    assert ("write of /slow/key", "disk") in [(one["what"], one["phase"]) for one in requests]


def test_both_verdicts_name_only_the_member_with_the_wrong_clock(make_cluster, faults):
    cluster = make_cluster(3, start=False)
    cluster[0].options = harness.Options(env=faults | {"CLOCK_AHEAD": "60"})
    cluster.start()
    with client.Client(cluster[0].endpoint) as etcd:
        wrong = etcd.call("Status").header.member_id

    def wrong_member_leads():
        for server in cluster.servers:
            harness.etcdctl(server.endpoint, "move-leader", f"{wrong:x}")
        return verdicts(cluster[0])[0]["leader"] == "n1"

    eventually(wrong_member_leads, 60)
    for server in cluster.servers:
        eventually(
            lambda asked=server: all(
                [one["text"][:43] for one in conditions.problems_in(verdict)]
                == ["the clock of n1 differs from the majority's"]
                for verdict in verdicts(asked)
            )
        )


def test_both_verdicts_warn_of_two_voters(make_cluster):
    for verdict in verdicts(make_cluster(2)[0]):
        assert "2 voters survive no more failures than 1: add or remove a voter" in verdict["warnings"]
        assert verdict["voters"] == 2


def test_each_alert_passes_its_test_and_is_explained():
    library_package.run("promtool", "test", "rules", FILES / "alerts_test.yml")
    names = [rule["alert"] for rule in RULES if rule["alert"] not in conditions.alerts()]
    assert re.findall(r"alertname: (\w+)", (FILES / "alerts_test.yml").read_text()) == names
    assert re.findall(r"^\| `(Witan\w+)`", (harness.REPOSITORY / "docs/operate/monitoring.md").read_text(),
                      re.M) == names


def test_dashboard_and_alerts_find_their_data_in_prometheus(make_consul, tmp_path):
    authority = certificates.Authority(tmp_path / "certs")
    primary = make_consul()[0]
    flags = ("--consul-datacenter=dc2", "--primary-datacenter=dc1", f"--federate=dc1={primary.endpoint}")
    cluster = make_consul(3, *authority.server_flags(client_certificates=False), "--allow-plain-clients", *flags)
    eventually(lambda: cluster[0].get("/v1/agent/connect/ca/leaf/web").status == 200)
    witan("quota", "set", "/limited/", "--keys", "10", endpoints=cluster.endpoints)
    witan("backup", tmp_path / "backup.db", endpoints=cluster.endpoints)
    job = {"job_name": "witan", "scrape_interval": "1s", "static_configs": [{"targets": cluster.endpoints.split(",")}]}
    settings = {"scrape_configs": [job], "rule_files": [str(FILES / "alerts.yml")]}
    (tmp_path / "prometheus.yml").write_text(json.dumps(settings))
    panels = json.loads((FILES / "dashboard.json").read_text())["panels"]
    queries = {
        target["expr"].replace("$job", "witan").replace("$__rate_interval", "1m")
        for panel in panels
        for target in panel["targets"]
    }
    # An alert on a metric that no member has would never fire.
    queries |= {name for rule in RULES for name in re.findall(r"\b(?:witan|etcd|process)_\w+", rule["expr"])}
    queries.remove("witan_mirror_lag_seconds")  # of another process; test_mirror.py reads it
    port = harness.Port()
    argv = [
        "prometheus",
        f"--config.file={tmp_path}/prometheus.yml",
        f"--storage.tsdb.path={tmp_path}/series",
        f"--web.listen-address={port.address}",
    ]

    def values(query):
        answer = consul_server.call(port.address, "GET", "/api/v1/query?" + urllib.parse.urlencode({"query": query}))
        return [series["value"][1] for series in answer.json["data"]["result"] if series["value"][1] != "NaN"]

    def all_have_data():
        use_all_apis(cluster[0])
        queries.difference_update([query for query in queries if values(query)])
        return not queries and values("count(witan_members)") == ["6"]

    with harness.RunningProcess(argv, interactive=False) as prometheus:
        while "Server is ready to receive web requests" not in prometheus.line(60):
            pass
        try:
            eventually(all_have_data, 60)
        finally:
            print("without data:", queries)
        (survived,) = (panel for panel in panels if panel["title"] == "Failures survived")
        assert values(survived["targets"][0]["expr"].replace("$job", "witan")) == ["1"]
    port.release()
