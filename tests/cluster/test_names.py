"""Names and addresses of members without a cluster file, and the messages about them."""

import signal
import types

import pytest

from clusters.machines import READY, SEED


def start_listed(member, members, flags="--insecure-peers"):
    listed = ",".join(f"{one.name}={one.address}:2380" for one in members)
    member.start(f"witan serve --name {member.name} --peer-listen {member.address}:2380 --initial-cluster {listed} "
                 + flags)


def test_servers_of_consul_found_by_one_name_and_all_move(machine_network):
    servers = machine_network.add("n1", "n2", "n3")
    for numbers, call in (((1, 2, 3), "put kept yes"), ((51, 52, 53), "get kept"), ((52, 51, 53), "get kept")):
        for server, number in zip(servers, numbers, strict=True):
            server.move(number)
        machine_network.publish(servers)
        for server in servers:
            server.start(f"env WITAN_INSECURE_PEERS=true witan consul agent -server -data-dir data "
                         f"-bind {server.address} -bootstrap-expect 3 -retry-join {SEED}")
        for server in servers:
            server.retry(f"witan consul kv {call}")
            server.retry(f"witan consul operator raft list-peers | grep '^{server.name} .* {server.address}:'")
        for server in servers:
            server.stop()


def test_empty_members_found_no_cluster_beside_a_survivor(machine_network):
    members = machine_network.add("n1", "n2", "n3")
    for member in members:
        start_listed(member, members)
    for member in members:
        member.logs(READY)
    members[2].run("witan put kept yes")
    assert "is on loopback, where another member answers" in members[0].run("witan status", 3)
    for member in members[:2]:
        member.wipe()
    for member in members[:2]:
        start_listed(member, members)
        assert member.process.wait(30) == 1 and "has already been bootstrapped" in member.log()


@pytest.mark.long
def test_commands_pass_a_dead_and_a_frozen_address_of_a_name(machine_network):
    operator, (dead, *members) = machine_network.operator, machine_network.add("dead", "n1", "n2", "n3")
    machine_network.publish([dead, *members])
    operator.site.run(f"ip neighbour replace {dead.address} lladdr 02:00:00:00:00:99 dev eth0")
    for member in members:
        start_listed(member, members, f"--insecure-peers --insecure-clients --etcd-listen {member.address}:2379")
    operator.retry(f"witan put kept yes --endpoints {SEED}:2379 && witan status --endpoints {SEED}:2379")
    members[0].process.send_signal(signal.SIGSTOP)
    assert operator.run(f"witan get kept --endpoints {SEED}:2379 --timeout 30s").endswith("yes")
    assert "n1 does not answer" in operator.run(f"witan status --endpoints {SEED}:2379", 3)


def test_status_finds_two_clusters_behind_one_name(machine_network):
    first, second = servers = machine_network.add("n1", "n2")
    first.site.run("ip address add 10.9.0.50/24 dev eth0")  # a member with two addresses is one cluster
    machine_network.publish([*servers, types.SimpleNamespace(address="10.9.0.50")])
    status = f"witan status --endpoints {SEED}:2379"
    for server, token, code, text in ((first, "a", 0, "healthy"), (second, "a", 3, "servers with the same ids"),
                                      (second, "b", 3, "two clusters share one name or list of seeds: cluster")):
        if server.process:
            server.wipe()
        server.start(f"witan serve --etcd-listen 0.0.0.0:2379 --etcd-advertise {server.address}:2379 "
                     f"--initial-cluster-token {token} --insecure-clients")
        server.logs(READY)
        assert text in machine_network.operator.run(status, code)


def test_log_names_a_silent_machine_and_a_list_that_the_data_lacks(machine_network):
    one, silent = members = machine_network.add("n1", "n2")
    one.site.run(f"ip neighbour replace {silent.address} lladdr 02:00:00:00:00:99 dev eth0")
    one.run("witan key key")
    start_listed(one, members, "--cluster-key-file key")
    one.logs("cannot reach member n2")
    assert "no answer within" in one.log() and "cluster key" not in one.log()
    start_listed(silent, [silent])
    silent.logs(READY)
    silent.stop()
    start_listed(silent, members)
    assert silent.process.wait(30) == 1 and "the initial cluster lists other members" in silent.log()


def test_own_name_on_loopback_is_a_warning(machine_network):
    (one,) = machine_network.add("n1")
    (one.folder / "hosts").write_text("127.0.1.1 n1\n")
    one.start("sh -c 'mount --bind hosts /etc/hosts && exec witan serve --peer-listen n1:2380 --insecure-peers'")
    one.logs("resolves to the loopback address 127.0.1.1")


@pytest.mark.parametrize(("flags", "warning"), [
    ("--peer-listen 10.9.0.1:2380", "cannot reach this member at 127.0.0.1:2379"),
    ("--initial-cluster n1=127.0.0.1:2380,n2=10.9.0.200:2380", "cannot reach this member at 127.0.0.1:2380"),
    ("--consul-listen 0.0.0.0:8500", "get 127.0.0.1 for this node"),
    ("--etcd-listen 10.9.0.1:2379", None),
])
def test_loopback_address_for_other_machines_is_a_warning(machine_network, flags, warning):
    (one,) = machine_network.add("n1")
    one.start(f"witan serve --name n1 --insecure-peers {flags}")
    one.logs(warning or READY)
    assert one.log().count("on other machines") == bool(warning)


def start_named(member, flags="", scheme="http"):
    member.start(f"witan etcd --name {member.name} --listen-peer-urls {scheme}://0.0.0.0:2380 "
                 f"--initial-advertise-peer-urls {scheme}://{member.name}.peers.test:2380 "
                 f"--initial-cluster n1={scheme}://n1.peers.test:2380,n2={scheme}://n2.peers.test:2380 {flags}")


def test_name_that_dns_lacks_is_not_called_outdated(machine_network):
    first, second = machine_network.add("n1", "n2")
    machine_network.serve_dns(f"--address=/n1.peers.test/{first.address}")
    start_named(first)
    start_named(second)
    first.logs("DNS did not lead to it as n2.peers.test")
    first.logs(READY)
    assert "member update" not in first.log()


def test_pattern_in_a_certificate_fits_any_reverse_name(machine_network):
    members = machine_network.add("n1", "n2")
    records = []
    for n in (1, 2):
        records.append(f"--address=/n{n}.peers.test/10.9.0.{n}")
        records += [f"--ptr-record={n}.0.9.10.in-addr.arpa,n{n}.{zone}.test" for zone in ("first", "peers", "last")]
    machine_network.serve_dns(" ".join(records))
    machine_network.operator.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=peer -keyout ../key -out ../cert "
                                 "-addext 'subjectAltName=DNS:*.peers.test'")
    for member in members:
        start_named(member, "--peer-cert-file ../cert --peer-key-file ../key --peer-trusted-ca-file ../cert "
                    "--peer-client-cert-auth", "https")
    for member in members:
        member.logs(READY)


@pytest.mark.long
def test_silent_learner_blocks_no_later_server_of_consul(machine_network):
    first, second, later = machine_network.add("n1", "n2", "n3")
    server = f"env WITAN_INSECURE_PEERS=true witan consul agent -server -data-dir data -retry-join {first.address}"
    for one in (first, second):
        one.start(f"env WITAN_ETCD_LISTEN=127.0.0.1:2379 {server} -bind {one.address} -bootstrap-expect 2")
    first.retry("witan member add dead --learner --peer-urls http://10.9.0.99:8301")
    later.start(f"{server} -bind {later.address}")
    first.retry("witan consul operator raft list-peers | grep '^n3 .* true'")
