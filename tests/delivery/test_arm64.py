"""The files for arm64 under qemu-user. `char` is unsigned there. The emulation has the memory order of this machine."""

import random

import pytest

import client
import consul_server
import harness
import mixed_load
import portable_build
import project
import release_files
import zk_client as zk
from library_package import run
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.packaged]

MODULES = sorted(str(file.parent.relative_to(harness.REPOSITORY / "src")) for group in ("foundation", "core")
                 for file in (harness.REPOSITORY / "src" / group).rglob("CMakeLists.txt")
                 if "witan_module(" in file.read_text() and " TESTS " in file.read_text())


@pytest.mark.parametrize("module", MODULES)
def test_unit_tests_pass(module):
    target = module.replace("/", "_") + "_test"
    project.build("portable/arm64/final", target)
    folder = portable_build.folder_of("arm64", "final") / "src" / module
    system = portable_build.folder_of("arm64", "system")
    assert "[  PASSED  ]" in run("qemu-aarch64", "-L", system, target, "--gtest_brief=1", cwd=folder, timeout=1500)


class Member(consul_server.ConsulServer):
    command = ()

    def argv(self):
        return [*self.command, *super().argv()[1:]]


def write_high_bytes(member, chance):
    with client.Client(member.endpoint) as etcd, zk.connect(member.zookeeper_listen, 30) as session:
        for _ in range(100):
            etcd.put(b"bytes/" + chance.randbytes(3), chance.randbytes(chance.randrange(3000)))
            name = "".join(chance.choices("aZ~é€中", k=12))
            session.value(zk.create(f"/{name}", chance.randbytes(20), flags=zk.PERSISTENT))
        keys = [one.key for one in etcd.prefix(b"bytes/", keys_only=True).kvs]
        assert keys == sorted(keys)


def digests(member):
    with client.Client(member.endpoint) as etcd:
        assert not etcd.call("Alarm").alarms
        return etcd.call("Hash").hash, etcd.call("HashKV").hash


def test_cluster_of_both_architectures_has_equal_digests_and_reads_each_others_disks(tmp_path, stack):
    image = release_files.unpack_image("arm64", tmp_path / "image")
    commands = [[release_files.unpack_archive("amd64", tmp_path / "amd64") / "bin/witan"],
                ["qemu-aarch64", "-L", image, release_files.unpack_archive("arm64", tmp_path / "arm64") / "bin/witan"],
                ["qemu-aarch64", "-L", image, image / "usr/bin/witan"]]
    cluster = harness.Cluster("witan", 3, tmp_path, harness.Options(snapshot_entries=500), Member)
    stack.callback(cluster.dispose)
    chance = random.Random(1)
    for turn in range(2):
        for number, member in enumerate(cluster.servers):
            member.kill()
            member.command = commands[number - turn]
        cluster.start()
        if turn == 0:
            with mixed_load.running(cluster.servers, consul=True):
                pass
        for member in cluster.servers:
            write_high_bytes(member, chance)
        eventually(lambda: len(set(map(digests, cluster.servers))) == 1, 60, "the digests differ")
