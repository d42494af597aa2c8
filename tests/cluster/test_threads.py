"""A member with several threads for API loops: each thread serves from the start, and the member stops cleanly.

`./dev test --all` also runs this file with ThreadSanitizer. A data race then ends the server with status 66.
"""

import time

import pytest

import client
import zk_client as zk
from clients.metrics_page import metrics

STARTS = 5


def _watch_and_write(server, connections):
    """Writes on every connection, and so on every thread, and waits for the event."""
    clients = [client.Client(server.endpoint) for _ in range(connections)]
    try:
        watches = [c.watch() for c in clients]
        for watch in watches:
            watch.create(b"shared")
            assert watch.receive().created
        clients[0].put(b"shared", b"1")
        for watch in watches:
            assert [event.kv.value for event in watch.events(1)] == [b"1"]
        for number, c in enumerate(clients):
            c.put(b"own-%d" % number, b"2")
            assert c.value(b"own-%d" % number) == b"2"
    finally:
        for c in clients:
            c.close()


@pytest.mark.threads
@pytest.mark.parametrize("api_threads", [1, 3, 64])
def test_all_threads_serve_from_the_start(make_zookeeper, api_threads):
    cluster = make_zookeeper(1, kind="witan", extra=("--api-threads", str(api_threads)))
    server = cluster.servers[0]
    for start in range(STARTS):
        _watch_and_write(server, min(2 * api_threads, 16))
        sessions = [zk.connect(server.zookeeper_endpoint) for _ in range(4)]
        for number, session in enumerate(sessions):
            assert session.call(zk.create(f"/start-{start}-{number}")).err == 0
            session.close()
        server.stop()
        assert server.process.returncode == 0, server.log_tail()
        server.start().wait_ready()


def test_write_does_not_wake_loops_without_watchers(make_zookeeper):
    """A count, not a time. A busy machine may cost a wake-up for each of the seven steps of a put."""
    server = make_zookeeper(1, kind="witan", extra=("--api-threads", "64")).servers[0]
    with client.Client(server.endpoint) as c:
        c.put(b"key")
        before = metrics(server.endpoint)["witan_thread_wake_ups_total"]
        began = time.monotonic()
        for _ in range(500):
            c.put(b"key")
        wake_ups = metrics(server.endpoint)["witan_thread_wake_ups_total"] - before
    assert wake_ups < 500 * 8 + (time.monotonic() - began + 1) * 10 * 64  # timers and the ends of pages


@pytest.mark.threads
def test_watch_on_a_loop_that_slept_gets_every_change(make_zookeeper):
    server = make_zookeeper(1, kind="witan", extra=("--api-threads", "4")).servers[0]
    clients = [client.Client(server.endpoint) for _ in range(4)]
    for number in range(40):
        clients[0].put(b"key")
        with clients[1 + number % 3].watch() as watch:
            watch.create(b"key")
            wanted = range(watch.receive().header.revision + 1, clients[0].put(b"key").header.revision + 1)
            assert [event.kv.mod_revision for event in watch.events(len(wanted))] == list(wanted)
    for c in clients:
        c.close()
