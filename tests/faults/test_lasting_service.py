"""The recommended cluster serves its clients while a fault lasts, and the faulty member says what is wrong (core G)."""

import json

import pytest

import client
from clusters import lasting_faults, machines
from clusters.recommended import ETCD_PORT, Recommended
from waiting import eventually

LARGE = "x" * 3000


@pytest.fixture(scope="module", name="cluster")
def cluster_fixture(tmp_path_factory, files_of_module):
    with machines.network_in(tmp_path_factory.mktemp("lasting")) as network:
        cluster = Recommended(network, 3, start=False)
        for member in cluster.members:
            lasting_faults.prepare_disk(member)
        cluster.start()
        yield cluster


@pytest.fixture(scope="module", name="granted")
def granted_fixture(cluster):
    return cluster.grant("app", "--write", "/app/", "--write", "/consul/app/")


@pytest.fixture(name="app")
def app_fixture(cluster, granted):
    cluster.settles()
    return granted


def follower_of(cluster):
    leader = cluster.leader()
    return next(member for member in cluster.members if member is not leader)


def stall_of(app, member):
    """Returns the cause that the member's metrics name, or None."""
    lines = app.metrics(member).body.decode().splitlines()
    return next((line.split('"')[1] for line in lines if line.startswith("witan_member_stalled{") and line[-1] == "1"),
                None)


def end_of(watch):
    """Returns the error that ends a watch, after any events."""
    with pytest.raises(client.StreamEnded) as ended:
        watch.events(100, timeout_s=30)
    return ended.value.error


def test_leader_whose_large_packets_are_dropped_gives_way(make_recommended):
    """Has a cluster of its own, because a complaint about this fault counts for 20 s after its end. The next test's
    fault would be a second one, and would depose a sound leader."""
    cluster = make_recommended(3)
    app = cluster.grant("app", "--write", "/app/")
    cluster.settles()
    leader = cluster.leader()
    with lasting_faults.dropping_large_packets(leader, cluster.members) as dropped:
        app.retry(f"witan put /app/large {LARGE}")
        assert dropped() > 0 and cluster.leader() is not leader
        assert "stepping down as leader" in leader.log()
        eventually(lambda: stall_of(app, leader) == "no_entries", 30)
        # The member refuses connections for 2.5 s, and looks down meanwhile if the others have lost their links to it.
        eventually(lambda: "also its MTU" in cluster.operator.witan("status", code=None), 10)


def test_member_that_is_cut_off_sends_away_the_clients_that_need_a_quorum(cluster, app):
    victim = follower_of(cluster)
    etcd = app.etcd(victim)
    etcd.put(b"/app/cut", b"1")
    with lasting_faults.cut_off(victim, cluster.members):
        assert etcd.refusal("Put", key=b"/app/cut")[0] == "UNAVAILABLE"
        victim.logs(f":{ETCD_PORT} refuses new connections")
        assert stall_of(app, victim) == "no_leader"
        assert "etcdserver: no leader" in app.metrics(victim, "/readyz").body.decode()
        assert app.metrics(victim, "/livez").status == 200
        app.witan("put", "/app/cut", "2")
    victim.logs("this member makes progress again")


def test_follower_with_a_hanging_disk_sends_its_watchers_away(cluster, app):
    victim = follower_of(cluster)
    writer, zookeeper, states = app.etcd(cluster.leader()), app.kazoo(victim), []
    zookeeper.add_listener(states.append)
    with app.etcd(victim).watch() as watch, lasting_faults.hanging_disk(victim) as waiting:
        watch.create(b"/app/disk")
        for _ in range(300):  # the leader sends up to 256 messages without an acknowledgement
            writer.put(b"/app/other", b"1")
        assert "its disk finishes no write" in end_of(watch).details()
        assert waiting() > 0 and stall_of(app, victim) == "disk"
        eventually(lambda: "SUSPENDED" in states, 30)
        assert app.metrics(victim, "/readyz").status == 503


def test_member_without_any_quorum_still_serves_what_needs_none(cluster, app):
    app.witan("put", "/consul/app/old", "1")
    first, second, _ = cluster.members
    etcd = app.etcd(first)
    assert etcd.value(b"/consul/app/old") == b"1"
    with lasting_faults.cut_off(first, cluster.members), lasting_faults.cut_off(second, cluster.members):
        assert app.consul("PUT", "/v1/kv/app/new", "1", first).status == 500
        stale = eventually(lambda: app.consul("GET", "/v1/kv/app/old?stale&raw", member=first), 10, ignoring=OSError)
        assert stale.body == b"1"
        assert etcd.value(b"/consul/app/old", serializable=True) == b"1"
        assert app.https(ETCD_PORT, "GET", "/ui/", member=first).status == 200
        assert app.metrics(first, "/livez").status == 200
        status = json.loads(cluster.operator.witan("status", "--json", code=None))
        assert json.dumps(status).count("no leader") >= len(cluster.members)


def test_kazoo_sees_an_answer_that_leaves_together_with_an_event(app):
    """kazoo overlooks a packet that shares its TLS record with an earlier one. Its next ping is 13 s away."""
    zookeeper = app.kazoo(timeout=40)
    zookeeper.create("/app/watched", makepath=True)
    for _ in range(20):
        zookeeper.get("/app/watched", watch=lambda event: None)
        zookeeper.set_async("/app/watched", b"1").get(timeout=8)
