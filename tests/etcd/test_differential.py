"""Random gRPC requests to Debian's etcd and to the server under test. All fields of the responses must be equal.

WITAN_SEED=n repeats one seed, and WITAN_STEPS=n sets its length. Debian's etcd is 3.4 and the server under test follows
3.7. KNOWN_DIFFERENCES lists the resulting differences. Random requests avoid them where the entry says so, and each
difference has a test below that checks both servers.
"""

import hashlib
import os
import queue

import differential
import grpc
import harness
import protos
import pytest
from clients import gateway
from foreign import originals

import client

rpc = protos.rpc

KNOWN_DIFFERENCES = {
    "sort ties": "The order of equal sort values is unspecified (Go's sort is not stable): compared as sets.",
    "lease keys": "etcd lists the keys of a lease, and the leases, in random order: compared as sets.",
    "invalid sort": "3.4 does not check the sort enums and crashes on an unknown target; 3.7 refuses it with"
                    " InvalidArgument 'etcdserver: invalid sort option'.",
    "key changed twice": "etcd does not detect a put together with a delete up to the end of all keys, or with a"
                         " delete of a key that an earlier nested transaction puts. etcd then sends an event for each"
                         " change of the key; witan sends at most one event per key and revision.",
    "tombstone at the compaction": "A watch from exactly the compacted revision: 3.4.23 loses a delete of"
                                   " that revision (etcd #19179), 3.7 delivers it.",
    "progress before a future start": "A progress request with a watcher that waits for a future revision:"
                                      " 3.4 answers, 3.7 does not (etcd #20221).",
    "progress without watchers": "A progress request on a stream without watchers: 3.4 answers, 3.7 does not.",
    "hash at the compaction": "HashKV of exactly the compacted revision: 3.4 refuses, 3.7 answers.",
    "negative watch revision": "3.4 cancels a watch with a negative start revision in a second response, or"
                               " never; 3.7 answers created and canceled in one response.",
    "header of a compacted watch": "etcd's cancel response for a compacted start has revision 0 in its header;"
                                   " in witan it never decreases on a connection.",
    "lock after its lease": "A client loses its lease while it waits for a lock: 3.4 grants the lock (Jepsen,"
                            " etcd #11456), 3.7 fails with 'mutex: session is expired'.",
    "range stream": "KV.RangeStream exists since 3.7.",
}

NORMAL_SEEDS = [1, 2, *harness.in_long_run(3), *harness.in_variants_run(*range(4, 9))]
LONG_SEEDS = list(range(100, 160))


def _run_seed(seed, steps, make_cluster, subject_client=client.Client):
    originals.require_etcd_34()
    reference, subject = make_cluster(1, "etcd"), make_cluster(1)
    run = differential.Run(reference[0].endpoint, subject[0].endpoint, seed, subject_client)
    try:
        run.go(steps)
    except (AssertionError, queue.Empty, grpc.RpcError, client.StreamEnded) as error:
        recent = "\n  ".join(run.trace[-12:])
        pytest.fail(f"seed {seed}, after {len(run.trace)} requests (replay: WITAN_SEED={seed}):\n"
                    f"{type(error).__name__}: {error}\nthe last requests:\n  {recent}", pytrace=False)
    finally:
        run.close()


def _seeds(usual):
    return [int(os.environ["WITAN_SEED"])] if "WITAN_SEED" in os.environ else usual


@pytest.mark.parametrize("seed", _seeds(NORMAL_SEEDS))
def test_random_requests(seed, make_cluster):
    _run_seed(seed, int(os.environ.get("WITAN_STEPS", 600)), make_cluster)


@pytest.mark.skipif(harness.subject_kind() != "witan", reason="the gateway of etcd has no HTTP/2 without TLS")
@pytest.mark.parametrize("seed", _seeds([200, *harness.in_long_run(201), *harness.in_variants_run(*range(202, 220))]))
def test_random_requests_through_the_gateway(seed, make_cluster):
    _run_seed(seed, int(os.environ.get("WITAN_STEPS", 600)), make_cluster, gateway.Client)


@pytest.mark.long
@pytest.mark.parametrize("seed", harness.some_for_ci(LONG_SEEDS, 0))
def test_many_random_requests(seed, make_cluster):
    _run_seed(seed, 4000, make_cluster)


# ---------------------------------------------------------------- single cases: both servers are equal


@pytest.fixture
def pair(reference, subject):
    both = differential.ClientPair(reference[0].endpoint, subject[0].endpoint)
    for c in both.clients:
        for lease in c.call("LeaseLeases").leases:
            c.call("LeaseRevoke", ID=lease.ID)
        c.delete(b"\0", range_end=b"\0")
    yield both
    both.close()


def _is_etcd():
    return harness.subject_kind() == "etcd"


def _same(pair, method, **fields):
    """Compares both responses without their revision, because these tests share servers and do not count writes."""
    outcomes = []
    request = client.UNARY[method][1](**fields)
    for c in pair.clients:
        try:
            answer = differential.settle(method, request, c.send(method, request))
            if "header" in answer.DESCRIPTOR.fields_by_name:
                answer.ClearField("header")
            outcomes.append(answer)
        except grpc.RpcError as error:
            outcomes.append(client.code_and_text(error))
    assert outcomes[1] == outcomes[0], f"{method} {str(fields)[:300]}"
    return outcomes[0]


def test_minimum_lease_ttl(pair):
    """A TTL below one and a half election timeouts is raised to that value, in whole seconds."""
    for ttl in (-5, 0, 1, 2, 3):
        granted = _same(pair, "LeaseGrant", ID=500 + ttl, TTL=ttl)
        assert granted.TTL == max(ttl, 2)
        _same(pair, "LeaseRevoke", ID=500 + ttl)
    for c in pair.clients:
        chosen = c.call("LeaseGrant", TTL=60)
        assert chosen.ID > 0
        c.call("LeaseRevoke", ID=chosen.ID)
    assert _same(pair, "LeaseGrant", ID=-7, TTL=60).ID == -7
    _same(pair, "LeaseTimeToLive", ID=-7)
    _same(pair, "LeaseRevoke", ID=-7)


def test_expired_lease_deletes_its_keys_in_one_revision(pair):
    for c in pair.clients:
        with c.watch() as watch:
            watch.create(b"x/", range_end=b"x0", prev_kv=True)
            assert watch.receive().created
            c.call("LeaseGrant", ID=11, TTL=1)
            for key in (b"x/c", b"x/a", b"x/b"):
                c.put(key, b"v", lease=11)
            events = watch.events(6, timeout_s=15)
            assert [e.type for e in events] == [0, 0, 0, 1, 1, 1]
            assert [e.kv.key for e in events[3:]] == [b"x/a", b"x/b", b"x/c"]
            assert len({e.kv.mod_revision for e in events[3:]}) == 1
            assert [e.prev_kv.lease for e in events[3:]] == [11] * 3
        answer = c.keep_alive(11)[0]
        assert (answer.ID, answer.TTL) == (11, 0)
        assert c.call("LeaseTimeToLive", ID=11).TTL == -1
        assert c.refusal("Put", key=b"x", lease=11) == (
            "NOT_FOUND", "etcdserver: requested lease not found")


def test_renewed_lease_does_not_expire(pair):
    """Renewals keep a lease of two seconds for five seconds. After the last renewal it lasts for its full TTL."""
    for c in pair.clients:
        c.call("LeaseGrant", ID=12, TTL=2)
        c.put(b"kept", b"v", lease=12)
    with pair.clients[0].watch() as first, pair.clients[1].watch() as second:
        for watch in (first, second):
            watch.create(b"kept")
            assert watch.receive().created
        for _ in range(10):
            for c, watch in zip(pair.clients, (first, second)):
                assert c.keep_alive(12)[0].TTL == 2
                with pytest.raises(queue.Empty):
                    watch.receive(timeout_s=0.25)
        for watch in (first, second):
            assert watch.events(1, timeout_s=10)[0].type == 1


@pytest.mark.parametrize("alarm", [rpc.NOSPACE, rpc.CORRUPT])
def test_alarms_refuse_writes(pair, alarm):
    """NOSPACE refuses writes that need space, and CORRUPT refuses all writes. Reads and clearing the alarm work."""
    put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"a", value=b"2"))
    erase = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"zz"))
    read = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"zz"))
    revision = [c.put(b"a", b"1").header.revision for c in pair.clients]
    members = [c.call("Status").header.member_id for c in pair.clients]
    try:
        for c, member in zip(pair.clients, members):
            raised = c.call("Alarm", action=rpc.AlarmRequest.ACTIVATE, memberID=member, alarm=alarm)
            assert [(a.memberID, a.alarm) for a in raised.alarms] == [(member, alarm)]
            assert len(c.call("Alarm", action=rpc.AlarmRequest.GET, alarm=alarm).alarms) == 1
            other = rpc.CORRUPT if alarm == rpc.NOSPACE else rpc.NOSPACE
            assert not c.call("Alarm", action=rpc.AlarmRequest.GET, alarm=other).alarms
        refused = [
            _same(pair, "Put", key=b"a", value=b"2"),
            _same(pair, "Txn", success=[put]),
            _same(pair, "LeaseGrant", ID=13, TTL=60),
        ]
        assert all(isinstance(r, tuple) for r in refused), refused
        _same(pair, "Txn", success=[erase])
        _same(pair, "Txn", success=[read])
        _same(pair, "Range", key=b"a", keys_only=True, serializable=True)
        _same(pair, "DeleteRange", key=b"a")
        _same(pair, "LeaseRevoke", ID=13)
        for c, at in zip(pair.clients, revision):
            if alarm == rpc.CORRUPT:
                assert c.refusal("Compact", revision=at)[0] == "DATA_LOSS"
            else:
                c.call("Compact", revision=at)
    finally:
        for c, member in zip(pair.clients, members):
            c.call("Alarm", action=rpc.AlarmRequest.DEACTIVATE, memberID=member, alarm=alarm)
    _same(pair, "Put", key=b"a", value=b"3")
    assert not _same(pair, "Alarm", action=rpc.AlarmRequest.GET).alarms


def test_requests_that_are_too_large(pair):
    too_large = _same(pair, "Put", key=b"a", value=b"x" * (1536 * 1024 + 1024))
    assert too_large == ("INVALID_ARGUMENT", "etcdserver: request is too large")
    _same(pair, "Put", key=b"a", value=b"x" * (1536 * 1024 - 1024))
    for c in pair.clients:
        code, text = c.refusal("Put", key=b"a", value=b"x" * (2048 * 1024 + 1024))
        assert code == "RESOURCE_EXHAUSTED"
        assert text.startswith("grpc: received message larger than max"), text
    _same(pair, "Put", key=b"a", value=b"small again")


def test_unknown_methods_and_services(pair):
    for path in ("/etcdserverpb.KV/Frobnicate", "/etcdserverpb.Nothing/Range", "/x/y"):
        outcomes = []
        for c in pair.clients:
            stub = c.channel.unary_unary(path, request_serializer=bytes, response_deserializer=bytes)
            with pytest.raises(grpc.RpcError) as caught:
                stub(b"", timeout=10)
            outcomes.append(client.code_and_text(caught.value))
        assert outcomes[1] == outcomes[0]
        assert outcomes[0][0] == "UNIMPLEMENTED"


def test_malformed_protobuf(pair):
    """Both servers fail only this call. The error text comes from the decoder and is not compared."""
    for c in pair.clients:
        stub = c.channel.unary_unary(
            "/etcdserverpb.KV/Put", request_serializer=bytes, response_deserializer=bytes)
        with pytest.raises(grpc.RpcError) as caught:
            stub(b"\x0a\xff\xff\xff\xff\x0fabc", timeout=10)
        assert caught.value.code() == grpc.StatusCode.INTERNAL
        c.put(b"a", b"1")


def test_health(pair):
    serving = _same(pair, "HealthCheck", service="")
    assert serving.status == protos.health.HealthCheckResponse.SERVING
    assert _same(pair, "HealthCheck", service="nothing")[0] == "NOT_FOUND"


def test_fragments(pair):
    """Only fragments of one response are marked, and together they equal the response of a watch without fragments."""
    for c in pair.clients:
        first = c.put(b"big/0", b"0" * 1_000_000).header.revision
        for i in range(1, 5):
            c.put(b"big/%d" % i, b"%d" % i * 1_000_000)
        with c.watch() as watch:
            watch.create(b"big/", range_end=b"big0", start_revision=first, fragment=True)
            assert watch.receive().created
            pieces, events = [], []
            while len(events) < 5:
                response = watch.receive()
                pieces.append(response.fragment)
                events.extend(response.events)
                assert response.ByteSize() < 2_300_000 or len(response.events) == 1
        assert not pieces[-1]
        assert [e.kv.key for e in events] == [b"big/%d" % i for i in range(5)]
        with c.watch() as watch:
            watch.create(b"big/", range_end=b"big0", start_revision=first)
            assert watch.receive().created
            assert watch.events(5) == events
        c.delete(b"big/", range_end=b"big0")


def test_refused_watches(pair):
    seen = []
    for c in pair.clients:
        answers = []
        with c.watch() as watch:
            for fields in (
                {"key": b"b", "range_end": b"a"},
                {"key": b"b", "range_end": b"b"},
                {"key": b"a", "watch_id": 5},
                {"key": b"a", "watch_id": 5},
                {"key": b""},
                {"key": b"", "range_end": b"\0"},
            ):
                watch.create(**fields)
                response = watch.receive()
                response.ClearField("header")
                answers.append(response)
            watch.cancel(1234)  # an unknown id gets no response, so the next response is for 5
            watch.cancel(5)
            response = watch.receive()
            response.ClearField("header")
            answers.append(response)
        seen.append(answers)
    assert seen[1] == seen[0]


def test_watch_continues_after_the_client_half_closes(pair):
    for c in pair.clients:
        with c.watch() as watch:
            watch.create(b"half")
            assert watch.receive().created
            watch.half_close()
            c.put(b"half", b"1")
            assert watch.events(1)[0].kv.value == b"1"


def test_lock_service(pair):
    for c in pair.clients:
        c.call("LeaseGrant", ID=21, TTL=60)
        c.call("LeaseGrant", ID=22, TTL=60)
        first = c.call("Lock", name=b"lock", lease=21)
        assert first.key == b"lock/15"  # the lease id in hexadecimal
        assert c.call("Lock", name=b"lock", lease=21).key == first.key
        waiting = _Background(c, "Lock", name=b"lock", lease=22)
        assert not waiting.done_within(0.3)
        c.call("Unlock", key=first.key)
        assert waiting.result().key == b"lock/16"
        assert [kv.key for kv in c.prefix(b"lock/").kvs] == [b"lock/16"]
        c.call("LeaseRevoke", ID=22)
        assert not c.prefix(b"lock/").kvs
        own = c.call("Lock", name=b"own")  # without a lease, the server creates one
        assert own.key.startswith(b"own/")
        c.call("Unlock", key=own.key)
    _same(pair, "Unlock", key=b"never locked")
    assert _same(pair, "Lock", name=b"lock", lease=404)[0] == "UNKNOWN"
    assert _same(pair, "Unlock") == ("UNKNOWN", "etcdserver: key is not provided")
    too_large = _same(pair, "Lock", name=b"n" * (1536 * 1024 + 100), lease=0)
    assert too_large == ("UNKNOWN", "etcdserver: request is too large")


class _Background:
    def __init__(self, c, method, **fields):
        self._future = c.begin(method, **fields)

    def done_within(self, seconds):
        try:
            self._future.result(timeout=seconds)
            return True
        except grpc.FutureTimeoutError:
            return False

    def result(self):
        return self._future.result(timeout=10)


def test_election_service(pair):
    election = protos.election
    for c in pair.clients:
        c.call("LeaseGrant", ID=31, TTL=60)
        c.call("LeaseGrant", ID=32, TTL=60)
        won = c.call("Campaign", name=b"e", lease=31, value=b"one").leader
        assert (won.name, won.key, won.lease) == (b"e", b"e/1f", 31)
        assert c.call("Leader", name=b"e").kv.value == b"one"
        observe = c.channel.unary_stream(
            "/v3electionpb.Election/Observe", request_serializer=lambda m: m.SerializeToString(),
            response_deserializer=election.LeaderResponse.FromString)
        observed = observe(election.LeaderRequest(name=b"e"), timeout=20)
        assert next(observed).kv.value == b"one"
        c.call("Proclaim", leader=won, value=b"uno")
        assert next(observed).kv.value == b"uno"
        waiting = _Background(c, "Campaign", name=b"e", lease=32, value=b"two")
        assert not waiting.done_within(0.3)
        c.call("Resign", leader=won)
        second = waiting.result().leader
        assert second.key == b"e/20"
        assert next(observed).kv.value == b"two"
        observed.cancel()
        assert c.refusal("Proclaim", leader=won, value=b"late") == ("UNKNOWN", "election: not leader")
        c.call("Resign", leader=second)
    assert _same(pair, "Leader", name=b"e") == ("UNKNOWN", "election: no leader")
    missing = ("UNKNOWN", '"leader" field must be provided')
    assert _same(pair, "Proclaim", value=b"x") == missing
    assert _same(pair, "Resign") == missing
    assert _same(pair, "Campaign", name=b"e", lease=404)[0] == "UNKNOWN"
    no_key = election.LeaderKey(name=b"e", lease=404)
    for method in ("Proclaim", "Resign"):
        assert _same(pair, method, leader=no_key) == ("UNKNOWN", "etcdserver: key is not provided")
    nobody = election.LeaderKey(name=b"e", key=b"e/1", lease=404)
    assert _same(pair, "Proclaim", leader=nobody) == ("UNKNOWN", "etcdserver: requested lease not found")
    _same(pair, "Resign", leader=nobody)


def test_snapshot_stream(pair):
    """Each piece says how many bytes remain. The last 32 bytes are the SHA-256 of all data before and are not
    counted."""
    for c in pair.clients:
        c.put(b"a", b"x" * 100_000)
        parts = list(c.snapshot())
        blob = b"".join(p.blob for p in parts)
        left = len(blob) - 32
        for part in parts[:-1]:
            left -= len(part.blob)
            assert part.remaining_bytes == left
        assert left == parts[-1].remaining_bytes == 0 and len(parts[-1].blob) == 32
        assert len(blob) % 512 == 32
        assert hashlib.sha256(blob[:-32]).digest() == blob[-32:]


def test_maintenance_and_cluster_errors(pair):
    assert isinstance(_same(pair, "MoveLeader", targetID=1), tuple)
    assert isinstance(_same(pair, "HashKV", revision=1 << 40), tuple)
    for method in ("MemberRemove", "MemberPromote"):
        assert _same(pair, method, ID=1) == ("NOT_FOUND", "etcdserver: member not found")
    _same(pair, "MemberUpdate", ID=1, peerURLs=["http://127.0.0.1:1"])
    _same(pair, "MemberUpdate", ID=1, peerURLs=["::nonsense"])
    _same(pair, "MemberAdd", peerURLs=["nonsense"])
    _same(pair, "MemberAdd", peerURLs=["http://127.0.0.1:1/path"])
    _same(pair, "Defragment")


# ---------------------------------------------------------------- single cases: known differences


def _is_34(side):
    return (side == 0 or _is_etcd()) and originals.has_etcd_34()


def test_difference_invalid_sort(pair):
    if _is_etcd():
        return  # because the request would crash a 3.4 server
    for fields in ({"sort_order": 7}, {"sort_target": 9, "sort_order": 1}):
        assert pair.clients[1].refusal("Range", key=b"a", **fields) == (
            "INVALID_ARGUMENT", "etcdserver: invalid sort option")


def test_difference_tombstone_at_the_compaction(pair):
    for side, c in enumerate(pair.clients):
        c.put(b"gone", b"1")
        revision = c.delete(b"gone").header.revision
        c.put(b"stays", b"1")
        c.call("Compact", revision=revision, physical=True)
        with c.watch() as watch:
            watch.create(b"\0", range_end=b"\0", start_revision=revision)
            assert watch.receive().created
            keys = [e.kv.key for e in watch.receive().events]
        assert keys == ([b"stays"] if _is_34(side) else [b"gone", b"stays"])


def test_difference_key_changed_twice(pair):
    """The responses of the transactions and the resulting data are equal, but the events differ."""
    put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"b", value=b"new", prev_kv=True))
    erase = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"\0", range_end=b"\0", prev_kv=True))
    nested = [rpc.RequestOp(request_txn=rpc.TxnRequest(success=[op])) for op in (put, erase)]
    nested[1].request_txn.success[0].request_delete_range.range_end = b"z"
    expected = [
        (b"b", [erase, put], ["- a", "- b", "+ b"], ["- a", "+ b"]),
        (b"b", [put, erase], ["+ b", "- a", "- b"], ["- b", "- a"]),
        (b"c", [erase, put], ["- a", "- c", "+ b"], ["- a", "- c", "+ b"]),
        (b"c", [put, erase], ["+ b", "- a", "- b", "- c"], ["- a", "- c"]),
        (b"b", nested, ["+ b", "- a", "- b"], ["- b", "- a"]),
    ]
    for other, operations, *told in expected:
        _same(pair, "Put", key=b"a")
        _same(pair, "Put", key=other)
        before = [c.get(b"a").header.revision for c in pair.clients]
        done = _same(pair, "Txn", success=operations)
        assert done.succeeded
        left = _same(pair, "Range", key=b"\0", range_end=b"\0", keys_only=True)
        assert [kv.key for kv in left.kvs] == ([b"b"] if operations[1] is put else [])
        for side, c in enumerate(pair.clients):
            with c.watch() as watch:
                watch.create(b"\0", range_end=b"\0", start_revision=before[side] + 1)
                assert watch.receive().created
                events = [f"{'-' if e.type else '+'} {e.kv.key.decode()}" for e in watch.receive().events]
            assert events == told[0 if side == 0 or _is_etcd() else 1], (other, operations)
            c.delete(b"\0", range_end=b"\0")


def test_difference_progress(pair):
    originals.require_etcd_34()
    for side, c in enumerate(pair.clients):
        answers_always = _is_34(side)
        revision = c.put(b"a", b"1").header.revision
        with c.watch() as watch:
            watch.progress()
            _expect_progress(watch, answers_always)
            watch.create(b"a", start_revision=revision + 5)
            assert watch.receive().created
            watch.progress()
            _expect_progress(watch, answers_always)
            for _ in range(5):
                c.put(b"a", b"2")
            assert watch.events(1)[0].kv.mod_revision == revision + 5
            watch.progress()
            _expect_progress(watch, True)


def _expect_progress(watch, expected):
    if expected:
        response = watch.receive()
        assert response.watch_id == -1 and not response.events
        return
    with pytest.raises(queue.Empty):
        watch.receive(timeout_s=0.5)


def test_difference_lock_after_its_lease(pair):
    """The lease of the waiting client ends before the lock is free."""
    for side, c in enumerate(pair.clients):
        c.call("LeaseGrant", ID=23, TTL=60)
        c.call("LeaseGrant", ID=24, TTL=60)
        holder = c.call("Lock", name=b"jepsen", lease=23)
        waiting = _Background(c, "Lock", name=b"jepsen", lease=24)
        while len(c.prefix(b"jepsen/").kvs) < 2:
            pass
        c.call("LeaseRevoke", ID=24)
        c.call("Unlock", key=holder.key)
        if _is_34(side):
            assert waiting.result().key == b"jepsen/18"
        else:
            with pytest.raises(grpc.RpcError) as caught:
                waiting.result()
            assert client.code_and_text(caught.value) == ("UNKNOWN", "mutex: session is expired")
        assert not c.prefix(b"jepsen/").kvs
        c.call("LeaseRevoke", ID=23)


def test_difference_hash_at_the_compaction(pair):
    originals.require_etcd_34()
    for side, c in enumerate(pair.clients):
        revision = c.put(b"a", b"1").header.revision
        c.put(b"a", b"2")
        c.call("Compact", revision=revision)
        if _is_34(side):
            assert c.refusal("HashKV", revision=revision) == (
                "OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted")
        else:
            answer = c.call("HashKV", revision=revision)
            assert answer.compact_revision == revision
        assert c.call("HashKV", revision=revision + 1).compact_revision == revision


def test_difference_negative_watch_revision(pair):
    if _is_etcd():
        return
    with pair.clients[1].watch() as watch:
        watch.create(b"a", start_revision=-1)
        response = watch.receive()
        assert response.created and response.canceled and response.watch_id == -1
        assert response.cancel_reason == "etcdserver: mvcc: required revision has been compacted"


def _range_stream(c, **fields):
    stub = c.channel.unary_stream(
        "/etcdserverpb.KV/RangeStream", request_serializer=lambda m: m.SerializeToString(),
        response_deserializer=rpc.RangeStreamResponse.FromString)
    return list(stub(rpc.RangeRequest(**fields), timeout=30))


def test_difference_range_stream(pair):
    """The merged pieces of RangeStream equal the response of Range."""
    with pytest.raises(grpc.RpcError) as caught:
        _range_stream(pair.clients[0], key=b"a")
    assert caught.value.code() == grpc.StatusCode.UNIMPLEMENTED
    if _is_etcd():
        return
    c = pair.clients[1]
    for i in range(500):
        c.put(b"rs/%03d" % i, b"%d" % i * 5000)
    for fields in ({}, {"limit": 33}, {"keys_only": True}, {"count_only": True}):
        fields.update(key=b"rs/", range_end=b"rs0")
        parts = _range_stream(c, **fields)
        for part in parts[:-1]:
            assert not part.range_response.HasField("header") and part.range_response.count == 0
        merged = rpc.RangeResponse()
        for part in parts:
            merged.MergeFrom(part.range_response)
        assert merged == c.call("Range", **fields)
    assert len(_range_stream(c, key=b"rs/", range_end=b"rs0")) > 1
    for fields, text in (({"sort_order": 2}, "RangeStream does not support custom sort orders"),
                         ({"min_mod_revision": 2}, "RangeStream does not support revision filters")):
        with pytest.raises(grpc.RpcError) as caught:
            _range_stream(c, key=b"rs/", range_end=b"rs0", **fields)
        code, seen = client.code_and_text(caught.value)
        assert code == "UNIMPLEMENTED" and text in seen, seen


def test_maximum_value_size_equals_etcds(reference, subject):
    """In etcd the size of a put's log entry counts. Its id begins with the low 16 bits of the member's id, which
    depends on the ports, and takes seven to ten bytes. Witan counts nine."""
    with client.Client(reference.servers[0].endpoint) as c:
        prefix = c.call("Range", key=b"large").header.member_id & 0xFFFF
    id_bytes = (48 + prefix.bit_length() + 6) // 7
    answers = []
    for cluster in (reference, subject):
        with client.Client(cluster.servers[0].endpoint) as c:

            def accepted(size):
                try:
                    c.put(b"large", b"v" * size)
                    return True
                except grpc.RpcError as error:
                    assert "request is too large" in error.details(), error
                    return False

            low, high = 1_500_000, 1_600_000
            while high - low > 1:
                middle = (low + high) // 2
                low, high = (middle, high) if accepted(middle) else (low, middle)
            answers.append(low)
            c.delete(b"large")
    assert answers[1] - answers[0] == id_bytes - 9
