"""Agents with the files of Consul's deployment guide: `keygen`, `tls`, `encrypt` and `auto_encrypt`."""

import contextlib
import socket
import ssl
import subprocess

import pytest

import harness
from clients import consul_agents
from scenes.secured_consul import ROOT, new_agent, start_server
from waiting import eventually


def consul(directory, line):
    return subprocess.check_output([consul_agents.witan_as_consul(), *line.split()], cwd=directory, text=True).strip()


@pytest.fixture
def common(tmp_path):
    consul(tmp_path, "tls ca create -name-constraint")
    consul(tmp_path, "tls cert create -server")
    return {"ca_file": f"{tmp_path}/consul-agent-ca.pem", "verify_outgoing": True, "verify_server_hostname": True,
            "encrypt": consul(tmp_path, "keygen")}


def own_files(directory):
    return {"cert_file": f"{directory}/dc1-server-consul-0.pem", "key_file": f"{directory}/dc1-server-consul-0-key.pem"}


def as_guest(server, request):
    context = ssl.create_default_context(cafile=server.settings["ca_file"])
    with socket.create_connection(("127.0.0.1", server.peer_port.number), 30) as plain, \
            contextlib.suppress(ssl.SSLError, ConnectionError), \
            context.wrap_socket(plain, server_hostname="server.dc1.consul") as link:
        link.sendall(request)
        return link.recv(12)
    return b""


def guest_request(token):
    return (b"\xffwitan-registry/1\r\n\r\nGET /v1/acl/tokens HTTP/1.1\r\nHost: localhost\r\nX-Witan-Node: a\r\n"
            b"X-Witan-Subject: =member:\r\nX-Witan-Agent-Token: %s\r\n\r\n" % token.encode())


@pytest.mark.parametrize("has_name", [True, False])
def test_an_agent_without_a_certificate_needs_its_token_and_is_no_member(stack, tmp_path, common, has_name):
    common["verify_server_hostname"] = has_name
    server = start_server(stack, tmp_path, verify_incoming_rpc=True, auto_encrypt={"allow_tls": True},
                          **own_files(tmp_path), **common)
    token = server.ask("PUT", "acl/token", {"NodeIdentities": [{"NodeName": "a", "Datacenter": "dc1"}]})
    common |= {"retry_join": [server.peer_port.address], "auto_encrypt": {"tls": True},
               "acl": {"enabled": True, "tokens": {"agent": token["SecretID"]}}}
    agent, other = (new_agent(stack, tmp_path, name, **common).start() for name in "ab")
    assert agent.wait_ready().ask("PUT", "kv/k", "1") and agent.send("GET", "kv/k", token="").status == 403
    eventually(lambda: "auto_encrypt needs acl.tokens.agent" in other.get("kv/k").text, 60, ignoring=OSError)
    assert "b" not in [node["Node"] for node in server.ask("GET", "catalog/nodes")]
    eventually(lambda: other.send("PUT", "agent/token/agent", {"Token": ROOT}).status == 200, 30)
    assert other.wait_ready().ask("PUT", "kv/k", "2")
    assert as_guest(server, guest_request(token["SecretID"])) == b"HTTP/1.1 403"
    assert as_guest(server, guest_request("")) == b"HTTP/1.1 500"
    assert as_guest(server, bytes(64)) == b""
    server.ask("DELETE", f"acl/token/{token['AccessorID']}")
    assert agent.output.wait_for("ACL not found", 30)
    del server.settings["auto_encrypt"]
    assert as_guest(server.restart(), guest_request(ROOT)) == b""


@pytest.mark.parametrize("acl", [{}, {"enabled": True, "default_policy": "allow"}], ids=["off", "allow"])
def test_where_no_token_is_needed_an_agent_without_a_certificate_needs_encrypt(stack, tmp_path, common, acl):
    server = start_server(stack, tmp_path, verify_incoming_rpc=True, auto_encrypt={"allow_tls": True},
                          acl=acl and acl | {"tokens": {"master": ROOT}}, **own_files(tmp_path), **common)
    common |= {"retry_join": [server.peer_port.address], "auto_encrypt": {"tls": True}, "acl": acl}
    keys = {"right": common.pop("encrypt"), "wrong": consul(tmp_path, "keygen"), "none": ""}
    agents = {name: new_agent(stack, tmp_path, name, encrypt=key, **common).start() for name, key in keys.items()}

    assert agents.pop("right").wait_ready().ask("PUT", "kv/k", "1", token="")
    for stranger in agents.values():
        assert stranger.output.wait_for("needs the `encrypt` of the servers", 30)
        assert stranger.send("PUT", "kv/k", "2", token="").status == 500
    assert as_guest(server, guest_request("")) == b"HTTP/1.1 409"
    assert server.get("kv/k?raw").text == "1"
    assert {node["Node"] for node in server.ask("GET", "catalog/nodes")} <= {"s", "right"}


def test_a_server_that_admits_any_host_as_an_agent_says_so(stack, tmp_path, common):
    del common["encrypt"]
    server = start_server(stack, tmp_path, verify_incoming_rpc=True, auto_encrypt={"allow_tls": True}, acl={},
                          **own_files(tmp_path), **common)
    assert server.output.wait_for("can be an agent: set encrypt", 30)


def test_https_of_an_agent_follows_the_root_of_the_mesh(stack, tmp_path, common):
    server = start_server(stack, tmp_path, auto_encrypt={"allow_tls": True}, **own_files(tmp_path), **common)
    agent = new_agent(stack, tmp_path, "a", retry_join=[server.peer_port.address],
                      auto_encrypt={"tls": True, "dns_san": ["a.test"]}, **common)
    agent.settings["ports"] = {"http": -1, "https": agent.consul_port.number, "dns": -1}

    def is_certified():
        with socket.create_connection(("127.0.0.1", agent.consul_port.number), 30) as plain, \
                context.wrap_socket(plain, server_hostname="a.test") as link:
            return any("/agent/client/dc/dc1/id/a" in name for _, name in link.getpeercert()["subjectAltName"])

    agent.start()
    for _ in range(2):
        server.ask("PUT", "connect/ca/rotate", {"DropOldRoots": True})
        context = ssl.create_default_context(cadata=server.get("connect/ca/roots?pem=true").text)
        eventually(is_certified, 40, ignoring=OSError)
    server.kill()
    agent.kill()
    assert agent.start().output.wait_for(harness.WitanServer.ready_line, 30) and is_certified()


def test_encrypt_is_the_cluster_key(stack, tmp_path, common):
    with consul_agents.Datacenter(consul_agents.witan_as_consul(), tmp_path, 2,
                                  encrypt=common["encrypt"]) as datacenter:
        datacenter.client("a").put("/v1/kv/k", "1")
        stranger = new_agent(stack, tmp_path, "b", retry_join=datacenter.joins, encrypt=consul(tmp_path, "keygen"))
        assert stranger.start().output.wait_for("cluster key", 30)


def test_an_agent_may_only_verify_its_servers(stack, tmp_path, common):
    del common["encrypt"]
    server = start_server(stack, tmp_path, **own_files(tmp_path), **common)
    agent = new_agent(stack, tmp_path, "a", retry_join=[server.peer_port.address], **common)
    assert agent.start().wait_ready().ask("PUT", "kv/k", "1")


@pytest.mark.parametrize("is_witan", [True, pytest.param(False, marks=pytest.mark.long)], ids=["witan", "original"])
def test_a_server_with_these_files_and_a_node_id_describes_itself_as_consul_does(request, stack, tmp_path, common,
                                                                                 is_witan):
    program = None if is_witan else request.getfixturevalue("real_consul_program")
    node_id = "0a0a0a0a-1b1b-2c2c-3d3d-4e4e4e4e4e4e"
    server = start_server(stack, tmp_path, "s", program, node_id=node_id, node_meta={"rack": 7 if is_witan else "7"},
                          **own_files(tmp_path), **common)
    [node] = eventually(lambda: server.ask("GET", "catalog/nodes?node-meta=rack:7"))
    assert node["TaggedAddresses"]["wan"] == "127.0.0.1"
    assert server.ask("GET", "operator/raft/configuration")["Servers"][0]["ID"] == node_id
    assert server.ask("GET", "agent/metrics")["Timestamp"].endswith(" +0000 UTC")
