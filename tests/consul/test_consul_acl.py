"""Consul's ACLs in real processes: a server, and client agents at its etcd port and at its peer port."""

import json

import pytest

import consul_server
from clients.client_agents import Agent, ConsulAgent
from clients.dns_queries import dig
from scenes import access
from waiting import eventually

MASTER = "11111111-1111-1111-1111-111111111111"


def using(token):
    return {"headers": {"X-Consul-Token": token}}


def new_token(server, name, rules):
    server.put("/v1/acl/policy", {"Name": name, "Rules": rules}, **using(MASTER))
    return server.put("/v1/acl/token", {"Policies": [{"Name": name}]}, **using(MASTER)).json


class AclAgent(ConsulAgent):
    def argv(self):
        path = self.directory / "acl.json"
        path.write_text(json.dumps({"acl": {"enabled": True, "default_policy": "deny"}}))
        return [*super().argv(), "-config-file", str(path)]


@pytest.fixture
def run():
    started = []

    def start(server):
        started.append(server)
        return server.start().wait_ready()

    yield start
    for server in started:
        server.dispose()


def check_agent(agent, server):
    web = new_token(server, "web", 'service "web" { policy = "write" } node_prefix "" { policy = "read" }')
    secret = web["SecretID"]
    eventually(lambda: agent.get("/v1/agent/self").status == 403)
    assert agent.call("PUT", "/v1/agent/service/register", {"Name": "db"}, **using(secret)).status == 403
    agent.put("/v1/agent/service/register", {"Name": "web"}, **using(secret))
    eventually(lambda: agent.get("/v1/health/service/web?passing", **using(secret)).json)
    assert agent.get("/v1/health/service/web").json == []
    assert agent.call("PUT", "/v1/kv/a", "v").status == 403
    for process in (agent, server):
        assert dig(process.dns_port, "web.service.consul").status == "NXDOMAIN"
        process.put("/v1/agent/token/dns", {"Token": secret}, **using(MASTER))
        eventually(lambda process=process: dig(process.dns_port, "web.service.consul").data)
    assert server.call("DELETE", f"/v1/acl/token/{web['AccessorID']}", **using(MASTER)).json is True
    assert agent.get("/v1/health/service/web", **using(secret)).text == "ACL not found"
    for process in (agent, server):
        eventually(lambda process=process: not dig(process.dns_port, "web.service.consul").data)


def test_agent_at_the_peer_port_gives_its_clients_no_rights(run, tmp_path):
    server = run(AclAgent("s1", tmp_path / "s1"))
    assert server.get("/v1/kv/a").status == 403
    server.put("/v1/acl/bootstrap", {"BootstrapSecret": MASTER})
    check_agent(run(ConsulAgent("a1", tmp_path / "a1", join=server.peer_port.address)), server)


def test_agent_at_the_etcd_port_needs_a_token_for_its_node(run, tmp_path):
    server = run(consul_server.ConsulServer("s1", tmp_path / "s1"))
    with access.Callers(server) as callers:
        login = callers.root.token
    assert "reset index" in server.call("PUT", "/v1/acl/bootstrap").text
    server.put("/v1/acl/token", {"SecretID": MASTER, "Policies": [{"Name": "global-management"}]}, **using(login))
    agent = run(Agent("a1", tmp_path / "a1", server.endpoint))
    eventually(lambda: agent.get("/v1/agent/self").status == 403)
    assert server.get("/v1/catalog/node/a1", **using(MASTER)).json is None
    node = new_token(server, "node", 'node "a1" { policy = "write" }')
    agent.put("/v1/agent/token/agent", {"Token": node["SecretID"]}, **using(MASTER))
    check_agent(agent, server)
