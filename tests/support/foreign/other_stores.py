"""Ceph, MinIO and rclone as object stores. Each runs on a machine of machines.py, which has no route to the outside."""

import shlex
import subprocess
import uuid

import debian_root
from foreign import conda_forge, object_store
from foreign.object_store import KEY, SECRET
from waiting import eventually


class MachineStore:
    """Has the bucket `backups`. A subclass provides command(), the line that serves S3 at `address`."""

    def __init__(self, machine):
        self.machine, self.address = machine, f"{machine.address}:9000"
        self.line = self.command()
        machine.start(self.line)
        eventually(lambda: self.call("PUT", "/backups", "-f") is not None, 90)

    def start_again(self):
        self.machine.start(self.line)
        eventually(lambda: self.call("GET", "/backups?list-type=2", "-f"), 120)

    def call(self, *arguments):
        with self.machine.inside():
            return object_store.call(self.address, *arguments)


class Minio(MachineStore):
    MOST_VERSIONS = 4  # of one object, in a bucket with versioning

    def command(self):
        program = conda_forge.installed("minio-server", "2025.01.20.14.49.07") / "bin/minio"
        self.machine.variables |= {
            "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
            "MINIO_CALLHOME_ENABLE": "off", "MINIO_API_OBJECT_MAX_VERSIONS": str(self.MOST_VERSIONS)}
        return shlex.join([str(program), "server", "data", "--address", self.address])


class Rclone(MachineStore):
    def command(self):
        program = conda_forge.installed("rclone", "1.73.3") / "bin/rclone"
        (self.machine.folder / "data").mkdir()
        return shlex.join([str(program), "serve", "s3", "data", "--addr", self.address, f"--auth-key={KEY},{SECRET}"])


CEPH_CONF = """[global]
fsid = {fsid}
mon host = v2:{host}:3300
public addr = {host}
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
run dir = {folder}
crash dir = {folder}
admin socket =
keyring = {folder}/keyring
log file = {folder}/$name.log
mon cluster log file = /dev/null
mon data = {folder}/mon
mon data avail crit = 0
paxos propose interval = 0.05
plugin dir = {libraries}/ceph
erasure code dir = {libraries}/ceph/erasure-code
osd class dir = {libraries}/rados-classes
osd data = {folder}/osd
osd objectstore = memstore
osd crush chooseleaf type = 0
osd pool default size = 1
osd pool default pg num = 8
rgw data = {folder}
rgw frontends = beast endpoint={address}
rgw thread pool size = 32
"""


class Ceph(MachineStore):
    """One monitor, one OSD in memory and the gateway. There is no manager, and so no telemetry.

    Debian's packages are only unpacked, because their installation brings services, sudo and kernel settings.
    """

    ROOT = conda_forge.BUILD / "ceph"

    def command(self):
        architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
        debian_root.unpack(self.ROOT, ["ceph-mon", "ceph-osd", "radosgw"], architecture)
        machine, osd = self.machine, uuid.uuid4()
        (machine.folder / "ceph.conf").write_text(CEPH_CONF.format(
            fsid=uuid.uuid4(), host=machine.address, address=self.address, folder=machine.folder,
            libraries=next(self.ROOT.glob("usr/lib/*/rados-classes")).parent))
        machine.variables |= {"CEPH_CONF": str(machine.folder / "ceph.conf")}
        (machine.folder / "osd").mkdir()
        machine.run(self.program("ceph-mon") + " --id a --mkfs")
        machine.spawn(self.program("ceph-mon") + " --id a -f", "mon.out")
        machine.run(f"{self.program('python3')} {shlex.quote(str(self.ROOT))}/usr/bin/ceph osd new {osd}")
        machine.run(f"{self.program('ceph-osd')} --id 0 --mkfs --osd-uuid {osd}")
        machine.spawn(self.program("ceph-osd") + " --id 0 -f", "osd.out")
        machine.run(f"{self.program('radosgw-admin')} user create --uid witan --display-name witan"
                    f" --access-key {KEY} --secret {SECRET}", timeout_s=180)
        return self.program("radosgw") + " -f"

    def program(self, name):
        """Uses the loader of the unpacked packages, because their glibc may be newer than that of this machine."""
        folders = [folder for pattern in ("lib/*-gnu", "usr/lib/*-gnu", "usr/lib/*-gnu/ceph", "usr/lib")
                   for folder in self.ROOT.glob(pattern)]
        loader = next(file for folder in folders for file in folder.glob("ld-linux*"))
        return shlex.join([str(loader), "--library-path", ":".join(map(str, folders)), f"{self.ROOT}/usr/bin/{name}"])
