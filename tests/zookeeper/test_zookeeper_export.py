"""Debian's ZooKeeper starts from the directories of `witan export zookeeper`."""

import json
import pathlib
import shutil

import pytest
from kazoo.security import make_digest_acl
from test_zookeeper_import import Life, answers, assert_serves, connect, read, set_quota, target

import client
import harness
import zk_client as zk
from clients.commands import run_witan, witan
from foreign import curator_programs, zoo_cfg
from waiting import eventually


def export(directory, *flags, code=0):
    return json.loads(run_witan("export", "zookeeper", directory, "--json", *flags, code=code).stdout)


@pytest.mark.parametrize("size", [*harness.in_long_run(1), *harness.in_variants_run(3)])
def test_zookeeper_serves_an_equal_tree_and_continues_its_sessions(make_zookeeper, tmp_path, size):
    (member,) = make_zookeeper(kind="witan")
    life = Life(member, size, ("a", "b", "c", "é"))
    life.clients[0].value(zk.create("/limited"))
    set_quota(life.clients[0], "/limited")
    life.live(member, 400)
    with client.Client(member.endpoint) as etcd:
        etcd.put(b"/implied/by/etcd", b"1")
    before = answers(life.clients[0])
    report = export(tmp_path / "out", "--endpoints", member.endpoint)
    assert (report["znodes"], report["sessions"]) == (len(before), 2)
    next_name = life.clients[0].value(zk.create("/next", flags=zk.SEQUENTIAL))
    life.disconnect()

    cluster = make_zookeeper(size, kind="zookeeper", start=False)
    for server in cluster:
        shutil.copytree(tmp_path / "out", server.data_dir)
    leader = cluster.start().leader()
    life.reconnect(leader)
    assert_serves(life.clients[0], before)
    assert life.clients[0].value(zk.create("/next", flags=zk.SEQUENTIAL)) == next_name
    life.live(leader, 50)
    life.disconnect()
    for server in cluster:
        assert "zk_digest_mismatches_count\t0" in zk.four_letter_word(server.zookeeper_endpoint, "mntr")
    leader.kill()
    # The import compares the digests of ZooKeeper's new transactions with a tree that begins at the export.
    assert "/implied/by/etcd" in [node["path"] for node in read(leader.data_dir)["nodes"]]


def test_later_state_gets_a_higher_zxid_and_equal_states_get_one_zxid(make_zookeeper, tmp_path):
    (member,) = make_zookeeper(kind="witan")
    rehearsal = export(tmp_path / "rehearsal", "--endpoints", member.endpoint)
    witan("put", "/later", "1", endpoints=member.endpoint)
    member.stop()
    one, other = (export(tmp_path / name, "--data-dir", member.data_dir) for name in ("one", "other"))
    assert rehearsal["zxid"] < one["zxid"] == other["zxid"] < 2**53


@pytest.mark.long
def test_server_that_kept_a_rehearsal_gets_the_final_data(make_zookeeper):
    (member,), cluster = make_zookeeper(kind="witan"), make_zookeeper(3, kind="zookeeper", start=False)
    witan("put", "/colour", "rehearsal", endpoints=member.endpoint)
    export(cluster[2].data_dir, "--endpoints", member.endpoint)
    witan("put", "/colour", "final", endpoints=member.endpoint)
    export(cluster[0].data_dir, "--endpoints", member.endpoint)
    shutil.copytree(cluster[0].data_dir, cluster[1].data_dir)
    for server in cluster.start():
        with connect(server) as session:
            assert session.value(zk.get_data("/colour"))[0] == b"final"


def test_containers_and_ttl_nodes_still_end(make_zookeeper):
    (member,) = make_zookeeper(kind="witan")
    with connect(member) as session:
        session.value(zk.create_container("/box", flags=zk.CONTAINER))
        session.value(zk.create_ttl("/box/brief", flags=zk.TTL, ttl_ms=1))
        session.value(zk.create("/box/brief/child"))
    cluster = make_zookeeper(kind="zookeeper", start=False, container_check_ms=100)
    (note,) = export(cluster[0].data_dir, "--endpoints", member.endpoint)["notes"]
    assert "extendedTypesEnabled" in note
    with connect(cluster.start()[0]) as session:
        session.value(zk.delete("/box/brief/child"))
        eventually(lambda: session.error(zk.get_data("/box")) != 0)


def test_losses_are_listed_and_files_of_zookeeper_are_not_replaced(make_zookeeper, tmp_path):
    (member,) = make_zookeeper(kind="witan")
    with client.Client(member.endpoint) as etcd:
        etcd.put(b"plain", b"1")
        etcd.put(b"second", b"1")
        etcd.put(b"/leased", b"1", lease=etcd.call("LeaseGrant", TTL=600).ID)
        etcd.put(b"/large", bytes(1_200_000))
    witan("backup", tmp_path / "backup", endpoints=member.endpoint)
    notes = "".join(export(tmp_path / "out", "--backup", tmp_path / "backup", code=3)["notes"])
    assert all(words in notes for words in ("such as plain, second", "such as /leased", "-Djute.maxbuffer=120"))
    assert "move that folder away" in witan("export", "zookeeper", tmp_path / "out", endpoints=member.endpoint, code=1)


def test_user_whose_acls_have_different_passwords_is_named(recommended):
    client = recommended.operator.kazoo()
    for path, user, password in (("/a", "shop", "old"), ("/b", "shop", "new"), ("/c", "one", "x"), ("/d", "one", "x")):
        client.create(path, acl=[make_digest_acl(user, password, all=True)])
    said = recommended.operator.run("witan export zookeeper out", code=3)
    assert "the ACLs of digest:shop have different passwords" in said and "every client can read" in said


def test_member_refuses_its_old_data_beside_an_export_until_a_new_import(tmp_path):
    with zoo_cfg.started(tmp_path) as server:
        server.stop()
        export(server.data_dir, "--data-dir", server.data_dir)
        assert server.start().wait_exit(30) != 0 and server.output.wait_for("has gone back to ZooKeeper", 10)
        shutil.rmtree(server.data_dir / "witan")
        witan("import", "zookeeper", server.data_dir, "--data-log-dir", server.data_dir,
              "--data-dir", server.data_dir / "witan")
        server.start().wait_ready()


@pytest.mark.long
def test_curator_keeps_its_lock_on_the_way_in_and_back(make_zookeeper, stack):
    (original,), (member,) = make_zookeeper(kind="zookeeper"), make_zookeeper(kind="witan", start=False)
    holder = stack.enter_context(harness.RunningProcess([
        "java", *curator_programs.QUICK_START, "-cp", ":".join(map(str, curator_programs.JARS)),
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", pathlib.Path(__file__).with_name("LockHolder.java"),
        f"{original.zookeeper_endpoint},{member.zookeeper_endpoint}"]))
    held = holder.line(120)
    assert "lock-0000000000" in held and held.endswith("is mine: true")

    original.kill()
    witan("import", "zookeeper", original.data_dir, "--end-sessions=false", *target(member))
    member.start().wait_ready()
    holder.send("\n")
    assert holder.line(60) == held

    member.stop()
    shutil.rmtree(original.data_dir / "version-2")
    export(original.data_dir, "--data-dir", member.data_dir)
    original.start().wait_ready()
    holder.send("\n")
    assert holder.line(60) == held
