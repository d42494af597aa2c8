"""Writes the files of a release in tests/released/.

    build/venv/bin/python tests/support/record_release.py RELEASE [KIND...]

The release must be in levels.json, and built by `./dev accept upgrade`. Without a kind, these are recorded:

    data      the directory of one member, killed and stopped, a backup, and their dump
    cluster   the directories of three stopped members, of which one is behind, and their dump; needs root
    log       random commands and their state
    seeds     the digests of further random logs and of their states
    library   the forms of the keys of the library's recipes
"""

import json
import pathlib
import sys
import tempfile

import library_package
from clusters import sites
from earlier import released_state as state
from earlier import random_commands, released_library, releases, replay
from waiting import eventually

SEEDS = range(1, 26)


def fill(member, part, facts):
    state.fill_keys(member, part)
    facts["sessions"][part] = state.fill_znodes(member, part)
    state.fill_registry(member, part)


def record_data(release, directory):
    facts = {"consul": True, "compacted": 6, "sessions": {}}
    with releases.members(1, directory, *state.FLAGS) as (member,):
        for part, flags in (("snap", ["--snapshot-entries=5"]), ("log", [])):
            member.run(release, *flags).wait_ready()
            fill(member, part, facts)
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


def end_large_lease(member):
    """The feature level decides how many revisions this takes, so a member that applies it wrongly differs."""
    lease = f"{state.ctl(member, 'lease', 'grant', 600)['ID']:x}"
    for part in range(11):
        puts = "".join(f"put large/{part}/{i} x --lease {lease}\n" for i in range(100))
        state.ctl(member, "txn", stdin=f"\n{puts}\n\n")
    state.ctl(member, "lease", "revoke", lease)
    eventually(lambda: "kvs" not in state.ctl(member, "get", "large/", "--prefix", "--limit=1"))


def record_cluster(release, directory):
    """n1 has only a log, and n2 also has a snapshot. n3 stops half way, so it lacks the second half of the data."""
    facts = {"consul": True, "sessions": {}}
    with sites.alone(), releases.members(3, directory, *state.FLAGS, kind=releases.FixedMember) as cluster:
        first, second, behind = cluster
        for member in cluster:
            member.run(release, *["--snapshot-entries=30"] * (member is second))
        for member in cluster:
            member.wait_ready(120)
        fill(first, "snap", facts)
        state.ctl(behind, "get", "snap/key0")  # a linearizable read waits until the member has the first half
        behind.stop()
        eventually(lambda: state.ctl(first, "put", "without n3", "x"), ignoring=AssertionError)
        end_large_lease(first)
        facts["compacted"] = state.ctl(first, "put", "compacted", "x")["header"]["revision"]
        state.ctl(first, "compact", facts["compacted"])
        fill(first, "log", facts)
        facts["revision"] = state.ctl(first, "put", "last", "x")["header"]["revision"]
        (directory / "expected.json").write_text(json.dumps({"facts": facts, "dump": state.dump(first, facts)}))
        eventually(lambda: list(second.data_dir.glob("snapshots/*.snap")))
        second.stop()
        first.stop()
        assert [member.process.returncode for member in cluster] == [0, 0, 0]
        directories = (member.data_dir.relative_to(directory) for member in cluster)
        releases.pack(f"{release}-cluster", directory, "expected.json", *directories)


def record_log(release, directory):
    commands = random_commands.Commands(0, releases.LEVELS[release]).encoded()
    (directory / "commands").write_text("\n".join(command.hex() for command in commands))
    (directory / "state").write_bytes(replay.state_after(commands, directory, release))
    releases.pack(f"{release}-log", directory, "commands", "state")


def record_seeds(release, directory):
    found = {}
    for seed in SEEDS:
        commands = random_commands.Commands(seed, releases.LEVELS[release]).encoded()
        found[seed] = replay.digests(commands, directory, release)
    (releases.FILES / f"{release}-seeds.json").write_text(json.dumps(found, indent=0) + "\n")


def record_library(release, directory):
    build, prefix = pathlib.Path(releases.program(release)).parent, directory / "prefix"
    library_package.run("ninja", "-C", build, "witan_installable", timeout=None)
    library_package.run("cmake", "--install", build, "--prefix", prefix, "--component", "client")
    record_installed_library(release, directory, prefix)


def record_installed_library(release, directory, prefix):
    program = directory / "program"
    library_package.compile_program(prefix, releases.FILES / "released_recipes.cc", program)
    runs = []
    for _ in range(20):  # so that keys which depend on a race are left out
        with releases.members(1, directory) as (member,):
            library_package.run(program, member.run(release).wait_ready().endpoint)
            runs.append(released_library.key_forms(member))
    found = {"keys": sorted(set.intersection(*runs))}
    (releases.FILES / f"{release}-library.json").write_text(json.dumps(found, indent=0) + "\n")


if __name__ == "__main__":
    recorders = {"data": record_data, "cluster": record_cluster, "log": record_log, "seeds": record_seeds,
                 "library": record_library}
    for kind in sys.argv[2:] or ["data", "cluster", "log", "seeds", "library"]:
        with tempfile.TemporaryDirectory() as temporary:
            recorders[kind](sys.argv[1], pathlib.Path(temporary))
