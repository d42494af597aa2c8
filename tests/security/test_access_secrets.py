"""A value is as safe on the other two ports as on the port that has written it, also against indirect access."""

import concurrent.futures
import itertools

import pytest

import consul_server
import zk_client as zk
from scenes import access
from scenes.access import DENIED
from waiting import eventually

SECRET = b"the-secret-value"
_numbers = itertools.count()


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    directory = tmp_path_factory.mktemp("secrets")
    with access.secured(directory, f"--audit-log={directory}/audit.log") as made:
        made.audit = directory / "audit.log"
        made.owner = made.new("owner", b"/consul/")
        made.stranger = made.new("stranger", b"/consul/public/")
        made.neighbour = made.new("neighbour", b"/consul/")
        made.writer = made.new("writer", b"/consul/", kind=access.WRITE)
        made.owner.put(b"/consul/private", b"")
        yield made


def new_entry():
    """Returns one place as a key of Consul, a key of etcd and a path."""
    entry = f"private/s{next(_numbers)}"
    return entry, f"/consul/{entry}".encode(), f"/consul/{entry}"


def write_secret(caller, api):
    entry, key, path = new_entry()
    if api == "etcd":
        caller.put(key, SECRET)
    elif api == "consul":
        assert caller.consul("PUT", f"kv/{entry}", SECRET).json is True
    else:
        with caller.zookeeper() as connection:
            acls = [zk.Acl(zk.ALL, "auth", "")] if api == "zookeeper with ACL" else zk.OPEN
            connection.value(zk.create(path, SECRET, acls))
    return entry, key, path


def assert_etcd_refuses(caller, key, refusal=DENIED):
    compare = {"key": key, "target": 3, "value": SECRET}
    read = {"request_range": {"key": key}}
    for method, fields in [
        ("Range", {"key": key}), ("Range", {"key": key, "count_only": True}),
        ("Range", {"key": b"\0", "range_end": b"\0"}), ("Range", {"key": b"/consul/", "range_end": b"/consul0"}),
        ("Put", {"key": key, "prev_kv": True}), ("DeleteRange", {"key": key}),
        ("DeleteRange", {"key": b"/consul/", "range_end": b"/consul0"}),
        ("Txn", {"compare": [compare]}), ("Txn", {"failure": [read]}),
        ("Txn", {"success": [{"request_txn": {"compare": [compare]}}]}),
        ("Txn", {"success": [{"request_txn": {"failure": [{"request_txn": {"success": [read]}}]}}]}),
    ]:
        assert caller.refusal(method, **fields) == refusal, (method, fields)


def assert_consul_refuses(caller, entry):
    assert caller.consul("GET", f"kv/{entry}").status in (403, 404)
    assert caller.consul("GET", "snapshot").status == 403
    for path in (f"kv/{entry}?raw", "kv/?recurse", "kv/private/?recurse", "kv/private/?keys"):
        response = caller.consul("GET", path)
        assert response.status in (403, 404) or ("?raw" not in path and f'"{entry}"' not in response.text), path
    for method, path in (("PUT", f"kv/{entry}"), ("DELETE", f"kv/{entry}"), ("DELETE", "kv/?recurse")):
        assert caller.consul(method, path).status == 403, (method, path)
    for verb in ("get", "check-index", "check-not-exists", "delete", "delete-tree"):
        response = caller.consul("PUT", "txn", [{"KV": {"Verb": verb, "Key": entry, "Index": 1}}])
        assert response.status != 200 or (verb == "get" and not response.json["Results"]), verb
        assert response.status == 200 or "ermission denied" in response.text, verb


def assert_zookeeper_refuses(caller, path):
    with caller.zookeeper() as connection:
        for request in (zk.get_data(path, watch=True), zk.set_data(path)):
            assert connection.error(request) == zk.NO_AUTH
        assert connection.value(zk.multi([zk.check(path, 0)]))[0].err == zk.NO_AUTH
        assert connection.value(zk.multi_read([zk.get_data(path)]))[0].err == zk.NO_AUTH


@pytest.mark.parametrize("api", ["etcd", "consul", "zookeeper"])
@pytest.mark.parametrize("name", ["nobody", "stranger"])
def test_secret_is_closed_on_all_ports(callers, api, name):
    entry, key, path = write_secret(callers.owner, api)
    caller = getattr(callers, name)
    assert_etcd_refuses(caller, key, access.NO_USER if name == "nobody" else DENIED)
    assert_consul_refuses(caller, entry)
    assert entry not in caller.consul("GET", "kv/?keys").text
    assert_zookeeper_refuses(caller, path)
    with caller.zookeeper() as connection, caller.watch() as watch:
        assert connection.error(zk.delete(path)) == connection.error(zk.get_children("/consul/private")) == zk.NO_AUTH
        for begin, end in ((key, b""), (b"/consul/public/", b"\0"), (b"\0", b"\0")):
            watch.create(begin, range_end=end, start_revision=1)
            assert watch.receive().canceled
    assert callers.neighbour.value(key) == callers.neighbour.consul("GET", f"kv/{entry}?raw").body == SECRET
    with callers.neighbour.zookeeper() as connection:
        assert connection.value(zk.get_data(path))[0] == SECRET


def test_acl_of_a_znode_binds_callers_with_a_right_on_its_key(callers):
    with callers.neighbour.watch() as live, callers.neighbour.watch() as past:
        live.create(b"/consul/", range_end=b"/consul0", prev_kv=True)
        assert live.receive().created
        entry, key, path = write_secret(callers.owner, "zookeeper with ACL")
        start = callers.root.get(key).kvs[0].mod_revision
        assert_etcd_refuses(callers.neighbour, key)
        assert_consul_refuses(callers.neighbour, entry)
        assert_zookeeper_refuses(callers.neighbour, path)
        assert callers.owner.value(key) == callers.root.value(key) == SECRET
        callers.root.put(key, b"newer")
        assert callers.neighbour.refusal("Range", key=key, revision=start) == DENIED
        callers.root.put(b"/consul/marker")
        assert live.events(1)[0].kv.key == b"/consul/marker"
        past.create(b"/consul/", range_end=b"/consul0", prev_kv=True, start_revision=start)
        while not (response := past.receive()).canceled and not response.events:
            pass
        assert SECRET not in response.SerializeToString()
        callers.root.delete(key)
        callers.root.delete(b"/consul/marker")
        assert live.events(1)[0].kv.key == b"/consul/marker"
    assert callers.neighbour.refusal("Range", key=key, revision=start) == DENIED
    assert callers.owner.call("Range", key=key, revision=start).kvs[0].value == SECRET
    with callers.neighbour.watch() as deleted:
        deleted.create(key, start_revision=start)
        while not (response := deleted.receive()).canceled:
            assert not response.events


def test_right_to_write_shows_no_previous_value(callers):
    _, key, _ = write_secret(callers.owner, "etcd")
    assert callers.writer.refusal("Put", key=key, prev_kv=True) == DENIED
    assert callers.writer.refusal("DeleteRange", key=key, prev_kv=True) == DENIED
    for operation in ("request_put", "request_delete_range"):
        nested = {"request_txn": {"success": [{operation: {"key": key, "prev_kv": True}}]}}
        assert callers.writer.refusal("Txn", success=[nested]) == DENIED
    assert callers.writer.delete(key).deleted == 1


def test_lease_is_as_safe_as_its_keys(callers):
    _, key, _ = new_entry()
    lease = callers.owner.call("LeaseGrant", TTL=600).ID
    callers.owner.put(key, SECRET, lease=lease)
    assert callers.stranger.refusal("LeaseRevoke", ID=lease) == DENIED
    assert callers.stranger.refusal("LeaseTimeToLive", ID=lease, keys=True) == DENIED
    assert callers.stranger.refusal("Put", key=b"/consul/public/a", lease=lease) == DENIED
    assert callers.stranger.refusal("Lock", name=b"/consul/public/lock", lease=lease)[1] == DENIED[1]
    assert access.outcome(lambda: callers.stranger.keep_alive(lease)) == DENIED
    assert callers.owner.value(key) == SECRET


def test_sessions_cannot_be_ended_as_leases(callers):
    _, key, path = new_entry()
    with callers.owner.zookeeper() as connection:
        connection.value(zk.create(path, SECRET, flags=zk.EPHEMERAL))
        assert access.outcome(lambda: callers.stranger.call("LeaseRevoke", ID=connection.session)) != "OK"
        assert callers.owner.value(key) == SECRET


def test_revoked_right_ends_watches_and_waits(callers):
    entry, key, path = write_secret(callers.owner, "etcd")
    user = callers.new("leaving", b"/consul/")
    lease, own_lease = callers.owner.call("LeaseGrant", TTL=600).ID, user.call("LeaseGrant", TTL=600).ID
    leader = callers.owner.call("Campaign", name=key, lease=lease, value=b"first").leader
    index = user.consul("GET", f"kv/{entry}").index
    observed = user.stream("Observe", name=key)
    assert next(observed).kv.value == b"first"
    with concurrent.futures.ThreadPoolExecutor() as pool, user.watch() as watch, user.zookeeper() as connection:
        campaign = pool.submit(access.outcome, lambda: user.call("Campaign", name=key, lease=own_lease))
        eventually(lambda: callers.root.prefix(key + b"/").count == 2)
        query = pool.submit(user.consul, "GET", f"kv/{entry}?index={index}&wait=25s")
        eventually(lambda: consul_server.blocked_queries(callers.server) == 1)
        watch.create(key)
        assert not watch.receive().canceled
        connection.value(zk.get_data(path, watch=True))
        connection.value(zk.add_watch("/consul/private", 1))
        callers.root.revoke("leaving")
        assert watch.receive().cancel_reason.endswith(DENIED[1])
        assert query.result(20).status == 403
        callers.owner.put(key, b"later")
        callers.owner.call("Proclaim", leader=leader, value=b"later")
        assert access.outcome(lambda: next(observed))[1] == DENIED[1]
        callers.owner.call("Resign", leader=leader)
        assert campaign.result()[1] == DENIED[1]
        connection.value(zk.sync())
        assert connection.events == []


def test_rights_on_services_give_no_access_to_their_keys(callers):
    caller = callers.consul_token("services", 'service_prefix "" { policy = "write" } key "a" { policy = "write" }')
    assert caller.consul("PUT", "agent/service/register", {"Name": "web"}).status == 200
    key = callers.root.prefix(b"/witan/services/").kvs[0].key
    assert caller.refusal("Range", key=key) == caller.refusal("Put", key=key) == DENIED
    assert caller.consul("PUT", "kv/a").status == 200
    assert caller.refusal("Put", key=b"/consul/b") == caller.refusal("Put", key=b"a") == DENIED


def test_credentials_and_values_are_in_no_key_and_no_log(callers):
    write_secret(callers.owner, "etcd")
    write_secret(callers.owner, "zookeeper")
    write_secret(callers.owner, "consul")
    token = callers.consul_token("logged", 'key "a" { policy = "read" }')
    assert callers.server.get(f"/v1/kv/b?token={token.token}").status == 403
    assert callers.nobody.refusal("Authenticate", name="owner", password="misspelt-password") == access.WRONG_PASSWORD
    callers.root.put(b"/last-audited-key")
    eventually(lambda: b"/last-audited-key" in callers.audit.read_bytes())
    keys = callers.root.get(b"\0", range_end=b"\0").SerializeToString()
    metrics = consul_server.call(callers.server.endpoint, "GET", "/metrics").body
    logs = callers.audit.read_bytes() + callers.server.log_path.read_bytes() + metrics
    for secret in (token.token, callers.owner.token, "password-of-", "misspelt-password", "$2a$", "$2b$"):
        assert secret.encode() not in keys + logs, secret
    assert SECRET not in logs
