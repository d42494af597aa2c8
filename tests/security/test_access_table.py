"""Every method of etcd's API and every opcode of ZooKeeper's, called by five kinds of callers."""

import contextlib
import itertools
import re

import pytest

import harness
import zk_client as zk
from scenes import access

SOURCES = harness.REPOSITORY / "src/api"
# The user "revoked" had the rights of "right" when it logged in.
EVERYBODY = {"nobody", "wrong", "revoked", "right", "root"}
USERS = EVERYBODY - {"nobody"}
RIGHT = {"right", "root"}
ROOT = {"root"}
_numbers = itertools.count()


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    with access.secured(tmp_path_factory.mktemp("table")) as made:
        made.wrong, made.right = made.new("wrong", b"/other/"), made.new("right", b"/app/")
        made.revoked = made.new("revoked", b"/app/")
        made.revoked.put(b"/app/key", b"value")
        made.root.revoke("revoked")
        yield made


class Things:
    """A key, a lease, an election with a leader, a user and a role, which root makes for one call."""

    def __init__(self, root):
        self.name = f"thing{next(_numbers)}"
        self.key = f"/app/{self.name}".encode()
        self.lease, self.empty_lease = (root.call("LeaseGrant", TTL=600).ID for _ in range(2))
        root.put(self.key, b"value", lease=self.lease)
        self.leader = root.call("Campaign", name=self.key, lease=self.lease, value=b"value").leader
        root.add_user(self.name, b"x")


def unary(allowed, fields=lambda things: {}, fails=None):
    """`fails` is a part of the error for allowed callers, if a successful call would change the cluster."""
    return allowed, lambda caller, method, things: caller.call(method, **fields(things)), fails


def streamed(allowed, fields=lambda things: {}):
    def first_response(caller, method, things):
        responses = caller.stream(method, **fields(things))
        next(responses)
        responses.cancel()

    return allowed, first_response, None


def watch(caller, _, things):
    with caller.watch() as stream:
        stream.create(things.key)
        created = stream.receive()
    return ("canceled", created.cancel_reason) if created.canceled else None


def check_access(caller, _, things):
    caller.channel.unary_unary("/witan.Access/Check")(b"\x0a\x05right\x12\x01k", timeout=caller.timeout_s)


def call_trial(caller, method, _):
    caller.channel.unary_unary(method)(b"", timeout=caller.timeout_s)


ETCD = {
    "Range": unary(RIGHT, lambda t: {"key": t.key}),
    "RangeStream": streamed(RIGHT, lambda t: {"key": t.key}),
    "Put": unary(RIGHT, lambda t: {"key": t.key}),
    "DeleteRange": unary(RIGHT, lambda t: {"key": t.key}),
    "Txn": unary(RIGHT, lambda t: {"success": [{"request_put": {"key": t.key}}]}),
    "Compact": unary(ROOT, lambda t: {"revision": 1 << 40}, "future revision"),
    "Watch": (RIGHT, watch, None),
    "LeaseGrant": unary(USERS, lambda t: {"TTL": 600}),
    "LeaseRevoke": unary(RIGHT, lambda t: {"ID": t.lease}),
    "LeaseKeepAlive": (RIGHT, lambda caller, _, t: caller.keep_alive(t.lease), None),
    "LeaseTimeToLive": unary(RIGHT, lambda t: {"ID": t.lease, "keys": True}),
    "LeaseLeases": unary(RIGHT),
    "MemberAdd": unary(ROOT, lambda t: {"peerURLs": ["no url"]}, "URL"),
    "MemberRemove": unary(ROOT, lambda t: {"ID": 1}, "member not found"),
    "MemberUpdate": unary(ROOT, lambda t: {"ID": 1, "peerURLs": ["no url"]}, "member not found"),
    "MemberList": unary(USERS),
    "MemberPromote": unary(ROOT, lambda t: {"ID": 1}, "member not found"),
    "Alarm": unary(ROOT, lambda t: {"action": 2, "alarm": 1, "memberID": 1}),
    "Status": unary(USERS),
    "Defragment": unary(ROOT),
    "Hash": unary(ROOT),
    "HashKV": unary(ROOT),
    "Snapshot": streamed(ROOT),
    "MoveLeader": unary(ROOT, lambda t: {"targetID": 1}, "transferee"),
    "Downgrade": unary(ROOT, lambda t: {"version": "x"}, "owngrade"),
    "AuthStatus": unary(EVERYBODY),
    "Authenticate": unary(EVERYBODY, lambda t: {"name": t.name, "password": access.password_of(t.name)}),
    "AuthEnable": unary(ROOT),
    "AuthDisable": (ROOT, lambda caller, method, _: [caller.call(method), caller.call("AuthEnable")], None),
    "UserAdd": unary(ROOT, lambda t: {"name": t.name + "b", "password": "p"}),
    "UserGet": unary(RIGHT, lambda t: {"name": "right"}),
    "UserList": unary(ROOT),
    "UserDelete": unary(ROOT, lambda t: {"name": t.name}),
    "UserChangePassword": unary(ROOT, lambda t: {"name": t.name, "password": "p"}),
    "UserGrantRole": unary(ROOT, lambda t: {"user": t.name, "role": "root"}),
    "UserRevokeRole": unary(ROOT, lambda t: {"name": t.name, "role": t.name}),
    "RoleAdd": unary(ROOT, lambda t: {"name": t.name + "b"}),
    "RoleGet": unary(RIGHT, lambda t: {"role": "right"}),
    "RoleList": unary(ROOT),
    "RoleDelete": unary(ROOT, lambda t: {"role": t.name}),
    "RoleGrantPermission": unary(ROOT, lambda t: {"name": t.name, "perm": {"key": b"k"}}),
    "RoleRevokePermission": unary(ROOT, lambda t: {"role": t.name, "key": b"x", "range_end": b"y"}),
    "/witan.Access/Check": (RIGHT, check_access, None),
    "/witan.Access/Explain": (EVERYBODY, call_trial, None),
    "/witan.Access/Issue": (ROOT, call_trial, None),
    "/witan.Access/StartTrial": (ROOT, call_trial, "access control is on"),
    "/witan.Access/StopTrial": (ROOT, call_trial, None),
    "/witan.Access/TrialReport": (ROOT, call_trial, None),
    "/witan.Quotas/Set": (ROOT, call_trial, "needs a prefix"),
    "/witan.Quotas/List": (USERS, call_trial, None),
    "/witan.History/Locate": (USERS, call_trial, None),
    "/witan.History/Changes": (USERS, call_trial, "is compacted"),
    "/witan.History/Undo": (USERS, call_trial, "is compacted"),
    "/witan.Archive/Read": (ROOT, call_trial, None),
    "/witan.Archive/Note": (ROOT, call_trial, None),
    "/witan.Mirrors/FindAcl": (USERS, call_trial, None),
    "/witan.Mirrors/LongestTtl": (USERS, call_trial, None),
    "/witan.Mirrors/Promote": (USERS, call_trial, "not the checkpoint"),
    "Lock": unary(RIGHT, lambda t: {"name": t.key + b"-lock", "lease": t.empty_lease}),
    "Unlock": unary(RIGHT, lambda t: {"key": t.leader.key}),
    "Campaign": unary(RIGHT, lambda t: {"name": t.key + b"-election", "lease": t.empty_lease}),
    "Proclaim": unary(RIGHT, lambda t: {"leader": t.leader, "value": b"new"}),
    "Leader": unary(RIGHT, lambda t: {"name": t.key}),
    "Observe": streamed(RIGHT, lambda t: {"name": t.key}),
    "Resign": unary(RIGHT, lambda t: {"leader": t.leader}),
    "HealthCheck": unary(EVERYBODY),
    "HealthWatch": streamed(EVERYBODY),
}


def state_of(root, things):
    return root.call("AuthStatus").authRevision, list(root.prefix(things.key).kvs)


def test_every_method_has_a_row():
    served = re.findall(r'\("(/[\w.]+/\w+)"', (SOURCES / "etcd" / "methods.cc").read_text())
    assert sorted(served) == sorted(name if "/" in name else access.METHODS[name].path for name in ETCD)


@pytest.mark.parametrize("method", ETCD)
def test_method_serves_only_callers_with_the_right(callers, method):
    allowed, action, fails = ETCD[method]
    things = Things(callers.root)

    def result_for(name):
        returned = []
        got = access.outcome(lambda: returned.append(action(getattr(callers, name), method, things)))
        return returned[0] if returned and isinstance(returned[0], tuple) else got

    before = state_of(callers.root, things)
    for name in sorted(EVERYBODY - allowed):
        assert result_for(name)[1].endswith((access.NO_USER if name == "nobody" else access.DENIED)[1]), name
    assert state_of(callers.root, things) == before
    for number, name in enumerate(sorted(allowed)):
        things = Things(callers.root) if number else things
        got = result_for(name)
        assert fails in got[1] if fails else got == "OK", (name, got)


def test_users_may_list_alarms(callers):
    assert not callers.wrong.call("Alarm").alarms
    assert callers.nobody.refusal("Alarm") == access.NO_USER


# Each row has the allowed callers, the request for an existing znode without children, and the allowed callers' error.
ZOOKEEPER = {
    "Create": (RIGHT, lambda path: zk.create(path + "/new"), zk.OK),
    "Create2": (RIGHT, lambda path: zk.create2(path + "/new"), zk.OK),
    "CreateContainer": (RIGHT, lambda path: zk.create_container(path + "/new"), zk.OK),
    "CreateTtl": (RIGHT, lambda path: zk.create_ttl(path + "/new", 600_000), zk.OK),
    "Delete": (RIGHT, zk.delete, zk.OK),
    "Exists": (RIGHT, zk.exists, zk.OK),
    "GetData": (RIGHT, zk.get_data, zk.OK),
    "SetData": (RIGHT, zk.set_data, zk.OK),
    "GetAcl": (RIGHT, zk.get_acl, zk.OK),
    "SetAcl": (RIGHT, zk.set_acl, zk.OK),
    "GetChildren": (RIGHT, zk.get_children, zk.OK),
    "GetChildren2": (RIGHT, zk.get_children2, zk.OK),
    "GetAllChildrenNumber": (RIGHT, zk.get_all_children_number, zk.OK),
    "Check": (RIGHT, lambda path: zk.multi([zk.check(path, 0)]), zk.OK),
    "Multi": (RIGHT, lambda path: zk.multi([zk.set_data(path), zk.delete(path)]), zk.OK),
    "MultiRead": (RIGHT, lambda path: zk.multi_read([zk.get_data(path)]), zk.OK),
    "Sync": (EVERYBODY, zk.sync, zk.OK),
    "Ping": (EVERYBODY, lambda path: zk.ping(), zk.OK),
    "WhoAmI": (EVERYBODY, lambda path: zk.who_am_i(), zk.OK),
    "GetEphemerals": (EVERYBODY, zk.get_ephemerals, zk.OK),
    "CheckWatches": (EVERYBODY, lambda path: zk.check_watches(path, 3), zk.NO_WATCHER),
    "RemoveWatches": (EVERYBODY, lambda path: zk.remove_watches(path, 3), zk.NO_WATCHER),
}
WATCHES = {
    "AddWatch": lambda path, zxid: zk.add_watch(path, 1),
    "SetWatches": lambda path, zxid: zk.set_watches(zxid, data=[path]),
    "SetWatches2": lambda path, zxid: zk.set_watches2(zxid, recursive=[path]),
}
# The tests below the tables send these opcodes. "Error" occurs only in replies.
OTHER_OPCODES = ["Auth", "CloseSession", "DeleteContainer", "Error", "Reconfig", "Sasl"]


@pytest.fixture
def connections(callers):
    with contextlib.ExitStack() as stack:
        callers.root.call("UserGrantRole", user="revoked", role="revoked")
        made = {name: stack.enter_context(getattr(callers, name).zookeeper()) for name in sorted(EVERYBODY)}
        made["revoked"].value(zk.get_data("/app/key"))
        callers.root.revoke("revoked")
        yield made


def new_znode(connections, create=zk.create):
    path = f"/app/znode{next(_numbers)}"
    connections["root"].value(create(path, b"value"))
    return path


def error_of(connection, request):
    reply = connection.call(request)
    return reply.value[0].err if reply.err == zk.OK and request.op in (zk.MULTI, zk.MULTI_READ) else reply.err


def test_every_opcode_has_a_row():
    codes = (SOURCES / "zookeeper" / "codes.h").read_text().split("enum class OpCode")[1].split("};")[0]
    assert sorted(re.findall(r"(\w+) = -?\d+", codes)) == sorted([*ZOOKEEPER, *WATCHES, *OTHER_OPCODES])


@pytest.mark.parametrize("opcode", ZOOKEEPER)
def test_opcode_serves_only_callers_with_the_right(callers, connections, opcode):
    allowed, request, error = ZOOKEEPER[opcode]
    for name, connection in connections.items():
        path = new_znode(connections)
        before = callers.root.prefix(path.encode()).kvs
        assert error_of(connection, request(path)) == (error if name in allowed else zk.NO_AUTH), name
        assert name in allowed or callers.root.prefix(path.encode()).kvs == before


@pytest.mark.parametrize("opcode", WATCHES)
@pytest.mark.parametrize("missed", [False, True])
def test_watch_notifies_only_callers_with_the_right(callers, connections, opcode, missed):
    path = new_znode(connections)
    zxid = connections["root"].value(zk.exists(path)).mzxid
    if missed:
        callers.root.put(path.encode(), b"missed")
    for connection in connections.values():
        connection.call(WATCHES[opcode](path, zxid))
    callers.root.put(path.encode(), b"new")
    for name, connection in connections.items():
        connection.value(zk.sync())
        assert any(event.path == path for event in connection.events) == (name in RIGHT), name


def test_containers_and_members_are_not_changed_without_the_right(callers, connections):
    path = new_znode(connections, zk.create_container)
    for name in EVERYBODY - RIGHT:
        for request in (zk.delete_container(path), zk.reconfig(leaving="1")):
            with getattr(callers, name).zookeeper() as connection, contextlib.suppress(zk.Closed):
                assert connection.error(request) != zk.OK
    assert callers.root.value(path.encode()) == b"value"


def test_wrong_password_and_failed_sasl_give_no_right(callers):
    for request in (zk.auth("digest", b"right:guess"), zk.sasl(b'username="right"')):
        with callers.nobody.zookeeper() as connection, contextlib.suppress(zk.Closed):
            connection.call(request)
            assert connection.error(zk.get_data("/app/key")) == zk.NO_AUTH


def test_session_without_rights_can_close_and_its_ephemerals_end(callers):
    with callers.new("leaving", b"/app/").zookeeper() as connection:
        connection.value(zk.create("/app/leaving", flags=zk.EPHEMERAL))
        callers.root.revoke("leaving")
        assert connection.error(zk.close_session()) == zk.OK
    assert callers.root.value(b"/app/leaving") is None
