"""Members that restart at other peer addresses without `member update`, as pods do (core M1e)."""

import contextlib

import pytest

import harness
from clients.cluster_clients import Members, retried


@pytest.fixture
def members(make_cluster):
    with contextlib.closing(Members(make_cluster(3))) as connected:
        yield connected


def start_elsewhere(server):
    old, server.peer_port = server.peer_port, harness.Port()
    old.release()
    server.start()
    server.wait_ready()


def assert_all_serve(members):
    for client in members.clients.values():
        retried(lambda c=client: c.put(b"k", b"v") or True, 30, "no write")


def test_members_that_move_one_after_the_other_find_each_other(members):
    for server in members.cluster.servers * 2:
        server.stop()
        start_elsewhere(server)
    assert_all_serve(members)


def test_moved_member_finds_a_leader_that_moved_while_it_was_down(members):
    first, second = members.followers()
    first_id = members.status(first).header.member_id
    running = [server for server in members.cluster.servers if server is not second]
    second.stop()
    first.stop()
    start_elsewhere(first)
    members.clients[members.leader(among=running)].call("MoveLeader", targetID=first_id)
    start_elsewhere(second)
    assert_all_serve(members)
