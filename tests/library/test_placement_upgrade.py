"""Participants and controllers of a release that knows no holders, beside those of this program."""

import pytest

from clients.placements import LIMIT_S, Placement, check_hand_overs, epochs, holders, line_with, primaries, replicas
from earlier import releases

pytestmark = [pytest.mark.accept, pytest.mark.released, pytest.mark.parametrize("release", ["d5b3b0e"])]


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
        line_with(version.join(name, "--no-controller"), "has joined")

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


def test_holders_from_before_a_released_controller_are_not_trusted(old, new):
    new("create", "--partitions 1 --delay 1h")
    flags = "--no-controller --hand-over 0s"
    controller = new.start("controller")
    new.join("a", flags)
    assert holders(new.complete("a")) == [["a"]]
    assert controller.interrupt(LIMIT_S) == 0

    # The released controller moves the data to b, and leaves a as the recorded holder.
    controller = old.start("controller")
    b = new.join("b", flags)
    old("drain", "a")
    old.complete("b")
    assert (controller.interrupt(LIMIT_S), b.interrupt(LIMIT_S)) == (0, 0)
    new("enable", "a")
    new("set", "--prefer 0=a")
    line_with(new.join("b", flags), "has joined")

    before = len(new.steps())
    new.start("controller")
    assert epochs(new.complete("a")) == [1]
    assert new.steps()[before][:4] == ("b", 0, "offline", "replica")


def test_released_program_cannot_rule_join_or_change_a_strict_placement(old, new):
    new("create", "--partitions 2 --strict")
    line_with(new.join("a", "--no-controller --storage disk"), "has joined")
    before = new.entries()
    for process in (old.start("controller"), old.join("b")):
        line_with(process, "format")
        assert process.wait(LIMIT_S) == 1
    for words in ("create --partitions 2", "set --delay 1s", "set --accept-loss", "drain a", "reset a"):
        old(*words.split(" ", 1), code=1)
    assert new.entries() == before and new.steps() == []
    new.start("controller")
    assert holders(new.complete("a")) == [["a"], ["a"]]
