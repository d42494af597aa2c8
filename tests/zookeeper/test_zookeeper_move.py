"""The data of Debian's ZooKeeper moves to the recommended cluster, back, and in again."""

import json
import shutil

import pytest
from kazoo.exceptions import NoAuthError
from test_zookeeper_import import SMALL, answers, assert_serves, connect, fill

import zk_client as zk
from clusters.recommended import ZOOKEEPER_PORT


def connect_as_root(operator, member, **session):
    with operator.inside():
        connection = zk.Connection(f"{member.address}:{ZOOKEEPER_PORT}")
    connection.socket = operator.tls().wrap_socket(connection.socket, server_hostname=member.address)
    connection.connect(**session)
    return connection


def assert_has(connection, found):
    """The members add their nodes below /witan, which changes the Stat of the root."""
    def own(tree):
        return {path: tree[path] for path in tree.keys() - {"/", "/zookeeper/config"} if not path.startswith("/witan")}

    connection.value(zk.sync("/"))
    assert own(answers(connection)) == own(found)


@pytest.mark.long
def test_founders_serve_the_tree_the_acls_and_the_sessions_of_zookeeper(make_zookeeper, make_recommended):
    (old,) = make_zookeeper(kind="zookeeper", extra=SMALL)
    with connect(old) as session:
        session.value(zk.create("/shop"))
        session.value(zk.create("/shop/own", b"1", acls=[zk.Acl(zk.ALL, "digest", zk.digest_id("shop:earlier"))]))
    found, life = fill(old, seed=21)
    cluster = make_recommended(3, "--election-ms 500", start=False)
    operator, first = cluster.operator, cluster.members[0]
    # Only the first founder has a dataLogDir, so the founders agree on a tree, and not on files.
    for folder, other in (("data", "log.*"), ("logs", "snapshot.*")):
        shutil.copytree(old.data_dir, first.folder / folder, ignore=shutil.ignore_patterns(other))
    first.serve("--restore-from data")
    first.logs("has no transaction log")
    assert first.process.wait(30) == 1
    for member in cluster.members:
        member.serve("--end-sessions=false --restore-from " +
                     ("data --restore-log-dir logs" if member is first else str(old.data_dir)))
    cluster.settles()
    sessions = [connect_as_root(operator, cluster.members[-1], session=one.session, password=one.password)
                for one in life.clients]
    assert {one.session for one in sessions} == life.sessions
    assert_has(sessions[0], found)
    assert "the tree matches ZooKeeper's digests" in first.log() and "digest:shop, digest:user:" in first.log()
    assert "the ACL of /" not in first.log()
    for one in sessions:
        one.close()

    shop, other = (cluster.grant(name, "--write", "/shop/") for name in ("shop", "other"))
    first.restart()
    cluster.settles()
    assert shop.kazoo().set("/shop/own", b"2").mzxid > found["/"][1].mzxid
    with pytest.raises(NoAuthError):
        other.kazoo().get("/shop/own")
    operator.witan("auth", "user", "passwd", "shop", stdin="earlier")
    assert shop.kazoo(auth_data=[("digest", "shop:earlier")]).get("/shop/own")[0] == b"2"


def test_founders_warn_of_an_acl_of_the_root(make_zookeeper, make_recommended):
    (old,) = make_zookeeper(kind="zookeeper", extra=SMALL)
    with connect(old) as session:
        session.value(zk.set_acl("/", [zk.Acl(zk.READ, "world", "anyone")]))
    cluster = make_recommended(1, "--election-ms 500", start=False)
    cluster.start(f"--restore-from {old.data_dir} --hold-writes 1ms")
    assert "the ACL of / also keeps" in cluster.members[0].log()
    app = cluster.grant("app", "--write", "/queue/")
    app.witan("put", "/queue/job", "1", code=1)
    cluster.operator.kazoo().create("/queue")
    app.witan("put", "/queue/job", "1")


def test_export_returns_after_zookeeper_has_changed_it(make_zookeeper, make_recommended):
    cluster = make_recommended(1, "--election-ms 500")
    operator, (member,) = cluster.operator, cluster.members
    for parent in ("kept", "written", "emptied"):
        operator.witan("put", f"/shop/{parent}/key", "1")
    with operator.zookeeper() as root:
        root.value(zk.set_acl("/shop/kept", [zk.Acl(zk.ALL, "digest", zk.digest_id("shop:earlier"))]))
        root.value(zk.set_acl("/shop/kept/key", [zk.Acl(zk.ALL, "x509", "CN=billing")]))
        before = answers(root)
    (original,) = make_zookeeper(kind="zookeeper", start=False)
    exported = operator.execute("witan", "export", "zookeeper", original.data_dir, "--json", code=3)
    notes = json.loads(exported.stdout)["notes"]
    assert [note.split()[-1] for note in notes if "login" in note] == ["digest:shop", "x509:CN=billing"]
    member.wipe()

    with connect(original.start().wait_ready()) as session:
        assert_serves(session, before)
        session.value(zk.set_data("/shop/written", b"2"))
        session.value(zk.delete("/shop/emptied/key"))
        changed = answers(session)
    original.kill()
    assert "digests" in operator.witan("import", "zookeeper", original.data_dir, "--dry-run")
    cluster.start(f"--restore-from {original.data_dir} --end-sessions=false")
    with operator.zookeeper() as root:
        now = answers(root)
    for path in ("/shop", "/shop/kept", "/shop/kept/key", "/shop/written/key"):
        assert now[path] == changed[path]
    assert operator.witan("get", "/shop", "--prefix", "--keys").split() == [
        "/shop/emptied", "/shop/kept/key", "/shop/written", "/shop/written/key"]
    assert operator.witan("get", "/shop/written") == "2"
