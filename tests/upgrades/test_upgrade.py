"""Clusters in which the previous release and this program run together (core C5). `./dev accept upgrade` runs them."""

import contextlib
import hashlib

import pytest

import client
import conditions
import consul_server
import protos
import zk_client as zk
from clients import mixed_load
from clients.commands import witan
from earlier import releases
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.released]
previous_release = pytest.mark.parametrize("release", [releases.PREVIOUS])


@contextlib.contextmanager
def released_cluster(release, directory, *flags):
    with releases.members(3, directory, *flags) as cluster:
        for member in cluster:
            member.release = release
        yield cluster.start()
        for member in cluster:
            assert member.running()
            assert "majority" not in member.log_path.read_text(), "the digests of the members have differed"


def call(member, method, **fields):
    with client.Client(member.endpoint) as etcd:
        return etcd.call(method, **fields)


def make_leader(cluster, member):
    ids = {call(each, "Status").header.member_id: each for each in cluster if each.running()}
    leader = eventually(lambda: ids.get(call(member, "Status").leader))
    call(leader, "MoveLeader", targetID=call(member, "Status").header.member_id)


def end_large_lease(member):
    lease = call(member, "LeaseGrant", TTL=600).ID
    for part in range(11):
        puts = [protos.rpc.PutRequest(key=b"large/%d/%d" % (part, i), lease=lease) for i in range(100)]
        call(member, "Txn", success=[protos.rpc.RequestOp(request_put=put) for put in puts])
    call(member, "LeaseRevoke", ID=lease)


def connect_without_space(member):
    call(member, "Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    with contextlib.suppress(zk.Closed):
        zk.connect(member.zookeeper_listen).close()
    call(member, "Alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)


def check_equal(cluster):
    """The revision differs if a large lease ended differently, and the id of a lease if a session was counted."""
    lease = call(cluster[0], "LeaseGrant", TTL=600).ID
    revision = call(cluster[0], "Put", key=b"probe", lease=lease).header.revision
    for member in cluster:
        assert [(kv.lease, kv.mod_revision) for kv in call(member, "Range", key=b"probe").kvs] == [(lease, revision)]


@previous_release
def test_rolling_upgrade_and_rollback_under_load(tmp_path, release):
    level = releases.LEVELS[release]
    with (
        released_cluster(release, tmp_path, "--snapshot-entries=2000") as cluster,
        mixed_load.running(cluster.servers) as progress,
    ):
        for program, flags in ((None, ["--max-feature-level", level]), (release, []), (None, [])):
            for member in cluster:
                assert all(each.level() == level for each in cluster if each.release is None)
                member.run(program, *flags).wait_ready()
                make_leader(cluster, member)
                end_large_lease(member)
                progress()
        eventually(lambda: all(member.level() == releases.NEWEST_LEVEL for member in cluster))

        if level < releases.NEWEST_LEVEL:
            assert cluster[0].run(release).wait_exit() == 1
            assert "newer" in cluster[0].output.text()
        else:
            cluster[0].run(release).wait_ready()
        cluster[0].run(None).wait_ready()


@previous_release
def test_rejected_upgrade_of_a_pinned_cluster_changes_nothing_and_a_full_stop_upgrades_it(tmp_path, release):
    def contents():
        files = (path for path in first.data_dir.rglob("*") if path.is_file() and path.name != "lock")
        return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}

    with releases.members(3, tmp_path) as cluster:
        first, second, third = cluster
        for member in cluster:
            member.run(release, "--max-feature-level=12")
        for member in cluster:
            member.wait_ready()
        call(first, "Put", key=b"before")
        first.stop()
        before = contents()
        assert first.run(None).wait_exit() == 1
        assert "a rolling upgrade is not possible" in first.output.text()
        assert contents() == before
        call(second, "Put", key=b"meanwhile")
        first.run(release, "--max-feature-level=12").wait_ready()
        check_equal(cluster)

        for member in cluster:
            member.stop()
        for member in (first, second):
            member.run(None)
        assert [member.wait_ready().level() for member in (first, second)] == [13, 13]
        third.run(None).wait_ready()
        eventually(lambda: all(member.level() == releases.NEWEST_LEVEL for member in cluster))
        assert [call(third, "Range", key=key).count for key in (b"before", b"meanwhile")] == [1, 1]


@previous_release
def test_mixed_members_apply_alike_and_so_does_a_later_member(tmp_path, release):
    with released_cluster(release, tmp_path) as cluster:
        for member in cluster:
            member.run(None).wait_ready()
            for leader in (cluster[2], member):
                make_leader(cluster, leader)
                connect_without_space(member)
                check_equal(cluster)
                end_large_lease(member)
                check_equal(cluster)
        joiner = cluster.new_member("n4")
        call(cluster[0], "MemberAdd", peerURLs=[f"http://{joiner.peer_port.address}"])
        joiner.run(None).wait_ready()
        check_equal(cluster)


@previous_release
def test_snapshots_cross_the_versions_in_both_directions(tmp_path, release):
    with released_cluster(release, tmp_path, "--snapshot-entries=500") as cluster:
        new, old = cluster[0].run(None).wait_ready(), cluster[1]
        for sender, receiver in ((new, old), (old, new)):
            make_leader(cluster, sender)
            receiver.stop()
            with client.Client(sender.endpoint) as etcd:
                for _ in range(70):  # more than the 5,000 entries that a log keeps before its snapshot
                    for write in [etcd.begin("Put", key=b"filler") for _ in range(100)]:
                        write.result()
            receiver.start().wait_ready()
            assert "leader's snapshot" in receiver.output.text()
            end_large_lease(receiver)
            check_equal(cluster)


@previous_release
def test_console_counts_released_members_as_reachable(tmp_path, release):
    with released_cluster(release, tmp_path) as cluster:
        new = cluster[0].run(None).wait_ready()

        def status():
            return consul_server.call(new.endpoint, "POST", "/ui/api/cluster").json["status"]

        seen = eventually(lambda: (now := status())["verdict"] == "healthy" and now)
        assert all("witan_version" in member for member in seen["members"])
        assert seen["failures_survived"] == 1
        cluster[2].kill()
        eventually(lambda: status()["failures_survived"] == 0, 30)
        cluster[2].start().wait_ready()


@previous_release
def test_upgrade_raises_no_alert(tmp_path, release):
    """Each member counts as down for a minute, and as just started for five."""
    def samples(stopped=None):
        pages = {member.name: consul_server.call(member.endpoint, "GET", "/metrics") for member in cluster}
        return {name: None if name == stopped else conditions.samples_of(page.text) for name, page in pages.items()}

    with released_cluster(release, tmp_path) as cluster:
        witan("backup", tmp_path / "backup.db", endpoints=cluster.endpoints)
        moments = [(5, samples())]
        for flags in (["--max-feature-level", releases.LEVELS[release]], []):
            for member in cluster:
                moments.append((1, samples(stopped=member.name)))
                member.run(None, *flags).wait_ready()
                witan("status", endpoints=cluster.endpoints)
                moments.append((5, samples()))
        assert conditions.fired(conditions.rules(), [*moments, (70, samples())]) == set()
