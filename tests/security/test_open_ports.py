"""A server without access control serves no other machine, and no znode that an ACL protects."""

import base64
import json

import kazoo.client
import kazoo.security
import pytest

import consul_server
from clients import certificates
from clients.console_calls import ask, b64, decoded, put
from clusters.machines import READY
from waiting import eventually

REFUSED = "only programs on this machine are served"


def serve_at_own_address(machine, flags=""):
    ports = {"etcd": 2379, "zookeeper": 2181, "consul": 8500, "zookeeper-admin": 8080}
    machine.start(f"witan serve {flags} " + " ".join(f"--{api}-listen {machine.address}:{port}"
                                                     for api, port in ports.items()))
    machine.logs(READY)


def answering_ports(client, server):
    probes = {"etcd": "curl -s -m 5 {}:2379/version", "consul": "curl -s -m 5 {}:8500/v1/status/leader",
              "admin": "curl -s -m 5 {}:8080/commands/ruok",
              "zookeeper": "exec 3<> /dev/tcp/{}/2181; echo -n srvr >&3; cat <&3"}
    return {name for name, line in probes.items()
            if client.run(f"({line.format(server.address)}) 2> /dev/null", None).strip()}


def test_other_machines_are_served_only_with_access_control_or_a_flag(machine_network):
    server, agent = machine_network.add("n1", "agent")
    remote, at = machine_network.operator, f"--endpoints {server.address}:2379"
    all_ports = {"etcd", "consul", "admin", "zookeeper"}
    serve_at_own_address(server)
    assert answering_ports(server, server) == all_ports and answering_ports(remote, server) == set()
    agent.start(f"witan agent {at}")
    agent.logs(READY)
    agent.run("witan consul kv put a 1", 1)
    assert REFUSED in server.log() and "agent" not in server.run(f"curl -s {server.address}:8500/v1/catalog/nodes")
    agent.stop()

    server.run(f"echo secret > password; witan auth user add root --password-file password {at}")
    server.run(f"witan auth enable {at}")
    for _ in range(2):  # also after a restart
        assert answering_ports(remote, server) == all_ports
        assert "--insecure-clients" in remote.run(f"witan auth disable {at} --user root:secret", 1)
        server.stop()
        serve_at_own_address(server)

    server.stop()
    serve_at_own_address(server, "--insecure-clients")
    remote.run(f"witan auth disable {at} --user root:secret && witan put a 1 {at}")


def test_required_certificates_protect_a_port(machine_network):
    (server,) = machine_network.add("n1")
    authority = certificates.Authority(machine_network.folder / "certs", members=(f"n1={server.address}",))
    serve_at_own_address(server, " ".join(authority.server_flags()))
    machine_network.operator.witan("put", "a", "1", f"--endpoints={server.address}:2379",
                                   *authority.client_flags("alice"))


@pytest.mark.parametrize(("command", "is_open"), [
    ("witan etcd --listen-client-urls http://OWN:2379 --advertise-client-urls http://OWN:2379", True),
    ("env WITAN_INSECURE_CLIENTS=false witan etcd --listen-client-urls http://OWN:2379 "
     "--advertise-client-urls http://OWN:2379", False),
    ("env WITAN_ETCD_LISTEN=OWN:2379 witan consul agent -dev", False),
])
def test_replacement_opens_only_the_port_of_its_original(machine_network, command, is_open):
    (server,) = machine_network.add("n1")
    server.start(command.replace("OWN", server.address))
    server.logs(READY)
    assert ("etcd" in answering_ports(machine_network.operator, server)) == is_open


def test_agent_of_an_open_cluster_serves_other_machines_only_with_the_flag(machine_network):
    server, agent = machine_network.add("n1", "agent")
    serve_at_own_address(server, "--insecure-clients")
    write = f"witan consul kv put -http-addr {agent.address}:8500 a 1"
    for flag, code in (("", 1), ("--insecure-clients", 0)):
        agent.start(f"witan agent --endpoints {server.address}:2379 --consul-listen {agent.address}:8500 {flag}")
        agent.retry(write)
        machine_network.operator.run(write, code)
        agent.stop()


def test_member_without_the_flag_drops_its_clients_when_another_member_disables_access_control(recommended_three):
    lax, strict, _ = recommended_three.members
    operator = recommended_three.operator
    lax.restart("--insecure-clients")
    recommended_three.settles()
    session = operator.zookeeper(strict)
    operator.witan("auth", "disable", "--context", recommended_three.seed, "--endpoints", f"{lax.address}:2379")
    strict.logs(REFUSED)
    session.socket.settimeout(30)
    assert session.socket.recv(1) == b""
    operator.retry(f"witan auth enable --context {recommended_three.seed} --endpoints {lax.address}:2379")
    recommended_three.settles()


def test_acl_of_a_znode_binds_all_ports_without_access_control(machine_network):
    (server,) = machine_network.add("n1")
    server.start("witan serve")
    server.logs(READY)
    owner = kazoo.client.KazooClient("127.0.0.1:2181", auth_data=[("digest", "owner:pw")])
    machine_network.stack.callback(owner.close)
    machine_network.stack.callback(owner.stop)
    acl = [kazoo.security.make_digest_acl("owner", "pw", all=True)]

    def call(*words):
        with server.inside():
            return consul_server.call("127.0.0.1:8500", *words)

    def console(name, body):
        with server.inside():
            return ask("127.0.0.1:2379", name, body)

    server.run("witan put /consul/open 1")
    watcher = server.spawn("witan watch --prefix /consul/", "events")
    eventually(lambda: server.run("witan put /consul/open 2; cat events"))
    with server.inside():
        owner.start(30)
    created = owner.create("/consul/secret", b"hidden", acl, include_data=True)[1].czxid
    server.run("witan put /consul/open last")
    eventually(lambda: "last" in server.run("cat events"))
    watcher.terminate()
    assert "hidden" not in server.run("cat events")

    for words in ("get /consul/secret", "get --prefix /consul/", "put /consul/secret x", "put /consul/secret/child x",
                  "delete --prefix /consul/"):
        assert "the ACL of a znode" in server.run(f"witan {words}", 1), words
    assert [call(method, "/v1/kv/secret").status for method in ("GET", "PUT", "DELETE")] == [403] * 3
    assert [entry["Key"] for entry in call("GET", "/v1/kv/?recurse").json] == ["open"]
    read = call("PUT", "/v1/txn", [{"KV": {"Verb": "get", "Key": "secret"}}])
    assert "ACL of a znode" in read.text and base64.b64encode(b"hidden") not in read.body
    listed = decoded(console("folder", {"prefix": b64(b"/consul/")}))
    assert b"open" in listed and b"secret" not in listed
    assert console("history", {"key": b64(b"/consul/secret")}).status == 403
    assert console("write", put(b"/consul/secret", b"x")).status == 403
    assert owner.get("/consul/secret")[0] == b"hidden"

    # The past stays protected, and the operator repairs it as root.
    owner.delete("/consul/secret")
    past = f"etcdctl get /consul/secret --rev {created}"
    assert "permission denied" in server.run(past, 1)
    assert "canceled by the server" in server.run(f"etcdctl watch /consul/secret --rev {created}", None)
    undo = f"witan undo /consul/secret --to {created} --yes"
    server.run(undo, 1)
    server.run("witan backup backup.db; echo secret > password; witan auth user add root --password-file password")
    server.run(f"witan auth trial start && {undo} --user root:secret")
    assert server.run("witan get /consul/secret --user root:secret") == "hidden"
    assert owner.get_acls("/consul/secret")[0] == acl
    server.run("witan get /consul/secret", 1)
    assert not json.loads(server.run("witan auth status --json"))["enabled"]


def test_member_with_the_certificate_of_another_host_is_rejected(machine_network):
    member, other = machine_network.add("n1", "web")
    authority = certificates.Authority(machine_network.folder / "certs", (f"n1={member.address}", "web=10.9.0.99"))

    def flags(machine):
        files = " ".join(authority.peer_flags(machine.name))
        return f"--name {machine.name} --peer-listen {machine.address}:2380 {files}"

    member.start(f"witan serve {flags(member)}")
    member.logs(READY)
    join = f"witan serve {flags(other)} --join {member.address}:2380"
    assert "--peer-cert-allowed-cn" in other.run(join, 1, timeout_s=20)
    other.start(f"{join} --peer-cert-allowed-cn n1")
    member.logs(f"its certificate is not valid for {other.address}")
    member.stop()
    member.start(f"witan serve {flags(member)} --peer-cert-allowed-cn web")
    other.logs(READY)
