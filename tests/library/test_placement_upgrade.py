"""Participants and controllers of the previous release, beside those of this program."""

import pytest

from clients.placements import LIMIT_S, Placement, check_hand_overs, epochs, holders, line_with, primaries, replicas
from earlier import releases

pytestmark = [pytest.mark.accept, pytest.mark.released, pytest.mark.parametrize("release", [releases.PREVIOUS])]


@pytest.fixture(params=["subject", "reference"])
def new(request, tmp_path):
    with Placement(request.getfixturevalue(request.param).endpoints, "/" + tmp_path.name, tmp_path) as placement:
        yield placement


@pytest.fixture
def old(new, release):
    """The same placement, through the released program."""
    with Placement(new.endpoints, new.name, new.directory, releases.program(release)) as placement:
        yield placement


def holders_are_the_replicas(status):
    placed = [sorted(replica["participant"] for replica in each["replicas"]) for each in status["partitions"]]
    return status["settled"] and holders(status) == placed


def test_released_participants_and_controllers_work_beside_new_ones(old, new):
    old("create", "--partitions 8 --replicas 2 --delay 1h")
    new("ensure", "--partitions 8")
    for name, version in zip("abcd", (old, old, new, new), strict=True):
        line_with(version.join(name, f"--no-controller --storage disk-{name}"), "has joined")

    # Each version rules twice, and moves the replicas of both versions on the commands of the other one.
    for ruler, operator in ((old, new), (new, old)) * 2:
        controller = ruler.start("controller")
        line_with(controller, "is the controller now")
        for name in "ac":
            assert set(primaries(ruler.complete("abcd")).values()) == set("abcd")
            operator("drain", name)
            assert replicas(ruler.complete(set("abcd") - {name})) == replicas(operator.json("show", "--wait"))
            assert epochs(new.until(holders_are_the_replicas)) == [1] * 8
            operator("enable", name)
        ruler.complete("abcd")
        assert controller.interrupt(LIMIT_S) == 0
    check_hand_overs(new.steps(), 2)
