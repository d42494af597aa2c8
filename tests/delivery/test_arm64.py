"""The files for arm64 under qemu. `char` is unsigned there. The emulation has the memory order of this machine."""

import random
import shutil

import pytest

import client
import consul_server
import debian_root
import harness
import portable_build
import project
import release_files
import zk_client as zk
from clients import certificates, mixed_load
from clusters import guest
from library_package import run
from scenes.bundled_crypto import old_key_store, write_with_a_password
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.packaged]

MODULES = sorted(str(file.parent.relative_to(harness.REPOSITORY / "src")) for group in ("foundation", "core")
                 for file in (harness.REPOSITORY / "src" / group).rglob("CMakeLists.txt")
                 if "witan_module(" in file.read_text() and " TESTS " in file.read_text())
# qemu-user cuts off the answers to TCP_INFO and SO_MEMINFO, refuses PR_SET_CHILD_SUBREAPER, and cannot execute the
# test's own program. Without SO_MEMINFO, the records of TLS are smaller than a test expects.
NEED_A_KERNEL = ("NetworkTest.WritesOfOneTurnAreSentInOneSegment:TlsNetworkTest.ConnectionMayBeDestroyedInsideOnBytes:"
                 "ProcessTree.*:Descendants.*:Job.*")
FIRST_PROGRAM = """#!/bin/busybox sh
export PATH=/bin:/usr/bin
busybox mkdir -p /proc /sys /tmp
busybox mount -t proc none /proc
busybox mount -t sysfs none /sys
busybox mount -t devtmpfs none /dev
busybox ip link set lo up
echo 127.0.0.1 localhost > /etc/hosts
/unit_tests --gtest_color=no
echo "the tests ended with $?"
busybox poweroff -f
"""


def built_tests(module):
    target = module.replace("/", "_") + "_test"
    project.build("portable/arm64/final", target)
    return portable_build.folder_of("arm64", "final") / "src" / module / target


@pytest.mark.parametrize("module", MODULES)
def test_unit_tests_pass(module):
    program, system = built_tests(module), portable_build.folder_of("arm64", "system")
    assert "[  PASSED  ]" in run("qemu-aarch64", "-L", system, program, "--gtest_brief=1",
                                 f"--gtest_filter=-{NEED_A_KERNEL}", cwd=program.parent, timeout=1500)


def test_all_unit_tests_of_the_system_calls_pass_on_an_arm64_kernel(tmp_path):
    kernel, tools, root = guest.SYSTEMS / "arm64-kernel", guest.SYSTEMS / "arm64-tools", tmp_path / "root"
    debian_root.unpack(kernel, ["linux-image-cloud-arm64"], "arm64")
    debian_root.unpack(tools, ["bash", "busybox-static", "coreutils", "dash", "grep", "util-linux", "libabsl20220623",
                               "libfmt9", "libisal2", "libssl3"], "arm64")
    run("cp", "--archive", tools, root)
    shutil.copy(built_tests("foundation/os"), root / "unit_tests")
    (root / "init").write_text(FIRST_PROGRAM)
    (root / "init").chmod(0o755)
    run("sh", "-c", "find . | qemu-aarch64 bin/busybox cpio -o -H newc > ../files.cpio", cwd=root)
    machine = "-machine virt -cpu cortex-a72 -icount shift=0 -m 2G -nodefaults -display none -serial stdio -no-reboot"
    console = run("qemu-system-aarch64", *machine.split(), "-kernel", *kernel.glob("boot/vmlinuz-*"), "-initrd",
                  tmp_path / "files.cpio", "-append", "quiet panic=1 norandmaps cryptomgr.notests", timeout=1500)
    assert "the tests ended with 0" in console, console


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


def test_archive_serves_tls_with_an_old_key_store_and_passwords(tmp_path, stack):
    """The bundled OpenSSL may be of another series than that for amd64."""
    image = release_files.unpack_image("arm64", tmp_path / "image")
    archive = release_files.unpack_archive("arm64", tmp_path / "archive")
    assert b'OPENSSLDIR: "/usr/lib/ssl"' in (archive / "lib/witan/libcrypto.so.3").read_bytes()
    made = certificates.Authority(tmp_path / "certs")
    options = harness.Options(extra=old_key_store(made, tmp_path))
    cluster = harness.Cluster("witan", 1, tmp_path, options, Member)
    stack.callback(cluster.dispose)
    cluster[0].command = ["qemu-aarch64", "-L", image, archive / "bin/witan"]
    cluster.start()
    write_with_a_password(cluster, made)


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
            with mixed_load.running(cluster.servers):
                pass
        for member in cluster.servers:
            write_high_bytes(member, chance)
        eventually(lambda: len(set(map(digests, cluster.servers))) == 1, 60, "the digests differ")
