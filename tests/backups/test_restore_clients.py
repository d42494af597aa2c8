"""Clients that keep running through `witan restore`, `witan recover` and `consul snapshot restore`."""

import contextlib
import json
import shutil

import grpc
import pytest

import client
import consul_server
import harness
import zk_client as zk
from clients.client_agents import Agent
from clients.commands import run_witan, witan
from earlier import releases
from waiting import eventually, wait_for


@pytest.fixture
def member(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster:
        yield cluster[0]


def put(member, key, value="v"):
    return json.loads(witan("put", key, value, "--json", endpoints=member.endpoint))["revision"]


def restore(member, source, *flags):
    """Restores at the old addresses, and returns the report."""
    member.kill()
    shutil.rmtree(member.data_dir)
    report = json.loads(witan("restore", source, "--json", *flags, "--", *member.argv()[1:]))
    member.start().wait_ready()
    return report


def resumes(member, old, zxid):
    with zk.connect(member.zookeeper_listen, session=old.session, password=old.password, last_zxid=zxid) as again:
        return again.session == old.session


def test_clients_that_saw_a_lost_state_notice_the_restore(member, tmp_path):
    with zk.connect(member.zookeeper_listen, timeout_ms=40_000) as idle, \
            zk.connect(member.zookeeper_listen, timeout_ms=40_000) as busy:
        busy.value(zk.create("/broker", b"", flags=zk.EPHEMERAL))
        target = put(member, "/consul/mode", "safe")
        witan("archive", tmp_path / "archive", "--once", endpoints=member.endpoint)
        seen = put(member, "/consul/mode", "broken")
        restore(member, tmp_path / "archive", "--end-sessions=false")
    assert resumes(member, idle, target)
    assert not resumes(member, busy, seen)
    witan("get", "/broker", endpoints=member.endpoint, code=4)
    assert member.get(f"/v1/kv/mode?raw&index={seen}&wait=10m").text == "safe"


@pytest.mark.parametrize("level", [None, *releases.in_upgrade_run("10", "11")])
def test_each_restore_begins_above_all_earlier_attempts(member, tmp_path, level):
    archive = tmp_path / "archive"
    member.kill()
    shutil.rmtree(member.data_dir)
    member.options.extra = ("--max-feature-level", level) if level else ()
    with releases.previous_program() if level else contextlib.nullcontext():
        tokens = [put(member.start().wait_ready(), "/lock")]
        witan("archive", archive, "--once", endpoints=member.endpoint)
    member.options.extra = ()
    for attempt in range(4):
        if attempt == 2:  # the archive of a cluster whose revisions came from the clock
            shutil.rmtree(archive)
            witan("archive", archive, "--once", endpoints=member.endpoint)
        flag = "--end-sessions=false" if attempt % 2 else "--hold-writes=1ms"
        assert restore(member, archive, flag)["jumps_at_start"]
        tokens.append(put(member, "/lock"))
    assert tokens == sorted(set(tokens)) and tokens[-1] < 2**53
    report = restore(member, archive, "--bump-revision", 5, "--end-sessions=false")
    assert put(member, "/lock") == report["new_revision"] + 1


@pytest.mark.parametrize("command", ["restore", "recover"])
def test_restore_rejects_all_owners_and_then_frees_their_locks(member, tmp_path, command):
    def end_sessions(hold):
        flags = ["--hold-writes", hold]
        if command == "restore":
            witan("backup", tmp_path / hold, endpoints=member.endpoint)
            restore(member, tmp_path / hold, *flags)
        else:
            member.kill()
            witan("recover", "--data-dir", member.data_dir, "--yes", *flags)
            member.start().wait_ready()

    with client.Client(member.endpoint) as etcd, zk.connect(member.zookeeper_listen, timeout_ms=40_000) as keeper:
        lease = etcd.call("LeaseGrant", TTL=600).ID
        etcd.put(b"/locks/etcd", lease=lease)
        keeper.value(zk.create("/locks/znode", b"", flags=zk.EPHEMERAL))
        sessions = [member.put("/v1/session/create", {"TTL": ttl}).json["ID"] for ttl in ("", "60s")]
        assert all(member.put(f"/v1/kv/{session}?acquire={session}").json for session in sessions)
        end_sessions("1h")
    consul_server.restart(member)
    assert not resumes(member, keeper, 0)
    assert [member.call("PUT", f"/v1/session/renew/{session}").status for session in sessions] == [404, 404]
    for session in sessions:  # neither request writes anything
        assert "invalid session" in member.call("PUT", f"/v1/kv/{session}?acquire={session}").text
        check = {"KV": {"Verb": "check-session", "Key": session, "Session": session}}
        assert member.call("PUT", "/v1/txn", [check]).status == 409
    assert "writes are held" in member.call("PUT", "/v1/kv/new").text
    status = run_witan("status", endpoints=member.endpoint)
    assert status.returncode != 0 and "writes are held" in status.stdout
    with client.Client(member.endpoint) as etcd:
        assert etcd.call("LeaseTimeToLive", ID=lease).TTL == -1
        assert etcd.get(b"/locks/etcd").kvs and etcd.get(b"/locks/znode").kvs
        with pytest.raises(grpc.RpcError, match="writes are held"):
            etcd.put(b"/new")

    end_sessions("200ms")
    put(member, "/new")
    assert "writes are held for up to 1 s, until the leases and sessions" in member.log_tail(lines=200)
    with client.Client(member.endpoint) as etcd:
        assert not etcd.get(b"/locks/etcd").kvs and not etcd.get(b"/locks/znode").kvs
    assert member.get("/v1/session/list").json == []
    eventually(lambda: not any(entry.get("Session") for entry in member.get("/v1/kv/?recurse").json))


def test_default_hold_is_the_longest_ttl_ever_granted_within_its_bounds(member, tmp_path):
    for ttl, hold_ms in [(30, 60_000), (90, 90_000), (3600, 300_000)]:
        with client.Client(member.endpoint) as etcd:
            etcd.call("LeaseRevoke", ID=etcd.call("LeaseGrant", TTL=ttl).ID)
        witan("backup", tmp_path / f"{ttl}.db", endpoints=member.endpoint)
        words = ["restore", tmp_path / f"{ttl}.db", "--data-dir", tmp_path / str(ttl), "--json"]
        report = json.loads(witan(*words))
        assert (report["hold_writes_ms"], report["jumps_at_start"], report["client_warnings"]) == (hold_ms, True, [])
    for wrong in ("0s", "2h", "soon"):
        assert "such as 30s" in witan(*words, "--hold-writes", wrong, code=2)


def test_watch_command_ends_when_the_revision_goes_back(member, tmp_path):
    witan("backup", tmp_path / "backup.db", endpoints=member.endpoint)
    argv = [harness.require_witan(), "watch", "/k", "--from", str(put(member, "/k", "lost")),
            "--endpoints", member.endpoint]
    with harness.RunningProcess(argv, interactive=False) as watch:
        wait_for(watch, "lost")
        restore(member, tmp_path / "backup.db", "--end-sessions=false")
        wait_for(watch, "the cluster was restored")
        assert watch.wait() == 1


@pytest.mark.parametrize("flags", ["--hold-writes=1s", *harness.in_long_run("--end-sessions=false")])
def test_agent_publishes_again_and_mirror_keeps_its_copy(member, tmp_path, stack, flags):
    def services():
        return set(member.get("/v1/catalog/services").json) - {"consul"}

    def copied():
        return run_witan("get", "/m/key", endpoints=copy.endpoint).stdout.strip()

    (copy,) = stack.enter_context(consul_server.cluster(1, tmp_path / "copy"))
    argv = [harness.require_witan(), "mirror", "/m/", "--endpoints", member.endpoint, "--to", copy.endpoint]
    mirror = stack.enter_context(harness.RunningProcess(argv, interactive=False))
    agent = Agent("a1", tmp_path / "a1", member.endpoint)
    stack.callback(agent.dispose)
    agent.start().wait_ready().put("/v1/agent/service/register", {"Name": "early"})
    put(member, "/m/key", "early")
    eventually(lambda: services() == {"early"})
    witan("backup", tmp_path / "backup.db", endpoints=member.endpoint)
    agent.put("/v1/agent/service/deregister/early")
    agent.put("/v1/agent/service/register", {"Name": "late"})
    put(member, "/m/key", "late")
    eventually(lambda: services() == {"late"} and copied() == "late")

    restore(member, tmp_path / "backup.db", *flags.split())
    eventually(lambda: services() == {"late"}, 60)
    assert mirror.wait() == 1 and copied() == "late"


def test_agent_reads_the_restored_data_during_the_hold(member, tmp_path, stack):
    agent = Agent("a1", tmp_path / "a1", member.endpoint)
    stack.callback(agent.dispose)
    agent.start().wait_ready().put("/v1/kv/mode", "safe")
    witan("backup", tmp_path / "backup.db", endpoints=member.endpoint)
    agent.put("/v1/kv/mode", "broken")
    restore(member, tmp_path / "backup.db")
    eventually(lambda: "writes are held" in agent.log_tail())
    assert agent.get("/v1/kv/mode?raw").text == "safe"
    refusal = witan("put", "/key", "v", "--timeout=1s", endpoints=member.endpoint, code=1)
    assert "writes are held" in refusal and "Is a server" not in refusal


def test_consul_snapshot_raises_the_indexes_of_a_new_cluster_and_keeps_its_history(member, tmp_path):
    for value in range(20):
        member.put("/v1/kv/leader", str(value))
    snapshot = member.get("/v1/snapshot").body
    seen = put(member, "/consul/leader", "lost")
    with consul_server.cluster(1, tmp_path / "new") as cluster:
        new = cluster[0]
        put(new, "/consul/leader", "19")
        before = put(new, "/consul/own", "kept")
        new.put("/v1/snapshot", snapshot)
        answer = consul_server.restart(new).get(f"/v1/kv/leader?raw&index={seen}&wait=10m")
        assert answer.text == "19" and answer.index > seen
        assert len(witan("history", "/consul/own", endpoints=new.endpoint).splitlines()) == 2
        witan("undo", "/consul/own", "--to", before, "--yes", endpoints=new.endpoint)
        assert new.get("/v1/kv/own?raw").text == "kept"
        assert "before the restore" in witan("export", "etcd", tmp_path / "etcd.db", endpoints=new.endpoint)


def test_repeated_consul_restore_raises_the_indexes_that_the_first_attempt_did_not_reach(member, tmp_path):
    for number in range(30):
        member.put(f"/v1/kv/early/{number}", "x" * 100_000)
    seen = put(member, "/consul/late", "same")
    snapshot = member.get("/v1/snapshot").body
    with consul_server.cluster(1, tmp_path / "new", "--memory-quota", "2MiB") as (new,):
        assert put(new, "/consul/late", "same") < seen
        assert "stopped half-way" in new.call("PUT", "/v1/snapshot", snapshot).text
        new.options.extra = ()
        consul_server.restart(new).put("/v1/snapshot", snapshot)
        assert new.get("/v1/kv/late").json[0]["ModifyIndex"] > seen
