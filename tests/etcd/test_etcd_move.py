"""`witan import etcd` and `witan export etcd`, with Debian's etcd on the other side."""

import contextlib
import json
import os
import random
import struct
import time

import grpc
import pytest

import client
import consul_server
import differential
import harness
import zk_client as zk
from clients.commands import run_witan, witan
from clients.etcd_command import WitanAsEtcd, import_into, restore_into_etcd
from scenes import access
from waiting import eventually

ROOT = "--user=root:" + access.password_of("root")
ALL = {"key": b"\0", "range_end": b"\0"}
FAST = harness.Options(heartbeat_ms=20, election_ms=500, extra=("--bcrypt-cost=4",))
SOAK_SEEDS = [pytest.param(seed, marks=[pytest.mark.long, pytest.mark.soak]) for seed in range(8, 12)]


@pytest.fixture
def new_cluster(tmp_path):
    """Returns clusters that have not started."""
    with contextlib.ExitStack() as stack:
        def make(name, server_class, size=1):
            cluster = harness.Cluster("etcd", size, tmp_path / name, FAST, server_class)
            stack.callback(cluster.dispose)
            return cluster

        yield make


def change_at_random(etcd, rng, steps):
    for _ in range(steps):
        key, lease = rng.choice(differential.KEYS), rng.choice([0, 0, 7, -7])
        with contextlib.suppress(grpc.RpcError):
            rng.choice([
                *[lambda k=key, id_=lease: etcd.put(k, rng.choice([*differential.VALUES, b"x" * 9000]), lease=id_)] * 5,
                lambda k=key: etcd.delete(k, range_end=rng.choice(differential.ENDS)),
                lambda id_=lease: etcd.call("LeaseGrant", ID=id_ or 8, TTL=3600),
                lambda id_=lease: etcd.call("LeaseRevoke", ID=id_),
                lambda k=key: etcd.call("Txn", success=[{"request_put": {"key": k + b"%d" % i}} for i in range(40)]),
            ])()


def contents(etcd, first):
    """All that a client sees: the keys at each revision from `first` on, the events after it, leases, users, roles."""
    last = etcd.get(b"a").header.revision
    keys = [list(etcd.call("Range", revision=at, **ALL).kvs) for at in range(first, last + 1)]
    assert first == 1 or "compacted" in etcd.refusal("Range", revision=first - 1, **ALL)[1]
    events = []
    with etcd.watch() as watch:
        watch.create(b"\0", range_end=b"\0", start_revision=first + 1, prev_kv=True)
        while not events or events[-1].kv.mod_revision < last:
            events += watch.receive().events
    leases = [etcd.call("LeaseTimeToLive", ID=lease.ID, keys=True) for lease in etcd.call("LeaseLeases").leases]
    users = {name: list(etcd.call("UserGet", name=name).roles) for name in etcd.call("UserList").users}
    roles = {name: list(etcd.call("RoleGet", role=name).perm) for name in etcd.call("RoleList").roles if name != "root"}
    return last, keys, events, sorted((one.ID, one.grantedTTL, sorted(one.keys)) for one in leases), users, roles


def save_random_data(old, rng, compacts, snapshot):
    """Returns the first revision of the history, and the contents."""
    first = 1
    with access.Callers(old) as callers:
        callers.root.add_user("app", b"a", b"c", kind=access.READ)
        callers.root.call("UserAdd", name="machine", options={"no_password": True})
        change_at_random(callers.root, rng, 60)
        if compacts:
            first = callers.root.get(b"a").header.revision - 3
            callers.root.call("Compact", revision=first, physical=True)
        change_at_random(callers.root, rng, 30)
        before = contents(callers.root, first)
    witan("backup", snapshot, "--endpoints", old.endpoint, ROOT)
    return first, before


def test_data_and_users_move_to_three_founders_and_back(new_cluster, make_recommended, tmp_path, stack):
    rng, old = random.Random(1), new_cluster("old", harness.EtcdServer).start()[0]
    first, (_, keys, events, leases, *rights) = save_random_data(old, rng, True, tmp_path / "etcd.db")
    cluster = make_recommended(3, f"--election-ms 500 --restore-from {tmp_path}/etcd.db --end-sessions=false")
    operator = cluster.operator
    assert "nothing was written" in operator.witan("import", "etcd", tmp_path / "etcd.db", "--dry-run")
    # The members register their nodes in later revisions.
    root = stack.enter_context(access.Caller(old))
    root.channel = operator.etcd().channel
    _, new_keys, new_events, new_leases, *new_rights = contents(root, first)
    assert (new_keys[:len(keys)], new_events[:len(events)], new_rights) == (keys, events, rights)
    assert leases and all(lease in new_leases for lease in leases)
    app = "--user=app:" + access.password_of("app")
    operator.witan("put", "a", "1")
    assert operator.witan("get", "a", app) == "1" and "denied" in operator.witan("put", "a", "2", app, code=1)
    operator.witan("grant", "machine", "--renew", "--write", "b", "--certificate", "cluster.secret")
    machine = cluster.application("machine", "machine")
    machine.witan("put", "b", "in Witan", "--cert=machine.pem", "--key=machine.pem")
    operator.witan("export", "etcd", tmp_path / "back.db")

    new = new_cluster("new", harness.EtcdServer)[0]
    restore_into_etcd(new, tmp_path / "back.db")
    with access.Caller(new.start().wait_ready(), "root").log_in() as back:
        assert contents(back, first)[1][:len(new_keys)] == new_keys
    assert witan("get", "b", "--user=machine:" + machine.field("password"), endpoints=new.endpoint) == "in Witan"


@pytest.mark.long
def test_open_snapshot_is_secured_and_its_export_returns_with_a_hold(saved, make_recommended):
    cluster = make_recommended(1, "--election-ms 500", start=False)
    operator, (member,) = cluster.operator, cluster.members
    (member.folder / "cut.db").write_bytes(saved.read_bytes()[:-1])
    member.serve("--restore-from cut.db")
    assert member.process.wait(60) == 1 and "cut.db is damaged" in member.log()
    cluster.start(f"--restore-from {saved} --hold-writes 1ms")
    shop = cluster.grant("shop", "--write", "k")
    assert shop.witan("get", "k") == "new" and "each client needs credentials" in member.log()
    assert "user name is empty" in shop.https(2379, "POST", "/v3/kv/range", {"key": "aw=="}).text
    root = operator.etcd()
    root.put(b"lock", lease=root.call("LeaseGrant", TTL=600).ID)
    operator.witan("quota", "set", "k", "--keys", 5)
    report = operator.witan("export", "etcd", "back.db")
    assert "users without a password" in report and "`witan quota` are left out: 1" in report
    lost = root.put(b"k", b"lost").header.revision
    clock_us = time.time_ns() // 1000  # above every revision of the old cluster

    member.wipe()
    cluster.start("--restore-from ../ops/back.db --hold-writes 100ms")
    assert shop.witan("get", "k") == "new"
    assert json.loads(shop.witan("put", "k", "again", "--json", "--timeout=30s"))["revision"] > clock_us > lost
    operator.witan("get", "lock", code=4)
    operator.witan("grant", "shop", "--renew", "--write", "/consul/")
    operator.witan("consul", "kv", "put", "-context=shop.context", "a", "1")


@pytest.mark.parametrize("seed", [0, *harness.in_long_run(1), *harness.in_variants_run(*range(2, 8)), *SOAK_SEEDS])
def test_data_moves_to_three_members_and_back(new_cluster, tmp_path, seed):
    rng, old = random.Random(seed), new_cluster("old", harness.EtcdServer).start()[0]
    first, before = save_random_data(old, rng, seed % 2, tmp_path / "etcd.db")
    members = new_cluster("witan", WitanAsEtcd, 3)
    reports = [import_into(server, tmp_path / "etcd.db") for server in members.servers]
    assert {(one["revision"], one["history_from"], one["users"]) for one in reports} == {(before[0], first, 3)}
    members.start()
    with access.Caller(members[0], "root").log_in() as root:
        for server in members.servers:
            with access.Caller(server, token=root.token) as same, access.Caller(server, "app") as app:
                assert contents(same, first) == before
                assert app.refusal("Range", key=b"a") == access.NO_USER
                assert app.log_in().get(b"a").header.revision and app.refusal("Put", key=b"a") == access.DENIED
        change_at_random(root, rng, 30)
        root.add_user("later", b"b")
        members[2].kill()
        members[2].start().wait_ready()
        eventually(lambda: access.outcome(lambda: root.put(b"last")) == "OK")
        after = contents(root, first)
        assert not root.call("Alarm").alarms
    (note,) = json.loads(witan("export", "etcd", tmp_path / "back.db", ROOT, "--json",
                               endpoints=members.endpoints))["notes"]
    assert note.startswith("users without a password")

    new = new_cluster("new", harness.EtcdServer)[0]
    restore_into_etcd(new, tmp_path / "back.db")
    with (
        access.Caller(new.start().wait_ready(), "root").log_in() as root,
        access.Caller(new, "later").log_in() as later,
    ):
        assert contents(root, first) == after
        assert later.put(b"b").header.revision == after[0] + 1 and later.refusal("Range", key=b"a") == access.DENIED
        root.call("Compact", revision=after[0], physical=True)
        root.call("Defragment")
        assert root.value(b"last") == b""


@pytest.fixture(scope="module")
def saved(reference, tmp_path_factory):
    """A snapshot of etcdctl whose key "k" had the value "old" at revision 2."""
    path = tmp_path_factory.mktemp("saved") / "etcd.db"
    with client.Client(reference[0].endpoint) as etcd:
        etcd.put(b"k", b"old")
        etcd.put(b"k", b"new")
        for part in range(10):
            etcd.call(
                "Txn", success=[{"request_put": {"key": b"%d/%d" % (part, i), "value": b"v" * 999}} for i in range(99)]
            )
    assert harness.etcdctl(reference[0].endpoint, "snapshot", "save", str(path)).code == 0
    return path


def test_import_with_defaults_starts_under_any_name_and_keeps_its_history(saved, make_cluster):
    server = make_cluster(1, "witan", start=False, extra=("--auto-compaction=1h",), token="witan-cluster")[0]
    server.name, server.initial_cluster = "other", f"other={server.peer_port.address}"
    done = access.run(harness.require_witan(), "import", "etcd", saved, "--data-dir", server.data_dir,
                      "--end-sessions=false")
    assert "991 keys" in done.stdout and "reading the keys" in done.stderr and "comparing: " in done.stderr
    assert "already belongs to a member" in witan("import", "etcd", saved, "--data-dir", server.data_dir, code=1)
    with client.Client(server.start().wait_ready().endpoint) as etcd:
        etcd.put(b"leased", lease=etcd.call("LeaseGrant", TTL=2).ID)
        eventually(lambda: etcd.value(b"leased") is None)  # the leader has looked at the history meanwhile
        assert etcd.value(b"k", revision=2) == b"old"
        assert etcd.call("MemberList").members[0].name == "other"


def root_page_offset(database):
    """The root is always in use. Any other page may be free, depending on when etcd has committed its batches."""
    (page_size,) = struct.unpack_from("<I", database, 24)
    _, root = max(struct.unpack_from("<Q24xQ", database, meta + 32)[::-1] for meta in (0, page_size))  # the newer one
    return root * page_size


def test_damaged_snapshots_are_refused_with_an_offset_and_nothing_is_written(saved, tmp_path):
    whole, middle = saved.read_bytes(), saved.stat().st_size // 8192 * 4096

    def refusal(data, *flags):
        (tmp_path / "copy").write_bytes(data)
        text = witan("import", "etcd", tmp_path / "copy", "--data-dir", tmp_path / "data", *flags, code=1)
        assert not (tmp_path / "data").exists()
        return text

    def flipped(offset):
        return whole[:offset] + bytes([whole[offset] ^ 1]) + whole[offset + 1 :]

    for length in (0, 30, middle, middle + 32, len(whole) - 32, len(whole) - 1):
        assert f" at byte {length}: " in refusal(whole[:length])
    assert f"at byte {len(whole) - 32}: the checksum" in refusal(flipped(middle))
    root = root_page_offset(whole)
    assert f"at byte {root}: the header" in refusal(flipped(root)[:-32], "--skip-hash-check")
    assert "no snapshot of etcd" in refusal(b"something else" * 1000)
    assert "is a directory" in witan("import", "etcd", tmp_path, "--dry-run", code=1)


@pytest.mark.parametrize("flags, text", [((), "--name"), (("--name=n9",), "does not name this member")])
def test_wrong_name_is_refused_before_the_file_is_read(tmp_path, flags, text):
    words = ("import", "etcd", tmp_path / "none", "--data-dir", tmp_path / "data", *flags)
    done = access.run(harness.require_witan(), *words, "--initial-cluster=n1=127.0.0.1:1,n2=127.0.0.1:2")
    assert done.returncode != 0 and text in done.stderr


def test_database_of_a_stopped_etcd_is_imported_with_a_bump(make_cluster):
    old, new = make_cluster(1, "etcd")[0], make_cluster(1, "witan", start=False)[0]
    witan("put", "k", "v", "--endpoints", old.endpoint)
    old.stop()
    import_into(new, old.data_dir / "member/snap/db", "--skip-hash-check", "--bump-revision=1000",
                "--initial-cluster-token", new.options.token)
    with client.Client(new.start().wait_ready().endpoint) as etcd:
        assert (etcd.value(b"k"), etcd.get(b"k").header.revision) == (b"v", 1002)


def test_import_names_the_roles_that_reach_consuls_entries(new_cluster, tmp_path):
    old = new_cluster("old", harness.EtcdServer).start()[0]
    for role, prefix in (("auditor", ""), ("app", "/app/")):
        witan("auth", "role", "grant", role, "read", prefix, "--prefix", endpoints=old.endpoint)
    witan("backup", tmp_path / "etcd.db", endpoints=old.endpoint)
    (note,) = json.loads(witan("import", "etcd", tmp_path / "etcd.db", "--dry-run", "--json"))["notes"]
    assert "the role auditor can also read Consul's entries" in note


def test_users_without_passwords_get_tokens_after_the_import(new_cluster, tmp_path):
    old, new = new_cluster("old", harness.EtcdServer).start()[0], new_cluster("new", WitanAsEtcd)[0]
    with access.Caller(old) as caller:
        caller.call("UserAdd", name="root", options={"no_password": True})
        caller.call("UserGrantRole", user="root", role="root")
        caller.call("AuthEnable")
    old.stop()
    assert (
        "no user has a password" in import_into(new, old.data_dir / "member/snap/db", "--skip-hash-check")["notes"][0]
    )
    (tmp_path / "password").write_text(access.password_of("root"))
    new.options = harness.Options(env={"WITAN_RESET_ROOT_PASSWORD_FILE": str(tmp_path / "password")})
    with access.Caller(new.start().wait_ready(), "root") as root:
        eventually(lambda: access.outcome(root.log_in) == "OK")
        root.put(b"k")


def test_export_names_what_etcd_cannot_hold_and_keeps_the_revision(new_cluster, tmp_path):
    with access.secured(tmp_path / "witan") as callers, callers.root.zookeeper() as session:
        callers.consul_token("web", 'key "a" { policy = "read" }')
        session.value(zk.create("/ephemeral", b"1", flags=zk.EPHEMERAL))
        session.value(zk.create("/closed", b"2"))
        session.value(zk.set_acl("/closed", [zk.Acl(zk.ALL, "auth", "")]))  # a revision without a change of a key
        revision = callers.root.get(b"/closed").header.revision
        witan("backup", tmp_path / "witan.db", "--endpoints", callers.server.endpoint, ROOT)
        assert "user name is empty" in witan(
            "export", "etcd", tmp_path / "x", "--endpoints", callers.server.endpoint, code=1
        )
    exported = run_witan("export", "etcd", tmp_path / "etcd.db", "--backup", tmp_path / "witan.db", "--json", code=3)
    report = json.loads(exported.stdout)
    assert [note.split(" are ")[0].split(" become ")[0] for note in report["notes"]] == [
        "ACLs of znodes", "sessions of ZooKeeper", "tokens of Consul", "policies of Consul"]
    assert sorted(os.listdir(tmp_path)) == ["etcd.db", "witan", "witan.db"]
    assert harness.etcdctl("127.0.0.1:1", "snapshot", "status", str(tmp_path / "etcd.db")).code == 0
    new = new_cluster("new", harness.EtcdServer)[0]
    restore_into_etcd(new, tmp_path / "etcd.db")
    with access.Caller(new.start().wait_ready(), "root").log_in() as root:
        assert root.get(b"/closed").header.revision == report["revision"] >= revision
        assert root.get(b"/ephemeral").kvs[0].lease == session.session
    assert consul_server.call(new.endpoint, "GET", "/health").status == 200
