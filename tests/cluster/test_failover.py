"""How long clients wait when a leader dies, or when a connection to a leader that lives breaks."""

import socket
import threading
import time

import pytest

import harness
from clients.cluster_clients import Members, retried

# Long, so that a slow machine cannot hide that somebody waited for it.
ELECTION_S = 4


class PeerProxy:
    """Passes a member's peer connections on, until they are held or cut."""

    def __init__(self, target):
        self._target = target
        self._flowing = threading.Event()
        self._flowing.set()
        self._sockets = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def hold(self):
        """Bytes sent from now on wait."""
        self._flowing.clear()

    def cut(self):
        """Resets all connections, with what waits on them; new ones work."""
        sockets, self._sockets = self._sockets, []
        for s in sockets:
            _shut(s)
        self._flowing.set()

    def close(self):
        _shut(self._listener)
        self._listener.close()
        self.cut()

    def _accept(self):
        host, port = self._target.rsplit(":", 1)
        while True:
            try:
                caller, _ = self._listener.accept()
            except OSError:
                return
            try:
                callee = socket.create_connection((host, int(port)))
            except OSError:
                caller.close()
                continue
            self._sockets += [caller, callee]
            for source, sink in ((caller, callee), (callee, caller)):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self._pass_on, args=(source, sink), daemon=True).start()

    def _pass_on(self, source, sink):
        try:
            while data := source.recv(1 << 16):
                self._flowing.wait()
                sink.sendall(data)
        except OSError:
            pass
        _shut(source)
        _shut(sink)


def _shut(s):
    try:
        s.shutdown(socket.SHUT_RDWR)
    except OSError:
        pass


class ProxiedServer(harness.WitanServer):
    """A member that others reach through a proxy only."""

    def __init__(self, name, *args, **kwargs):
        super().__init__(name, *args, **kwargs)
        self.proxy = PeerProxy(self.peer_port.address)
        self.initial_cluster = f"{name}={self.proxy.address}"

    def argv(self):
        argv = super().argv()
        argv[argv.index("--peer-advertise") + 1] = self.proxy.address
        return argv

    def dispose(self):
        super().dispose()
        self.proxy.close()


def test_the_death_of_a_leader_is_noticed_before_the_election_timeout(make_cluster):
    members = Members(make_cluster(3, kind="witan", election_ms=ELECTION_S * 1000))
    leader = members.leader(timeout_s=30)
    follower = members.followers()[0]
    members.clients[follower].put(b"k", b"before")
    time.sleep(2)  # connections that break at once are not made again at once
    leader.kill()
    died = time.monotonic()
    retried(lambda: members.clients[follower].put(b"k", b"after"), 30, "nobody leads")
    waited = time.monotonic() - died
    members.close()
    assert waited < ELECTION_S - 0.5, f"a write took {waited:.2f} s"


@pytest.fixture
def proxied(tmp_path):
    options = harness.Options(election_ms=ELECTION_S * 1000)
    with harness.Cluster("witan", 3, tmp_path, options, server_class=ProxiedServer) as cluster:
        members = Members(cluster)
        yield members
        members.close()


def test_a_write_on_a_broken_connection_is_sent_again(proxied):
    """The leader stays in office and has not received it."""
    leader = proxied.leader(timeout_s=30)
    follower = proxied.followers()[0]
    term = proxied.status(leader).raftTerm
    proxied.clients[follower].put(b"k", b"before")
    leader.proxy.hold()
    late = proxied.clients[follower].begin("Put", key=b"k", value=b"after")
    time.sleep(0.2)
    broke = time.monotonic()
    leader.proxy.cut()
    late.result()
    waited = time.monotonic() - broke
    assert proxied.clients[leader].value(b"k") == b"after"
    assert proxied.status(leader).raftTerm == term
    assert waited < 3, f"the write took {waited:.2f} s"
