"""Clients of etcd and ZooKeeper cannot break Consul's locks through the keys that only members write."""

import pytest

import zk_client as zk
from client import Client, prefix_end
from protos import rpc
from waiting import eventually

ATTRIBUTES = b"/witan/kv/consul/l"


def new_session(server):
    return server.put("/v1/session/create", {"TTL": "1h", "LockDelay": "60s"}).json["ID"]


def acquires(server, key="l", session=None):
    return server.put(f"/v1/kv/{key}?acquire={session or new_session(server)}").json


def lock_state(server):
    """Locks the entry `l`, and starts a lock-delay for the entry `d`. Returns the keys of this state."""
    holder, ended = new_session(server), new_session(server)
    assert acquires(server, "l", holder)
    assert acquires(server, "d", ended)
    server.put(f"/v1/session/destroy/{ended}")
    return [ATTRIBUTES, b"/witan/lock-delays/consul/d", f"/witan/sessions/{holder}".encode()]


def prefix(key):
    return {"key": key, "range_end": prefix_end(key)}


def in_txn(**operation):
    return {"success": [rpc.RequestOp(request_put={"key": b"k"}), rpc.RequestOp(request_txn={"success": [operation]})]}


def test_etcd_clients_cannot_change_the_keys_of_members(make_consul):
    server = make_consul()[0]
    keys = lock_state(server)
    calls = [(method, {"name": b"/witan/sessions"}) for method in ("Lock", "Campaign")]
    for key in [*keys, b"/witan/heartbeats/n/c", b"/witan/checkers/n", b"/witan/ca-root"]:
        calls += [("Put", {"key": key}), ("Txn", in_txn(request_put={"key": key}))]
        calls += [("Proclaim", {"leader": {"key": key}})]
    deletes = [prefix(b"/witan/"), {"key": b"/d", "range_end": b"\0"}, {"key": b"\0", "range_end": b"/witan/l"}]
    for key in keys:
        calls += [("Unlock", {"key": key}), ("Resign", {"leader": {"key": key}})]
        deletes += [{"key": key}, prefix(key)]
    for delete in deletes:
        calls += [("DeleteRange", delete), ("Txn", in_txn(request_delete_range=delete))]
    with Client(server.endpoint) as etcd:
        before = etcd.get(keys[2])
        for method, fields in calls:
            assert etcd.refusal(method, **fields)[0] == "PERMISSION_DENIED", (method, fields)
        assert etcd.refusal("LeaseRevoke", ID=before.kvs[0].lease)[0] == "NOT_FOUND"
        assert etcd.get(b"k").header.revision == before.header.revision
    assert (acquires(server, "l"), acquires(server, "d")) == (False, False)


@pytest.mark.parametrize("root", ["", "/witan"])
def test_zookeeper_clients_cannot_change_the_keys_of_members(make_consul, root):
    server = make_consul(1, "--zookeeper-root", root or "/")[0]
    with zk.connect(server.zookeeper_listen) as session:
        for key in lock_state(server):
            path = key.decode().removeprefix(root)
            for request in (zk.delete(path), zk.set_data(path), zk.set_acl(path), zk.create(path + "x")):
                assert session.error(request) == zk.NO_AUTH
            assert session.value(zk.multi([zk.delete(path)]))[0].err == zk.NO_AUTH
    assert (acquires(server, "l"), acquires(server, "d")) == (False, False)


def test_range_without_lock_state_is_deleted(make_consul):
    with Client(make_consul()[0].endpoint) as etcd:
        etcd.put(b"/witan/nodes/a", b"{}")
        deleted = etcd.delete(**prefix(b"/w"), prev_kv=True)
        assert (deleted.deleted, deleted.prev_kvs[0].value) == (1, b"{}")
        etcd.put(b"/web")
        done = etcd.call("Txn", **in_txn(request_delete_range=prefix(b"/w")))
        assert done.responses[1].response_txn.responses[0].response_delete_range.deleted == 1
        assert not etcd.call("Txn", compare=[{"key": b"k"}], **in_txn(request_delete_range=prefix(b"/w"))).succeeded


@pytest.mark.parametrize("root", ["/consul/", "kv/", "!/"])
def test_whole_key_space_is_deleted_with_its_locks(make_consul, root):
    server = make_consul(1, "--consul-root", root)[0]
    everything = {"key": b"\0", "range_end": b"\0"}
    with Client(server.endpoint) as etcd:
        eventually(lambda: server.call("PUT", "/v1/kv/ready").status == 200)
        lock_state(server)
        if root.startswith("/"):
            etcd.delete(**prefix(b"/"))
            lock_state(server)
        else:
            assert etcd.refusal("DeleteRange", **prefix(b"/"))[0] == "PERMISSION_DENIED"
        etcd.delete(**everything)
        assert etcd.get(**everything).count == 0
    assert acquires(server)
