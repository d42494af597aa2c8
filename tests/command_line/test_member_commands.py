"""`witan member` and `witan backup`. test_operations.py runs the procedures that use them."""

import json
import os
import shlex
import signal
import socket
import subprocess

import pytest

import harness
from clients.commands import witan
from clusters.machines import READY
from scenes import access
from waiting import eventually


def member(cluster, *words, code=0):
    return witan("member", *words, "--endpoints", cluster[0].endpoint, code=code)


def listed(cluster):
    return {row["name"]: row for row in map(json.loads, member(cluster, "list", "--json").splitlines())}


@pytest.mark.parametrize("kind", [*harness.in_long_run("witan"), "etcd"])
def test_member_is_added_promoted_moved_and_removed(make_cluster, kind):
    cluster = make_cluster(1, kind, heartbeat_ms=50, election_ms=500)
    joiner = cluster.new_member("it's")
    line = member(cluster, "add", "it's", "--learner", "--peer-urls", joiner.peer_port.address).splitlines()
    flags = shlex.split(line[2 if kind == "witan" else 3])[2:]
    assert flags[:5] == ["--name", "it's", "--initial-cluster-state", "existing", "--initial-cluster"]
    joiner.initial_cluster, waiting = flags[5], listed(cluster)[""]
    assert (waiting["learner"], waiting["started"]) == (True, False) and waiting["id"] in line[-1]
    assert "start the learner" in member(cluster, "promote", waiting["id"], code=1)
    joiner.start().wait_ready()
    promote = (harness.require_witan(), "member", "promote", "it's", "--endpoints", cluster.endpoints)
    eventually(lambda: access.run(*promote).returncode == 0)
    assert f"{waiting['id']}\tit's\tvoter\thttp://{joiner.peer_port.address}\t" in member(cluster, "list")
    urls = [f"http://{joiner.peer_port.address}", f"http://localhost:{joiner.peer_port.number}"]
    member(cluster, "update", "it's", "--peer-urls", ",".join(urls))
    assert listed(cluster)["it's"]["peer_urls"] == urls
    remove = (harness.require_witan(), "member", "remove", "it's", "--json", "--endpoints", cluster[0].endpoint)
    assert json.loads(eventually(lambda: access.run(*remove).stdout))["id"] == waiting["id"]
    assert list(listed(cluster)) == ["n1"]


def test_operator_promotes_a_spare_hands_over_removes_it_and_brings_it_back(make_recommended):
    cluster = make_recommended()
    operator, (second,) = cluster.operator, cluster.add_members("n2")
    second.serve("--spare")
    second.logs(READY)
    assert operator.retry("witan member can-stop n2") == "n2 can stop\n"
    operator.retry("witan member promote n2")
    cluster.settles()
    operator.witan("member", "update", "n2", "--peer-urls", f"{second.address}:2380")
    assert "\tn2\tvoter\t" in operator.witan("member", "list")
    operator.witan("consul", "operator", "raft", "transfer-leader")
    assert cluster.leader() is second
    operator.retry("witan member remove n2")
    second.logs("this server was removed")
    operator.retry(f"witan member add n2 --learner --peer-urls {second.address}:2380")
    eventually(lambda: "\tn2\t" in operator.witan("member", "list"), 60)
    remove_peer = ("consul", "operator", "raft", "remove-peer", f"-address={second.address}:2380")
    assert "with `witan member`" in operator.witan(*remove_peer, code=1)


def test_mistakes_are_explained(subject):
    assert "witan member list" in member(subject, "remove", "n9", code=4)
    assert "has a vote already" in member(subject, "promote", "n1", code=1)
    assert "remove it first" in member(subject, "add", "n1", "--peer-urls", "127.0.0.1:1", code=1)
    assert "HOST:PORT" in member(subject, "add", "n2", "--peer-urls", "no port", code=1)
    assert "--peer-urls" in member(subject, "add", "n2", code=2)


def test_learner_that_has_not_started_and_a_local_address_are_explained(make_cluster):
    cluster = make_cluster(1, "witan")
    # Connections to 0.0.0.0 stay on this machine.
    done = access.run(harness.require_witan(), "member", "add", "n2", "--learner", "--peer-urls", "0.0.0.0:1",
                      "--endpoints", cluster[0].endpoint)
    assert done.returncode == 0 and "cannot reach the peer URL http://127.0.0.1" in done.stderr
    assert "gets its name at its first start" in member(cluster, "promote", "n2", code=4)


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGTERM])
def test_interrupted_backup_leaves_no_file(tmp_path, ending):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        command = [harness.require_witan(), "backup", tmp_path / "a", "--timeout=60s", "--endpoints",
                   f"127.0.0.1:{silent.getsockname()[1]}"]
        with subprocess.Popen(["env", "--default-signal", *command]) as backup:
            eventually(lambda: os.listdir(tmp_path))
            backup.send_signal(ending)
            assert backup.wait(20) == -ending and os.listdir(tmp_path) == []


def test_list_needs_no_quorum_but_a_backup_does(make_cluster, tmp_path):
    cluster = make_cluster(2, "witan", heartbeat_ms=50, election_ms=500)
    cluster[1].kill()
    done = access.run(harness.require_witan(), "member", "list", "--timeout=2s", "--endpoints", cluster[0].endpoint)
    assert (done.returncode, len(done.stdout.splitlines())) == (0, 2) and "may be out of date" in done.stderr
    (tmp_path / "backups").mkdir()
    (tmp_path / "backups/a").write_text("earlier")
    witan("backup", tmp_path / "backups/a", "--timeout=1s", "--endpoints", cluster[0].endpoint, code=1)
    assert os.listdir(tmp_path / "backups") == ["a"] and (tmp_path / "backups/a").read_text() == "earlier"


def test_backup_is_private_and_replaces_only_regular_files(recommended, shop, tmp_path):
    keeper = recommended.grant("keeper", "--backup")
    revision = int(json.loads(shop.witan("put", "/shop/k", "v", "--json"))["revision"])
    (tmp_path / "a").write_text("earlier")
    report = json.loads(keeper.witan("backup", tmp_path / "a", "--json"))
    assert (report["format"], report["bytes"]) == ("witan", (tmp_path / "a").stat().st_size)
    assert report["revision"] >= revision and (tmp_path / "a").stat().st_mode & 0o777 == 0o600
    assert "the file is whole" in witan("restore", tmp_path / "a", "--dry-run")
    assert "witan restore" in witan("import", "etcd", tmp_path / "a", "--dry-run", code=1)
    assert "permission denied" in shop.witan("backup", tmp_path / "b", code=1)
    assert "no regular file" in keeper.witan("backup", tmp_path, code=1)
    assert "none/a" in keeper.witan("backup", tmp_path / "none/a", code=1)


def test_full_disk_leaves_no_file(subject, tmp_path):
    witan("put", "large", "v" * 100_000, "--endpoints", subject[0].endpoint)
    for command in (["backup"], ["export", "etcd"]):
        done = access.run("sh", "-c", 'trap "" XFSZ; ulimit -f 64; exec "$@"', "-", harness.require_witan(), *command,
                          tmp_path / "a", "--endpoints", subject[0].endpoint)
        assert done.returncode == 1 and "too large" in done.stderr and not os.listdir(tmp_path)
