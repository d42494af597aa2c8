"""Two nodes of Patroni in its etcd3 mode, which uses the JSON gateway with a password."""

import contextlib
import time

import pytest

import consul_server
import harness
from clients.etcd_command import WitanAsEtcd
from foreign.patroni_node import RETRY_S, Patroni, new_directory
from scenes import access
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.etcd]


def has_role(node, role):
    assert node.running(), node.log_tail()
    with contextlib.suppress(OSError):
        return consul_server.call(node.peer_port.address, "GET", f"/{role}").status == 200
    return False


@pytest.mark.parametrize("has_user", [False, True])
def test_primary_outlives_each_member_and_the_replica_takes_over(has_user):
    with contextlib.ExitStack() as stack:
        directory = new_directory(stack)
        cluster = stack.enter_context(harness.Cluster("etcd", 3, directory, server_class=WitanAsEtcd))
        store = {"etcd3": {"hosts": cluster.endpoints}}
        if has_user:
            with access.Callers(cluster[0]) as callers:
                callers.root.add_user("patroni", b"/service/")
            # Without use_proxies, Patroni 3.0 asks for the members before it logs in, which etcd 3.7 refuses, too.
            store["etcd3"] |= {"username": "patroni", "password": access.password_of("patroni"), "use_proxies": True}
        primary, replica = (Patroni(name, directory, store) for name in ("pg1", "pg2"))
        for node, role in ((primary, "primary"), (replica, "replica")):
            stack.callback(node.dispose)
            node.start()
            eventually(lambda node=node, role=role: has_role(node, role), 120)
        primary.sql("create table entries (number serial)")
        first, inserts = primary.timeline_and_start(), 0
        for member in cluster.servers:
            member.kill()
            end = time.monotonic() + 1.5 * RETRY_S
            while time.monotonic() < end:
                primary.sql("insert into entries default values")
                inserts += 1
                time.sleep(0.2)
            member.start().wait_ready()
        assert primary.timeline_and_start() == first
        eventually(lambda: replica.rows() == inserts)

        primary.kill()
        eventually(lambda: has_role(replica, "primary"), 120)
        eventually(lambda: not replica.sql("select pg_is_in_recovery()")[0])
        replica.sql("insert into entries default values")
        assert (replica.rows(), replica.timeline_and_start()[0]) == (inserts + 1, first[0] + 1)
