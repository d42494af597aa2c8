"""`witan placement` with real participants, against Witan and against Debian's etcd."""

import concurrent.futures
import json
import os
import pathlib
import re
import signal
import subprocess

import pytest

import harness
from clients.cluster_clients import retried
from clients.placements import LIMIT_S, RECORD, Placement, check_hand_overs, line_with, member, primaries, replicas

WRITER_MODEL = {
    "states": [{"name": "writer", "bound": 1}, {"name": "reader"}, {"name": "loading"}, {"name": "idle"}],
    "transitions": [{"from": source, "to": target} for source, target in (
        ("idle", "loading"), ("loading", "reader"), ("reader", "writer"), ("writer", "reader"), ("reader", "idle"))]}


def has_ended(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


# The other tests poll with so many commands that TLS would double their cost.
as_application = pytest.mark.parametrize("db", ["shop", *harness.in_long_run("reference")], indirect=True)
also_etcd_in_the_normal_run = pytest.mark.parametrize("db", ["shop", "reference"], indirect=True)


@pytest.fixture(params=["subject", pytest.param("reference", marks=pytest.mark.long)])
def db(request, tmp_path):
    found = request.getfixturevalue(request.param)
    placement = Placement(found if request.param == "shop" else found.endpoints, "/shop/" + tmp_path.name, tmp_path)
    yield placement
    placement.close()


@pytest.fixture
def witan_db(subject, tmp_path):
    """For tests in which the kind of the server plays no part."""
    placement = Placement(subject.endpoints, "/" + tmp_path.name, tmp_path)
    yield placement
    placement.close()


@pytest.fixture
def own_db(make_cluster, tmp_path):
    """own_db(kind, **options) returns a placement and its server."""
    placements = []

    def make(kind, **options):
        cluster = make_cluster(1, kind=kind, **options)
        placements.append(Placement(cluster.endpoints, "/db", tmp_path))
        return placements[-1], cluster[0]

    yield make
    for each in placements:
        each.close()


# ---- The definition -------------------------------------------------------------------------------


@as_application
def test_create_and_set_store_every_flag(db):
    flags = ("--partitions 5 --replicas 3 --model leader-standby --tag ssd --tag big --min-replicas 1 --delay 2m"
             " --throttle 4 --total-throttle 7 --transition-timeout 1500ms --max-absent 30 --maintenance on"
             " --own-planner on")
    created = db.json("create", flags)
    assert created == db.json("create", flags)
    spec = created["spec"]
    assert spec["model"]["states"] == [{"name": "leader", "bound": 1}, {"name": "standby"}, {"name": "offline"}]
    assert created == {"name": db.name, "spec": {
        "partitions": 5, "replicas": 3, "model": spec["model"], "tags": ["ssd", "big"], "min_replicas": 1,
        "delay_ms": 120_000, "throttle": 4, "total_throttle": 7, "transition_timeout_ms": 1500,
        "max_absent_percent": 30, "maintenance": True, "own_planner": True}}
    assert db.json("show")["spec"] == spec
    assert "a program that has the planner" in db("show").stdout
    db.refuses("controller", "", "planner")
    db.refuses("create", "--partitions 6", "`set` changes them")

    spec |= {"replicas": 2, "tags": [], "maintenance": False, "own_planner": False}
    assert db.json("set", "--partitions 5 --replicas 2 --maintenance off --own-planner off --tag", "") == {
        "name": db.name, "spec": spec, "given_up": []}
    for command in ("set", "plan"):
        for change in ("--partitions 6", "--model online-offline"):
            db.refuses(command, change + " --delay 1s", "cannot change (5 partitions, model leader-standby)")
    assert db.json("show")["spec"] == spec
    assert "There is no participant" in db("show").stdout
    assert db.json("delete") == {"name": db.name}
    assert db.entries() == {}


def test_wrong_usage_and_unknown_names_get_clear_errors(witan_db):
    db = witan_db
    for words in ("show", "plan", "set --delay 1s", "drain a", "enable a", "reset", "delete", "controller"):
        command, _, flags = words.partition(" ")
        db.refuses(command, flags, "there is no placement", code=4)
    assert db.join("a").wait(LIMIT_S) == 4
    for flags, text in (("", "--partitions"), ("--partitions 0", "from 1 to 100000"),
                        ("--partitions 1 --model master-slave", "expected primary-replica|"),
                        ("--partitions 1 --maintenance on|off", "expected on|off"),
                        ("--partitions 1 --model online-offline --model-file x", "exclude each other")):
        db.refuses("create", flags, text, code=2)
    db.refuses("create", "--partitions 1 --replicas 2 --min-replicas 3", "between 0 and 2")
    db("create", "--partitions 4")
    for words in ("drain x", "enable x", "reset x", "plan --without x"):
        db(*words.split(" ", 1), code=4)
    for words in ("set", "set --prefer 1", "set --prefer x=a", "set --prefer 1=a,a", "set --prefer 1=a,", "join --id a",
                  "show --partition 4", "show --partition 1 --for-key k", "show --wait soon"):
        db(*words.split(" ", 1), code=2)
    db.refuses("show", "--key user-17", "--for-key", code=2)
    db.refuses("set", "--delay 1s --prefer 4=a", "the partitions are 0 to 3")
    db.refuses("set", "--delay 1s --prefer 1=x", "has no participant x")
    db.refuses("set", "--delay 1s --accept-data-loss 1", "does not wait for a holder")
    assert db.json("show")["spec"]["delay_ms"] == 30_000
    db.refuses("set", "--prefer 1=x", "--force")
    db("set", "--prefer 1=x --force")
    assert db.json("show", "--partition 1") == {"partition": 1, "replicas": [], "preference": ["x"]}
    assert "'/'" in line_with(db.join("a/b"), "cannot take part")
    for program, code in (("no-such-program", 127), (db.directory / "steps", 126)):
        assert db.start("join", "--id", "a", "--", program).wait(LIMIT_S) == code
    assert db.json("show")["participants"] == []


def test_model_file_defines_the_transitions(witan_db):
    db = witan_db
    file = db.directory / "model.json"
    flags = f"--partitions 1 --model-file {file}"
    db.refuses("create", flags, "No such file", code=2)
    good = json.dumps(WRITER_MODEL, indent=1)
    for text, code, error in ((good.replace("bound", "limit"), 2, 'unknown field "limit"'), (good[:-9], 2, "in line"),
                              (good.replace(": 1", ": null"), 2, '"bound" of state 1 is null'),
                              ("", 2, "is empty"), (good + " " * (1 << 20), 2, "1 MiB"),
                              (good.replace('"to": "idle"', '"to": "loading"'), 1, "no path from writer to idle")):
        file.write_text(text)
        db.refuses("create", flags, error, code=code)
    assert db.entries() == {}
    file.write_text(good, encoding="utf-8-sig", newline="\r\n")
    participant = db.form(flags, "a", "--hand-over 0s")["a"]
    assert db.json("show")["spec"]["model"] == WRITER_MODEL
    assert "W writer   r reader   l loading   . idle" in db("show").stdout
    assert participant.interrupt(LIMIT_S) == 0
    assert [step.target for step in db.steps()] == ["loading", "reader", "writer", "reader", "idle"]


def test_delete_ends_the_participants_and_frees_the_name(db):
    members = db.form("--partitions 2 --replicas 2", "ab")
    controller = db.start("controller")
    db.refuses("delete", "", "--force")
    db("delete", "--force")
    assert [each.wait(LIMIT_S) for each in (*members.values(), controller)] == [4, 4, 4]
    assert {(step.id, step.partition): step.target for step in db.steps()} == {
        (name, number): "offline" for name in "ab" for number in (0, 1)}
    retried(lambda: db.entries() == {}, LIMIT_S, "keys remain")
    db.form("--partitions 3 --replicas 2 --model online-offline", "ac")
    assert [each["id"] for each in db.json("show")["participants"]] == ["a", "c"]


# ---- Participants ---------------------------------------------------------------------------------


@also_etcd_in_the_normal_run
def test_participants_get_their_roles_and_show_prints_them(db):
    db("create", "--partitions 4 --replicas 2 --tag ssd")
    for name in "ab":
        db.join(name, f"--no-controller --zone z{name} --address {name}:1 --weight 2 --capacity 9 --tag ssd")
    db.until(lambda status: len(status["participants"]) == 2)
    db.refuses("show", "--wait 0s", "there is no controller", code=124)
    controller = db.start("controller", "--name", "boss", "--json")
    status = db.json("show", "--wait")
    assert json.loads(controller.line(LIMIT_S)) == {"controller": True}
    assert (status["controller"], status["settled"], status["frozen"], status["problems"]) == ("boss", True, "", [])
    assert member(status, "a") == {
        "id": "a", "zone": "za", "address": "a:1", "weight": 2, "capacity": 9, "tags": ["ssd"], "live": True,
        "leaving": False, "expired": False, "drain": "none", "replicas": 4, "primaries": 2}

    steps, entries = db.steps(), db.entries()
    check_hand_overs(steps, 2)
    assert {(step.id, step.partition): step.target for step in steps} == replicas(status)
    for step in steps:
        assert (step.reason, step.token) == ("assigned", entries[step.key]["create_revision"])
    one = db.json("show", "--for-key user-17")
    leader = primaries(status)[one["partition"]]
    (token,) = (step.token for step in steps if (step.partition, step.target) == (one["partition"], "primary"))
    assert one["replicas"][0] == {"participant": leader, "state": "primary", "fencing_token": token,
                                  "address": f"{leader}:1"}
    assert db("show", "--for-key user-17").stdout.splitlines()[2].split() == [
        leader, "primary", str(token), f"{leader}:1"]
    assert len({db.json("show", f"--for-key k{n}")["partition"] for n in range(6)}) > 1
    grid = "".join(f"{number}          {'P  r' if name == 'a' else 'r  P'}\n"
                   for number, name in sorted(primaries(status).items()))
    assert "PARTITION  a  b\n" + grid in db("show").stdout
    assert controller.interrupt(LIMIT_S) == 0
    db.until(lambda status: status["controller"] == "")


@as_application
def test_fencing_key_and_token_protect_a_write(db):
    """Runs the transaction of the page of the commands."""
    page = (harness.REPOSITORY / "docs/learn/library/placement-commands.md").read_text()
    write = page[page.index("etcdctl txn <<END"):page.index("\nEND\n") + 5]
    (db.directory / "write").write_text(re.sub(r"\S*/writer/", "/shop/writer/", write))
    db.form("--partitions 1 --replicas 2", "ab", script="test $WITAN_TO != primary || { export -p > env$WITAN_ID; }")

    def write_as(name):
        script = f"cd {db.directory}; . ./env{name}; . ./write"
        return db.host.execute("sh", "-c", script, env=db.host.exports()).stdout.split()[0]

    for order in ("a,b", "b,a"):
        db("set", f"--prefer 0={order}")
        db("show", "--wait")
        assert write_as(order[0]) == "SUCCESS"
    assert write_as("a") == "FAILURE"
    assert db.witan("get", "/shop/writer/0").stdout == "b"


def test_stop_interrupts_a_transition_upwards(witan_db):
    db = witan_db
    db("create", "--partitions 1")
    participant = db.join("a", "--hand-over 0s", "test $WITAN_TO = offline || { echo began; exec sleep 600; }")
    line_with(participant, "began")
    assert participant.interrupt(LIMIT_S) == 0
    assert [step[2:4] for step in db.steps()] == [("error", "offline")]


def test_programs_run_at_once_and_their_output_is_passed_on(witan_db):
    db = witan_db
    db("create", "--partitions 3 --model online-offline")
    script = ("touch began$WITAN_PARTITION; until test -e began0 -a -e began1 -a -e began2; do sleep 0.02; done;"
              " echo out; echo err >&2")
    for flags in ([], ["--json"]):
        argv = db.argv("join", "--id", "a", "--hand-over", "0s", *flags, "--", "sh", "-c", script)
        with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                db.complete("a")
            finally:
                process.terminate()
            out, err = (text.splitlines() for text in process.communicate(timeout=LIMIT_S))
        assert (process.returncode, err.count("err"), (err if flags else out).count("out")) == (0, 6, 6)
        if not flags:
            assert "partition 1: offline -> online (assigned): ok" in out
    objects = [json.loads(line) for line in out]
    assert {"controller": True} in objects and any("notice" in each for each in objects)
    last = [each for each in objects if each.get("partition") == 1][-1]
    assert last.pop("fencing_token") > 0
    assert last == {"partition": 1, "from": "online", "to": "offline", "reason": "stopped", "ok": True}


@also_etcd_in_the_normal_run
def test_signal_hands_over_and_a_return_within_the_delay_moves_no_replica(db):
    members = db.form("--partitions 6 --replicas 2 --delay 1h", flags="--hand-over 1h")
    before = replicas(db.json("show"))
    for name, how in (("a", signal.SIGTERM), ("b", signal.SIGINT)):
        os.killpg(members[name].process.pid, how)
        assert members[name].wait(LIMIT_S) == 0
        last = {(step.id, step.partition): (step.target, step.reason) for step in db.steps()}
        assert {last[key] for key in before if key[0] == name} == {("offline", "stopped")}
        status = db.json("show")
        assert len(primaries(status)) == 6 and name not in primaries(status).values()
        db.join(name)
        assert replicas(db.complete("abc")).keys() == before.keys()
    check_hand_overs(db.steps(), 1)


def test_ctrl_c_spares_the_running_program_and_a_second_signal_kills_it(witan_db):
    db = witan_db
    script = ('test $WITAN_FROM = offline || test $WITAN_TO = primary ||'
              ' { echo "began $$"; until test -e go$WITAN_TO; do sleep 0.02; done; }')
    db("create", "--partitions 1 --replicas 2")
    db("set", "--prefer 0=a,b --force")
    participant = db.join("a", "--hand-over 1h", script)
    db.until(lambda status: primaries(status) == {0: "a"})
    db.join("b")
    db.complete("ab")
    db("set", "--prefer 0=b,a")
    line_with(participant, "began")
    assert "P>r" in db("show").stdout
    os.killpg(participant.process.pid, signal.SIGINT)
    line_with(participant, "a second signal")
    (db.directory / "goreplica").touch()
    assert line_with(participant, "primary -> replica").endswith(": ok")
    program = line_with(participant, "began").split()[1]
    participant.process.send_signal(signal.SIGTERM)
    assert participant.wait(LIMIT_S) == 128 + signal.SIGTERM
    retried(lambda: has_ended(program), LIMIT_S, "the program still runs")


def test_participant_hands_over_when_its_output_is_closed(witan_db):
    db = witan_db
    db("create", "--partitions 2 --replicas 2")
    argv = db.argv("join", "--id", "a", "--hand-over", "0s", "--", "sh", "-c", f"echo hello; {RECORD}")
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as process:
        try:
            db.until(lambda status: len(primaries(status)) == 2)
            process.stdout.close()
            db.join("b")
            assert process.wait(LIMIT_S) == 1
        finally:
            process.kill()
    assert {step.partition: step.target for step in db.steps() if step.id == "a"} == {0: "offline", 1: "offline"}


@as_application
def test_failed_transition_stays_in_the_error_state_until_reset(db):
    db("create", "--partitions 2 --replicas 2")
    noise = "yes ä | head -c 3000 >&2; printf 'disk\\033[2J\\377 full' >&2"
    db.join("a", script=f"test -e fixed || {{ {noise}; exit 3; }}")
    db.join('b"\\<')
    status = db.until(lambda status: status["settled"] and list(replicas(status).values()).count("error") == 2 and
                      len(primaries(status)) == 2)
    error = status["partitions"][0]["replicas"][-1]["error"]
    assert error.startswith("exit code 3: ...") and error.endswith("ä\ndisk\x1b[2J? full")
    for text in (db("show").stdout, db("show", "--partition 0").stdout):
        assert "disk\\x1b[2J? full" in text and "\x1b" not in text and 'b"\\\\<' in text
    assert "witan placement reset" in db("show").stdout
    assert "is in the error state" in db("drain", "--wait 0s", 'b"\\<', code=124).stderr
    db("enable", "", 'b"\\<')
    (db.directory / "fixed").touch()
    assert db.json("reset", "", 'b"\\<') == {"reset": 0}
    assert db.json("reset", "a --partition 1") == {"reset": 1}
    status = db.until(lambda status: replicas(status).get(("a", 1)) in ("replica", "primary"))
    assert replicas(status)["a", 0] == "error"
    assert db("reset").stdout == "Reset 1 replica in the error state.\n"
    db.complete(["a", 'b"\\<'])
    assert [step[2:5] for step in db.steps() if step[:2] == ("a", 1)][:2] == [
        ("error", "offline", "reset"), ("offline", "replica", "assigned")]


@pytest.mark.long
def test_timeout_ends_the_program_and_its_children(witan_db):
    db = witan_db
    db("create", "--partitions 1 --transition-timeout 1s")
    participant = db.join("a", script='sleep 600 & echo "child $!"; wait')
    child = line_with(participant, "child").split()[1]
    assert line_with(participant, "offline -> replica").endswith("the command was stopped")
    retried(lambda: has_ended(child), LIMIT_S, "the child still runs")
    status = db.until(lambda status: replicas(status) == {("a", 0): "error"})
    assert "timed out" in status["partitions"][0]["replicas"][0]["error"]


# ---- Operators ------------------------------------------------------------------------------------


def test_plan_predicts_set_and_changes_nothing(db):
    db.form("--partitions 6 --replicas 2")
    before = db.json("show")
    assert db.json("plan") == {"moves": [], "problems": [], "frozen": ""}
    assert db("plan").stdout == "Nothing would move.\n"
    moves = [move for move in db.json("plan", "--without c")["moves"] if not move["primary"]]
    assert {(move["from"], move["partition"]) for move in moves} == {key for key in replicas(before) if key[0] == "c"}
    assert all(move["why"] and move["to"] in "ab" for move in moves)
    assert "4 replicas and " in db("plan", "--without c").stdout
    moves = db.json("plan", "--replicas 3")["moves"]
    added = {(move["to"], move["partition"]) for move in moves if not move["primary"]}
    assert db.json("show")["partitions"] == before["partitions"]
    db("set", "--replicas 3")
    assert replicas(db.json("show", "--wait")).keys() - replicas(before).keys() == added


def test_impossible_constraints_are_refused_or_reported(db):
    db.form("--partitions 4 --replicas 2", "ab", "--capacity 4")
    before = db.json("show")
    db.refuses("set", "--tag gpu", "--force")
    assert db.json("plan", "--tag gpu")["problems"]
    assert db.json("show")["spec"] == before["spec"]
    db("set", "--replicas 3 --force")
    status = db.json("show", "--wait")
    assert status["problems"] and replicas(status) == replicas(before)
    assert "2 of 3 replicas" in db("show").stdout and status["problems"][0] in db("show").stdout


def test_preference_decides_until_it_ends(db):
    db.form("--partitions 3 --replicas 2")
    assert db("set", "--prefer 0=c,a --prefer 1=c,b").stdout == "Partition 0 prefers c, a.\nPartition 1 prefers c, b.\n"
    status = db.json("show", "--wait")
    assert [[replica["participant"] for replica in each["replicas"]] for each in status["partitions"][:2]] == [
        ["c", "a"], ["c", "b"]]
    assert "prefers c,a" in db("show").stdout
    db("set", "--prefer 0= --prefer 1=")
    status = db.json("show", "--wait")
    assert all("preference" not in each for each in status["partitions"])
    assert sorted(primaries(status).values()) == ["a", "b", "c"]
    check_hand_overs(db.steps(), 2)


def test_two_drains_at_once_keep_enough_replicas(db):
    db.form("--partitions 6 --replicas 2", "abcd")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert list(pool.map(lambda name: db.json("drain", name), "ab")) == [
            {"id": name, "drained": True} for name in "ab"]
    status = db.json("show")
    assert {name for name, _ in replicas(status)} == {"c", "d"} and len(primaries(status)) == 6
    assert (member(status, "a")["drain"], member(status, "a")["replicas"]) == ("evacuate", 0)
    assert "live, drained" in db("show").stdout
    assert "a can stop" in db("drain", "a --wait 0s").stdout
    assert [db.json("enable", name) for name in "ab"] == [{"id": "a"}, {"id": "b"}]
    db.complete("abcd")
    check_hand_overs(db.steps(), 2)


@as_application
def test_drain_for_a_restart_moves_no_data(db):
    db.form("--partitions 6 --replicas 2 --delay 1h")
    before = replicas(db.json("show"))
    db("drain", "a --restart")
    status = db.json("show", "--wait")
    assert replicas(status).keys() == {key for key in before if key[0] != "a"} and len(primaries(status)) == 6
    assert member(status, "a")["drain"] == "restart"
    db("enable", "a")
    assert replicas(db.complete("abc")).keys() == before.keys()


@pytest.mark.long
def test_drain_says_what_blocks_it(witan_db):
    db = witan_db
    db("create", "--partitions 2")
    controller = db.start("controller")
    db.form("--partitions 2", "a", "--no-controller")
    drain = db.start("drain", "a")
    assert line_with(drain, "too few participants").startswith("a still has 2 replicas")
    db("set", "--maintenance on")
    db.join("b", "--no-controller", "until test -e go; do sleep 0.02; done")
    db.until(lambda status: len(status["participants"]) == 2)
    db.refuses("drain", "a --wait 0s", "--maintenance off", code=124)
    db("set", "--maintenance off")
    db.until(lambda status: ("b", 0) in replicas(status))
    db.refuses("drain", "a --wait 0s", "on b is in the transition offline -> replica", code=124)
    assert controller.interrupt(LIMIT_S) == 0
    db.until(lambda status: not status["controller"])
    db.refuses("drain", "a --wait 0s", "there is no controller", code=124)
    (db.directory / "go").touch()
    db.start("controller")
    assert drain.wait(LIMIT_S) == 0
    assert primaries(db.json("show")) == {0: "b", 1: "b"}


def test_maintenance_moves_primaries_but_no_data(db):
    members = db.form("--partitions 4 --replicas 2 --delay 0s --max-absent 100", "ab")
    db("set", "--maintenance on")
    db.join("c")
    db.until(lambda status: len(status["participants"]) == 3)
    assert members["a"].interrupt(LIMIT_S) == 0
    status = db.until(lambda status: status["settled"])
    assert status["frozen"] and replicas(status) == {("b", number): "primary" for number in range(4)}
    assert "--maintenance off" in db("show").stdout
    plan = db.json("plan")
    assert plan["frozen"] and plan["moves"]
    assert db.json("plan", "--maintenance off")["frozen"] == ""
    db("set", "--maintenance off")
    db.complete("bc")


def test_loss_of_most_participants_freezes_until_it_is_accepted(db):
    members = db.form("--partitions 6 --delay 1h", flags="--ttl 2s")
    db("set", "--maintenance on")
    for name in "ab":
        members[name].process.kill()
    db.until(lambda status: sum(each["live"] for each in status["participants"]) == 1)
    db("set", "--maintenance off --delay 0s")
    status = db.until(lambda status: status["settled"] and status["controller"] == "c")
    assert status["frozen"] and len(replicas(status)) == 2
    assert "--accept-loss" in db("show").stdout and "4 partitions without a primary" in db("show").stdout
    assert db.json("set", "--accept-loss")["given_up"] == ["a", "b"]
    assert db.complete("c")["frozen"] == ""


# ---- Failures -------------------------------------------------------------------------------------


@pytest.mark.parametrize("prefix", ["view/definition", "control/owners/", "orders/", "view/replicas/"])
def test_unreadable_and_foreign_keys_leave_the_assignment_alone(db, prefix):
    db("create", "--partitions 2 --replicas 2")
    controller = db.start("controller")
    line_with(controller, "is the controller now")
    members = db.form("--partitions 2 --replicas 2")
    before, steps = db.json("show"), db.steps()
    key, entry = next(iter(db.entries(prefix).items()))
    for junk in (key, f"{db.name}/notes\x1b", f"{db.name}/control/owners/x", f"{db.name}/view/replicas/a/b"):
        db.witan("put", junk, "junk\x1b")
    if prefix == "view/definition":
        db.refuses("show", "", "is unreadable")
        assert db.join("d").wait(LIMIT_S) == 1
        db.witan("put", key, entry["value"])
    db.until(lambda status: status["settled"] and replicas(status) == replicas(before))
    assert "\x1b" not in db("show").stdout
    # The controller reads the junk before this later change, so the steps below include its reactions.
    number = 1 - int(key[-1]) if key[-1].isdigit() else 0
    primary, replica = (each["participant"] for each in before["partitions"][number]["replicas"])
    other = [each["participant"] for each in before["partitions"][1 - number]["replicas"]]
    db("set", f"--prefer {1 - number}={','.join(other)} --prefer {number}={replica},{primary}")
    db.until(lambda status: status["settled"] and primaries(status)[number] == replica)
    assert [step[:4] for step in db.steps()[len(steps):]] == [
        (primary, number, "primary", "replica"), (replica, number, "replica", "primary")]
    assert all(each.process.poll() is None for each in (*members.values(), controller))


@pytest.mark.parametrize("prefix", ["control/owners/", "orders/", "view/replicas/",
                                    *(pytest.param(slow, marks=pytest.mark.long) for slow in ("view/live/", "slots/"))])
def test_placement_recovers_from_a_deleted_key(db, prefix):
    db.form("--partitions 2 --replicas 2", "ab", "--ttl 3s")
    old = db.entries(prefix)
    db.witan("delete", next(iter(old)))
    retried(lambda: len(db.entries(prefix)) == len(old), LIMIT_S, "the key does not return")

    def agrees(status):
        last = {(step.id, step.partition): step.target for step in db.steps()}
        return status["settled"] and len(primaries(status)) == 2 and replicas(status) == last

    db.complete("ab")
    db.until(agrees)


@pytest.mark.long
def test_primaries_of_a_killed_participant_move_and_its_replicas_wait(db):
    members = db.form("--partitions 6 --replicas 2 --delay 1h", flags="--ttl 3s")
    before, steps = db.json("show"), db.steps()
    victim = before["controller"]
    members[victim].close()
    status = db.until(lambda status: not member(status, victim)["live"] and status["settled"] and status["controller"])
    assert len(primaries(status)) == 6
    assert replicas(status).keys() == {key for key in replicas(before) if key[0] != victim}
    promotions = db.steps()[len(steps):]
    assert min(step.token for step in promotions if step.target == "primary") > max(step.token for step in steps)
    db.join(victim)
    assert replicas(db.complete("abc")).keys() == replicas(before).keys()


@pytest.mark.long
def test_promotion_ends_with_the_lease_of_a_paused_participant(witan_db):
    db = witan_db
    db("create", "--partitions 1")
    participant = db.join("a", "--ttl 2s", 'test $WITAN_TO != primary -o -e go || { echo "began $$"; exec sleep 600; }')
    program = line_with(participant, "began").split()[1]
    # The program gets its watchdog's first limit just after its start, so the pause must come a little later.
    db.until(lambda status: status["partitions"][0]["replicas"][0].get("next") == "primary")
    harness.pause(participant.process)
    db.until(lambda status: not member(status, "a")["live"])
    assert has_ended(program)
    (db.directory / "go").touch()
    participant.process.send_signal(signal.SIGCONT)
    db.complete("a")
    assert ("offline", "lost") in [step[3:5] for step in db.steps()]


@pytest.mark.long
def test_duplicate_id_is_refused_and_harms_nothing(witan_db):
    db = witan_db
    db.form("--partitions 2", "a")
    steps = db.steps()
    twin = db.join("a", "--ttl 2s")
    assert "the id a" in line_with(twin, "cannot take part")
    assert twin.wait(LIMIT_S) == 1
    db.complete("a")
    assert db.steps() == steps


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", *harness.in_variants_run("etcd")])
def test_roles_and_waits_outlast_a_restart_of_the_server(own_db, kind):
    db, server = own_db(kind)
    db.form("--partitions 4 --replicas 2", "ab", "--ttl 1m")
    steps = db.steps()
    db.join("c", "--ttl 1m", "until test -e go; do sleep 0.02; done")
    db.until(lambda status: "c" in {name for name, _ in replicas(status)})
    drain = db.start("drain", "a")
    line_with(drain, "a still has 4 replicas")
    waiting = db.start("show", "--wait", "--timeout", "2s")
    line_with(waiting, "under way")
    server.kill()
    line_with(waiting, "no server answers")
    server.start().wait_ready()
    (db.directory / "go").touch()
    assert (drain.wait(LIMIT_S), waiting.wait(LIMIT_S)) == (0, 0)
    db.complete("bc")
    assert {step.reason for step in db.steps()[len(steps):]} <= {"assigned", "dropped", "stopped"}
    check_hand_overs(db.steps(), 2)


@pytest.mark.long
def test_roles_outlast_a_full_quota(own_db):
    db, _ = own_db("witan", quota_bytes=16 << 20)
    members = db.form("--partitions 4 --replicas 2", "ab", script="until test ! -e hold; do sleep 0.02; done")
    (db.directory / "hold").touch()
    db.join("c", script="until test ! -e hold; do sleep 0.02; done")
    db.until(lambda status: "c" in {name for name, _ in replicas(status)})
    before, steps = db.json("show"), db.steps()
    put = [harness.require_witan(), "put", "--endpoints", db.endpoints]
    assert any(subprocess.run([*put, f"/fill/{n}"], input=b"x" * 1_000_000, capture_output=True).returncode
               for n in range(100))
    db.refuses("set", "--delay 1s", "--memory-quota")
    assert primaries(db.json("show")) == primaries(before)
    (db.directory / "hold").unlink()
    retried(lambda: len(db.steps()) > len(steps), LIMIT_S, "no transition ends")
    db.witan("delete", "--prefix", "/fill/")
    revision = json.loads(harness.etcdctl(db.endpoints, "get", "x", "-w", "json").out)["header"]["revision"]
    harness.etcdctl(db.endpoints, "compact", str(revision), "--physical")
    harness.etcdctl(db.endpoints, "alarm", "disarm")
    db.complete("abc")
    assert all(each.process.poll() is None for each in members.values())
    check_hand_overs(db.steps(), 2)
