"""Clocks that were wrong cost nothing, or are named."""

import contextlib
import datetime
import json
import shutil

import pytest

import conditions
from clusters import machine_faults
from clusters.recommended import READY
from waiting import eventually

DAY_S = 86_400


@pytest.fixture(scope="module", name="clock_ahead")
def clock_ahead_fixture(tmp_path_factory):
    library = machine_faults.library_in(tmp_path_factory.mktemp("faults"))

    @contextlib.contextmanager
    def clock_ahead(machine, seconds):
        """Holds for the programs that start within the block."""
        usual = machine.variables
        machine.variables = usual | {"LD_PRELOAD": library, "CLOCK_AHEAD": str(seconds)}
        yield
        machine.variables = usual

    return clock_ahead


def test_status_undo_and_restore_warn_of_timestamps_in_the_future(make_recommended, clock_ahead):
    cluster = make_recommended(1)
    (member,), operator = cluster.members, cluster.operator

    def texts(code):
        moment = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        operator.witan("put", "/shop/order", moment)
        operator.witan("archive", "archive", "--once")
        lines = ("status", f"undo /shop/ --to {moment} --dry-run",
                 f"undo /shop/ --from archive --to {moment} --dry-run",
                 f"restore archive --dry-run --to {moment}")
        return [operator.run(f"witan {line}", 0 if line == "status" else code) for line in lines]

    operator.witan("put", "/shop/first", "1")
    operator.witan("archive", "archive", "--once")
    assert not any("clock" in text for text in texts(0))
    with clock_ahead(member, DAY_S):
        member.restart()
    operator.retry("witan put /other 1")
    member.restart()
    status, *others = texts(1)
    assert "in the future, because the clocks were set back" in status
    assert all("this time may select an older state" in text for text in others), others


@pytest.mark.long
def test_cluster_that_began_with_a_clock_ahead_yields_to_its_restored_backup(make_recommended, clock_ahead):
    cluster = make_recommended(1)
    (old,), operator = cluster.members, cluster.operator
    old.wipe()
    with clock_ahead(old, DAY_S):
        old.serve("--may-found true --end-sessions=false")
        old.logs(READY)
    old.restart()
    operator.retry("witan backup backup.db")
    old.kill()
    (new,) = cluster.add_members("n2")
    shutil.copy(operator.folder / "backup.db", new.folder)
    new.serve("--restore-from backup.db --restore-founders n2 --hold-writes 1s")
    new.logs(READY)
    restored = json.loads(operator.witan("status", "--json", code=None))["cluster_id"]
    old.serve("--may-found false")
    eventually(lambda: restored in operator.metrics(old, "/readyz").body.decode(), 30, ignoring=OSError)


@pytest.mark.long
def test_rotation_of_an_expired_authority_switches_before_the_restart(make_recommended, clock_ahead):
    cluster = make_recommended(1)
    (member,), operator = cluster.members, cluster.operator
    member.wipe()
    with clock_ahead(operator, -3700 * DAY_S):
        operator.run(f"rm -r cluster.secret .config && witan init cluster.secret --seeds {cluster.seed} --founders n1")
    tasks = json.loads(operator.witan("cluster", "rotate", "cluster.secret", "add", "--json"))["next"]
    assert "restart no member yet" in tasks[0] and tasks[-1] == "run `witan cluster rotate cluster.secret switch`"
    member.serve()
    assert member.process.wait(30) == 1 and "rotate FILE switch" in member.log()
    operator.witan("cluster", "rotate", "cluster.secret", "switch")
    cluster.start("--may-found true --end-sessions=false")


@pytest.mark.long
@pytest.mark.parametrize("ahead_s", [3000, -3000])
def test_logins_work_at_and_from_a_member_with_a_wrong_clock(make_recommended, clock_ahead, ahead_s):
    cluster = make_recommended(3)
    app, (wrong, sound, _) = cluster.grant("app", "--write", "/app/"), cluster.members
    admin = cluster.grant("admin", "--admin")

    def is_accepted(issuer, judge):
        login = {"name": app.field("user"), "password": app.field("password")}
        token = app.https(2379, "POST", "/v3/auth/authenticate", login, member=issuer).json["token"]
        read = app.https(2379, "POST", "/v3/kv/range", {"key": "L2FwcC9h"}, {"Authorization": token}, judge)
        return read.status == 200

    for priority in (0, 9):
        with clock_ahead(wrong, ahead_s):
            wrong.restart(f"--leader-priority {priority}")
        eventually(lambda leads=priority > 0: (cluster.leader() is wrong) == leads, 60)
        eventually(lambda: is_accepted(wrong, sound) and is_accepted(sound, wrong), 10)
        wanted = {"ExpirationTTL": "10m", "Policies": [{"Name": "global-management"}]}
        headers = {"Authorization": admin.consul("PUT", "/v1/acl/token", wanted, wrong).json["SecretID"]}
        for member in (wrong, sound):
            assert app.https(2379, "POST", "/v3/kv/range", {"key": "YQ=="}, headers, member).status == 200
        status = json.loads(app.witan("status", "--json", code=None))
        (problem,) = (one["text"] for one in conditions.problems_in(status))
        assert problem.startswith("the clock of n1 differs")


@pytest.mark.long
def test_age_means_one_moment_at_all_members(make_recommended, clock_ahead):
    cluster = make_recommended(3)
    wrong, operator = cluster.members[0], cluster.operator
    operator.witan("put", "/app/color", "red")
    with clock_ahead(wrong, 900):
        wrong.restart()
    recent = f"witan history /app/ --since 5m --context {cluster.seed} --endpoints https://{wrong.address}:2379"
    sound = operator.run(recent.replace(wrong.address, cluster.members[1].address), code=None)
    eventually(lambda: operator.run(recent, code=None) == sound, 20)
    assert "/app/color" in sound
