"""Runs the commands of older-releases.md on three copies of this machine, under load through all three APIs."""

import contextlib
import re
import shutil

import pytest

import harness
import library_package
from clients import mixed_load
from clusters import private_machine
from earlier import releases
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.released]


def settings_of(member):
    words = member.argv()[2:]
    settings = dict(zip((flag.removeprefix("--") for flag in words[::2]), words[1::2], strict=True))
    settings |= {"data-dir": "/srv/witan/data", "cluster-key-file": "/srv/witan/cluster.key"}
    return "".join(f'{name} = "{value}"\n' for name, value in settings.items())


def test_members_of_2e35ca0_move_to_the_package(tmp_path):
    page = (harness.REPOSITORY / "docs/operate/older-releases.md").read_text()
    names, prepare, upgrade, raise_level, go_back = re.findall(r"^```sh\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)
    shared = tmp_path / "shared"
    library_package.run("cpack", "-B", shared, cwd=library_package.build_directory(), umask=0o022)
    shutil.copy(releases.program("2e35ca0"), shared / "witan")
    library_package.run(shared / "witan", "key", shared / "cluster.key")

    with contextlib.ExitStack() as stack:
        members = stack.enter_context(releases.members(3, tmp_path)).servers
        shells = {
            member: stack.enter_context(private_machine.running(member.directory, shared, own_network=False))
            for member in members
        }

        def run(member, commands):
            script = f"cd /mnt\n{names.replace('127.0.0.1:2379', member.endpoint)}{commands}"
            return shells[member]('timeout 120 bash -ec "$(cat)"', script)

        *_, start_old, wait_until_healthy = go_back.splitlines()
        for member in members:
            shells[member]("mkdir -p /srv/witan; cd /srv/witan; cp /mnt/witan /mnt/cluster.key .")
            shells[member]("cat > /srv/witan/witan.toml", settings_of(member))
            run(member, start_old)
        run(members[0], f"PATH=/srv/witan:$PATH\n{wait_until_healthy}")

        with mixed_load.running(members, consul=True) as progress:
            for member in members:
                run(member, prepare)
            for commands, where in ((upgrade, members), (go_back, members[:1]), (upgrade, members[:1])):
                for member in where:
                    assert run(member, commands).endswith("healthy")
                    progress()
            for member in members:
                assert member.level() == releases.LEVELS["2e35ca0"]
                run(member, raise_level)
                progress()
            eventually(lambda: all(member.level() == releases.NEWEST_LEVEL for member in members))
