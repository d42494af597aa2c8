"""Backup, archiver, restart and restore on Ceph, MinIO and rclone: `./dev accept stores`."""

import random
import re

import pytest

from clusters import machines
from clusters.recommended import Recommended
from foreign.object_store import variables
from foreign.other_stores import Ceph, Minio, Rclone
from waiting import wait_for

pytestmark = [pytest.mark.accept, pytest.mark.stores, pytest.mark.timeout(1200)]

LOCKED = ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
          "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")


class Installation:
    def __init__(self, network, kind):
        self.store = kind(*network.add("store"))
        self.cluster = cluster = Recommended(network)
        self.app, self.keeper = cluster.grant("app", "--write", "/app/"), cluster.grant("archiver", "--backup")
        for machine in (self.keeper, *cluster.members):
            machine.variables = variables(self.store.address) | machine.variables
        self.values = {}
        for _ in range(11):  # enough for two parts of an upload, and for three ranges of a download
            self.write(1 << 20)

    def write(self, size):
        key = b"/app/%d" % len(self.values)
        self.values[key] = random.Random(key).randbytes(size)
        self.app.etcd().put(key, self.values[key])

    def archiver(self, url, *flags):
        return self.keeper.running("witan", "archive", url, "--interval", "200ms", *flags)

    def check_restore(self, url):
        self.cluster.members[0].wipe()
        self.cluster.start(f"--restore-from {url} --hold-writes 100ms")
        assert {one.key: one.value for one in self.app.etcd().prefix(b"/app/").kvs} == self.values
        self.app.retry("witan put /app/writable yes && witan delete /app/writable")

    def check_archive(self, url):
        for first_line in ("verified a full backup", "continuing the history"):
            running = self.archiver(url)
            wait_for(running, first_line)
            self.write(40_000)
            assert running.interrupt() == 0
        self.write(10)
        assert self.keeper.execute("witan", "archive", url, "--once").stderr == ""
        assert "all files are whole" in self.keeper.witan("archive", url, "--verify")
        self.check_restore(url)


@pytest.fixture(scope="module", params=[Ceph, Minio, Rclone], ids=lambda kind: kind.__name__.lower())
def site(request, tmp_path_factory, files_of_module):
    with machines.network_in(tmp_path_factory.mktemp("stores")) as network:
        yield Installation(network, request.param)


def test_backup_is_replaced_and_restored(site):
    for _ in range(2):
        site.write(10)
        assert "warning" not in site.keeper.execute("witan", "backup", "s3://backups/single.db").stderr
    site.check_restore("s3://backups/single.db")


def test_archiver_restarts_and_its_archive_is_restored(site):
    site.check_archive("s3://backups/witan")


def test_archiver_excludes_a_second_one_and_outlasts_a_restart_of_the_store(site):
    url = "s3://backups/outage"
    running = site.archiver(url)
    wait_for(running, "verified a full backup")
    assert "another archiver has taken" in site.keeper.witan("archive", url, "--once", code=1)
    site.store.machine.kill()
    site.write(10)
    wait_for(running, "falls behind")
    site.store.start_again()
    wait_for(running, "caught up")
    assert running.interrupt() == 0
    site.check_restore(url)


def test_endpoint_that_contains_the_bucket_saves_nothing(site):
    wrong = {"AWS_ENDPOINT_URL": f"http://{site.store.address}/backups"}
    for command in (["backup"], ["archive", "--once"]):
        assert "contains the bucket" in site.keeper.witan(*command, "s3://backups/doubled", env=wrong, code=1)
    assert "doubled" not in site.store.call("GET", "/backups?list-type=2")


def test_minio_with_object_lock_and_few_versions_keeps_an_archive(machine_network):
    site = Installation(machine_network, Minio)
    assert site.store.call("PUT", "/locked", "-H", "x-amz-bucket-object-lock-enabled: true") == ""
    assert site.store.call("PUT", "/locked?object-lock=", "-H", "content-type: text/xml", "-d", LOCKED) == ""
    site.check_archive("s3://locked/witan")
    assert "witan/lock.1" in re.findall("<Key>(.*?)</Key>", site.store.call("GET", "/locked?list-type=2"))
