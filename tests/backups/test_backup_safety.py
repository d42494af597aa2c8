"""A backup has all acknowledged writes or says that it cannot know, and never destroys another cluster's backup."""

import errno
import json
import pathlib
import shutil
import subprocess

import pytest

import client
import harness
from clients.commands import run_witan, witan
from clusters import machine_faults
from earlier import releases

SAVERS = {"backup": ["backup"], "export": ["export", "etcd"], "snap": ["consul", "snapshot", "save"]}


def kept(file):
    return [path.read_bytes() for path in sorted(file.parent.glob(f"{file.name}.kept-*"))]


def backup(file, *flags):
    return json.loads(witan("backup", file, "--json", *flags))


def put_keys(server, count):
    with client.Client(server.endpoint) as etcd:
        for number in range(count):
            etcd.put(b"/key-%d" % number, b"v")


def empty(server):
    server.kill()
    shutil.rmtree(server.data_dir)
    server.start().wait_ready()


def test_backup_of_another_cluster_is_kept_once(make_recommended, tmp_path):
    cluster = make_recommended()
    (member,) = cluster.members

    def save_all(keeper):
        """Returns the warnings, by the name of the file."""
        runs = {name: (cluster.operator if name == "snap" else keeper).execute("witan", *words, tmp_path / name, code=0)
                for name, words in SAVERS.items()}
        runs["files"] = member.execute("witan", "backup", tmp_path / "files", "--data-dir", "witan-data", code=0)
        return {name: run.stderr for name, run in runs.items() if "warning" in run.stderr}

    assert not save_all(cluster.grant("keeper", "--backup"))
    former = {name: (tmp_path / name).read_bytes() for name in (*SAVERS, "files")}
    member.wipe()
    cluster.start("--heartbeat-ms 10 --election-ms 100")
    keeper = cluster.grant("successor", "--backup")
    warnings = save_all(keeper)
    cluster.operator.witan("put", "/consul/later", "1")
    assert not save_all(keeper)
    for name, contents in former.items():
        assert kept(tmp_path / name) == [contents]
        assert f"was the backup of another cluster. It is kept as {tmp_path / name}.kept-" in warnings[name]


@pytest.mark.parametrize("saver", SAVERS.values(), ids=SAVERS)
def test_cluster_file_is_kept_but_an_empty_or_encrypted_file_is_replaced(recommended, tmp_path, saver):
    file, secret = tmp_path / "file", (recommended.operator.folder / "cluster.secret").read_bytes()
    for contents in (b"", bytes(range(256)), secret):
        file.write_bytes(contents)
        warning = recommended.operator.execute("witan", *saver, file, code=0).stderr
        assert (f"kept as {file}.kept-text" in warning) == (contents == secret)
    assert kept(file) == [secret]


def test_emptied_cluster_with_its_old_id_keeps_the_backup_even_at_a_higher_revision(make_cluster, tmp_path):
    (server,) = make_cluster(1)
    file, source = tmp_path / "b.db", ("--endpoints", server.endpoint)
    put_keys(server, 5)
    backup(file, *source)
    former = file.read_bytes()
    empty(server)
    assert "has only revision" in backup(file, *source)["warnings"][0]
    file.write_bytes(former)
    put_keys(server, 10)
    report = backup(file, *source)
    assert "writes that the cluster has lost" in report["warnings"][0] and report["kept"].endswith(".2")
    file.write_bytes(former)
    assert harness.etcdctl(server.endpoint, "compact", "--physical", str(report["revision"])).code == 0
    assert "writes that the cluster has lost" in backup(file, *source)["warnings"][0]
    server.kill()
    assert "kept" not in backup(file, "--data-dir", server.data_dir)
    server.start().wait_ready()
    assert "kept" not in backup(file, *source) and kept(file) == [former] * 3


def test_directory_without_its_identity_keeps_its_data(make_cluster, tmp_path):
    (server,) = make_cluster(1)
    put_keys(server, 3)
    server.stop()
    folder = pathlib.Path(server.data_dir)
    (folder / "identity").rename(tmp_path / "identity")
    for words in (("serve", "--etcd-listen", server.endpoint), ("recover", "--dry-run"), ("backup", tmp_path / "b.db")):
        assert "put that file back" in witan(*words, "--data-dir", folder, code=1)
    (tmp_path / "identity").rename(folder / "identity")
    assert json.loads(witan("recover", "--dry-run", "--json", "--data-dir", folder))["keys"] == 3


def test_backup_needs_no_file_system_that_syncs_directories(make_cluster, tmp_path, monkeypatch):
    (server,) = make_cluster(1)
    monkeypatch.setenv("LD_PRELOAD", machine_faults.library_in(tmp_path))
    for error, code in ((errno.EINVAL, 0), (errno.EIO, 1)):
        monkeypatch.setenv("DIRECTORY_SYNC_ERROR", str(error))
        witan("backup", tmp_path / "b.db", "--endpoints", server.endpoint, code=code)


def test_backups_of_unknown_origin_and_of_other_formats_are_kept(make_cluster, tmp_path):
    (server,), file = make_cluster(1), tmp_path / "b.db"
    with client.Client(server.endpoint) as etcd:  # the label moves a state of several pieces
        for number in range(3):
            etcd.put(b"/large-%d" % number, bytes(range(251)) * 3000)
    assert harness.etcdctl(server.endpoint, "snapshot", "save", str(file)).code == 0  # the bytes of a release
    assert "may be the backup of another cluster" in backup(file, "--endpoints", server.endpoint)["warnings"][0]
    assert "3 keys" in witan("restore", file, "--dry-run")
    assert "another format" in run_witan("export", "etcd", file, "--backup", file, code=0).stderr
    file.write_bytes(b"WITANSTO")
    assert "damaged" in backup(file, "--endpoints", server.endpoint)["warnings"][0]
    assert len(kept(file)) == 3


@pytest.mark.long
def test_snapshot_of_another_etcd_is_kept(make_cluster, tmp_path):
    (one,), (other,) = make_cluster(1, kind="etcd"), make_cluster(1, kind="etcd")
    reports = [backup(tmp_path / "b.db", "--endpoints", server.endpoint) for server in (one, one, other, other)]
    assert ["kept" in report for report in reports] == [False, False, True, False]


@pytest.mark.accept
@pytest.mark.released
def test_release_reads_a_backup_that_names_its_cluster(make_cluster, tmp_path):
    (server,) = make_cluster(1, env={"WITAN_MAX_FEATURE_LEVEL": str(releases.LEVELS[releases.PREVIOUS])})
    put_keys(server, 3)
    backup(tmp_path / "b.db", "--endpoints", server.endpoint)
    command = [releases.program(releases.PREVIOUS), "restore", tmp_path / "b.db", "--dry-run"]
    assert "3 keys" in subprocess.check_output(command, text=True)


@pytest.mark.parametrize("size", [1, 3])
def test_copy_from_a_crashed_member_has_all_acknowledged_writes_or_warns(make_cluster, tmp_path, size):
    cluster = make_cluster(size)
    put_keys(cluster[0], 30)
    for server in cluster:
        server.kill()
    whole = 0
    for server in cluster:
        (server.data_dir / "applied").unlink(missing_ok=True)  # is never synced
        file, source = tmp_path / f"{server.name}.db", ("--data-dir", server.data_dir, "--json")
        for words in (["backup", file], ["export", "zookeeper", tmp_path / f"{server.name}.zk"]):
            done = run_witan(*words, *source, code=0)
            assert ("cannot show" in done.stderr) == bool(json.loads(done.stdout)["warnings"]) == (size > 1)
        (snapshot,) = tmp_path.glob(f"{server.name}.zk/version-2/snapshot.*")
        whole += b"/key-29" in snapshot.read_bytes() and "30 keys" in witan("restore", file, "--dry-run")
    assert whole > size // 2


def test_restore_and_import_warn_if_one_member_is_the_whole_cluster(make_cluster, tmp_path):
    (server,) = make_cluster(1)
    two = ["--name", "n1", "--initial-cluster", "n1=127.0.0.1:2380,n2=127.0.0.2:2380"]
    for name, reader in (("backup", ["restore"]), ("export", ["import", "etcd"])):
        witan(*SAVERS[name], tmp_path / name, endpoints=server.endpoint)
        words = [*reader, tmp_path / name, "--data-dir"]
        assert "SECOND cluster" in witan(*words, tmp_path / f"{name}1")
        assert json.loads(witan(*words, tmp_path / f"{name}2", "--json"))["warnings"]
        assert not json.loads(witan(*words, tmp_path / f"{name}3", "--json", *two))["warnings"]
    dry_run = ["import", "etcd", tmp_path / "export", "--dry-run", "--skip-hash-check"]
    assert "--skip-hash-check has no effect" in witan(*dry_run)
    (tmp_path / "export").write_bytes((tmp_path / "export").read_bytes()[:-32])
    assert "may lack acknowledged writes" in witan(*dry_run)
