"""Clones, drills and returning machines beside the recommended cluster (docs/operate/copies.md)."""

import re
import shutil
import signal
import socket
import subprocess

import pytest

import harness
from clusters.machines import READY
from clusters.recommended import Member
from pages.page_commands import Page
from waiting import eventually

PAGE = Page("operate/copies.md")
IS_COPY = "is a copy of the data directory"
IS_REPLACED = "has replaced the cluster"


def strangers(cluster, *names):
    """Machines with the cluster file of production, which DNS does not list."""
    machines = cluster.network.add(*names, kind=Member)
    for machine in machines:
        machine.cluster = cluster
    return machines


def snapshot(process, source, target):
    harness.pause(process)
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)
    process.send_signal(signal.SIGCONT)


def at(member):
    return "--context", member.cluster.seed, "--endpoints", f"{member.address}:2379"


def ids(status):
    return [member["id"] for member in status["members"]]


def serves_nothing(member, reason):
    operator = member.cluster.operator
    member.logs(reason)
    eventually(lambda: operator.metrics(member, "/livez").status == 200, ignoring=OSError)
    answer = operator.metrics(member, "/readyz")
    assert answer.status == 503 and reason in answer.text
    with operator.inside(), pytest.raises(ConnectionRefusedError):
        socket.create_connection((member.address, 2379), 10)


def join_empty(member):
    member.stop()
    member.run("mv witan-data old-data")
    member.serve("--replace-after 3s")


@pytest.mark.long
def test_clones_are_marked_and_production_restarts_beside_them(make_recommended):
    cluster = make_recommended(3)
    before, shop = ids(cluster.settles()), cluster.grant("shop", "--write", "/shop/")
    clones = strangers(cluster, "c1", "c2", "c3")
    for member, clone in zip(cluster.members, clones, strict=True):
        snapshot(member.process, member.folder / "witan-data", clone.folder)
    shop.retry("witan put /shop/colour new")
    clones[0].serve()
    # Two clones start without a network. One of them has even the advertised address of its original.
    for clone, flags in ((clones[1], ""), (clones[2], f"--cluster-advertise {cluster.members[2].address}")):
        cluster.network.cut(clone)
        clone.serve(flags)
        clone.logs("cannot reach")
        cluster.network.heal(clone)
    for clone in clones:
        serves_nothing(clone, IS_COPY)

    for member, clone in zip(cluster.members, clones, strict=True):
        member.stop()
        clone.stop()
        clone.serve()
        clone.logs(IS_COPY)
        member.serve()
        assert ids(cluster.settles()) == before
    assert shop.witan("get", "/shop/colour") == "new"
    assert not any(clone.address in cluster.operator.witan("member", "list") for clone in clones)
    clones[0].run("witan backup saved.db --data-dir witan-data")


@pytest.mark.long
@pytest.mark.soak
def test_mark_is_cleared_once_and_a_directory_that_was_left_behind_waits(make_recommended):
    cluster = make_recommended(3)
    old, (new,) = cluster.members[2], strangers(cluster, "new")
    snapshot(old.process, old.folder / "witan-data", new.folder)

    def refused(flags=""):
        new.serve(flags)
        new.logs(IS_COPY)
        new.stop()
        return re.search(r"with (--clear-copy-mark \w+)", new.log())[1]

    first = refused()
    second = refused(first)
    old.stop()
    assert refused(first) == second != first
    new.run(f"cp -a {old.folder}/witan-data/log witan-data")  # so that the copy lacks no entry
    new.serve(second)
    new.logs(READY)
    old.serve()
    serves_nothing(old, f"another process runs as member n3 at {new.address}")
    assert IS_COPY not in old.log()


@pytest.mark.parametrize("size", [1, 3])
def test_copy_without_a_cluster_file_runs_only_if_its_member_is_alone(make_cluster, size):
    cluster = make_cluster(size, kind="witan")
    original, copy = cluster[0], cluster.new_member("copy")
    copy.name, copy.initial_cluster, copy.initial_state = "n1", f"n1={copy.peer_port.address}", "new"
    snapshot(original.process, original.data_dir, copy.data_dir)
    copy.ready_line = READY if size == 1 else IS_COPY
    copy.start().wait_ready()
    assert harness.etcdctl(original.endpoint, "put", "key", "value").code == 0


@pytest.mark.long
def test_old_majority_yields_and_joins_by_the_advice(make_recommended):
    cluster = make_recommended(3)
    old_id, (survivor, *lost) = cluster.settles()["cluster_id"], cluster.members
    for member in lost:
        member.kill()
    survivor.restart(f"--recover n1:{old_id} --hold-writes 1s")
    cluster.operator.retry("witan put /colour new")
    cluster.network.operator.kill()  # DNS has no power yet
    for member in lost:
        member.serve()
    for member in lost:
        serves_nothing(member, IS_REPLACED)
    cluster.network.serve_dns()
    for member in cluster.members:  # after a second power cut, the old machines are back first
        member.kill()
    for member in lost:
        member.serve()
    for member in lost:
        serves_nothing(member, IS_REPLACED)
    survivor.serve()
    for member in lost:
        join_empty(member)
    assert cluster.settles()["cluster_id"] != old_id
    assert cluster.operator.witan("get", "/colour", *at(lost[0])) == "new"


@pytest.mark.long
@pytest.mark.soak
def test_production_restarts_beside_a_mistaken_recovery_and_both_sides_report_it(make_recommended):
    cluster = make_recommended(3)
    old_id, (mistaken, *production) = cluster.settles()["cluster_id"], cluster.members
    mistaken.stop()
    mistaken.run("witan recover --yes --hold-writes 1s")
    mistaken.serve()
    for member in cluster.members:
        member.logs("which is a seed of this cluster")
        assert "witan_other_cluster_serves{" in cluster.operator.metrics(member).text
        assert "two clusters share" in cluster.operator.witan("status", *at(member), code=3)
    for member in production:
        member.restart()
    cluster.operator.witan("put", "/colour", "real", *at(production[0]))

    for member in production:
        member.stop()
    production[0].serve()
    serves_nothing(production[0], IS_REPLACED)
    production[0].stop()
    override = re.search(r"--ignore-successor \w+", production[0].log())[0]
    for member in production:
        member.serve(override)
    production[0].logs(READY)
    join_empty(mistaken)
    assert cluster.settles()["cluster_id"] == old_id
    assert cluster.operator.witan("get", "/colour", *at(mistaken)) == "real"

    for member in cluster.members:
        member.stop()
    for member in production:  # the flag has cleared the stored finding
        member.serve("")
    production[0].logs(READY)


@pytest.mark.long
@pytest.mark.soak
def test_old_member_yields_to_a_later_joiner_of_a_restored_cluster(make_recommended):
    cluster = make_recommended()
    cluster.operator.witan("backup", "backup.db")
    old = cluster.members.pop()
    old.kill()
    (founder,), (joiner,) = cluster.add_members("r1"), strangers(cluster, "r2")
    shutil.copy(cluster.operator.folder / "backup.db", founder.folder)
    for server in (founder, joiner):  # the joiner has the flags as a leftover, and is not in DNS yet
        server.serve("--restore-from backup.db --restore-founders r1 --hold-writes 1s")
        server.logs(READY)
    joiner.restart("--restore-from backup.db --restore-founders r1 --hold-writes 1s")
    cluster.network.publish([old, joiner])
    old.serve()
    serves_nothing(old, IS_REPLACED)


@pytest.mark.long
def test_forgotten_restore_and_an_old_member_from_before_a_rotation_are_reported(make_recommended):
    cluster = make_recommended()
    operator, old = cluster.operator, cluster.members.pop()
    operator.witan("backup", "backup.db")
    old.kill()
    (new,) = cluster.add_members("r1")
    new.serve(f"--restore-from {operator.folder}/backup.db --restore-founders r1 --hold-writes 1s")
    status = cluster.settles()
    assert "r1 would restore the old backup" in status["warnings"][0]
    for step in ("add", "switch", "drop"):
        operator.witan("cluster", "rotate", "cluster.secret", step)
    new.restart()
    assert "warnings" not in cluster.settles()

    cluster.network.publish([old, new])
    old.start("witan serve --cluster cluster.secret")
    eventually(lambda: old.address in operator.witan("status", *at(new), code=None), pause_s=1)
    assert "another cluster key" in operator.witan("status", *at(new), code=4)
    assert f'witan_seed_has_other_key{{address="{new.address}:2380"}} 1' in old.run("curl -s localhost:2381/metrics")
    old.stop()
    old.serve()
    serves_nothing(old, IS_REPLACED)


def test_drill_with_the_file_of_production_joins_only_without_its_flag(make_recommended):
    cluster = make_recommended()
    (drill,) = strangers(cluster, "drill")
    drill.serve("--restore-from backup.db")
    serves_nothing(drill, "neither restores nor joins")
    cluster.settles()
    drill.restart()


@pytest.mark.long
def test_steps_for_staging_leave_production_alone(make_recommended):
    cluster = make_recommended()
    operator, network = cluster.operator, cluster.network
    operator.witan("put", "/shop/colour", "real")
    operator.run(PAGE.command("witan backup backup.db"))
    operator.run(PAGE.command("init staging"))
    staging = network.add("s1", "s2", "s3")
    network.publish(staging, "staging.example.net")
    for machine in staging:
        operator.run(f"cp -p backup.db staging.secret {machine.folder}")
        machine.start(PAGE.command("serve --cluster staging"))

    operator.retry(PAGE.command("status --context staging"))
    assert operator.witan("get", "/shop/colour", "--context", "staging") == "real"
    operator.witan("put", "/shop/colour", "staged", "--context", "staging")
    assert operator.witan("get", "/shop/colour") == "real"
    cluster.settles()
