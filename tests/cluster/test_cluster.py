"""Clusters of three members: every member serves, one may be lost, more may join, and no read is stale."""

import concurrent.futures
import queue
import threading
import time

import grpc
import pytest

import client
import harness
import protos
from clients.cluster_clients import Members, retried

rpc = protos.rpc


pytestmark = pytest.mark.threads


@pytest.fixture
def three(make_cluster):
    members = Members(make_cluster(3))
    yield members
    members.close()


def test_quiet_watches_hear_of_progress_as_often_as_is_set(make_cluster):
    """Kubernetes sets the interval to 5 s, for its caches wait for it."""
    cluster = make_cluster(1, extra=("--progress-interval", "500ms"))
    with client.Client(cluster[0].endpoint) as c, c.watch() as watch:
        revision = c.put(b"other", b"1").header.revision
        watch.create(b"quiet", progress_notify=True)
        assert watch.receive().created
        begun = time.monotonic()
        for count in range(1, 5):
            response = watch.receive(timeout_s=5)
            assert not response.events and response.header.revision == revision
            assert time.monotonic() - begun > 0.5 * count - 0.1


def test_every_member_serves_reads_and_writes(three):
    for i, (server, c) in enumerate(three.clients.items()):
        c.put(b"k%d" % i, server.name.encode())
        for other in three.clients.values():
            assert other.value(b"k%d" % i) == server.name.encode()
        with c.watch() as watch:
            watch.create(b"k", range_end=b"l", start_revision=1)
            assert len(watch.events(i + 1)) == i + 1
        c.call("LeaseGrant", ID=100 + i, TTL=60)
        assert c.keep_alive(100 + i)[0].TTL == 60
    for c in three.clients.values():
        assert sorted(x.ID for x in c.call("LeaseLeases").leases) == [100, 101, 102]
        assert c.call("LeaseTimeToLive", ID=101).grantedTTL == 60


def test_reads_on_followers_are_linearizable(three):
    """A read on any member that begins after a write was acknowledged returns the write."""
    writer = three.clients[three.leader()]
    readers = [three.clients[s] for s in three.followers()]
    for i in range(300):
        value = b"%d" % i
        writer.put(b"k", value)
        for reader in readers:
            assert reader.value(b"k") == value


def test_members_agree_on_ids_and_hashes(three):
    for i in range(50):
        three.clients[three.cluster[i % 3]].put(b"k%d" % i, b"x" * i)
    lists = []
    for c in three.clients.values():
        listed = c.call("MemberList")
        lists.append((listed.header.cluster_id,
                      sorted((m.ID, m.name, *m.peerURLs, *m.clientURLs) for m in listed.members)))
    assert lists[0] == lists[1] == lists[2]
    for server, c in three.clients.items():
        own = c.call("MemberList").header.member_id
        mine = [m for m in c.call("MemberList").members if m.ID == own]
        assert [m.name for m in mine] == [server.name]
        assert list(mine[0].clientURLs) == [f"http://{server.endpoint}"]
        assert list(mine[0].peerURLs) == [f"http://{server.peer_port.address}"]
    for c in three.clients.values():
        c.value(b"k0")  # a linearizable read, after which the member has applied all writes
    hashes = {c.call("HashKV", revision=51).hash for c in three.clients.values()}
    assert len(hashes) == 1


def test_one_member_is_lost_and_returns(three):
    leader, follower = three.leader(), three.followers()[0]
    for lost in (follower, leader):
        before = three.clients[three.cluster[0 if lost is not three.cluster[0] else 1]]
        lost.kill()
        key = lost.name.encode()
        retried(lambda: before.put(key, b"while it was away", timeout_s=2), 15, "no writes without one")
        rest = [s for s in three.cluster.servers if s is not lost]
        for s in rest:
            assert three.clients[s].value(key) == b"while it was away"
        lost.start().wait_ready()
        back = retried(lambda: three.clients[lost].value(key), 15, "it did not come back")
        assert back == b"while it was away"


def test_restart_of_all_from_disk(three):
    c = three.clients[three.cluster[0]]
    c.call("LeaseGrant", ID=7, TTL=600)
    for i in range(100):
        c.put(b"k%d" % i, b"%d" % i, lease=7 if i % 2 else 0)
    c.delete(b"k5")
    c.call("Compact", revision=50)
    before = c.prefix(b"k")
    ids = [three.status(s).header for s in three.cluster.servers]
    for s in three.cluster.servers:
        s.stop()
    for s in three.cluster.servers:
        s.start()
    for i, s in enumerate(three.cluster.servers):
        s.wait_ready()
        after = retried(lambda: three.clients[s].prefix(b"k", timeout_s=2), 15, "no reads after the restart")
        assert after.kvs == before.kvs and after.header.revision == before.header.revision
        assert after.header.member_id == ids[i].member_id
        assert after.header.cluster_id == ids[i].cluster_id
        assert three.clients[s].refusal("Range", key=b"k1", revision=49)[0] == "OUT_OF_RANGE"
        assert len(three.clients[s].call("LeaseTimeToLive", ID=7, keys=True).keys) == 49


def test_new_member_joins_as_learner_and_is_promoted(make_cluster):
    """The new member starts behind the first entry of the log, so it needs a snapshot. Then it serves like the
    others."""
    members = Members(make_cluster(1, snapshot_entries=100))
    c = members.clients[members.cluster[0]]
    for i in range(300):
        c.put(b"k%d" % i, b"v%d" % i)
    joiner = members.cluster.new_member("n2")
    peer = f"http://{joiner.peer_port.address}"
    added = c.call("MemberAdd", peerURLs=[peer], isLearner=True)
    assert added.member.isLearner and list(added.member.peerURLs) == [peer]
    assert {m.name for m in added.members} == {"n1", ""}
    joiner.start().wait_ready()
    members.connect(joiner)
    new = members.clients[joiner]
    assert new.call("Status").isLearner
    # Known difference: 3.4 returns UNAVAILABLE.
    code = "UNAVAILABLE" if joiner.kind == "etcd" else "FAILED_PRECONDITION"
    refused = (code, "etcdserver: rpc not supported for learner")
    assert new.refusal("Put", key=b"a") == refused
    assert new.refusal("Range", key=b"a") == refused
    retried(lambda: new.value(b"k299", serializable=True) == b"v299", 15, "the learner does not catch up")
    retried(lambda: c.call("MemberPromote", ID=added.member.ID), 15, "the learner is not promoted")
    assert retried(lambda: not new.call("Status").isLearner, 10, "it does not know of its promotion")
    retried(lambda: new.put(b"from", b"n2", timeout_s=2), 10, "the new member takes no writes")
    assert c.value(b"from") == b"n2"
    assert new.prefix(b"k").kvs == c.prefix(b"k").kvs
    names = {m.name: m.isLearner for m in new.call("MemberList").members}
    assert names == {"n1": False, "n2": False}
    members.close()


def test_member_is_added_updated_and_removed(three):
    c = three.clients[three.cluster[0]]
    joiner = three.cluster.new_member("n4")
    joiner.initial_cluster = ",".join(
        f"{s.name}={s.peer_scheme}{s.peer_port.address}" for s in three.cluster.servers)
    added = retried(
        lambda: c.call("MemberAdd", peerURLs=[f"http://{joiner.peer_port.address}"]), 15, "cannot be added")
    joiner.start().wait_ready()
    three.connect(joiner)
    new = three.clients[joiner]
    retried(lambda: new.put(b"a", b"1", timeout_s=2), 15, "the fourth member takes no writes")
    assert len(new.call("MemberList").members) == 4
    # The cluster has four members and tolerates one loss. It continues only because one member was removed in time.
    retried(lambda: c.call("MemberRemove", ID=added.member.ID), 15, "cannot be removed")
    assert {m.name for m in c.call("MemberList").members} == {"n1", "n2", "n3"}
    assert c.refusal("MemberRemove", ID=added.member.ID) == ("NOT_FOUND", "etcdserver: member not found")
    assert joiner.wait_exit() == 0, "a removed member must end with status 0, so that no supervisor restarts it"
    c.put(b"after", b"1")


def test_member_far_behind_receives_a_snapshot(make_cluster):
    members = Members(make_cluster(3, snapshot_entries=100))
    behind = members.followers()[0]
    c = members.clients[members.leader()]
    c.put(b"before", b"1")
    behind.kill()
    # etcd keeps 5000 entries before its snapshot for slow followers.
    count = 6000 if members.cluster.kind == "etcd" else 1500
    threads = [threading.Thread(target=_put_many, args=(c, b"t%d/" % t, count // 6)) for t in range(6)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    c.delete(b"before")
    last = c.put(b"after", b"1").header.revision
    behind.start().wait_ready()
    back = members.clients[behind]
    retried(lambda: back.value(b"after", serializable=True), 20, "it does not catch up")
    assert back.value(b"before") is None
    assert back.get(b"\0", range_end=b"\0", count_only=True).count == count // 6 * 6 + 1
    hashes = {x.call("HashKV", revision=last).hash for x in members.clients.values()}
    assert len(hashes) == 1
    with back.watch() as watch:
        watch.create(b"after", start_revision=1)
        assert watch.events(1)[0].kv.mod_revision == last
    members.close()


@pytest.mark.skipif(harness.subject_kind() != "witan", reason="etcd adds no member, not even a learner, with one down")
@pytest.mark.parametrize("entries_away", [20, 600])
def test_member_returns_after_all_others_were_replaced(make_cluster, entries_away):
    """All other members are replaced while one member is down, so it must learn of the new members from them."""
    members = Members(make_cluster(3, snapshot_entries=100))
    cluster = members.cluster
    behind = members.followers()[0]
    old = [s for s in cluster.servers if s is not behind]
    members.clients[old[0]].put(b"before", b"1")
    behind.kill()
    for name in ("n4", "n5"):
        joiner = cluster.new_member(name)
        leader = members.clients[members.leader(among=old)]
        peer = f"http://{joiner.peer_port.address}"
        # With one of three members down, a fourth voter that has not started yet would cost the quorum.
        added = retried(lambda: leader.call("MemberAdd", peerURLs=[peer], isLearner=True), 20,
                           f"{name} cannot be added")
        joiner.initial_cluster = ",".join(
            f"{s.name}={s.peer_scheme}{s.peer_port.address}" for s in cluster.servers)
        joiner.start().wait_ready()
        members.connect(joiner)
        retried(lambda: leader.call("MemberPromote", ID=added.member.ID), 20, f"{name} cannot be promoted")
        retried(lambda: members.clients[joiner].put(name.encode(), b"1", timeout_s=2), 20, f"{name} takes no writes")
    new = cluster.servers[-2:]
    retried(lambda: members.clients[members.leader(among=old + new)].call(
        "MoveLeader", targetID=members.status(new[0]).header.member_id), 20, "the lead does not move")
    first = members.clients[new[0]]
    for server in old:
        number = members.status(server).header.member_id
        retried(lambda: first.call("MemberRemove", ID=number), 20, f"{server.name} cannot be removed")
        server.kill()
    _put_many(first, b"away", entries_away)
    behind.start().wait_ready()
    back = members.clients[behind]
    retried(lambda: back.value(b"away%d" % (entries_away - 1), serializable=True), 30, "it does not catch up")
    assert {m.name for m in back.call("MemberList").members} == {behind.name, "n4", "n5"}
    new[1].kill()  # now the returned member is needed for the quorum
    retried(lambda: back.put(b"after", b"1", timeout_s=2), 20, "no writes with two of three")
    members.close()


def _put_many(c, prefix, count):
    for i in range(count):
        c.put(prefix + b"%d" % i, b"x" * 100)


def test_watch_continues_after_the_loss_of_the_leader(three):
    """A watch on a follower receives every event exactly once while the leader changes."""
    leader = three.leader()
    survivor = three.followers()[0]
    c = three.clients[survivor]
    with c.watch() as watch:
        watch.create(b"k")
        assert watch.receive().created
        for i in range(20):
            c.put(b"k", b"%d" % i)
        leader.kill()
        for i in range(20, 40):
            # A write may be repeated only if it was never sent, so each attempt has a value of its own.
            retried(lambda: c.put(b"k", b"%d" % i, timeout_s=10), 20, "no writes without the old leader")
        seen = watch.events(40)
        assert [e.kv.version for e in seen] == sorted({e.kv.version for e in seen})
        assert [e.kv.value for e in seen[:20]] == [b"%d" % i for i in range(20)]


def test_graceful_stop_transfers_leadership(three):
    """Writes continue much sooner than after an election timeout, because the leader transfers its leadership."""
    leader = three.leader()
    survivor = three.followers()[0]
    c = three.clients[survivor]
    c.put(b"k", b"before")
    stopper = threading.Thread(target=leader.stop)
    began = time.monotonic()
    stopper.start()
    rest = [s for s in three.cluster.servers if s is not leader]
    retried(lambda: three.leader(2, among=rest), 5, "no new leader was elected")
    retried(lambda: c.put(b"k", b"after", timeout_s=1), 5, "no writes after the hand-over")
    took = time.monotonic() - began
    stopper.join()
    assert leader.process.returncode in (0, -15)
    assert took < 1.0, f"the transfer took {took:.2f} s"


def test_move_leader(three):
    leader, target = three.leader(), three.followers()[0]
    own = three.status(target).header.member_id
    assert three.clients[target].refusal("MoveLeader", targetID=own) == (
        "FAILED_PRECONDITION", "etcdserver: not leader")
    assert three.clients[leader].refusal("MoveLeader", targetID=12345) == (
        "FAILED_PRECONDITION", "etcdserver: bad leader transferee")
    three.clients[leader].call("MoveLeader", targetID=own)
    retried(lambda: three.leader() is target, 10, "the leadership did not move")
    three.clients[leader].put(b"k", b"v")


def test_minority_refuses_writes_and_linearizable_reads(three):
    """With one of three members, writes and linearizable reads fail with etcd's error. Serializable reads succeed."""
    survivor = three.cluster[0]
    c = three.clients[survivor]
    c.put(b"k", b"v")
    for s in three.cluster.servers[1:]:
        s.kill()
    retried(lambda: three.status(survivor).leader == 0, 15, "the survivor still names a leader")
    assert list(three.status(survivor).errors) == ["etcdserver: no leader"]
    c.timeout_s = 20
    honest = [("UNAVAILABLE", "etcdserver: request timed out"),
              ("UNAVAILABLE", "etcdserver: no leader"),
              ("DEADLINE_EXCEEDED", "context deadline exceeded")]
    if survivor.kind == "etcd":
        honest.append(("UNKNOWN", "context deadline exceeded"))  # the code of 3.4
    assert c.refusal("Put", key=b"k", value=b"w") in honest
    assert c.refusal("Range", key=b"k") in honest
    assert c.value(b"k", serializable=True) == b"v"
    request = rpc.RangeRequest(key=b"k", serializable=True)
    with pytest.raises(grpc.RpcError) as caught:
        c.send("Range", request, metadata=(("hasleader", "true"),))
    assert client.code_and_text(caught.value) == ("UNAVAILABLE", "etcdserver: no leader")
    three.cluster[1].start()
    retried(lambda: c.put(b"k", b"x", timeout_s=2), 15, "two of three do not serve")


def test_paused_leader_returns_no_stale_reads(three):
    """The old leader is paused (SIGSTOP), a new leader writes, and the old one continues (SIGCONT).

    Reads are sent to the old leader while it is paused. They wait in its socket, and the old leader handles them before
    it can learn of the new term. It must not return old values (etcd #20418).
    """
    leader = three.leader()
    survivor = next(s for s in three.cluster.servers if s is not leader)
    old, new = three.clients[leader], three.clients[survivor]
    for turn in range(2):
        old.put(b"k", b"old %d" % turn)
        leader.pause()
        try:
            retried(lambda: new.put(b"k", b"new %d" % turn, timeout_s=2), 15, "no new leader")
            waiting = [old.begin("Range", key=b"k") for _ in range(20)]
        finally:
            leader.resume()
        answered = 0
        for read in waiting:
            try:
                seen = read.result().kvs[0].value
                assert seen == b"new %d" % turn, f"stale read: {seen}"
                answered += 1
            except grpc.RpcError as error:
                assert error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
        retried(lambda: old.value(b"k", timeout_s=2) == b"new %d" % turn, 15, "the old leader is lost")
        leader = three.leader()
        survivor = next(s for s in three.cluster.servers if s is not leader)
        old, new = three.clients[leader], three.clients[survivor]


def test_lease_survives_the_loss_of_the_leader(three):
    """The new leader keeps the lease for its full time, and then ends it."""
    leader = three.leader()
    survivor = three.clients[three.followers()[0]]
    survivor.call("LeaseGrant", ID=5, TTL=5)
    survivor.put(b"leased", b"v", lease=5)
    granted = time.monotonic()
    leader.kill()
    with survivor.watch() as watch:
        watch.create(b"leased")
        assert watch.receive().created
        event = watch.events(1, timeout_s=20)[0]
        lived = time.monotonic() - granted
    assert event.type == 1
    assert lived > 4.5, f"a lease of 5 s ended after {lived:.1f} s"


def test_stream_that_requires_a_leader_ends_without_one(three):
    survivor = three.cluster[0]
    c = three.clients[survivor]
    requests = queue.Queue()
    stub = c.channel.stream_stream(
        "/etcdserverpb.Watch/Watch", request_serializer=lambda m: m.SerializeToString(),
        response_deserializer=rpc.WatchResponse.FromString)
    stream = stub(iter(requests.get, None), metadata=(("hasleader", "true"),), timeout=30)
    requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k")))
    assert next(stream).created
    for s in three.cluster.servers[1:]:
        s.kill()
    with pytest.raises(grpc.RpcError) as caught:
        while True:
            next(stream)
    requests.put(None)
    assert client.code_and_text(caught.value) == ("UNAVAILABLE", "etcdserver: no leader")


@pytest.mark.long
def test_large_delete_does_not_cause_an_election(make_cluster):
    """A request that deletes a million keys takes longer than an election timeout. The leader must still send
    heartbeats."""
    keys = 1_000_000
    cluster = make_cluster(3, heartbeat_ms=40, election_ms=400)
    members = Members(cluster)
    c = members.clients[members.leader()]

    def load(first):
        puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"%07d" % (first + i), value=b"x" * 100))
                for i in range(125)]
        c.call("Txn", success=puts)

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(load, range(0, keys, 125)))
    terms = {s: members.status(s).raftTerm for s in cluster.servers}
    assert c.call("DeleteRange", timeout_s=60, key=b"0", range_end=b"\0").deleted == keys
    for server in cluster.servers:
        assert members.clients[server].get(b"0", range_end=b"\0", count_only=True).count == 0
        assert members.status(server).raftTerm == terms[server]
    members.close()
