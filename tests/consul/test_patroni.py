"""Two nodes of Patroni with PostgreSQL, each behind its own client agent, while members and machines are killed."""

import contextlib
import time

import pytest

import consul_server
from clients import consul_agents
from foreign.patroni_node import RETRY_S, Patroni, new_directory
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.agent]


class PatroniWithAgent(Patroni):
    def __init__(self, name, directory, agent):
        consul = {"host": agent.consul_listen, "register_service": True, "service_check_interval": "1s"}
        super().__init__(name, directory, {"consul": consul})
        self.agent = agent


def named_by_dns(agent, role):
    records = consul_agents.dig(agent, f"{role}.pg.service.consul", "SRV").get("ANSWER SRV", [])
    return [int(record.split()[6]) for record in records]


def under_the_name_consul(stack, directory):
    datacenter = stack.enter_context(consul_agents.Datacenter(consul_agents.witan_as_consul(), directory, 3))
    return datacenter.servers, [datacenter.client(name) for name in ("a1", "a2")]


def under_the_name_witan(stack, directory):
    cluster = stack.enter_context(consul_server.cluster(3, directory))
    agents = [consul_agents.WitanAgent(name, directory, cluster.endpoints) for name in ("a1", "a2")]
    for agent in agents:
        stack.callback(agent.dispose)
        agent.start().wait_ready()
    return cluster.servers, agents


@pytest.fixture(params=[under_the_name_consul, under_the_name_witan], ids=["consul", "witan"])
def site(request):
    """Three members, the primary with an empty table, and the replica."""
    with contextlib.ExitStack() as stack:
        directory = new_directory(stack)
        members, agents = request.param(stack, directory)
        nodes = [PatroniWithAgent(f"pg{number}", directory, agent) for number, agent in enumerate(agents, 1)]
        for node, role in zip(nodes, ("master", "replica"), strict=True):
            stack.callback(node.dispose)
            node.start()
            for agent in agents:
                eventually(lambda a=agent, n=node, r=role: named_by_dns(a, r) == [n.client_port.number], 120)
        nodes[0].sql("create table entries (number serial)")
        yield members, *nodes


def test_primary_outlives_each_member_and_replica_takes_over_from_a_dead_machine(site):
    members, primary, replica = site
    first = primary.timeline_and_start()
    inserts = 0

    def insert_for(seconds):
        nonlocal inserts
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for node in (primary, replica):
                assert named_by_dns(node.agent, "master") == [primary.client_port.number]
            primary.sql("insert into entries default values")
            inserts += 1
            assert primary.timeline_and_start() == first
            time.sleep(0.2)

    for member in members:
        member.kill()
        insert_for(2.5 * RETRY_S)
        member.start()
        insert_for(RETRY_S)
        member.wait_ready()
    eventually(lambda: replica.rows() == inserts)

    for process in (primary.agent, primary):
        process.kill()
    eventually(lambda: named_by_dns(replica.agent, "master") == [replica.client_port.number], 120)
    eventually(lambda: not replica.sql("select pg_is_in_recovery()")[0])
    replica.sql("insert into entries default values")
    assert (replica.rows(), replica.timeline_and_start()[0]) == (inserts + 1, first[0] + 1)
