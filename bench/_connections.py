"""The parts of crowd.py in which each client has a connection of its own."""

import argparse
import asyncio
import contextlib
import itertools
import socket
import statistics
import time
from collections.abc import Iterator

import _requests
import _servers

import consul_server
import harness
import zk_client as zk
from waiting import eventually

SESSIONS = 15_000
TIMEOUT_S = 10
AGENTS = 10_000
PING = zk.buffer(zk.i32(-2) + zk.i32(11))


class Session:
    """Pings three times in its timeout, and moves to the next member when its connection ends."""

    def __init__(self) -> None:
        self.id, self.password = 0, zk.NO_PASSWORD
        self.expired = False
        self.attached_at = self.answered_at = 0.0

    async def keep(self, ports: list[int], number: int) -> None:
        await asyncio.sleep(TIMEOUT_S * number / SESSIONS)
        for attempt in itertools.count(number):
            with contextlib.suppress(OSError, EOFError):
                await self.use(ports[attempt % len(ports)])
            if self.expired:
                return
            await asyncio.sleep(0.25)

    async def use(self, port: int) -> None:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        with contextlib.closing(writer):
            writer.write(zk.buffer(zk.Connection.connect_packet(1000 * TIMEOUT_S, self.id, self.password)))
            reply = zk.decode_connect_reply(await reader.readexactly(int.from_bytes(await reader.readexactly(4))))
            self.id, self.password, self.expired = reply.session, reply.password, reply.session == 0
            self.attached_at = time.monotonic()
            while not self.expired:
                timer = asyncio.get_running_loop().call_later(TIMEOUT_S / 3, writer.write, PING)
                try:
                    await reader.readexactly(20)
                finally:
                    timer.cancel()
                self.answered_at = time.monotonic()


async def outlive_leader(cluster: harness.Cluster) -> list[tuple[str, float]]:
    leader = consul_server.leader_of(cluster)
    ports = [cluster[i].zookeeper_port.number for i in range(len(cluster.servers))]
    crowd = [Session() for _ in range(SESSIONS)]
    tasks = [asyncio.create_task(session.keep(ports, number)) for number, session in enumerate(crowd)]
    await asyncio.sleep(1.5 * TIMEOUT_S)
    opened, memory = sum(session.id != 0 for session in crowd), _servers.resident_memory(leader.pid)
    leader.kill()
    killed_at = time.monotonic()
    await asyncio.sleep(2.5 * TIMEOUT_S)
    for task in tasks:
        task.cancel()
    alive = sum(session.answered_at > killed_at + 2 * TIMEOUT_S for session in crowd)
    return [("ZooKeeper sessions before the leader's death", opened),
            ("ZooKeeper sessions: memory of the leader, MiB", memory / 2**20),
            ("ZooKeeper sessions 25 s after its death", alive),
            ("ZooKeeper sessions: the last one has moved, s", max(one.attached_at for one in crowd) - killed_at)]


def sessions(server: str, options: argparse.Namespace) -> Iterator[tuple[str, float]]:
    if server == "witan":
        with consul_server.cluster(3, options.folder / "sessions", "--zookeeper-max-connections", "0") as cluster:
            yield from asyncio.run(outlive_leader(cluster))
            _requests.check_no_handover(cluster)


def spread_change(cluster: harness.Cluster, waiting: list[socket.socket], value: str) -> float:
    """Returns the seconds from the start of a write until the last query has its value."""
    request = f"GET /v1/kv/key?raw&index={cluster[0].get('/v1/kv/key').index} HTTP/1.1\r\nHost: localhost\r\n\r\n"
    for connection in waiting:
        connection.sendall(request.encode())
    eventually(lambda: sum(map(consul_server.blocked_queries, cluster.servers)) == len(waiting), 60)
    began = time.monotonic()
    cluster[0].put("/v1/kv/key", value)
    if not all(connection.recv(4096).endswith(value.encode()) for connection in waiting):
        raise RuntimeError("a blocking query has not returned the change")
    return time.monotonic() - began


def agents(server: str, options: argparse.Namespace) -> Iterator[tuple[str, float]]:
    """An agent is simulated by the connection on which it forwards a blocking query."""
    if server != "witan":
        return
    with consul_server.cluster(3, options.folder / "agents") as cluster, contextlib.ExitStack() as stack:
        cluster[0].put("/v1/kv/key", "first")
        addresses = [("127.0.0.1", member.consul_port.number) for member in cluster.servers]
        waiting = [stack.enter_context(socket.create_connection(addresses[i % 3], 30)) for i in range(AGENTS)]
        times = [spread_change(cluster, waiting, f"change {number}") for number in range(5)]
        yield f"one change has reached {AGENTS:,} simulated agents, s", statistics.median(times)
        _requests.check_no_handover(cluster)
