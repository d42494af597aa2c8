"""Follows "Go back" of docs/operate/upgrade.md on the recommended cluster, down to the previous release."""

import pathlib

import pytest

from clusters.machines import READY
from clusters.recommended import Recommended
from earlier import releases
from pages.page_commands import Page
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.released]


@pytest.mark.parametrize("release", [releases.PREVIOUS])
def test_cluster_goes_back_with_its_data_before_the_level_rises_and_by_a_restore_afterwards(machine_network, release):
    released_level = releases.LEVELS[release]
    cluster = Recommended(machine_network, 3, start=False)
    operator, first = cluster.operator, cluster.members[0]
    new = operator.variables["PATH"]
    old = f"{pathlib.Path(releases.program(release)).parent}:{new}"

    def install(path):
        for machine in (operator, *cluster.members):
            machine.variables["PATH"] = path

    def roll(path, flags=""):
        install(path)
        for member in cluster.members:
            member.restart(flags)
            cluster.settles()

    def has_level(level):
        return all(f"\nwitan_feature_level {level}\n" in operator.metrics(one).text for one in cluster.members)

    install(old)
    operator.run(f"rm -r cluster.secret .config; witan init cluster.secret --seeds {cluster.seed} --founders n1,n2,n3")
    cluster.start()
    app = cluster.grant("app", "--write", "/app/")
    app.witan("put", "/app/colour", "before the upgrade")
    operator.witan("backup", "backup.db")

    roll(new, f"--max-feature-level {released_level}")
    app.witan("put", "/app/colour", "at the old level")
    roll(old)
    assert has_level(released_level) and app.witan("get", "/app/colour") == "at the old level"

    roll(new)
    eventually(lambda: has_level(releases.NEWEST_LEVEL), 60)
    install(old)
    first.stop()
    first.serve()
    if released_level < releases.NEWEST_LEVEL:
        assert first.process.wait(60) == 1 and "a newer version" in first.log()
    else:
        cluster.settles()

    for member in cluster.members:
        member.wipe()
    for member in cluster.members:
        operator.run(f"cp backup.db {member.folder}")
        member.start(Page("operate/operations.md").command("--restore-from") + " --hold-writes 100ms")
    for member in cluster.members:
        member.logs(READY)
    cluster.settles()
    assert has_level(released_level) and app.witan("get", "/app/colour") == "before the upgrade"
    app.witan("put", "/app/colour", "back")
