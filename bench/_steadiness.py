"""The parts `tail`, `idle` and `size` of etcd.py: a server during its upkeep, at rest, and with many keys."""

import argparse
import concurrent.futures
import contextlib
import pathlib
import time
from collections.abc import Iterator

import _h2load
import _requests
import _servers
import size as keys
from _figures import Figure

import client
import harness

TAIL_KEYS = 200_000
TAIL_CONNECTIONS, TAIL_RATE = 20, 100  # puts per second on each connection
TAIL_SNAPSHOT_ENTRIES = 5000
TAIL_SECONDS = 15
IDLE_SECONDS = 15
QUOTA = 8 << 30  # etcd's default holds only a few million keys


def fill(endpoint: str, count: int, options: argparse.Namespace) -> None:
    _servers.progress(f"loading {count:,} keys")
    keys.load_all(endpoint, argparse.Namespace(keys=count, loaders=4, key_bytes=64, value_bytes=options.value_bytes))
    if (found := keys.count_keys(endpoint)) != count:
        raise _h2load.Failed(f"{found} of {count} keys exist")


def tail_ms(server: str, options: argparse.Namespace) -> float:
    """The rate does not depend on the replies, so a pause of the server counts for every put that it delays."""
    settings = harness.Options(snapshot_entries=TAIL_SNAPSHOT_ENTRIES)
    with _requests.cluster(server, 1, options, settings) as cluster, client.Client(cluster[0].endpoint) as c:
        endpoint = cluster[0].endpoint
        fill(endpoint, TAIL_KEYS, options)
        _servers.progress(f"tail latency of {server}")
        count = TAIL_CONNECTIONS * TAIL_RATE * TAIL_SECONDS
        arguments = (endpoint, "Put", _requests.body_of("put", options), TAIL_CONNECTIONS, 1000, count)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            load = pool.submit(_h2load.run, *arguments, options.folder / "log", rate=TAIL_RATE)
            while concurrent.futures.wait([load], timeout=2).not_done:
                c.call("Compact", revision=c.put(b"compacted").header.revision)
        if _requests.writes_at(endpoint) != count:
            raise _h2load.Failed(f"{server} did not make {count} writes")
        if server == "witan" and cluster[0].output.text().count("is durable") < count // TAIL_SNAPSHOT_ENTRIES - 1:
            raise _h2load.Failed("witan wrote fewer snapshots than intended")
        return float(_servers.percentile(load.result()[1], 99.9)) / 1000


def tail(options: argparse.Namespace) -> Iterator[Figure]:
    found = {server: tail_ms(server, options) for server in _requests.servers(options)}
    yield Figure("p99.9 of 2,000 puts/s during snapshots and compaction", "ms", found)


def running_seconds(cluster: harness.Cluster) -> float:
    """The CPU time of the present threads, which the scheduler counts in nanoseconds."""
    files = [
        file for server in cluster.servers for file in pathlib.Path(f"/proc/{server.pid}").glob("task/*/schedstat")
    ]
    return sum(int(file.read_text().split()[0]) for file in files) / 1e9


def idle(options: argparse.Namespace) -> Iterator[Figure]:
    _servers.progress("idle members")
    with contextlib.ExitStack() as stack:
        clusters = {
            name: stack.enter_context(_requests.cluster(name, 3, options)) for name in _requests.servers(options)
        }
        time.sleep(2)
        before = {name: running_seconds(cluster) for name, cluster in clusters.items()}
        time.sleep(IDLE_SECONDS)
        found = {name: (running_seconds(c) - before[name]) / IDLE_SECONDS * 100 for name, c in clusters.items()}
    yield Figure("CPU of three idle members", "% of a core", found)


def memory_and_restart(server: str, count: int, options: argparse.Namespace) -> tuple[float, float]:
    with _requests.cluster(server, 1, options, harness.Options(quota_bytes=QUOTA)) as cluster:
        member = cluster[0]
        fill(member.endpoint, count, options)
        memory = _servers.resident_memory(member.pid) / 2**20
        _servers.progress(f"restart of {server}")
        return memory, keys.restart(member, member.kill)


def size(options: argparse.Namespace) -> Iterator[Figure]:
    """etcd gets only the smaller size, because it takes many minutes to load the larger one."""
    for name, count, servers, goal in (
        ("a million keys", 1_000_000, _requests.servers(options), "480 MiB"),
        ("ten million keys", 10_000_000, ["witan"], ""),
    ):
        found = {server: memory_and_restart(server, count, options) for server in servers}
        yield Figure(f"{name}: resident memory", "MiB", {server: pair[0] for server, pair in found.items()}, goal)
        yield Figure(f"{name}: restart after `kill -9`", "s", {server: pair[1] for server, pair in found.items()})
