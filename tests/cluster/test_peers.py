"""Connections between members: authentication, changes of addresses, and names that do not resolve."""

import re
import shutil
import socket
import subprocess
import time

import pytest

import harness
from clients.cluster_clients import Members, retried


@pytest.fixture
def make_key(tmp_path):
    """make_key() returns the path of a new cluster key."""
    made = []

    def make():
        path = tmp_path / f"key{len(made)}"
        subprocess.run([harness.require_witan(), "key", str(path)], check=True, timeout=30)
        made.append(path)
        return path

    return make


@pytest.fixture
def members_of():
    opened = []

    def connect(cluster):
        opened.append(Members(cluster))
        return opened[-1]

    yield connect
    for members in opened:
        members.close()


def with_key(path):
    return ("--cluster-key-file", str(path))


def restart(server, *extra):
    server.stop()
    server.options = harness.Options(extra=extra)
    server.start()


def log_of(server):
    return server.log_path.read_text("utf-8", "replace")


def test_cluster_with_a_key_survives_the_loss_of_a_member(make_cluster, make_key, members_of):
    members = members_of(make_cluster(3, extra=with_key(make_key())))
    for i in range(30):
        members.clients[members.cluster[i % 3]].put(b"k%d" % i, b"x" * 1_000_000)
    leader = members.leader()
    leader.kill()
    rest = [s for s in members.cluster.servers if s is not leader]
    members.leader(among=rest)
    for server in rest:
        members.clients[server].put(b"after", server.name.encode())
        assert members.clients[server].value(b"k29") == b"x" * 1_000_000


def test_member_without_the_right_key_is_refused(make_cluster, make_key, members_of):
    key = make_key()
    members = members_of(make_cluster(3, extra=with_key(key)))
    follower, witness = members.followers()
    address = ("127.0.0.1", witness.peer_port.number)
    with socket.create_connection(address, timeout=10) as stranger:
        stranger.sendall(b"\x60\0\0\0" + b"a greeting without TLS" * 5)
        assert b"--cluster-key-file" in stranger.recv(1000)
        assert stranger.recv(1000) == b""

    for extra, complaint in (((), "refused: this member accepts only connections with its cluster key"),
                             (with_key(make_key()), "it does not know this member's cluster key")):
        restart(follower, *extra)
        assert follower.output.wait_for(complaint, 20)
        members.clients[witness].put(b"k", b"the two others serve")
        assert "ready to serve" not in follower.output.text().split(complaint)[0]
    assert retried(lambda: "refused a connection of 127.0.0.1 to the peer port" in log_of(witness), 15, "no word")

    restart(follower, *with_key(key))
    follower.wait_ready()
    assert members.clients[follower].value(b"k") == b"the two others serve"


def test_key_changes_without_downtime(make_cluster, make_key, members_of):
    old, new = make_key(), make_key()
    both = old.with_name("both")
    both.touch(mode=0o600)
    both.write_text(old.read_text() + new.read_text())
    members = members_of(make_cluster(3, extra=with_key(old)))
    for path in (both, new):
        for i, server in enumerate(members.cluster.servers):
            restart(server, *with_key(path))
            server.wait_ready()
            for other in members.cluster.servers:
                retried(lambda c=members.clients[other]: c.put(b"k", b"%d" % i) or True, 10, "no write")


def test_connection_survives_a_change_of_the_recorded_address(make_cluster, members_of):
    """The order of etcd's guide: first update the member's address, then restart it there."""
    members = members_of(make_cluster(3))
    moving = members.leader()
    other = members.followers()[0]
    member_id = members.status(moving).header.member_id
    new_port = harness.Port()
    try:
        members.clients[other].call("MemberUpdate", ID=member_id, peerURLs=[f"http://{new_port.address}"])
        for i in range(50):
            members.clients[other].put(b"k", b"%d" % i)
        assert members.leader() is moving
        assert "lost member" not in log_of(other)
        move(moving, new_port)
        assert members.clients[moving].value(b"k") == b"49"
    finally:
        new_port.release()


def move(server, port):
    server.stop()
    server.peer_port.release()
    server.peer_port = port
    server.start()
    server.wait_ready()


def test_moved_member_is_found_and_the_log_says_how_to_update_its_record(make_cluster, members_of):
    members = members_of(make_cluster(3))
    moving, other = members.followers()
    member_id = members.status(moving).header.member_id
    move(moving, harness.Port())
    members.clients[moving].put(b"k", b"here again")
    told = retried(
        lambda: re.search(rf"witan member update {moving.name} --peer-urls=(\S+)", log_of(other)), 10, "no hint")
    assert told[1] == f"http://{moving.peer_port.address}"
    # The moved member may even become leader; then it must reach all others.
    members.clients[members.leader()].call("MoveLeader", targetID=member_id)
    assert members.leader() is moving
    members.clients[other].put(b"k", b"through the one that moved")


def test_a_refused_member_writes_little(make_cluster, members_of):
    """Its directory was emptied, and it tries again for ever: 270 MB of log a day were 3 kB a second."""
    members = members_of(make_cluster(3))
    wiped = members.followers()[0]
    wiped.kill()
    shutil.rmtree(wiped.data_dir)
    others = [server for server in members.cluster.servers if server is not wiped]
    for server in others:  # a member that answers would make the start fail
        server.pause()
    wiped.start()
    assert wiped.output.wait_for("recovered term", 20)
    for server in others:
        server.resume()
    assert wiped.output.wait_for("remove the member and add it again", 20)
    time.sleep(2)  # so that everybody has said it once
    before = {server: len(log_of(server)) for server in members.cluster.servers}
    time.sleep(8)
    assert wiped.running()
    for server, size in before.items():
        assert len(log_of(server)) - size < 2000, log_of(server)[size:]


def in_own_etc(server, argv, **files):
    """Returns a command that runs `argv` in a mount namespace with other files in /etc."""
    mounts = " && ".join(f'mount --bind "{path}" /etc/{name}' for name, path in files.items())
    server.argv = lambda: ["unshare", "--mount", "sh", "-c", mounts + ' && exec "$@"', "sh", *argv]


def test_silent_dns_server_for_one_name_does_not_prevent_an_election(make_cluster, tmp_path):
    """Resolving the third member's name takes more than half a minute. The other two must connect immediately."""
    cluster = make_cluster(3, start=False)
    resolver = tmp_path / "resolv.conf"
    resolver.write_text("nameserver 127.9.9.9\n")
    second = f"localhost:{cluster[1].peer_port.number}"
    names = cluster[0].initial_cluster.replace(cluster[1].peer_port.address, second)
    names = names.replace(cluster[2].peer_port.address, "silent.example:2380")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silence:
        silence.bind(("127.9.9.9", 53))
        for server in cluster.servers[:2]:
            server.initial_cluster = names
            argv = server.argv()
            if server is cluster[1]:
                argv[argv.index("--peer-advertise") + 1] = second
            in_own_etc(server, argv, **{"resolv.conf": resolver})
            server.start()
        for server in cluster.servers[:2]:
            server.wait_ready(12)


def test_member_waits_until_its_own_name_resolves(make_cluster, tmp_path):
    """The name of a Kubernetes pod may resolve only after its programs have started."""
    server = make_cluster(1, start=False)[0]
    hosts, resolver = tmp_path / "hosts", tmp_path / "resolv.conf"
    hosts.write_text("127.0.0.1 localhost\n")
    resolver.write_text("nameserver 127.9.9.9\n")  # no DNS server has this address
    argv = [*server.argv(), "--insecure-peers"]
    argv[argv.index("--peer-listen") + 1] = f"own.example:{server.peer_port.number}"
    in_own_etc(server, argv, **{"hosts": hosts, "resolv.conf": resolver})
    server.start()
    assert server.output.wait_for("waiting until the name resolves to this machine", 30)
    with hosts.open("a") as file:  # in place: the mount shows this file
        file.write("127.0.0.1 own.example\n")
    server.wait_ready()
