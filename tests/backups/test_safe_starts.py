"""With default settings, a start neither makes an empty cluster nor ignores what the operator has asked for."""

import json
import re
import shutil

import pytest

import harness
from clients.placements import holders, primaries
from clusters.recommended import READY
from waiting import eventually

QUICK = "--heartbeat-ms 20 --election-ms 300"


def fencing_token(user):
    return int(user.retry("witan lock /shop/lock -- printenv ETCD_LOCK_REV"))


def rejected_start(member, flags, code=1):
    return member.run(f"witan serve --cluster cluster.secret {flags}", code=code)


def test_lost_disks_are_bootstrapped_only_on_the_first_day_and_repeat_no_token(make_recommended):
    cluster = make_recommended(1, QUICK)
    operator, (member,) = cluster.operator, cluster.members
    tokens = [fencing_token(operator)]
    member.wipe()
    cluster.start()
    tokens.append(fencing_token(operator))

    operator.run("""sed -i 's/^created = .*/created = "2026-01-01T00:00:00Z"/' cluster.secret""")
    operator.witan("cluster", "rotate", "cluster.secret", "add")  # does not begin another first day
    member.wipe()
    member.serve()
    member.logs("start the founders with --restore-from BACKUP")
    assert not (member.folder / "witan-data" / "identity").exists()

    member.restart("--may-found true --hold-writes 1h")
    member.logs(READY)
    assert "writes are held" in operator.consul("PUT", "/v1/kv/key", b"v").text
    member.wipe()
    member.serve("--may-found true --hold-writes 1s")
    member.logs("writes are accepted again")
    tokens.append(fencing_token(operator))
    assert tokens == sorted(set(tokens))
    assert cluster.settles()["may_found"] == ["n1"]
    member.restart()
    assert "may_found" not in cluster.settles()


def test_bootstrap_keeps_revisions_small_on_request(make_recommended):
    cluster = make_recommended(1, QUICK + " --bump-revision 1")
    assert json.loads(cluster.operator.witan("put", "/key", "v", "--json"))["revision"] < 100


def test_settings_of_an_earlier_step_do_not_weaken_a_restore(make_recommended):
    (member,) = make_recommended(1, QUICK).members
    member.stop()
    assert "remove it, or a later restore" in rejected_start(member, "--end-sessions=false", 2)
    assert "repeat the fencing tokens" in rejected_start(member, "--bump-revision 1 --restore-from backup.db", 2)


def test_restore_and_recovery_are_not_ignored_on_other_data(make_recommended):
    cluster = make_recommended(1, QUICK)
    operator, (member,) = cluster.operator, cluster.members
    for name in ("rehearsal", "real"):
        operator.witan("put", "/state", name)
        operator.witan("backup", member.folder / f"{name}.db")
    member.stop()
    assert "does not come from --restore-from real.db" in rejected_start(member, "--restore-from real.db")
    assert "correct the id" in rejected_start(member, "--recover n1:abc")

    member.wipe()
    cluster.start("--restore-from rehearsal.db --hold-writes 100ms")
    member.stop()
    assert "does not come from --restore-from real.db" in rejected_start(member, "--restore-from real.db")
    shutil.copy(member.folder / "real.db", member.folder / "rehearsal.db")  # as an hourly backup would
    cluster.start("--restore-from rehearsal.db")
    member.logs("--restore-from rehearsal.db has no effect")
    assert operator.witan("get", "/state").strip() == "rehearsal"


def test_recovery_changes_nothing_while_the_majority_runs(make_recommended):
    cluster = make_recommended(3, QUICK)
    old_id, (survivor, _, third) = cluster.settles()["cluster_id"], cluster.members
    survivor.stop()
    assert "these members run: n2, n3" in rejected_start(survivor, f"--recover n1:{old_id}")
    third.stop()  # the second member and the survivor are still a quorum
    assert "these members run: n2." in rejected_start(survivor, f"--recover n1:{old_id}")
    for member in (survivor, third):
        member.serve()
    assert cluster.settles()["cluster_id"] == old_id


def test_server_that_has_run_alone_rejects_a_list_of_other_members(make_cluster):
    (server,) = make_cluster(1, kind="witan")
    server.stop()
    server.initial_cluster += ",other=http://127.0.0.1:1"
    assert server.start().wait_exit() == 1
    assert "belongs to a cluster of only this member" in server.output.text()


def test_spare_stays_a_spare_without_its_flag(make_recommended):
    cluster = make_recommended(1, QUICK)
    (spare,) = cluster.add_members("s1")

    def listed():
        return cluster.operator.witan("status", code=None)

    spare.serve("--spare")
    eventually(lambda: re.search(r"s1 .* spare", listed()))
    spare.restart("--zone later")  # the zone is published together with the role
    eventually(lambda: 'zone="later"' in cluster.operator.metrics(cluster.members[0]).text)
    assert re.search(r"s1 .* spare", listed())


def test_password_of_root_is_reset_only_once_in_a_cluster(make_recommended):
    cluster = make_recommended(3, QUICK)
    operator, members = cluster.operator, cluster.members

    def restart_with(member, password):
        (member.folder / "password").write_text(password + "\n")
        (member.folder / "password").chmod(0o600)
        member.restart("--reset-root-password-file password")

    def logs_in(password):
        login = {"name": "root", "password": password}
        return operator.https(2379, "POST", "/v3/auth/authenticate", login).status == 200

    restart_with(members[0], "first-secret")
    members[0].logs("has the password of --reset-root-password-file now")
    cluster.settles()
    assert logs_in("first-secret")
    operator.run("echo later-secret | witan auth user passwd root")
    for member in members[:2]:
        restart_with(member, "first-secret")
        member.logs("an earlier start has used that password")
    cluster.settles()
    assert logs_in("later-secret")
    restart_with(members[0], "second-secret")
    eventually(lambda: logs_in("second-secret"), ignoring=OSError)


@pytest.mark.long
def test_administrator_corrects_tasks_and_configurations_during_the_hold(make_recommended):
    cluster = make_recommended(1, QUICK)
    operator, (member,) = cluster.operator, cluster.members
    app = cluster.grant("app", "--write", "/app/")
    for version in ("old", "lost", "corrected"):
        (operator.folder / version).write_text(version)
    operator.witan("config", "push", "--create", "/app/config", "old")
    for task in ("publish", "mail", "harmless"):
        operator.witan("task", "submit", "/app/tasks", task, "--id", task)
    operator.witan("backup", member.folder / "backup.db")
    app.spawn("witan config follow /app/config current --keep-trying --ttl 2s --reload 'cat current >> used'",
              "follower")
    operator.witan("config", "push", "--create", "/app/config", "lost")
    eventually(lambda: "lost" in app.run("cat used", code=None))

    member.wipe()
    member.serve("--restore-from backup.db --hold-writes 15s")
    member.logs(READY)
    app.spawn("witan task work /app/tasks --keep-trying -- sh -c 'cat >> ran; echo >> ran'", "worker")
    app.witan("task", "cancel", "/app/tasks", "harmless", "--timeout", "2s", code=1)  # only root passes the hold
    for task in ("publish", "mail"):
        operator.witan("task", "cancel", "/app/tasks", task)
    operator.witan("task", "purge", "/app/tasks", "--state", "cancelled")
    assert "canary" in operator.witan("config", "push", "/app/config", "corrected", "--canary", "10", code=1)
    operator.witan("config", "push", "/app/config", "corrected")
    assert "writes are held" in operator.consul("PUT", "/v1/kv/key", b"v").text  # other writes of root are held, too

    eventually(lambda: app.run("cat used").endswith("lostcorrected"), 30)
    eventually(lambda: app.run("cat ran", code=None).split() == ["harmless"], 30)


@pytest.mark.parametrize("flags", [(), *harness.in_variants_run(("--strict",))], ids=["default", "strict"])
def test_placement_waits_for_the_confirmation_of_restored_holders(make_recommended, flags):
    cluster = make_recommended(1, QUICK)
    operator, (member,) = cluster.operator, cluster.members

    def join(name):
        command = f"witan placement join /db --id {name} --storage disk-{name} --ttl 2s -- true"
        return operator.spawn(command, name)

    def status():
        return json.loads(operator.witan("placement", "show", "/db", "--json", code=None))

    def live():
        return [one["id"] for one in status()["participants"] if one["live"]]

    operator.witan("placement", "create", "/db", "--partitions", "2", *flags)
    join("old")
    operator.witan("placement", "show", "/db", "--wait", "--ready")
    operator.witan("backup", member.folder / "backup.db")
    member.wipe()
    cluster.start("--restore-from backup.db --hold-writes 100ms")
    join("new")
    eventually(lambda: live() == ["new", "old"] and status()["controller"], 30)
    assert "confirm-holders /db" in operator.witan("placement", "show", "/db", "--wait", "2s", "--ready", code=124)
    assert not primaries(status())

    confirm = ("placement", "confirm-holders", "/db")
    assert "does not run" in operator.witan(*confirm, "--unchanged", "--holder", "1=misspelt", code=4)
    assert json.loads(operator.witan(*confirm, "--unchanged", "--holder", "1=new", "--json"))["confirmed"] == [0, 1]
    eventually(lambda: len(primaries(status())) == 2)
    assert [one["epoch"] for one in status()["partitions"]] == [1, 1]
    # Without a primary that must admit them, the replicas may have been copied to other participants by now.
    assert holders(status()) == [["old"], ["new"]] or not flags
    assert "no partition waits" in operator.witan(*confirm, "--unchanged", code=1)
