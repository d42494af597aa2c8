"""`witan placement versions` with real participants, whose data is a file with its version."""

import re
import shlex

import pytest

from clients.placements import LIMIT_S, Placement, epochs, holders, line_with, primaries
from earlier import releases


@pytest.fixture
def db(recipe_host, tmp_path):
    with Placement(recipe_host, "/shop/" + tmp_path.name, tmp_path) as placement:
        yield placement


def join(db, name, version):
    (db.directory / name).write_text(version + "\n")
    admit = shlex.join([db.program, "placement", "admit", db.name, *db.connection])
    script = f"""if [ $WITAN_TO = primary ]; then echo $WITAN_FENCING_TOKEN > token
        elif [ -n "$WITAN_PRIMARY" ]; then
            cp $WITAN_PRIMARY $WITAN_ID; {admit} "$WITAN_TICKET" --partition 0 --fencing-token $(cat token); fi; :"""
    process = db.start("join", "--id", name, "--storage", name, "--no-controller", "--hand-over", "0s",
                       "--version-command", "cat $WITAN_ID", "--", "sh", "-c", script)
    line_with(process, "has joined")
    return process


def outage(db):
    """Makes a and b holders, and stops both."""
    db("create", "--partitions 1 --replicas 2 --strict --delay 1h --max-absent 100")
    db("versions", "--compare on")
    running = [db.start("controller"), join(db, "a", "0:0"), join(db, "b", "0:0")]
    db.until(lambda status: status["settled"] and holders(status) == [["a", "b"]])
    assert [process.interrupt(LIMIT_S) for process in running] == [0, 0, 0]
    db.start("controller")


def waits(db, text):
    status = db.until(lambda status: text in status["partitions"][0].get("waiting", "") and not primaries(status))
    assert not status["ready"] and text in status["problems"][0]


def test_newest_holder_is_promoted_when_all_holders_have_answered(db):
    outage(db)
    join(db, "a", "1:5")
    waits(db, "b is absent")
    db.refuses("versions", "--compare off", "have yet to be compared")
    join(db, "b", "\x1b[31m")
    waits(db, "expected TOKEN:SEQUENCE")
    (db.directory / "b").write_text("1:9")
    assert epochs(db.complete("ab")) == [1] and (db.directory / "a").read_text() == "1:9"
    assert not db.json("versions", "--compare off")["enabled"]


@pytest.mark.parametrize(("command", "choice", "kept"), [("versions", "--keep 0=b", "1:9\n"),
                                                         ("set", "--accept-data-loss 0", "1:5\n")])
def test_skipped_holder_with_newer_data_stops_the_partition_until_an_operator_chooses(db, command, choice, kept):
    outage(db)
    db("versions", "--compare on --holder-timeout 200ms")
    join(db, "a", "1:5")
    assert "has used its timeout and goes on without b" in db.until(primaries)["problems"][0]
    db.refuses("versions", "--keep 0=b", "no newer data")
    join(db, "b", "1:9")
    waits(db, "b has 1:9, and the primary had 1:5")
    assert "1:9, so the partition has stopped" in db("versions").stdout
    db(command, choice)
    assert epochs(db.complete("ab")) == [2]
    assert [(db.directory / name).read_text() for name in "ab"] == [kept, kept]
    assert db.json("versions") == {"enabled": True, "timeout_ms": 200, "timeouts": 1, "skipped": []}


@pytest.mark.parametrize(("recipe_host", "release", "choice"), [
    ("shop", None, "--keep"), ("shop", None, "--accept-data-loss"),
    pytest.param("subject", releases.PREVIOUS, "--keep", marks=[pytest.mark.accept, pytest.mark.released]),
], indirect=["recipe_host"])
def test_removed_replica_stops_a_primary_whose_disk_went_back(db, release, choice):
    """With a release, only the controller and the status come from this program."""
    with Placement(db.host, db.name, db.directory, release and releases.program(release)) as others:
        others("create", "--partitions 1 --replicas 2 --strict --delay 1h --max-absent 100")
        others("versions", "--compare on")
        controller, a = db.start("controller"), join(others, "a", "0:0")
        db.until(primaries)
        b = join(others, "b", "0:0")
        db.until(lambda status: status["settled"] and holders(status) == [["a", "b"]])
        token = int((db.directory / "token").read_text())
        assert [process.interrupt(LIMIT_S) for process in (controller, b)] == [0, 0]
        others("remove-holder", f"b --partition 0 --fencing-token {token}")
        assert a.interrupt(LIMIT_S) == 0

        db.start("controller")
        join(others, "a", f"{token}:10")
        others.until(primaries)
        join(others, "b", f"{token}:100")
        waits(others, f"b has {token}:100, and the primary had {token}:10")
        db.refuses("versions", "--compare off", "have yet to be compared")
        (command,) = re.findall(f"`witan ([^`]* {choice} [^`]*)`", db.json("show")["problems"][0])
        others.witan(*shlex.split(command))
        status = others.complete("ab")
        assert epochs(status) == [2] and not status["problems"]
        kept = f"{token}:{100 if choice == '--keep' else 10}\n"
        assert [(db.directory / name).read_text() for name in "ab"] == [kept, kept]


def test_skipped_holder_is_given_up_only_by_name(db):
    outage(db)
    db("versions", "--compare on --holder-timeout 200ms")
    join(db, "a", "\ufeff1:5\r")
    db.until(primaries)
    assert db.json("set", "--accept-data-loss all")["lost_partitions"] == []
    assert "in 1 partition" in db("versions", "--give-up b").stdout
    join(db, "b", "1:9")
    assert epochs(db.complete("ab")) == [2]


def test_participant_without_versions_and_the_comparison_exclude_each_other(db):
    plain = db.form("--partitions 1 --strict", "a", "--storage a --hand-over 0s")["a"]
    db.refuses("versions", "--compare on", "the participant a reports no versions")
    assert plain.interrupt(LIMIT_S) == 0
    db("versions", "--compare on")
    db("set", "--delay 1m")
    line_with(db.join("a"), "--storage")
    line_with(db.join("a", "--storage a"), "--version-command")
