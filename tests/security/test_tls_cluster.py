"""Certificates between members and agents, and the move of a running cluster to TLS."""

import contextlib
import dataclasses
import json
import socket
import subprocess

import pytest

import harness
from clients import consul_agents
from clients.certificates import Authority
from clients.commands import run_witan
from consul_server import ConsulServer
from waiting import eventually

WAIT_S = 30


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("certs"), members=("n1", "n2", "n3", "server.dc1.consul", "client"))


def restart(server, *flags):
    server.stop()
    server.options = dataclasses.replace(server.options, extra=flags)
    return server.start()


def writes(server, *flags):
    """Whether the member commits a write, which needs another member."""
    return run_witan("put", "k", "v", "--endpoints", server.endpoint, *flags).returncode == 0


@pytest.mark.parametrize("old_way", ["plain", "key"])
def test_running_cluster_moves_to_certificates(authority, tmp_path, old_way):
    old = ()
    if old_way == "key":
        assert run_witan("key", tmp_path / "key").returncode == 0
        old = ("--cluster-key-file", str(tmp_path / "key"))
    tls = authority.client_flags("root")
    with harness.Cluster("witan", 3, tmp_path, harness.Options(extra=old, heartbeat_ms=50, election_ms=500)) as cluster:
        for mode in ("allow", "prefer", "require"):
            for server in cluster.servers:
                transition = () if mode == "require" else ("--allow-plain-clients", *old)
                restart(server, *authority.server_flags(server.name), *authority.peer_flags(server.name),
                        "--peer-tls-mode", mode, *transition).wait_ready()
                # The clients move to TLS during the second step.
                for member in cluster.servers:
                    eventually(lambda member=member, mode=mode: writes(member, *(() if mode == "allow" else tls)))
        assert not any("without TLS" in server.log_path.read_text() for server in cluster.servers)
        status = ("status", "--json", "--endpoints", cluster[0].endpoint, *tls)
        members = eventually(
            lambda: (done := run_witan(*status)).returncode == 0 and json.loads(done.stdout)["members"])
        assert [member["name"] for member in members] == ["n1", "n2", "n3"]


def test_only_member_certificates_join(authority, tmp_path):
    cluster = harness.Cluster("witan", 2, tmp_path, harness.Options(heartbeat_ms=50, election_ms=500))
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.dispose)
        first, second = cluster.servers
        for name, expected in (("alice", "certificate purpose"), ("n3", "none of the allowed names")):
            restart(second, *authority.peer_flags(name), "--peer-cert-allowed-cn", "n1")
            restart(first, *authority.peer_flags("n1"), "--peer-cert-allowed-cn", "n2,alice")
            assert first.output.wait_for(expected, WAIT_S)
            assert first.ready_line not in first.output.text()
            first.kill()
            second.kill()
        first.start()
        restart(second, *authority.peer_flags("n2"))
        eventually(lambda: writes(first))


def test_ssl_quorum_with_a_trust_store_of_keytool(authority, tmp_path):
    trust = tmp_path / "trust.p12"
    subprocess.run(["keytool", "-importcert", "-noprompt", "-file", authority.ca, "-keystore", trust, "-storepass",
                    "trust-secret", "-storetype", "pkcs12"], check=True, capture_output=True, timeout=60)
    with contextlib.ExitStack() as stack:
        ports = [harness.Port() for _ in range(6)]
        for port in ports:
            stack.callback(port.release)
        shared = ["initLimit=5", "syncLimit=5", "sslQuorum=true", f"ssl.quorum.trustStore.location={trust}",
                  "ssl.quorum.trustStore.password=trust-secret", "ssl.quorum.keyStore.password=secret",
                  *(f"server.{n}={ports[n - 1].address}:{ports[n + 1].number};{ports[n + 3].address}" for n in (1, 2))]
        members = []
        for number in (1, 2):
            home = tmp_path / str(number)
            home.mkdir()
            (home / "myid").write_text(str(number))
            own = [f"dataDir={home}", f"ssl.quorum.keyStore.location={authority.pkcs12(f'n{number}', 'secret')}"]
            (home / "zoo.cfg").write_text("\n".join(shared + own))
            command = [harness.require_witan(), "zookeeper", home / "zoo.cfg"]
            members.append(stack.enter_context(harness.RunningProcess(command)))
        for member in members:
            while harness.WitanServer.ready_line not in member.line(WAIT_S):
                pass
        with socket.create_connection(("127.0.0.1", ports[0].number), WAIT_S) as stranger:
            stranger.sendall(b"a greeting without TLS")
            assert b"only connections with TLS" in stranger.recv(1000)


class SecureAgent(consul_agents.WitanAgent):
    flags = ()

    def argv(self):
        return [*super().argv(), *self.flags]


def test_witan_agent_uses_tls_on_both_sides(authority, tmp_path):
    options = harness.Options(extra=authority.server_flags())
    with harness.Cluster("witan", 1, tmp_path, options, ConsulServer) as cluster, contextlib.ExitStack() as stack:
        agent = SecureAgent("a1", tmp_path, f"https://{cluster.endpoints}")
        stack.callback(agent.dispose)
        agent.flags = (*authority.client_flags("alice"), *authority.server_flags("n2"))
        agent.start()
        through_agent = (f"-http-addr=https://{agent.consul_listen}", *authority.consul_flags("root"))
        eventually(lambda: run_witan("consul", "kv", "put", *through_agent, "k", "v").returncode == 0)
        read = run_witan("get", "/consul/k", "--endpoints", cluster.endpoints, *authority.client_flags("root"))
        assert read.stdout == "v"
        assert "needs TLS" in run_witan("consul", "members", f"-http-addr={agent.consul_listen}").stderr


def test_the_certificate_of_an_agent_gives_no_rights_of_a_member(authority, tmp_path):
    master = "11111111-1111-1111-1111-111111111111"
    acl = {"enabled": True, "default_policy": "deny"}
    with_master = {"headers": {"X-Consul-Token": master}}
    program = consul_agents.witan_as_consul()
    with contextlib.ExitStack() as stack:
        server = consul_agents.Agent(program, "s1", tmp_path, server=True, bootstrap_expect=1,
                                     tls=authority.consul_settings("server.dc1.consul"),
                                     acl=acl | {"tokens": {"initial_management": master}})
        stack.callback(server.dispose)
        agent = consul_agents.Agent(program, "a1", tmp_path, retry_join=[server.peer_port.address], acl=acl,
                                    tls=authority.consul_settings("client"))
        stack.callback(agent.dispose)
        server.start()
        agent.start()
        assert agent.output.wait_for("node:write", WAIT_S)
        assert server.call("GET", "/v1/catalog/node/a1", **with_master).json is None
        eventually(lambda: agent.call("PUT", "/v1/agent/token/agent", {"Token": master}, **with_master).status == 200)
        eventually(lambda: server.call("GET", "/v1/catalog/node/a1", **with_master).json)


def test_consul_files_secure_a_server_and_its_agent(authority, tmp_path):
    tls = authority.consul_settings
    program = consul_agents.witan_as_consul()
    with contextlib.ExitStack() as stack:
        server = consul_agents.Agent(program, "s1", tmp_path, server=True, bootstrap_expect=1,
                                     tls=tls("server.dc1.consul"))
        stack.callback(server.dispose)
        agent = consul_agents.Agent(program, "a1", tmp_path, retry_join=[server.peer_port.address], tls=tls("client"))
        stack.callback(agent.dispose)
        seen = tmp_path / "seen"
        agent.settings["ports"] = {"https": agent.consul_port.number, "serf_lan": agent.peer_port.number}
        agent.settings["watches"] = [{"type": "key", "key": "k", "args": ["sh", "-c", f"cat >> {seen}"]}]
        server.start().wait_ready()
        agent.start()
        through_agent = (f"-http-addr=https://{agent.consul_listen}", *authority.consul_flags("root"))
        eventually(lambda: run_witan("consul", "kv", "put", *through_agent, "k", "v").returncode == 0)
        assert server.get("/v1/kv/k").json[0]["Value"] == "dg=="
        assert agent.output.wait_for("HTTP is off", WAIT_S) and agent.output.wait_for("DNS is off", WAIT_S)
        eventually(lambda: seen.exists() and "dg==" in seen.read_text())
