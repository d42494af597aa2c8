"""Limits on the memory of a prefix, and repairs at a full prefix, with real clients."""

import json
import uuid

import pytest

import consul_server
import harness
import zk_client as zk
from client import Client
from clients.client_agents import Agent
from clients.commands import run_witan, witan
from clients.metrics_page import ask
from clients.placements import Placement
from scenes import access
from waiting import eventually

QUOTA_EXCEEDED = -125


@pytest.fixture
def server(tmp_path):
    """Has no memory quota, so that the reserve of a prefix must work by itself."""
    with consul_server.cluster(1, tmp_path, "--snapshot-entries", "20", "--memory-quota", "0") as cluster:
        yield cluster[0]


def run(server, *words, **options):
    return witan(*words, endpoints=server.endpoint, **options)


def usage(server):
    return json.loads(run(server, "quota", "list", "--json"))


def first_refusal(send):
    """Calls `send` with 0, 1, 2 and so on, and returns the text of the first answer that is not 200."""
    for number in range(300):
        if (answer := send(number)).status != 200:
            assert number > 0, answer.text
            return answer.text
    raise AssertionError("no request was refused")


def test_history_fills_the_memory_of_a_prefix_for_each_api_until_a_compaction(server):
    run(server, "quota", "set", "/consul/a/", "--memory", "64KiB")
    before = json.loads(run(server, "put", "/consul/a/key", "right", "--json"))["revision"]
    named = "/consul/a/ may use 65536 bytes of memory"
    assert named in first_refusal(lambda number: server.call("PUT", "/v1/kv/a/key", f"{number:2000}"))
    assert named in run(server, "put", "/consul/a/key", "x" * 2000, code=1)
    with zk.connect(server.zookeeper_listen) as zookeeper:
        readers = [*zk.OPEN, zk.Acl(1, "digest", "r" * 2000 + ":x")]
        assert zookeeper.error(zk.set_acl("/consul/a/key", readers)) == QUOTA_EXCEEDED

    full = usage(server)
    assert 55_000 < full["history"] < full["memory"] <= full["max_memory"] == 65536
    server.kill()
    server.start().wait_ready()
    assert usage(server) == full
    assert f'used{{prefix="/consul/a/",resource="memory"}} {full["memory"]}' in str(ask(server.endpoint, "/metrics"))

    run(server, "delete", "/consul/a/key")
    run(server, "undo", "/consul/a/", "--to", str(before), "--yes")
    assert server.get("/v1/kv/a/key?raw").text == "right"
    with Client(server.endpoint) as etcd:
        etcd.call("Compact", revision=etcd.put(b"/other").header.revision)
    assert usage(server)["history"] == 0
    server.put("/v1/kv/a/key", "x" * 2000)


def test_each_kind_of_record_in_the_registry_can_be_limited(server):
    requests = {
        "services/web/": lambda name: ("PUT", "/v1/agent/service/register", {"Name": "web", "ID": name}),
        "checks/": lambda name: ("PUT", "/v1/agent/check/register", {"Name": name, "TTL": "1h"}),
        "nodes/": lambda name: ("PUT", "/v1/catalog/register", {"Node": name, "Address": "127.0.0.2"}),
        "sessions/": lambda name: ("PUT", "/v1/session/create", {"Name": name}),
        "queries/": lambda name: ("POST", "/v1/query", {"Service": {"Service": name}}),
        "events/": lambda name: ("PUT", f"/v1/event/fire/{name}"),
        "mesh/config/": lambda name: ("PUT", "/v1/config", {"Kind": "service-defaults", "Name": name}),
    }
    for prefix, request in requests.items():
        run(server, "quota", "set", f"/witan/{prefix}", "--memory", "6KiB")
        refusal = first_refusal(lambda number, request=request: server.call(*request(f"n{number}")))
        assert f"/witan/{prefix} may use" in refusal
    server.put("/v1/agent/service/register", {"Name": "other"})

    run(server, "quota", "set", "/witan/leases/zookeeper", "--memory", "512")
    with zk.connect(server.zookeeper_listen), pytest.raises(zk.Closed):
        zk.connect(server.zookeeper_listen)


def test_sessions_without_a_ttl_count_for_their_token(tmp_path):
    """The limit of leases does not count such sessions."""
    with access.secured(tmp_path, "--user-sessions=2", "--user-leases=1") as callers:
        ann, bob = (callers.consul_token(name, 'session_prefix "" { policy = "write" }') for name in ("ann", "bob"))
        made = [caller.consul("PUT", "session/create") for caller in (ann, ann, ann, bob)]
        assert [each.status for each in made] == [200, 200, 429, 200]
        ann.consul("PUT", "session/destroy/" + made[0].json["ID"])
        assert ann.consul("PUT", "session/create").status == 200


def test_lock_is_handed_over_within_the_reserve_and_always_released(server):
    session = server.put("/v1/session/create").json["ID"]
    value = "v" * 5000
    for key in ("held", "busy"):
        server.put(f"/v1/kv/a/{key}?acquire={session}", value)
    run(server, "quota", "set", "/consul/a/", "--memory", "0")

    def hand_over(_):
        assert server.put(f"/v1/kv/a/busy?release={session}", value).json is True
        return server.call("PUT", f"/v1/kv/a/busy?acquire={session}", value)

    assert "/consul/a/ may use" in first_refusal(hand_over)
    server.put(f"/v1/session/destroy/{session}")
    assert "Session" not in server.get("/v1/kv/a/held").json[0]


def test_failures_of_checks_pass_a_used_up_reserve(server, tmp_path):
    def failed():
        return {check["CheckID"] for check in server.get("/v1/health/state/critical").json}

    agent = Agent("a1", tmp_path / "a1", server.endpoint)
    try:
        agent.start().wait_ready()
        for host, name in ((server, "own"), (agent, "remote")):
            check = {"Name": name, "TTL": "1h", "Status": "passing", "Notes": "n" * 5000}
            host.put("/v1/agent/check/register", check)
        eventually(lambda: "remote" in server.get("/v1/health/node/a1").text)
        run(server, "quota", "set", "/witan/", "--memory", "0")
        first_refusal(lambda number: server.call("PUT", f"/v1/agent/check/{('warn', 'pass')[number % 2]}/own"))
        server.put("/v1/agent/check/fail/own")
        agent.put("/v1/agent/service/register", {"Name": "refused"})
        agent.put("/v1/agent/check/fail/remote")
        eventually(lambda: failed() == {"own", "remote"})
        assert server.get("/v1/catalog/service/refused").json == []
    finally:
        agent.dispose()


def test_consul_restore_is_judged_by_its_result(server):
    def replace_entries(*names):
        server.call("DELETE", "/v1/kv/a/?recurse")
        for name in names:
            server.put(f"/v1/kv/a/{name}", "v")
        return server.get("/v1/snapshot").body

    large, small = replace_entries("1", "2", "3"), replace_entries("1", "2")
    replace_entries("8", "9")
    run(server, "quota", "set", "/consul/a/", "--keys", "1", "--memory", "0")
    refused = server.call("PUT", "/v1/snapshot", large)
    assert "nothing was restored" in refused.text and "/consul/a/ may have 1 keys" in refused.text
    assert server.get("/v1/kv/a/?keys").json == ["a/8", "a/9"]
    server.put("/v1/snapshot", small)
    assert server.get("/v1/kv/a/?keys").json == ["a/1", "a/2"]


def test_consul_snapshot_repairs_a_cluster_at_its_memory_quota(tmp_path):
    with consul_server.cluster(1, tmp_path, "--memory-quota", "2MiB") as (server,):
        server.put("/v1/kv/setting", "right")
        small = server.get("/v1/snapshot").body
        server.put("/v1/kv/setting", "wrong")
        first_refusal(lambda number: server.call("PUT", f"/v1/kv/flood/{number}", "x" * 100_000))
        large = server.get("/v1/snapshot").body
        server.put("/v1/snapshot", small)
        assert server.get("/v1/kv/?keys").json == ["setting"]
        assert server.get("/v1/kv/setting?raw").text == "right"

        # With other data at the quota, the large snapshot is growth.
        eventually(lambda: server.call("PUT", "/v1/kv/setting", "new").status == 200)
        eventually(lambda: run_witan("put", uuid.uuid4().hex, "x" * 100_000, endpoints=server.endpoint).returncode)
        assert "quota" in server.call("PUT", "/v1/snapshot", large).text
        assert server.get("/v1/kv/?keys").json == ["setting"]


def test_consul_snapshot_counts_the_leases_of_its_sessions(server):
    def sessions():
        return {session["ID"] for session in server.get("/v1/session/list").json}

    def replace_sessions(count):
        for session in sessions():
            server.put(f"/v1/session/destroy/{session}")
        for _ in range(count):
            server.put("/v1/session/create", {"TTL": "1h"})
        return server.get("/v1/snapshot").body

    large, small, saved = replace_sessions(3), replace_sessions(2), sessions()
    replace_sessions(2)
    run(server, "quota", "set", "/witan/leases/", "--memory", "0")
    assert "nothing was restored" in server.call("PUT", "/v1/snapshot", large).text
    server.put("/v1/snapshot", small)
    assert sessions() == saved


def test_rollback_reaches_a_follower_far_above_the_quota(server, tmp_path):
    source, copy = tmp_path / "source", tmp_path / "copy"
    for letter in "ab":
        source.write_text(letter * 200_000)
        run(server, "config", "push", "--create", "/a/config", source)
    follow = [harness.require_witan(), "config", "follow", "/a/config", copy, "--endpoints", server.endpoint]
    with harness.RunningProcess(follow, interactive=False):
        eventually(lambda: copy.exists() and "/reports/" in run(server, "get", "--prefix", "/a/config/state/"))
        run(server, "quota", "set", "/a/", "--bytes", "1", "--keys", "1", "--memory", "1")
        assert "/a/ may have" in run(server, "config", "push", "--create", "/a/config", source, code=1)
        run(server, "config", "rollback", "/a/config")
        eventually(lambda: copy.read_text() == "a" * 200_000)


def test_primaries_are_replaced_at_a_full_prefix(server, tmp_path):
    with Placement(server.endpoint, "/a/db", tmp_path) as db, Client(server.endpoint) as etcd:
        members = db.form("--partitions 2 --replicas 2", "ab")
        run(server, "quota", "set", "/a/", "--keys", "1", "--memory", "1")
        (registration,) = db.entries("view/live/a/")
        members["a"].process.kill()
        members["a"].process.wait()
        etcd.call("LeaseRevoke", ID=int(registration.rsplit("/", 1)[1], 16))

        def leaders(status):
            replicas = [replica for partition in status["partitions"] for replica in partition["replicas"]]
            return [replica["participant"] for replica in replicas if replica["state"] == "primary"]

        db.until(lambda status: leaders(status) == ["b", "b"])
