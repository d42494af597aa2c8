"""Holders, epochs and strict placements through `witan placement`, on Witan and on Debian's etcd."""

import shlex

import pytest

import harness
from clients.placements import LIMIT_S, Placement, epochs, holders, line_with, member, primaries, replicas
from waiting import eventually

# Saves the variables of the last transition to each state.
SAVE = "env -0 > $WITAN_ID.next; mv $WITAN_ID.next $WITAN_ID.$WITAN_TO"


@pytest.fixture
def db(recipe_host, tmp_path):
    with Placement(recipe_host, "/shop/" + tmp_path.name, tmp_path) as placement:
        yield placement


def variables(db, name, state, *wanted):
    """Waits for a transition of a participant with the script SAVE, and returns the values of WITAN_<wanted>."""
    path = db.directory / f"{name}.{state}"
    eventually(path.exists, LIMIT_S)
    values = dict(each.split("=", 1) for each in path.read_text().split("\0")[:-1])
    return [values[f"WITAN_{each}"] for each in wanted]


def admitting(db):
    """A script for strict placements without writes: a replica takes the primary's token from a file."""
    admit = shlex.join([db.program, "placement", "admit", db.name, *db.connection])
    return f"""{SAVE}
        if [ $WITAN_TO = primary ]; then echo $WITAN_FENCING_TOKEN > token
        elif [ -n "$WITAN_PRIMARY" ]; then {admit} "$WITAN_TICKET" --partition 0 --fencing-token $(cat token); fi"""


def test_ensure_keeps_the_settings_of_an_operator(db):
    flags = "--partitions 2 --replicas 3 --strict --min-holders 2"
    created = db.json("ensure", flags)
    assert (created["spec"]["strict"], created["spec"]["min_holders"]) == (True, 2)
    assert db.json("create", flags) == created
    db.refuses("set", "--replicas 1", "holders")
    db("set", "--delay 1h --min-holders 3")
    assert db.json("ensure", flags)["spec"] == created["spec"] | {"delay_ms": 3_600_000, "min_holders": 3}
    assert "strict, min holders 3" in db("show").stdout
    assert db.json("plan", "--replicas 4")["moves"] == []
    db.refuses("create", flags, "`witan placement ensure` would keep")
    for other in ("--partitions 3 --strict", "--partitions 2", "--partitions 2 --strict --model leader-standby"):
        db.refuses("ensure", other, "exists")


def test_flags_of_strict_placements_are_refused_elsewhere(db):
    db("holders", "--partition 0 --fencing-token 1", code=4)
    db.refuses("create", "--partitions 1 --replicas 2 --min-holders 2", "needs --strict", code=2)
    db.refuses("create", "--partitions 1 --strict --model online-offline", "strict")
    db("create", "--partitions 1 --replicas 2")
    for flags in ("--strict", "--min-holders 2"):
        db.refuses("set", flags, "not strict")
    db.refuses("holders", f"--partition 0 --fencing-token {1 << 40}", "not strict")
    for words in ("set --accept-data-loss some", "admit x --partition 0", "show --ready"):
        db(*words.split(" ", 1), code=2)


def test_wait_says_that_partitions_have_no_primary(db):
    db("create", "--partitions 2")
    # A placement without participants is settled before its controller runs.
    line_with(db.start("controller"), "is the controller now")
    assert "is not ready: settled; 2 partitions without a primary" in db("show", "--wait", code=3).stderr
    db.refuses("show", "--wait 0s --ready", "2 partitions without a primary", code=124)
    db.join("a")
    status = db.json("show", "--wait --ready")
    assert status["ready"] and len(primaries(status)) == 2
    assert db("show", "--wait").stderr == ""


def test_primary_admits_and_removes_holders_with_its_token(db):
    db("create", "--partitions 1 --replicas 2 --strict --min-holders 2")
    db.join("a", "--storage disk-a --address a:1", SAVE)
    token, *facts = variables(db, "a", "primary", "FENCING_TOKEN", "EPOCH")
    assert facts + variables(db, "a", "replica", "ORIGIN", "HOLDERS", "PRIMARY") == ["1", "new-partition", "", ""]
    as_a = f"--partition 0 --fencing-token {token}"
    assert db("holders", as_a, code=3).stdout == "a\ta:1\n"

    copying = f"{SAVE}; while [ $WITAN_FROM = offline -a ! -e copied ]; do sleep 0.02; done"
    db.join("b", "--storage disk-b --address b:1", copying)
    ticket, *facts = variables(db, "b", "replica", "TICKET", "ORIGIN", "HOLDERS", "PRIMARY", "PRIMARY_ADDRESS")
    assert facts == ["copy", "a\ta:1\n", "a", "a:1"]
    assert "too few holders for writes" in db("show").stdout
    db.refuses("admit", f"b {as_a}", "ticket")
    db("admit", f"{ticket} --partition 0 --fencing-token {int(token) + 1}", code=125)
    assert db.json("admit", f"{ticket} {as_a}") == {"holder": True}
    (db.directory / "copied").touch()
    db("show", "--wait --ready")
    assert db.json("holders", as_a) == {"min_holders": 2, "epoch": 1, "holders": [
        {"id": "a", "storage": "disk-a", "present": True, "address": "a:1", "state": "primary"},
        {"id": "b", "storage": "disk-b", "present": True, "address": "b:1", "state": "replica"}]}

    db("remove-holder", f"b {as_a}", code=1)
    db("set", "--min-holders 1")
    db("remove-holder", f"a {as_a}", code=1)
    for name in ("copied", "b.replica"):
        (db.directory / name).unlink()
    assert db.json("remove-holder", f"b {as_a}") == {"holder": False, "removed": True}
    assert "typo was not a holder" in db("remove-holder", f"typo {as_a}").stdout

    # The removed replica starts again, and is promoted only after its admission with a new ticket.
    db("set", "--prefer 0=b,a")
    (new_ticket,) = variables(db, "b", "replica", "TICKET")
    assert variables(db, "b", "offline", "REASON", "ORIGIN") == ["stopped", "none"]
    db("admit", f"{ticket} {as_a}", code=1)
    assert not (db.directory / "b.primary").exists()
    db("admit", f"{new_ticket} {as_a}")
    (db.directory / "copied").touch()
    assert variables(db, "b", "primary", "ORIGIN") == ["own"]
    db("remove-holder", f"b {as_a}", code=125)
    db("holders", as_a, code=125)


@harness.on_etcd_in_ci
def test_strict_partition_waits_until_its_loss_is_accepted(db):
    flags = "--hand-over 0s --storage"
    first = db.form("--partitions 1 --strict --delay 0s --max-absent 100", "a", f"{flags} old", admitting(db))["a"]
    db("set", "--accept-data-loss 0", code=1)
    assert db.json("set", "--accept-data-loss all")["lost_partitions"] == []
    assert first.interrupt(LIMIT_S) == 0

    # The same id on another disk holds nothing.
    second = db.join("a", f"{flags} new", admitting(db))
    line_with(second, "is the controller now")
    assert "--accept-data-loss: 1 partition" in db("set", "--accept-loss").stdout
    shown = db("show", "--wait", code=3)
    assert "1 partition waiting for a holder" in shown.stderr and "--accept-data-loss" in shown.stdout
    partition = db.json("show", "--partition 0")
    assert partition["waiting"] and partition["holders"] == [{"id": "a", "storage": "old", "present": False}]

    assert db.json("set", "--accept-data-loss 0")["lost_partitions"] == [0]
    line_with(second, "partition 0 has no holder left, so epoch 2 begins here")
    assert db.complete("a")["partitions"][0]["former"] == [{"id": "a", "storage": "old", "epoch": 1}]
    assert variables(db, "a", "replica", "ORIGIN", "EPOCH") == ["new-epoch", "2"]
    assert "lost writes may be on a (epoch 1, storage old)" in db("show").stdout

    # The partition moves away, and the old disk learns of its epoch when it gets a replica again.
    line_with(db.join("b", f"{flags} b", admitting(db)), "has joined")
    db("drain", "a")
    assert holders(db.complete("b")) == [["b"]]
    assert second.interrupt(LIMIT_S) == 0
    db("enable", "a")
    db.join("a", f"{flags} old", admitting(db))
    db("set", "--replicas 2 --force")
    db.until(lambda status: holders(status) == [["a", "b"]])
    assert variables(db, "a", "replica", "ORIGIN", "EPOCH", "HELD_EPOCH") == ["copy", "2", "1"]


def test_last_primary_is_online_before_a_stale_replica_is_promoted(db):
    db("create", "--partitions 1 --replicas 2 --delay 1h")
    controller = db.start("controller")
    a = db.join("a", "--no-controller")
    db.until(lambda status: primaries(status) == {0: "a"})
    b = db.join("b", "--no-controller")
    db.complete("ab")
    assert a.interrupt(LIMIT_S) == 0
    db.until(lambda status: status["settled"] and replicas(status) == {("b", 0): "primary"})
    assert (b.interrupt(LIMIT_S), controller.interrupt(LIMIT_S)) == (0, 0)

    before = len(db.steps())
    for name in "ab":
        line_with(db.join(name, "--no-controller"), "has joined")
    db.start("controller")
    status = db.complete("ab")
    steps = [(step.id, step.target) for step in db.steps()[before:]]
    assert steps.index(("b", "replica")) < steps.index(("a", "replica")), steps
    assert (holders(status), epochs(status)) == ([["a", "b"]], [1])


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", pytest.param("etcd", marks=pytest.mark.soak)])
def test_outage_during_a_move_promotes_no_empty_replica(kind, make_cluster, tmp_path):
    # The data of a replica is a file, which a new replica copies from the primary.
    store = """mine=data.$WITAN_ID.$WITAN_PARTITION; primary=primary.$WITAN_PARTITION
        case $WITAN_FROM:$WITAN_TO in
          offline:replica) while [ -e slow ]; do touch copying.$WITAN_ID; sleep 0.1; done
                           if [ -e $primary -a ! -e $mine ]; then cp $primary $mine; fi ;;
          replica:primary) cp $mine $primary || touch empty.$mine ;;
          primary:replica) rm -f $primary ;;
        esac"""
    server = make_cluster(1, kind=kind)[0]
    with Placement(server.endpoint, "/db", tmp_path) as db:
        for partition in range(8):
            for name in "ab":
                (tmp_path / f"data.{name}.{partition}").touch()
        old = db.form("--partitions 8 --replicas 2 --delay 1h --throttle 1", "ab", "--ttl 3s", store)
        (tmp_path / "slow").touch()
        new = [db.join(name, "--ttl 3s", store) for name in "cd"]
        # The status shows a replica before its participant has received the order.
        eventually(lambda: all((tmp_path / f"copying.{name}").exists() for name in "cd"), LIMIT_S)

        server.kill()
        for process in (*old.values(), *new):
            line_with(process, "offline (lost)")
        (tmp_path / "slow").unlink()
        server.start().wait_ready()
        for process in (*old.values(), *new):
            line_with(process, "has joined")
        status = db.complete("abcd")
        assert list(tmp_path.glob("empty.*")) == []
        assert epochs(status) == [1] * 8 and member(status, "c")["primaries"] == 2
