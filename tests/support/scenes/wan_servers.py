"""Datacenters that are linked by Consul's settings."""


import harness
from clients import consul_agents

MANAGER = "11111111-2222-3333-4444-555555555555"


def wan_server(scene, name, **settings):
    """Starts a datacenter from Consul's settings. Returns its server, and the value of retry_join_wan for others."""
    wan = scene.port()
    common = {"server": True, "bootstrap_expect": 1, "primary_datacenter": "dc1"}
    agent = consul_agents.Agent(consul_agents.witan_as_consul(), name, scene.directory, datacenter=name, **common)
    ports = {"http": agent.consul_port.number, "dns": -1, "serf_lan": agent.peer_port.number, "serf_wan": wan}
    agent.settings |= settings | {"ports": ports | {"server": agent.client_port.number}}
    scene.callback(agent.dispose)
    assert agent.start().output.wait_for(harness.WitanServer.ready_line, 30)
    return agent, [f"127.0.0.1:{wan}"]
