"""HTTP requests to the port for etcd clients: health probes, curl, and Debian's Prometheus with three members."""

import json
import socket
import subprocess
import time
import urllib.parse
import urllib.request

import pytest

import client
import harness
from clients.metrics_page import ask, metrics

KEY_METRICS = [  # used by etcd's public dashboards and alerts
    "etcd_server_has_leader", "etcd_server_leader_changes_seen_total", "etcd_server_proposals_committed_total",
    "etcd_server_proposals_applied_total", "etcd_server_proposals_pending", "etcd_server_proposals_failed_total",
    "etcd_server_quota_backend_bytes", "etcd_disk_wal_fsync_duration_seconds_bucket",
    "etcd_disk_backend_commit_duration_seconds_bucket", "etcd_mvcc_db_total_size_in_bytes",
    "etcd_mvcc_db_total_size_in_use_in_bytes", "etcd_network_client_grpc_received_bytes_total",
    "etcd_network_client_grpc_sent_bytes_total", "grpc_server_started_total", "grpc_server_handled_total",
    "process_resident_memory_bytes", "process_open_fds", "process_max_fds", "process_cpu_seconds_total",
    "process_start_time_seconds",
]


def test_probes_of_a_healthy_member(subject):
    endpoint = subject[0].endpoint
    text = "text/plain; charset=utf-8"
    assert ask(endpoint, "/health") == (200, text, '{"health":"true","reason":""}')
    assert ask(endpoint, "/health?serializable=true&exclude=NOSPACE")[0] == 200
    assert ask(endpoint, "/livez") == (200, text, "ok\n")
    assert ask(endpoint, "/readyz?verbose")[2].splitlines()[-1] == "ok"
    assert "[+]linearizable_read ok\n" in ask(endpoint, "/readyz?verbose")[2]
    status, content_type, version = ask(endpoint, "/version")
    assert (status, content_type) == (200, "application/json")
    assert set(json.loads(version)) >= {"etcdserver", "etcdcluster"}
    assert ask(endpoint, "/health", "POST", "x")[0] == 405
    assert ask(endpoint, "/health", "HEAD")[::2] == (405, "")
    assert ask(endpoint, "/nothing") == (404, text, "404 page not found\n")


@pytest.mark.parametrize("protocol", ["--http1.0", "--http1.1", "--http2", "--http2-prior-knowledge"])
def test_curl_with_each_http_version(subject, protocol):
    done = subprocess.run(
        ["curl", "-sS", "--noproxy", "*", "--max-time", "15", protocol, "-w", " %{http_code}",
         f"http://{subject[0].endpoint}/health"], capture_output=True, text=True, timeout=30)
    assert done.stdout == '{"health":"true","reason":""} 200', done.stderr


def test_requests_of_a_connection_are_answered_in_order(subject):
    """The client sends all requests at once and then closes its sending side."""
    host, port = subject[0].endpoint.split(":")
    with socket.create_connection((host, int(port)), timeout=15) as s:
        s.sendall(b"".join(b"GET /%s HTTP/1.1\r\nHost: x\r\n\r\n" % path for path in (b"version", b"livez", b"health")))
        s.shutdown(socket.SHUT_WR)
        answers = b""
        while data := s.recv(65536):
            answers += data
    assert answers.count(b"HTTP/1.1 200 OK\r\n") == 3, answers
    assert answers.index(b"etcdserver") < answers.index(b"ok\n") < answers.index(b'"health"')


def test_metrics_for_etcd_dashboards(subject):
    endpoint = subject[0].endpoint
    with client.Client(endpoint) as c:
        before = metrics(endpoint)
        c.call("Put", key=b"k", value=b"v" * 1000)
        c.call("Range", key=b"k")
        with pytest.raises(client.grpc.RpcError):
            c.call("Put", key=b"")
        after = metrics(endpoint)
    families = {name.split("{")[0] for name in after}
    assert not set(KEY_METRICS) - families

    def more(name):
        return after[name] - before.get(name, 0)

    put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'
    assert more(f"grpc_server_started_total{{{put}}}") == 2
    assert more(f'grpc_server_handled_total{{grpc_code="OK",{put}}}') == 1
    assert more(f'grpc_server_handled_total{{grpc_code="InvalidArgument",{put}}}') == 1
    assert more("etcd_mvcc_put_total") == 1
    assert more("etcd_network_client_grpc_received_bytes_total") > 1000
    assert more("etcd_network_client_grpc_sent_bytes_total") > 1000
    assert more("etcd_server_proposals_applied_total") >= 1
    assert more("etcd_disk_wal_fsync_duration_seconds_count") >= 1
    assert after["etcd_server_has_leader"] == 1
    assert abs(after["witan_clock_seconds"] - time.time()) < 60
    assert after["process_start_time_seconds"] < time.time() + 2
    fallen = [n for n in before if n.endswith(("_total", "_count", "_bucket", "_sum")) and after[n] < before[n]]
    assert fallen == ["etcd_debugging_mvcc_watcher_total"] * len(fallen)


def test_health_without_a_leader(make_cluster):
    cluster = make_cluster(3)
    for server in cluster.servers[1:]:
        server.kill()
    endpoint = cluster[0].endpoint
    deadline = time.monotonic() + 20
    while (answer := ask(endpoint, "/health"))[0] == 200 and time.monotonic() < deadline:
        time.sleep(0.1)
    assert answer[0] == 503 and json.loads(answer[2])["health"] == "false", answer
    assert ask(endpoint, "/livez")[0] == 200, "/livez must succeed, because a restart would not help"
    assert ask(endpoint, "/health?serializable=true")[0] == 200
    status, _, text = ask(endpoint, "/readyz")
    assert status == 503 and "[-]linearizable_read failed: etcdserver: " in text
    while metrics(endpoint)["etcd_server_has_leader"] == 1 and time.monotonic() < deadline:
        time.sleep(0.1)
    assert metrics(endpoint)["etcd_server_has_leader"] == 0


def test_traffic_between_members_is_measured(make_cluster):
    """With the labels of etcd: the other member's id in hexadecimal digits."""
    cluster = make_cluster(3)
    ids = []
    for server in cluster.servers:
        with client.Client(server.endpoint) as c:
            ids.append(f"{c.call('Status').header.member_id:x}")
    with client.Client(cluster[0].endpoint) as c:
        for _ in range(3):
            c.call("Put", key=b"k", value=b"v" * 100_000)
    pages = [metrics(server.endpoint) for server in cluster.servers]
    peer = "etcd_network_peer_"
    for own, page in zip(ids, pages):
        others = set(ids) - {own}
        for name, label in [("sent_bytes_total", "To"), ("received_bytes_total", "From"),
                            ("sent_failures_total", "To"), ("round_trip_time_seconds_count", "To")]:
            assert {key for key in page if key.startswith(peer + name)} == {
                f'{peer}{name}{{{label}="{other}"}}' for other in others}
    # The leader has sent the values to both others, whoever was asked to write them.
    assert max(min(value for key, value in page.items() if key.startswith(peer + "sent_bytes_total"))
               for page in pages) > 300_000
    deadline = time.monotonic() + 20
    while not all(value for key, value in metrics(cluster[0].endpoint).items()
                  if key.startswith(peer + "round_trip_time_seconds_count")):
        assert time.monotonic() < deadline, "pings are not timed"
        time.sleep(0.2)


def query(port, expression):
    """Returns {instance: value}."""
    address = f"http://127.0.0.1:{port}/api/v1/query?" + urllib.parse.urlencode({"query": expression})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(address, timeout=5) as response:
        answer = json.load(response)
    return {item["metric"].get("instance"): float(item["value"][1]) for item in answer["data"]["result"]}


def test_prometheus_scrapes_a_cluster(make_cluster, tmp_path):
    cluster = make_cluster(3)
    instances = {server.endpoint for server in cluster.servers}
    port = harness.Port()
    config = tmp_path / "prometheus.yml"
    config.write_text(json.dumps({  # JSON is valid YAML
        "global": {"scrape_interval": "1s", "scrape_timeout": "1s"},
        "scrape_configs": [{"job_name": "etcd", "static_configs": [{"targets": sorted(instances)}]}],
    }))
    argv = ["/usr/bin/prometheus", f"--config.file={config}", f"--storage.tsdb.path={tmp_path / 'tsdb'}",
            f"--web.listen-address={port.address}", "--log.level=warn"]
    with harness.RunningProcess(argv, interactive=False) as prometheus:
        deadline = time.monotonic() + 60
        leaders = {}
        while set(leaders) != instances:
            assert prometheus.process.poll() is None and time.monotonic() < deadline, (leaders, prometheus.lines)
            time.sleep(0.2)
            try:
                leaders = query(port.number, 'etcd_server_has_leader{job=~".*etcd.*"} == 1')
            except OSError:
                pass  # Prometheus does not listen yet
        assert query(port.number, "up") == dict.fromkeys(instances, 1)
        assert sum(query(port.number, "etcd_server_is_leader").values()) == 1
        slow = "histogram_quantile(0.99, etcd_disk_wal_fsync_duration_seconds_bucket)"
        assert set(query(port.number, slow)) == instances
    port.release()
