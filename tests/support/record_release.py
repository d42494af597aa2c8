"""Writes the files of a release in tests/released/.

    build/venv/bin/python tests/support/record_release.py RELEASE [KIND...]

The kinds are `data` (directories, a backup, and their dump), `log` (random commands and their state), `library` (its
symbols and the forms of its recipes' keys) and `alarm` (a directory that does not show its release). The release must
be in levels.json, and built by `./dev accept upgrade`.
"""

import contextlib
import json
import pathlib
import sys
import tempfile

import client
import library_package
import zk_client as zk
from earlier import released_state as state
from earlier import random_commands, released_library, releases, replay
from waiting import eventually


def record_data(release, directory):
    facts = {"consul": releases.has_consul(release), "compacted": 6, "sessions": {}}
    with releases.members(1, directory, *state.FLAGS) as (member,):
        for part, flags in (("snap", ["--snapshot-entries=5"]), ("log", [])):
            member.run(release, *flags).wait_ready()
            state.fill_keys(member, part)
            facts["sessions"][part] = state.fill_znodes(member, part)
            if facts["consul"]:
                state.fill_registry(member, part)
            eventually(lambda: list(member.data_dir.glob("snapshots/*.snap")))
        state.ctl(member, "compact", facts["compacted"])
        facts["revision"] = state.ctl(member, "put", "last", "x")["header"]["revision"]
        expected = {"facts": facts, "dump": state.dump(member, facts)}
        state.ctl(member, "snapshot", "save", member.directory / "backup.db")
        member.kill()
        releases.pack(f"{release}-backup", member.directory, "backup.db")
        releases.pack(f"{release}-killed", member.directory, "data")
        member.run(release).wait_ready().stop()
        releases.pack(f"{release}-stopped", member.directory, "data")
    (releases.FILES / f"{release}-expected.json").write_text(json.dumps(expected, sort_keys=True) + "\n")


def record_log(release, directory):
    commands = random_commands.Commands(0, releases.LEVELS[release]).encoded()
    (directory / "commands").write_text("\n".join(command.hex() for command in commands))
    (directory / "state").write_bytes(replay.state_after(commands, directory, release))
    releases.pack(f"{release}-log", directory, "commands", "state")


def record_library(release, directory):
    build, prefix, program = pathlib.Path(releases.program(release)).parent, directory / "prefix", directory / "program"
    library_package.run("ninja", "-C", build, "witan_installable", timeout=None)
    library_package.run("cmake", "--install", build, "--prefix", prefix, "--component", "client")
    library_package.compile_program(prefix, releases.FILES / "released_recipes.cc", program)
    runs = []
    for _ in range(20):  # so that keys which depend on a race are left out
        with releases.members(1, directory) as (member,):
            library_package.run(program, member.run(release).wait_ready().endpoint)
            runs.append(released_library.key_forms(member))
    found = {"keys": sorted(set.intersection(*runs)), "symbols": sorted(released_library.symbols(prefix))}
    (releases.FILES / f"{release}-library.json").write_text(json.dumps(found, indent=0) + "\n")


def record_alarm(release, directory):
    """The oldest release founds the cluster. Then a ZooKeeper client connects to `release` during NOSPACE."""
    with releases.members(1, directory, *state.FLAGS, "--memory-quota=1GiB") as (member,):
        member.run("a93e439").wait_ready()
        member.run(release).wait_ready()
        with client.Client(member.endpoint) as etcd:
            etcd.call("Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
            with contextlib.suppress(zk.Closed):
                zk.connect(member.zookeeper_listen, timeout_ms=state.DAY_MS).close()
            etcd.call("Alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
        member.stop()
        releases.pack(f"{release}-alarm", member.directory, "data")


if __name__ == "__main__":
    recorders = {"data": record_data, "log": record_log, "library": record_library, "alarm": record_alarm}
    for kind in sys.argv[2:] or ["data", "log", "library"]:
        with tempfile.TemporaryDirectory() as temporary:
            recorders[kind](sys.argv[1], pathlib.Path(temporary))
