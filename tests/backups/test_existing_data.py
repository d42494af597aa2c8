"""No command serves an empty store in a directory that has the data of another service."""

import re
import shlex

import harness
import pytest
from clients.commands import witan
from clients.etcd_command import WitanAsEtcd

COMMANDS = ["serve", "zookeeper", "consul"]


def first_start(command, data, setting=""):
    """Returns the last line of a server's output: its error, or the line that it is ready."""
    port, file = harness.Port(), data.parent / "zoo.cfg"
    file.write_text(f"dataDir={data}\nclientPort={port.number}\nclientPortAddress=127.0.0.1\n{setting}")
    others_off = [f"--{api}-listen=off" for api in ("peer", "zookeeper", "consul", "dns")]
    agent = ["agent", "-server", "-bootstrap", "-bind=127.0.0.1", "-dns-port=-1"]
    words = {
        "serve": [f"--data-dir={data}", f"--etcd-listen={port.address}", *others_off],
        "zookeeper": [file],
        "consul": [*agent, f"-data-dir={data}", f"-http-port={port.number}"],
    }[command]
    with harness.RunningProcess([harness.require_witan(), command, *words]) as server:
        while (line := server.line(harness.READY_TIMEOUT_S)) and "ready to serve" not in line:
            pass
        assert line or server.wait() == 1
        return server.lines[-1]


def touch(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize(
    ("file", "advice"),
    [
        ("member/snap/db", "witan import etcd"),
        ("snap/db", "witan import etcd"),
        ("raft/raft.db", "witan import consul"),
        ("raft/wal/wal-meta.db", "witan import consul"),
        ("version-2/log.1", "witan import zookeeper"),
        ("snapshot.1f.gz", "witan import zookeeper"),
    ],
)
def test_data_of_another_service_is_refused_and_unchanged(command, file, advice, tmp_path):
    data = tmp_path / "data"
    touch(data / file)
    (data / "witan").mkdir()
    before = set(data.rglob("*"))
    assert advice in first_start(command, data)
    assert set(data.rglob("*")) == before


@pytest.mark.parametrize("command", COMMANDS)
def test_directory_of_a_member_opens_beside_other_data(command, tmp_path):
    data = tmp_path / "data"
    for harmless in ("myid", "lost+found/a", "version-2/currentEpoch", "log.txt"):
        touch(data / harmless)
    assert "ready to serve" in first_start(command, data)
    for file in ("member/snap/db", "raft/raft.db", "version-2/log.1"):
        touch(data / file)
    assert "ready to serve" in first_start(command, data)
    assert "has data of Witan" in first_start("zookeeper" if command == "serve" else "serve", data)


def test_separate_log_directory_of_zookeeper_is_refused(tmp_path):
    touch(tmp_path / "logs/version-2/log.1")
    assert "logs has data of ZooKeeper" in first_start("zookeeper", tmp_path / "data", f"dataLogDir={tmp_path}/logs")


def suggested_import(text):
    return shlex.split(re.search("`witan (import [^`]+)`", text)[1])


def test_suggested_import_of_zookeeper_has_the_log_directory_and_quotes(make_cluster, tmp_path):
    data, logs, source = tmp_path / "the data", tmp_path / "ops' logs", make_cluster(1).endpoints
    witan("export", "zookeeper", data, endpoints=source)
    (logs / "version-2").mkdir(parents=True)
    words = suggested_import(first_start("zookeeper", data, f"dataLogDir={logs}"))
    assert words[2:5] == [str(data), "--data-log-dir", str(logs)]
    witan(*words)
    assert "ready to serve" in first_start("zookeeper", data, f"dataLogDir={logs}")


@pytest.mark.long
def test_suggested_imports_of_etcd_make_one_cluster(make_cluster, tmp_path):
    witan("export", "etcd", tmp_path / "etcd.db", endpoints=make_cluster(1).endpoints)
    with harness.Cluster("etcd", 2, tmp_path, server_class=WitanAsEtcd) as cluster:
        for server in cluster:
            server.kill()
            server.data_dir.rename(tmp_path / f"{server.name}.old")
            touch(server.data_dir / "member/snap/db")
            words = suggested_import(witan("check", "etcd", *server.argv()[1:]))
            (server.data_dir / "member").rename(tmp_path / f"{server.name}.member")
            witan(*({"FILE": tmp_path / "etcd.db", "NEW": server.data_dir}.get(word, word) for word in words),
                  "--hold-writes=1ms")
        cluster.start()
        witan("put", "k", "v", endpoints=cluster[0].endpoint)
        assert witan("get", "k", endpoints=cluster[1].endpoint) == "v"


def test_new_member_deletes_only_its_own_leftovers(tmp_path):
    data = tmp_path / "data"
    assert "ready to serve" in first_start("serve", data)
    (data / "identity").unlink()
    touch(data / "log/app.log")
    assert "app.log is not a file of Witan" in first_start("serve", data)
    (data / "log/app.log").unlink()
    assert "put that file back" in first_start("serve", data)  # the log is that of a member that has run
    for segment in (data / "log").glob("*.log"):
        segment.unlink()
    assert "ready to serve" in first_start("serve", data)
