"""Tests `witan restore` and `witan recover`: the data that is served afterwards, and the refusals."""

import json
import os
import subprocess

import pytest

import client
import harness
import zk_client as zk
from clients.commands import run_witan

BUMP = 10**9


def save(server, path):
    done = harness.etcdctl(server.endpoint, "snapshot", "save", str(path))
    assert done.code == 0, done.err
    return path


def restore(path, member, *more):
    return run_witan("restore", path, "--data-dir", member.data_dir, "--name", member.name, "--initial-cluster",
                 member.initial_cluster, "--initial-cluster-token", member.options.token, "--end-sessions=false", *more)


@pytest.fixture
def backup(make_cluster, tmp_path):
    """A backup of a cluster that still runs: (file, server)."""
    server = make_cluster(1)[0]
    with client.Client(server.endpoint) as etcd:
        lease = etcd.call("LeaseGrant", TTL=600).ID
        etcd.put(b"a", b"1")
        etcd.put(b"a", b"2")
        etcd.put(b"owned", b"x", lease=lease)
        etcd.put(b"gone")
        etcd.delete(b"gone")
    return save(server, tmp_path / "backup.db"), server


def test_three_members_are_restored_from_one_file(backup, make_cluster):
    path, old = backup
    with client.Client(old.endpoint) as etcd:
        saved = etcd.get(b"a")
        seen = etcd.put(b"a", b"lost").header.revision
    old.kill()
    cluster = make_cluster(3, start=False)
    for member in cluster.servers:
        done = restore(path, member, "--bump-revision", BUMP)
        assert done.returncode == 0, done.stderr
        assert f"at revision {saved.header.revision + BUMP}\n" in done.stdout
    cluster.start()
    ids = set()
    for member in cluster.servers:
        with client.Client(member.endpoint) as etcd:
            got = etcd.get(b"a")
            assert got.kvs == saved.kvs
            assert got.header.revision >= saved.header.revision + BUMP
            ids.add(got.header.cluster_id)
            lease = etcd.get(b"owned").kvs[0].lease
            assert 500 < etcd.call("LeaseTimeToLive", ID=lease).TTL <= 600
            with etcd.watch() as watch:  # like a cache that has seen data newer than the backup
                watch.create(b"a", start_revision=seen + 1)
                assert watch.receive().created
                cancelled = watch.receive()
                assert cancelled.canceled and cancelled.compact_revision == saved.header.revision + BUMP
    assert len(ids) == 1 and ids != {saved.header.cluster_id}


def test_zookeeper_sessions_continue_after_a_restore(make_zookeeper, tmp_path):
    server = make_zookeeper(1, kind="witan")[0]
    with zk.connect(server.zookeeper_endpoint, timeout_ms=20_000) as connection:
        connection.value(zk.create("/mine", b"x", flags=zk.EPHEMERAL))
        path = save(server, tmp_path / "backup.db")
        server.kill()
    cluster = make_zookeeper(1, kind="witan", start=False)
    assert restore(path, cluster[0]).returncode == 0
    cluster.start()
    with zk.connect(cluster[0].zookeeper_endpoint, session=connection.session, password=connection.password) as again:
        assert again.session == connection.session
        _, stat = again.value(zk.get_data("/mine"))
        assert stat.ephemeral_owner == connection.session


def test_damaged_backup_is_refused_and_nothing_is_written(backup, tmp_path):
    path, _ = backup
    whole = path.read_bytes()
    copy, target = tmp_path / "copy.db", tmp_path / "target"

    def refusal(contents):
        copy.write_bytes(contents)
        done = run_witan("restore", copy, "--data-dir", target)
        assert (done.returncode, done.stdout) == (1, ""), done
        assert str(copy) in done.stderr and not target.exists()
        return done.stderr

    for offset in (40, len(whole) // 2, len(whole) - 40, len(whole) - 1):
        assert "is damaged" in refusal(whole[:offset] + bytes([whole[offset] ^ 1]) + whole[offset + 1:]), offset
    assert "is damaged" in run_witan("restore", copy, "--dry-run").stderr
    for length in (100, 8192, len(whole) - 32, len(whole) - 1):
        assert "is damaged" in refusal(whole[:length]), length
    assert "is not a backup" in refusal(b"")
    assert "is not a backup" in refusal(b"something else" * 1000)
    missing = run_witan("restore", tmp_path / "none", "--data-dir", target)
    assert missing.returncode == 1 and "none" in missing.stderr and not target.exists()


def test_etcd_database_is_refused_as_backup(make_cluster, tmp_path):
    path = save(make_cluster(1, kind="etcd")[0], tmp_path / "etcd.db")
    done = run_witan("restore", path, "--data-dir", tmp_path / "target")
    assert done.returncode == 1 and "is a database of etcd" in done.stderr and "witan import etcd" in done.stderr


def test_restore_needs_an_empty_directory(backup, tmp_path):
    path, server = backup
    for _ in range(2):  # first while the member runs, then after it has stopped
        done = restore(path, server)
        assert done.returncode == 1 and "already belongs to a member" in done.stderr
        server.stop()
    fresh = tmp_path / "fresh"
    (fresh / "lost+found").mkdir(parents=True)
    done = run_witan("restore", path, "--data-dir", fresh)
    assert done.returncode == 0, done.stderr
    (tmp_path / "full").mkdir()
    (tmp_path / "full" / "notes.txt").write_text("mine")
    done = run_witan("restore", path, "--data-dir", tmp_path / "full")
    assert done.returncode == 1 and "notes.txt" in done.stderr
    assert os.listdir(tmp_path / "full") == ["notes.txt"]


def test_server_does_not_start_after_an_interrupted_restore(make_cluster, tmp_path):
    """Otherwise the server would create an empty cluster in the directory."""
    old = make_cluster(1)[0]
    with client.Client(old.endpoint) as etcd:
        for number in range(40):
            etcd.put(b"k%d" % number, os.urandom(1_000_000))
    path = save(old, tmp_path / "backup.db")
    member = make_cluster(1, start=False)[0]
    words = ["restore", str(path), "--end-sessions=false", "--data-dir", str(member.data_dir), "--name", member.name,
             "--initial-cluster", member.initial_cluster]
    with subprocess.Popen([harness.require_witan(), *words], stdout=subprocess.DEVNULL) as restoring:
        while not (member.data_dir / "restoring").exists():
            assert restoring.poll() is None, "it was over before it could be interrupted"
        restoring.kill()
    assert not (member.data_dir / "identity").exists()
    member.start()
    assert member.wait_exit() == 1
    assert "did not finish" in member.output.text() and "run the command again" in member.output.text()
    done = restore(path, member)
    assert done.returncode == 0, done.stderr
    member.start().wait_ready()
    with client.Client(member.endpoint) as etcd:
        assert len(etcd.value(b"k39")) == 1_000_000


def test_survivor_of_three_becomes_a_cluster(make_cluster):
    cluster = make_cluster(3)
    first, *others = cluster.servers
    with client.Client(first.endpoint) as etcd:
        before = etcd.put(b"a", b"1").header
        assert etcd.value(b"a") == b"1"  # so the write has reached this member
    refused = run_witan("recover", "--data-dir", first.data_dir, "--yes")
    assert refused.returncode == 1 and "in use by another" in refused.stderr
    for server in cluster.servers:
        server.kill()

    facts = [json.loads(run_witan("recover", "--data-dir", s.data_dir, "--dry-run", "--json").stdout)
             for s in cluster.servers]
    assert [f["name"] for f in facts] == ["n1", "n2", "n3"]
    assert facts[0]["revision"] == before.revision and facts[0]["keys"] == 1
    assert facts[0]["clusterId"] == f"{before.cluster_id:x}"
    assert [m["name"] for m in facts[0]["members"] if m["stays"]] == ["n1"]
    for answer in ("", "no\n"):
        asked = run_witan("recover", "--data-dir", first.data_dir, stdin=answer)
        assert asked.returncode == 1 and "nothing was changed" in asked.stderr
    again = json.loads(run_witan("recover", "--data-dir", first.data_dir, "--dry-run", "--json").stdout)
    assert again == facts[0]

    done = run_witan("recover", "--data-dir", first.data_dir, "--hold-writes=1ms", stdin="yes\n")
    assert done.returncode == 0, done.stderr
    for line in (f"term {facts[0]['lastTerm']}, index {facts[0]['lastIndex']}", "stays         n1", "leaves        n3"):
        assert line in done.stdout, done.stdout
    first.start().wait_ready()
    for server in others:  # the two others return and form a majority of the old cluster
        server.start()
    for server in others:
        server.wait_ready()
    with client.Client(first.endpoint) as etcd, client.Client(others[0].endpoint) as old:
        after = etcd.put(b"a", b"2").header
        assert after.cluster_id != before.cluster_id and after.member_id == before.member_id
        assert [m.name for m in etcd.call("MemberList").members] == ["n1"]
        assert old.value(b"a") == b"1"


def test_recover_reports_errors(tmp_path):
    done = run_witan("recover", "--data-dir", tmp_path / "none", "--yes")
    assert done.returncode == 1 and "is not the data directory of a member" in done.stderr
    assert not (tmp_path / "none").exists()
    assert "--json is for --dry-run" in run_witan("recover", "--json").stderr
