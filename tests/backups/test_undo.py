"""`witan history`, `undo`, `get --at` and the console's deleted keys, on real members."""

import contextlib
import json
import re
import shlex
import subprocess
import threading

import pytest
from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

import client
import consul_server
import harness
from clients.commands import run_witan, witan
from clients.console_calls import ask, b64
from clients.placements import Placement, epochs
from clients.task_queues import Queue
from scenes import access
from waiting import eventually, wait_for


@pytest.fixture(scope="module")
def member(tmp_path_factory):
    with consul_server.cluster(1, tmp_path_factory.mktemp("undo")) as cluster:
        yield cluster[0]


def runner(server, user=None):
    login = ["--user", f"{user}:{access.password_of(user)}"] if user else []
    return lambda *words, **options: witan(*words, *login, endpoints=server.endpoint, **options)


def objects(text):
    return [json.loads(line) for line in text.splitlines() if line.startswith("{")]


def delete(run, prefix):
    """Returns the revision before the deletion."""
    return json.loads(run("delete", "--prefix", prefix, "--json"))["revision"] - 1


@contextlib.contextmanager
def kazoo(server, user):
    zk = KazooClient(server.zookeeper_listen, auth_data=[("digest", f"{user}:{access.password_of(user)}")])
    zk.start()
    try:
        yield zk
    finally:
        zk.stop()
        zk.close()


def test_history_selects_a_single_key_and_notes_an_empty_result(member, tmp_path):
    run = runner(member)
    for key in ("/single", "/single2"):
        run("put", key, "1")
    run("backup", tmp_path / "backup")
    for source in (("--endpoints", member.endpoint), ("--from", tmp_path / "backup")):
        found = run_witan("history", "/single", "--single", *source, code=0)
        assert [line.split("\t")[3] for line in found.stdout.splitlines()] == ["/single"]
        assert "no change" not in found.stderr
        empty = run_witan("history", "/misspelt", *source, code=0)
        assert empty.stdout == "" and "no change was found for the prefix '/misspelt'" in empty.stderr


def test_way_back_names_the_cluster(member, tmp_path):
    def run(*words):
        return witan(*words, env={"HOME": str(tmp_path)})

    run("context", "add", "other", "--endpoints", member.endpoint)
    for flags in (("--context", "other"), ("--endpoints", member.endpoint)):
        before = json.loads(run("put", "/way", "old", "--json", *flags))["revision"]
        run("put", "/way", "new", *flags)
        hint = run("undo", "/way", "--to", before, "--yes", *flags).split("to take it back: witan ")[1]
        run(*shlex.split(hint), "--yes")
        assert run("get", "/way", *flags) == "new"


def test_history_and_reads_of_the_past(recommended):
    run = recommended.grant("past", "--write", "/past/").witan
    run("put", "/past/a", "1\x1b")
    run("put", "/past/a", "2" * 300)
    assert run("delete", "--prefix", "/past/") == "deleted 1 key\n"
    assert not json.loads(run("delete", "--prefix", "/past/", "--json"))["deleted"]
    first, second, third = objects(run("history", "/past/", "--json"))
    assert (first["type"], second["truncated"], third["type"], third["size"]) == ("put", True, "delete", 300)
    assert "\x1b" not in run("history", "/past/")
    assert len(run("history", "/past/", "--since", first["revision"]).splitlines()) == 2
    assert run("get", "/past/a", "--at", first["revision"]) == "1\x1b"
    assert run("get", "/past/a", "--at", second["time"]) == "2" * 300
    assert run("get", "--prefix", "/past/", "--keys", "--at", second["revision"]) == "/past/a\n"
    run("get", "/past/a", "--at", "1h", code=4)
    for wrong in ("yesterday", "0", "2030-13-01 00:00", "infinite-future"):
        assert "expected a revision" in run("undo", "/past/", "--to", wrong, code=2)
    assert "there is no revision" in run("undo", "/past/", "--to", 1 << 60, code=1)
    assert "at which this cluster began" in run("undo", "/past/", "--to", 1 << 40, code=1)
    assert "before the first write" in run("undo", "/past/", "--to", "2d", "--yes", code=1)
    assert "time zone" in run("undo", "/past/", "--to", "2999-01-01 00:00", code=1)


def test_history_lists_a_new_acl(member):
    with kazoo(member, "app") as zk:
        zk.create("/guarded")
        zk.set_acls("/guarded", [make_acl("world", "anyone", read=True)])
    assert [change["type"] for change in objects(runner(member)("history", "/guarded", "--json"))] == ["put", "acl"]


def test_a_terminal_gets_the_way_back_and_a_question(member):
    def on_terminal(words, typed=""):
        line = f"{harness.require_witan()} {words}"
        return subprocess.run(["script", "-qec", line, "/dev/null"], input=typed, capture_output=True, text=True,
                              timeout=60, check=False).stdout

    run = runner(member)
    run("put", "/it's/a", "1")
    way_back = on_terminal(f"""delete --prefix "/it's/" --endpoints {member.endpoint}""").split("witan ")[1].strip()
    assert "nothing was changed" in on_terminal(way_back, "no\n")
    run("get", "/it's/a", code=4)
    assert "done: 1 key created" in on_terminal(way_back, "yes\n")


def test_subtree_of_all_apis_returns_under_live_clients_and_access_control(make_recommended, stack, tmp_path):
    audit = tmp_path / "audit.log"
    cluster = make_recommended(3, f"--audit-log={audit} --api-threads=7")
    host, other = (cluster.grant(name, "--write", "/consul/app/", "--sessions") for name in ("app", "other"))
    run, app, zk = host.witan, host.etcd(), host.kazoo()
    app.put(b"/consul/app/etcd", b"\xff")
    assert host.consul("PUT", "/v1/kv/app/flagged?flags=42", "c").json
    acl = [make_digest_acl("app", host.field("password"), all=True), make_acl("ip", "10.0.0.1", read=True)]
    zk.create("/consul/app/secret", None, acl)
    zk.create("/consul/app/queue/n", sequence=True, makepath=True)

    def take_locks():
        session = host.consul("PUT", "/v1/session/create", {"LockDelay": "0s", "TTL": "1h"}).json["ID"]
        assert host.consul("PUT", f"/v1/kv/app/leader?acquire={session}", session).json
        held = app.call("Lock", name=b"/consul/app/mutex", lease=app.call("LeaseGrant", TTL=300).ID).key
        lock = zk.Lock("/consul/app/zk-lock")
        assert lock.acquire(timeout=20)
        return session, [held], [lock.node]

    take_locks()
    before = delete(run, "/consul/app/")
    holders = take_locks()
    created = threading.Event()
    assert not zk.exists("/consul/app/secret", lambda _: created.set())
    watch = stack.enter_context(app.watch())
    watch.create(b"/consul/app/etcd")

    assert "permission denied" in other.witan("undo", "/consul/app/", "--to", before, "--yes", code=1)
    assert "permission denied" in run("history", "/consul/", code=1)
    assert "add --yes" in run("undo", "/consul/app/", "--to", before, code=1)
    assert "nothing was changed" in run("undo", "/consul/app/", "--to", before, "--dry-run")
    assert "Undo" not in "".join(line for line in audit.read_text().splitlines() if "other" not in line)
    report = objects(run("undo", "/consul/app/", "--to", before, "--yes", "--json"))[-1]
    assert (report["applied"], report["leased"], report["lock"]) == (True, 4, 1)

    assert created.wait(20) and watch.events(1)[0].kv.value == b"\xff"
    assert zk.get("/consul/app/secret")[0] is None and zk.get_acls("/consul/app/secret")[0] == acl
    assert host.consul("GET", "/v1/kv/app/flagged").json[0]["Flags"] == 42
    assert zk.create("/consul/app/queue/n", sequence=True) > "/consul/app/queue/n0000000000"
    assert holders == (host.consul("GET", "/v1/kv/app/leader").json[0]["Session"],
                       [kv.key for kv in app.prefix(b"/consul/app/mutex/").kvs],
                       zk.get_children("/consul/app/zk-lock"))
    eventually(lambda: f"/consul/app/ to revision {before}" in audit.read_text())

    run("undo", "/consul/app/", "--to", report["before"], "--yes")
    assert host.consul("GET", "/v1/kv/app/flagged").status == 404


def test_undo_takes_the_backups_of_ancestors_but_not_of_other_clusters(make_recommended, tmp_path):
    production, staging = (make_recommended(name=name) for name in ("production", "staging"))
    run = production.operator.witan

    def undo(backup, *flags, code=0):
        run("put", "/app/database", "mistake")
        said = run("undo", "/app/", "--from", tmp_path / backup, "--yes", *flags, code=code)
        return run("get", "/app/database"), said

    def restore(cluster):
        cluster.members[0].wipe()
        cluster.start(f"--restore-from {tmp_path}/production.db --hold-writes 100ms")
        cluster.operator.retry("witan put /app/database restored")

    for cluster, name in ((production, "production"), (staging, "staging")):
        cluster.operator.witan("put", "/app/database", name)
        cluster.operator.witan("backup", tmp_path / f"{name}.db")
        cluster.operator.witan("archive", tmp_path / name, "--once")
    for backup in ("staging.db", "staging"):
        value, said = undo(backup, code=1)
        assert value == undo(backup, "--from-cluster", "1", code=1)[0] == "mistake" and "another cluster" in said
        assert undo(backup, *re.search(r"--from-cluster \w+", said)[0].split())[0] == "staging"

    restore(production)
    assert [undo(backup)[0] for backup in ("production.db", "production")] == ["production"] * 2
    undo("staging.db", code=1)
    restore(staging)  # now has the secrets and the keys of production
    staging.operator.witan("backup", tmp_path / "copy.db")
    undo("copy.db", code=1)


def test_a_reader_undoes_nothing(tmp_path):
    with access.secured(tmp_path) as callers:
        callers.new("reader", b"/a/", kind=access.READ)
        revision = callers.root.put(b"/a/k").header.revision
        runner(callers.server, "root")("backup", tmp_path / "b.db")
        callers.root.delete(b"/a/k")
        run = runner(callers.server, "reader")
        assert "do not allow" in run("undo", "/a/", "--to", revision, "--yes", code=3)
        assert "permission denied" in run("undo", "/a/", "--from", tmp_path / "b.db", "--yes", code=1)
        assert not callers.root.get(b"/a/k").kvs


def test_a_queue_returns_with_its_order_and_dependencies(member, tmp_path):
    run, queue = runner(member), Queue(member.endpoint, "/jobs")
    with contextlib.closing(queue):
        for words in (["z"], ["m"], ["b", "--after", "m"]):
            queue("submit", words[0], "--id", *words)
        before = delete(run, "/jobs/")
        queue.join("w", f"cat >> {tmp_path}/order")
        run("undo", "/jobs/", "--to", before, "--yes")
        queue("wait")
        assert (tmp_path / "order").read_text() == "zmb"
        assert "nothing to change" in run("undo", "/jobs/", "--to", before, "--yes")


def test_a_configuration_and_a_placement_return_as_they_were_at_their_deletion(member, tmp_path):
    run = runner(member)
    with Placement(member.endpoint, "/shop/db", tmp_path) as db:
        db("create", "--partitions 2")
        for value in "12":
            early = json.loads(run("put", "/mark", "x", "--json"))["revision"]
            (tmp_path / "price").write_text(value)
            run("config", "push", "--create", "/shop/price", tmp_path / "price")
        participant = db.join("a")
        assert epochs(db.complete("a")) == [1, 1]
        db("delete", "--force")
        participant.wait()
        delete(run, "/shop/")
        run("undo", "/shop/", "--to", early, "--yes")
        assert run("config", "get", "/shop/price") == "2"
        assert epochs(db.json("show")) == [1, 1] and not db.entries("view/live/")


def test_an_interrupted_undo_is_repeated_and_a_compacted_one_uses_a_backup(tmp_path):
    with consul_server.cluster(1, tmp_path, "--snapshot-entries=5") as cluster:
        run = runner(cluster[0])
        with client.Client(cluster.endpoints) as etcd:
            for first in range(0, 1200, 100):
                etcd.call("Txn", success=[{"request_put": {"key": b"/a/%d" % (first + i)}} for i in range(100)])
        wanted = run("get", "--prefix", "/a/")
        run("backup", tmp_path / "b.db")
        run("archive", tmp_path / "archive", "--once")
        before = delete(run, "/a/")
        run("quota", "set", "/a/", "--keys", 600)
        assert "Nothing was changed" in run("undo", "/a/", "--to", before, "--yes", code=1)
        first_page = ask(cluster[0].endpoint, "restore", {"prefix": b64(b"/a/"), "deleted": before + 1})
        assert first_page.json["restored"] == 512
        run("quota", "remove", "/a/")
        cluster[0].kill()
        cluster[0].start().wait_ready()
        assert "done: 688 keys created" in run("undo", "/a/", "--to", before, "--yes")
        for backup in ("b.db", "archive"):
            assert harness.etcdctl(cluster.endpoints, "compact", str(delete(run, "/a/1") + 1)).code == 0
            assert "--from names a backup" in run("undo", "/a/", "--to", before, "--yes", code=1)
            run("put", "/a/later", "x")
            run("undo", "/a/", "--from", tmp_path / backup, "--yes")
            assert run("get", "--prefix", "/a/") == wanted


def test_an_undo_near_the_memory_quota_does_not_drop_its_own_source(tmp_path, monkeypatch):
    with consul_server.cluster(1, tmp_path, "--memory-quota=16MiB") as cluster, \
            client.Client(cluster.endpoints) as etcd:
        run = runner(cluster[0])
        for i in range(100):
            etcd.put(b"/a/%d" % i, b"v" * 100_000)
        before = delete(run, "/a/")
        assert "done: 1 key created" in run("undo", "/a/1", "--single", "--to", before, "--yes")
        assert "--everything" in run("undo", "", "--to", before, "--yes", code=2)
        monkeypatch.chdir("/proc")  # the undo cannot save its own backup here
        assert "witan backup FILE" in run("undo", "", "--everything", "--to", before, "--yes", code=1)
        run("backup", tmp_path / "b.db")
        run("undo", "/a/", "--from", tmp_path / "b.db", "--to", before, "--yes")
        assert etcd.prefix(b"/a/", count_only=True).count == 100


@pytest.mark.long
def test_an_undo_outlasts_its_leader(tmp_path):
    with consul_server.cluster(3, tmp_path) as cluster, client.Client(cluster[0].endpoint) as etcd:
        for first in range(0, 30_000, 100):
            etcd.call("Txn", success=[{"request_put": {"key": b"/a/%d" % (first + i)}} for i in range(100)])
        before, leader = delete(runner(cluster[0]), "/a/"), consul_server.leader_of(cluster)
        words = ["undo", "/a/", "--to", str(before), "--yes", "--endpoints", cluster.endpoints, "--timeout", "20s"]
        with harness.RunningProcess([harness.require_witan(), *words]) as undo:
            wait_for(undo, "writing the keys")
            leader.kill()
            wait_for(undo, "done: ")
        assert len(witan("get", "--prefix", "/a/", endpoints=cluster.endpoints).splitlines()) == 30_000


def test_the_console_restores_only_what_its_port_shows(member):
    run = runner(member)
    for key in ("/bin/a", "/bin/ab", "/bin/c"):
        run("put", key, "old")
    deleted = delete(run, "/bin/") + 1
    run("put", "/bin/c", "new")
    folder = {"prefix": b64(b"/bin/"), "deleted": deleted}
    assert [ask(member.consul_listen, name, folder).status for name in ("deleted", "restore")] == [403, 403]
    assert [key["deleted"] for key in ask(member.endpoint, "deleted", folder).json["keys"]] == [deleted] * 2
    assert ask(member.endpoint, "restore", {"key": b64(b"/bin/a"), "deleted": deleted}).json["restored"] == 1
    assert len(ask(member.endpoint, "restore", folder).json["left_out"]) == 1
    assert run("get", "--prefix", "/bin/") == "/bin/a\told\n/bin/ab\told\n/bin/c\tnew\n"
