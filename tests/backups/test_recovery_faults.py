"""The archive and the undo after clock steps, lost files, and at full disks and quotas."""

import datetime
import json
import random
import time

import pytest

import client
import consul_server
import harness
import library_package
from clients.commands import witan
from waiting import eventually, wait_for

# Puts the wall clock five days ahead while the file CLOCK_STEP exists.
CLOCK = """
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* time) {
  const int result = syscall(SYS_clock_gettime, clock, time);
  if (clock == CLOCK_REALTIME && access(CLOCK_STEP, F_OK) == 0) time->tv_sec += 5 * 86400;
  return result;
}
"""


@pytest.fixture
def member(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster:
        yield cluster[0]


def put(server, key, value=b"v"):
    with client.Client(server.endpoint) as etcd:
        return etcd.put(key, value).header.revision


def archive_once(server, archive, *flags, **options):
    return witan("archive", archive, "--once", "--full-every", "1s", *flags, endpoints=server.endpoint, **options)


def metric(server, name):
    lines = consul_server.call(server.endpoint, "GET", "/metrics").text.splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(name + " "))


def test_a_clock_step_deletes_no_file_and_falsifies_no_age(tmp_path, monkeypatch):
    archive, step, library = tmp_path / "archive", tmp_path / "step", tmp_path / "clock.so"
    library_package.run("gcc", "-shared", "-fPIC", f'-DCLOCK_STEP="{step}"', "-x", "c", "-", "-o", library, input=CLOCK)
    monkeypatch.setenv("LD_PRELOAD", str(library))
    with consul_server.cluster(1, tmp_path) as cluster:
        server = cluster[0]
        assert metric(server, "witan_backup_known") == 0
        eventually(lambda: put(server, b"/a") and archive_once(server, archive) and len([*archive.glob("*.full")]) > 1)
        files = set(archive.iterdir())
        step.touch()
        put(server, b"/a")
        archive_once(server, archive)
        step.unlink()
        assert files < set(archive.iterdir()) and metric(server, "witan_backup_known") == 1
        eventually(lambda: 0.2 < metric(server, "witan_backup_age_seconds") < 3600)
        for words in (("undo", "/a", "--to"), ("history", "/a", "--since"), ("get", "/a", "--at")):
            assert "ambiguous" in witan(*words, "1s", endpoints=server.endpoint, code=1)
        assert "ambiguous" in witan("restore", archive, "--dry-run", "--to", "1s", code=1)


def test_an_archiver_without_its_files_reports_no_success(member, tmp_path):
    words = [harness.require_witan(), "archive", str(tmp_path / "archive"), "--endpoints", member.endpoint]
    with harness.RunningProcess(words, interactive=False) as running:
        wait_for(running, "full backup")
        eventually(lambda: metric(member, "witan_backup_known"))
        next((tmp_path / "archive").glob("*.full")).unlink()
        assert running.interrupt() == 1


def test_the_retention_frees_a_full_disk(member, small_disk):
    disk, resize = small_disk
    resize(1)
    archive, rng = disk / "archive", random.Random(1)
    put(member, b"k", rng.randbytes(700_000))
    archive_once(member, archive)
    assert harness.etcdctl(member.endpoint, "compact", str(put(member, b"k"))).code == 0
    eventually(lambda: put(member, b"k") and archive_once(member, archive) and len([*archive.glob("*.full")]) > 1)
    put(member, b"k", rng.randbytes(400_000))
    revision, written = put(member, b"last"), time.monotonic()
    assert "entries.part" in archive_once(member, archive, code=1)
    eventually(lambda: time.monotonic() > written + 1)
    assert "beyond --keep" in archive_once(member, archive, "--keep", "1s")
    assert json.loads(witan("restore", archive, "--dry-run", "--json"))["revision"] == revision


def test_local_times_follow_rules_of_posix(member, monkeypatch):
    put(member, b"k", b"first")
    written = json.loads(witan("history", "k", "--json", endpoints=member.endpoint))["time"]
    put(member, b"k", b"second")
    for zone, hours in (("EST5", -5), ("<+0530>-5:30", 5.5)):
        monkeypatch.setenv("TZ", zone)
        local = f"{datetime.datetime.fromisoformat(written) + datetime.timedelta(hours=hours):%F %T.%f}"
        assert witan("get", "k", "--at", local, endpoints=member.endpoint) == "first"
    monkeypatch.setenv("TZ", "Europe/Nowhere")
    assert "is unknown" in witan("get", "k", "--at", local, endpoints=member.endpoint, code=2)


def test_an_undo_refuses_the_backups_of_another_cluster_without_access_control(member, tmp_path):
    def undo(server, backup, code):
        put(server, b"k", b"present")
        witan("undo", "k", "--from", tmp_path / backup, "--yes", endpoints=server.endpoint, code=code)
        return witan("get", "k", endpoints=server.endpoint)

    put(member, b"k", b"saved")
    witan("backup", tmp_path / "b.db", endpoints=member.endpoint)
    archive_once(member, tmp_path / "archive")
    with consul_server.cluster(1, tmp_path / "other") as other:
        for backup in ("b.db", "archive"):
            assert (undo(other[0], backup, 1), undo(member, backup, 0)) == ("present", "saved")


def test_an_undo_replaces_the_keys_of_a_full_prefix_and_names_their_parent(member):
    def fill(folder):
        for first in range(0, 600, 100):
            done = etcd.call("Txn", success=[{"request_put": {"key": folder % (first + i)}} for i in range(100)])
        return done.header.revision

    witan("quota", "set", "/a/", "--keys", 600, endpoints=member.endpoint)
    with client.Client(member.endpoint) as etcd:
        etcd.put(b"/a", b"settings")
        before = fill(b"/a/v1/%d")
        witan("delete", "--prefix", "/a", endpoints=member.endpoint)
        fill(b"/a/v2/%d")
    text = witan("undo", "/a/", "--to", before, "--yes", endpoints=member.endpoint)
    assert "done: 600 keys created, 0 changed, 600 deleted" in text and text.count("parent\t/a\t") == 1


def test_an_undo_removes_the_keys_that_have_filled_the_memory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with consul_server.cluster(1, tmp_path, "--memory-quota=16MiB") as cluster, \
            client.Client(cluster.endpoints) as etcd:
        before = etcd.put(b"/a/0", b"right").header.revision
        for first in range(0, 1200, 100):
            puts = [{"request_put": {"key": b"/a/%d" % (first + i), "value": b"v" * 14_000}} for i in range(100)]
            etcd.call("Txn", success=puts)
        eventually(lambda: metric(cluster[0], "witan_alarms"))
        witan("undo", "/a/", "--to", before, "--yes", "--timeout", "30s", endpoints=cluster.endpoints)
        assert [kv.value for kv in etcd.prefix(b"/a/").kvs] == [b"right"] and not [*tmp_path.glob("witan-undo-*")]
