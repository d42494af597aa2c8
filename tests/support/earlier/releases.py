"""The released programs and their recorded data, and members that can run either a release or this program."""

import contextlib
import json
import lzma
import shutil
import subprocess

import pytest

import consul_server
import harness

FILES = harness.REPOSITORY / "tests/released"
LEVELS = json.loads((FILES / "levels.json").read_text())  # the feature level of each released commit
NEWEST_LEVEL = 13


def program(release):
    path = harness.REPOSITORY / "build" / "released" / release / "build" / "release" / "witan"
    assert path.exists(), f"there is no {path}; ./dev accept upgrade builds it"
    return str(path)


def in_upgrade_run(*values):
    """Parameters of a test that only `./dev accept upgrade` uses."""
    return [pytest.param(value, marks=[pytest.mark.accept, pytest.mark.released]) for value in values]


def has_consul(release):
    return release != "a93e439"


def recorded(release):
    """The facts and the dump of the release's data."""
    found = json.loads((FILES / f"{release}-expected.json").read_text())
    if "sessions" not in found["facts"]:
        found["facts"]["sessions"] = json.loads(lzma.decompress((FILES / f"{release}-sessions.xz").read_bytes()))
    return found


def unpack(name, directory):
    subprocess.run(["tar", "-xJf", FILES / f"{name}.tar.xz", "--warning=no-timestamp", "-C", directory], check=True)


def pack(name, directory, *entries):
    command = ["tar", "-cSJf", FILES / f"{name}.tar.xz", "--owner=0", "--group=0", "-C", directory, *entries]
    subprocess.run(command, check=True)


class Member(consul_server.ConsulServer):
    release = None  # None: the program under test
    flags = ()

    def argv(self):
        argv = [*super().argv(), *map(str, self.flags)]
        if self.release:
            argv[0] = program(self.release)
        if self.release == "a93e439":
            argv.append("--api-threads=0")  # with API threads, a race in this release crashes some of its starts
        for flag in () if has_consul(self.release) else ("--consul-listen", "--dns-listen"):
            del argv[argv.index(flag) : argv.index(flag) + 2]
        return argv

    def run(self, release, *flags):
        """Starts or restarts the member with this program, without waiting for it."""
        self.stop()
        self.release, self.flags = release, flags
        return self.start()

    def level(self):
        page = consul_server.call(self.endpoint, "GET", "/metrics").text
        return int(page.split("\nwitan_feature_level ")[1].split()[0])


@contextlib.contextmanager
def members(size, directory, *flags):
    """Yields a cluster whose members are not started. Deletes their data afterwards."""
    cluster = harness.Cluster("witan", size, directory, harness.Options(token="witan-cluster", extra=flags), Member)
    try:
        yield cluster
    finally:
        cluster.dispose()
        for member in cluster.servers:
            shutil.rmtree(member.data_dir, ignore_errors=True)
