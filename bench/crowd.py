#!/usr/bin/env python3
"""Measures a cluster with very many clients, and with greedy ones. benchmarks.md has the method.

  greedy    a bystander's p99 beside greedy clients and 100,000 leases, and the end of these leases
  leases    the leases that survive the death of the leader
  keys      puts and reads of random keys out of a million, from 1,000 clients
  sessions  15,000 ZooKeeper sessions through the death of the leader; only Witan
  agents    the time until one change has reached 10,000 blocking queries; only Witan
"""

import argparse
import contextlib
import json
import pathlib
import resource
import select
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

import _connections
import _figures
import _requests
import _servers

import client
import harness

Rows = Iterator[tuple[str, float]]

TTL_S = 10
ROUNDS = 3
CALM_MS = 100
GRANT_WITHIN_S = 180
# The kind of crowd_load, its connections, and the outstanding calls of each.
FLOODS = {
    "100 clients that list all keys": ("lists", 100, 1),
    "transactions with a sorted range": ("txns", 1, 50),
    "100 outstanding puts of 1 MiB": ("large", 4, 25),
}


@contextlib.contextmanager
def load(*words: object) -> Iterator[subprocess.Popen[str]]:
    program = harness.witan_binary().parent / "bench" / "crowd_load"
    with subprocess.Popen([program, *map(str, words)], stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def result_of(process: subprocess.Popen[str]) -> list[float]:
    output = process.communicate()[0]
    if process.returncode != 0:
        raise RuntimeError("crowd_load has failed")
    return [float(word) for word in output.split()]


def run_load(*words: object) -> list[float]:
    with load(*words) as process:
        return result_of(process)


def leased_keys(member: harness.Server) -> int:
    with client.Client(member.endpoint, timeout_s=60) as etcd:
        return int(etcd.prefix(b"/s/", count_only=True, serializable=True).count)


def leader_and_follower(cluster: harness.Cluster) -> list[harness.Server]:
    leader = _requests.leader_of(cluster)
    return sorted(cluster.servers, key=lambda member: member.endpoint != leader)[:2]


@contextlib.contextmanager
def renewed_leases(cluster: harness.Cluster, count: int) -> Iterator[None]:
    """Continues with fewer leases if the servers cannot grant them all in time. A refusal ends the client."""
    with load("leases", count, *(member.client_port.number for member in cluster.servers)) as process:
        assert process.stdout is not None
        select.select([process.stdout], [], [], GRANT_WITHIN_S)
        yield


@contextlib.contextmanager
def plain_keys(cluster: harness.Cluster, count: int) -> Iterator[None]:
    """In place of renewed_leases() for etcd, which on two cores refuses all writes beside so many renewals."""
    with client.Client(cluster[0].endpoint, timeout_s=60) as etcd:
        for first in range(0, count, 100):
            puts = ({"key": b"/s/%012d" % (first + i), "value": b"v" * 100} for i in range(100))
            etcd.call("Txn", success=[{"request_put": put} for put in puts])
    yield


def beside_flood(name: str, member: harness.Server, seconds: int) -> Rows:
    kind, connections, outstanding = FLOODS[name]
    port = member.client_port.number
    with load(kind, seconds, port, connections, outstanding) as flood:
        median, p99, failed = run_load("bystander", seconds, port)
        served, refused = result_of(flood)
    yield f"bystander's p99 beside {name}, ms", p99
    yield f"{kind}: bystander's median, ms", median
    yield f"{kind}: failed puts of the bystander", failed
    yield f"{kind}: served, 1/s", served / seconds
    yield f"{kind}: refused, 1/s", refused / seconds
    await_calm(member)


def await_calm(member: harness.Server) -> None:
    """Waits up to a minute until the member has worked off the requests of a flood that has ended."""
    end = time.monotonic() + 60
    while time.monotonic() < end and run_load("bystander", 1, member.client_port.number)[0] > CALM_MS:
        pass


def medians(rounds: list[dict[str, float]]) -> Rows:
    for name in rounds[0]:
        yield name, statistics.median(one[name] for one in rounds)


def greedy(server: str, options: argparse.Namespace) -> Rows:
    with _requests.cluster(server, 3, options) as cluster:
        member = leader_and_follower(cluster)[1]
        with renewed_leases(cluster, 100_000) if server == "witan" else plain_keys(cluster, 100_000):
            quiet = [run_load("bystander", options.seconds, member.client_port.number)[1] for _ in range(ROUNDS)]
            yield "bystander's p99 without greedy clients, ms", statistics.median(quiet)
            for name, (kind, _, _) in FLOODS.items():
                before = _servers.resident_memory(member.pid)
                yield from medians([dict(beside_flood(name, member, options.seconds)) for _ in range(ROUNDS)])
                if kind == "lists":
                    yield "lists: more memory at the peak, MiB", (_servers.peak_memory(member.pid) - before) / 2**20
            if server != "witan":
                return
            yield "leases after the greedy clients", leased_keys(member)
        due = time.monotonic() + TTL_S
        time.sleep(TTL_S)
        while leased_keys(member) > 0 and time.monotonic() < due + 120:
            time.sleep(0.1)
        yield "end of the abandoned leases after their TTL, s (at most 120)", time.monotonic() - due


def leases(server: str, options: argparse.Namespace) -> Rows:
    with _requests.cluster(server, 3, options) as cluster, renewed_leases(cluster, options.leases):
        leader, member = leader_and_follower(cluster)
        granted = leased_keys(member)
        yield f"of {options.leases:,} leases: granted until the first failure", granted
        if granted < options.leases:
            return
        leader.kill()
        time.sleep(2.5 * TTL_S)
        yield f"of {options.leases:,} leases: 25 s after the leader's death", leased_keys(member)


def keys(server: str, options: argparse.Namespace) -> Rows:
    with _requests.cluster(server, 1, options) as cluster:
        pid, port = cluster[0].pid, cluster[0].client_port.number
        if run_load("fill", 900, port, 10, 100) != [1_000_000, 0]:
            raise RuntimeError(f"{server} has not stored a million keys")
        for kind, connections in (("puts", 10), ("puts", 100), ("puts", 1000), ("gets", 100)):
            # One long run, because a median of short runs would leave out snapshots and garbage collection.
            before, seconds = _servers.cpu_seconds(pid), ROUNDS * options.seconds
            served, failed = run_load(kind, seconds, port, connections, 1000 // connections)
            if failed > 0:
                raise RuntimeError(f"{server} has refused {failed:.0f} {kind}")
            cost = 1e6 * (_servers.cpu_seconds(pid) - before) / served
            yield f"random {kind} on {connections:,} connections, 1/s", served / seconds
            yield f"random {kind} on {connections:,} connections, µs of server CPU", cost


PARTS = {"greedy": greedy, "leases": leases, "keys": keys, "sessions": _connections.sessions,
         "agents": _connections.agents}


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--parts", default=",".join(PARTS), help="comma separated (default %(default)s)")
    p.add_argument("--seconds", type=int, default=6, help="duration of each round (default %(default)s)")
    p.add_argument("--leases", type=int, default=500_000, help="for the part leases (default %(default)s)")
    p.add_argument("--newest-etcd", metavar="PROGRAM", type=_requests.etcd_program, help="an etcd to measure, too")
    p.add_argument("--dir", default="/var/tmp", help="the data goes to a temporary folder in it (default %(default)s)")
    p.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = p.parse_args()
    options.parts = options.parts.split(",")
    if unknown := set(options.parts) - set(PARTS):
        p.error(f"there is no part {unknown.pop()}; choose from {', '.join(PARTS)}")
    if options.seconds < 1 or options.leases < 100 or options.leases % 100 != 0:
        p.error("--seconds must be at least 1, and --leases a positive multiple of 100")
    return options


def main() -> None:
    options = arguments()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    servers = ["newest", "witan"] if options.newest_etcd else ["witan"]
    rows: dict[str, dict[str, float]] = {}
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir=options.dir) as folder:
        options.folder = pathlib.Path(folder)
        for part in options.parts:
            for server in servers:
                for name, value in PARTS[part](server, options):
                    print(f"{server}: {name}: {_figures.number(value)}", file=sys.stderr, flush=True)
                    rows.setdefault(name, {})[server] = value
    if options.json:
        print(json.dumps({"machine": _servers.machine(), "rows": rows}, indent=1))
        return
    lines = [["measurement", *(_figures.COLUMNS[server] for server in servers)], ["---"] + ["--:"] * len(servers)]
    lines += [[name, *(_figures.number(values.get(server)) for server in servers)] for name, values in rows.items()]
    print(_servers.machine(), "", *("| " + " | ".join(line) + " |" for line in lines), sep="\n")


if __name__ == "__main__":
    main()
