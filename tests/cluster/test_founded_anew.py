"""Clients that outlive their cluster, and find an empty one at its address (core L1a)."""

import shutil

import pytest
from kazoo.client import KazooState

import consul_server
import zk_client as zk
from pages.page_commands import Page
from waiting import eventually


def new_lease(user):
    return user.etcdctl("lease", "grant", "600").split()[1]


def test_client_of_the_former_cluster_revokes_no_new_lease(make_recommended):
    """The application gets new credentials, and still knows the id of its lease."""
    cluster = make_recommended(1, "--heartbeat-ms 20 --election-ms 300")
    former = new_lease(cluster.grant("shop", "--write", "/shop/"))
    cluster.members[0].wipe()
    cluster.operator.run("rm shop.*")
    cluster.start()
    shop = cluster.grant("shop", "--write", "/shop/", host="later")
    shop.etcdctl("put", "/shop/lock", "held", "--lease", new_lease(shop))
    refusal = shop.execute("etcdctl", "lease", "revoke", former, env=shop.exports(), code=1)
    assert "lease not found" in refusal.stderr
    assert shop.etcdctl("get", "/shop/lock", "--print-value-only") == "held\n"


def test_client_of_the_former_cluster_takes_over_no_new_session(tmp_path):
    """Without a cluster file, both clusters have the same id, from which the upper half of a session's id derives."""
    with consul_server.cluster(1, tmp_path) as cluster:
        member = cluster[0]
        with zk.connect(member.zookeeper_listen, timeout_ms=40_000) as former:
            member.kill()
        shutil.rmtree(member.data_dir)
        member.start().wait_ready()
        with zk.connect(member.zookeeper_listen, timeout_ms=40_000) as new:
            new.value(zk.create("/lock", b"", flags=zk.EPHEMERAL))
            with zk.connect(member.zookeeper_listen, session=former.session, password=former.password) as again:
                assert again.session == 0
            assert new.value(zk.exists("/lock")).ephemeral_owner == new.session


def fencing_token(user):
    return int(user.retry("witan lock /shop/lock -- printenv ETCD_LOCK_REV"))


@pytest.mark.long
def test_late_bootstrap_raises_tokens_and_ends_old_sessions(make_recommended):
    """Follows "If there is no backup" in operations.md."""
    cluster = make_recommended(1, "--heartbeat-ms 20 --election-ms 300")
    (member,) = cluster.members
    former = cluster.grant("shop", "--write", "/shop/", "--certificate", "cluster.secret")
    former.run("for i in $(seq 30); do witan put /shop/stock $i; done")
    former_token, states = fencing_token(former), []
    session = former.kazoo(timeout=40, connection_retry={"max_tries": -1, "max_delay": 1})
    session.get("/shop/stock")
    session.add_listener(states.append)

    member.wipe()
    cluster.operator.run("sed -i '/^created/d' cluster.secret")
    flags = Page("operate/operations.md").command("--may-found true").split("cluster.secret")[1]
    cluster.start(flags + " --hold-writes 100ms")
    eventually(lambda: KazooState.LOST in states, 60, "the former session has not expired")
    cluster.operator.run("rm shop.*")
    assert fencing_token(cluster.grant("shop", "--write", "/shop/", host="later")) > former_token
