"""The released programs and their recorded data, and members that can run either a release or this program."""

import contextlib
import json
import lzma
import shutil
import subprocess
import unittest.mock

import pytest

import consul_server
import harness

FILES = harness.REPOSITORY / "tests/released"
LEVELS = json.loads((FILES / "levels.json").read_text())  # the feature level of each released commit
PREVIOUS = max(LEVELS, key=LEVELS.get)
NEWEST_LEVEL = 14


def source(release):
    """The folder with the files of the released commit, and with its build."""
    return harness.REPOSITORY / "build" / "released" / release


def program(release):
    path = source(release) / "build" / "release" / "witan"
    assert path.exists(), f"there is no {path}; ./dev accept upgrade builds it"
    return str(path)


@contextlib.contextmanager
def previous_program():
    """Servers and commands that start within this block run the previous release, which serves at every older level."""
    with unittest.mock.patch.object(harness, "require_witan", lambda: program(PREVIOUS)):
        yield


def in_upgrade_run(*values):
    """Parameters of a test that only `./dev accept upgrade` uses."""
    return [pytest.param(value, marks=[pytest.mark.accept, pytest.mark.released]) for value in values]


def recorded(release):
    """The facts and the dump of the release's data."""
    found = json.loads((FILES / f"{release}-expected.json").read_text())
    if "sessions" not in found["facts"]:
        found["facts"]["sessions"] = json.loads(lzma.decompress((FILES / f"{release}-sessions.xz").read_bytes()))
    return found


def with_file(suffix):
    """The releases that have the file RELEASE-`suffix`."""
    return [release for release in LEVELS if (FILES / f"{release}-{suffix}").exists()]


def unpack(name, directory):
    subprocess.run(["tar", "-xJf", FILES / f"{name}.tar.xz", "--warning=no-timestamp", "-C", directory], check=True)


def pack(name, directory, *entries):
    """Makes holes of the unused parts of the log's segments, which tar then leaves out."""
    for segment in directory.rglob("log/*.log"):
        subprocess.run(["fallocate", "--dig-holes", segment], check=True)
    command = ["tar", "-cSJf", FILES / f"{name}.tar.xz", "--owner=0", "--group=0", "-C", directory, *entries]
    subprocess.run(command, check=True)


class Member(consul_server.ConsulServer):
    release = None  # None: the program under test
    flags = ()

    def argv(self):
        argv = [*super().argv(), *map(str, self.flags)]
        if self.release:
            argv[0] = program(self.release)
        return argv

    def run(self, release, *flags):
        """Starts or restarts the member with this program, without waiting for it."""
        self.stop()
        self.release, self.flags = release, flags
        return self.start()

    def level(self):
        page = consul_server.call(self.endpoint, "GET", "/metrics").text
        return int(page.split("\nwitan_feature_level ")[1].split()[0])


class FixedMember(Member):
    """Has the same peer address in every run, because a recorded cluster stores it. Use it within sites.alone()."""

    def __init__(self, name, *arguments):
        super().__init__(name, *arguments, peer_port=harness.Port(23800 + int(name.removeprefix("n"))))


@contextlib.contextmanager
def members(size, directory, *flags, kind=Member):
    """Yields a cluster whose members are not started. Deletes their data afterwards."""
    cluster = harness.Cluster("witan", size, directory, harness.Options(token="witan-cluster", extra=flags), kind)
    try:
        yield cluster
    finally:
        cluster.dispose()
        for member in cluster.servers:
            shutil.rmtree(member.data_dir, ignore_errors=True)
