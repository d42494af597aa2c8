"""The limit of connections per address (maxClientCnxns) applies to the whole server, not to each thread."""

import time

import pytest

import harness
import zk_client as zk
import zookeeper_server

MOST = 5
THREADS = 4  # MOST is not a multiple of it
WAIT_S = 20


class _Bounded(zookeeper_server.WitanZooKeeper):
    def argv(self):
        argv = super().argv()
        argv[argv.index("--zookeeper-max-connections") + 1] = str(MOST)
        return [*argv, "--api-threads", str(THREADS)]


@pytest.fixture
def server(tmp_path):
    kind = zookeeper_server.subject_kind()
    options = zookeeper_server.Options(properties=(f"maxClientCnxns={MOST}",), four_letter_words="srvr")
    server_class = _Bounded if kind == "witan" else zookeeper_server.RealZooKeeper
    with harness.Cluster(kind, 1, tmp_path, options, server_class) as cluster:
        yield cluster.servers[0]


def _enter(server):
    """Returns a connection with a session, or None if the server closes the connection."""
    try:
        return zk.connect(server.zookeeper_endpoint)
    except (zk.Closed, OSError):
        return None


def _enter_in_time(server):
    """Does the same, but waits until the server has noticed that another connection was closed."""
    deadline = time.monotonic() + WAIT_S
    while time.monotonic() < deadline:
        if connection := _enter(server):
            return connection
        time.sleep(0.05)
    raise AssertionError("the server refuses connections below the limit")


def test_connections_of_an_address_are_counted_over_all_threads(server):
    # The harness used a connection of its own to check that the server is ready.
    connections = [_enter_in_time(server)]
    connections += [_enter(server) for _ in range(4 * MOST)]
    inside = [c for c in connections if c is not None]
    try:
        assert len(inside) == MOST
        assert connections.index(None) == MOST, "a connection below the limit was refused"
        for gone in (0, -1):
            inside.pop(gone).close()
        inside += [_enter_in_time(server), _enter_in_time(server)]
        assert [_enter(server) for _ in range(2 * THREADS)] == [None] * (2 * THREADS)
        assert all(connection.error(zk.exists("/")) == zk.OK for connection in inside), "open connections are served"
    finally:
        for connection in inside:
            connection.close()
