#!/usr/bin/env python3
"""Compares the CPU time per request of several programs `witan`, such as a release and the archive's.

The programs take turns in short rounds, so that they meet the same noise. Each figure is the median, over the rounds,
of a program's cost divided by that of the first program. The archive's training (_training.py) has other loads.
"""

import argparse
import contextlib
import functools
import json
import pathlib
import statistics
import subprocess
import tempfile
from collections.abc import Callable

import _h2load
import _requests
import _servers

import client
import consul_server
import harness

# Sends one round of requests to the leader, and returns their number.
Round = Callable[[consul_server.ConsulServer, argparse.Namespace], float]


def etcd_round(load: _requests.Load, leader: consul_server.ConsulServer, options: argparse.Namespace) -> float:
    count = (1500 if load.streams == 1 else 30_000) // load.members
    _requests.rate_of("witan", leader.endpoint, load, count, options)
    return count


def zookeeper_round(leader: consul_server.ConsulServer, options: argparse.Namespace) -> float:
    seconds = 0.3
    words = (leader.zookeeper_port.number, 4, 64, seconds, options.value_bytes)
    program = harness.witan_binary().parent / "bench" / "zookeeper_load"
    return float(subprocess.check_output([program, *map(str, words)])) * seconds


def consul_round(leader: consul_server.ConsulServer, options: argparse.Namespace) -> float:
    count = 10_000
    url = f"http://{leader.consul_listen}/v1/kv/key?raw"
    printed = subprocess.check_output(["h2load", "--h1", "-c", "32", "-n", str(count), url], text=True)
    if f"({count * options.value_bytes}) data" not in printed:
        raise _h2load.Failed(f"h2load: {printed}")
    return count


LOADS: dict[str, tuple[int, Round]] = {
    **{load.name: (load.members, functools.partial(etcd_round, load)) for load in _requests.LOADS},
    "ZooKeeper setData, 256 outstanding": (1, zookeeper_round),
    "Consul KV read, 32 connections": (1, consul_round),
}


def start(program: str, members: int, stack: contextlib.ExitStack, options: argparse.Namespace) -> harness.Cluster:
    class Server(consul_server.ConsulServer):
        def argv(self) -> list[str]:
            return [program, *super().argv()[1:]]

    folder = stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder))
    cluster: harness.Cluster = stack.enter_context(harness.Cluster("witan", members, folder, None, Server))
    cluster[0].put("/v1/kv/key", "v" * options.value_bytes)
    with client.Client(cluster[0].endpoint) as etcd:
        etcd.put(_requests.READ, b"v" * options.value_bytes)
    return cluster


def cost_us(cluster: harness.Cluster, run: Round, options: argparse.Namespace) -> float:
    leader = consul_server.leader_of(cluster)
    before = sum(_servers.cpu_seconds(one.pid) for one in cluster.servers)
    requests = run(leader, options)
    return float(sum(_servers.cpu_seconds(one.pid) for one in cluster.servers) - before) / requests * 1e6


def compare(name: str, options: argparse.Namespace) -> tuple[float, list[float]]:
    """Returns the cost of the first program, and the ratios of the others."""
    members, run = LOADS[name]
    rounds = []
    with contextlib.ExitStack() as stack:
        clusters = [start(program, members, stack, options) for program in options.programs]
        for number in range(options.rounds + 1):
            _servers.progress(f"{name}: round {number} of {options.rounds}")
            rounds.append([cost_us(cluster, run, options) for cluster in clusters])
    _servers.progress("")
    del rounds[0]  # has only warmed the servers up
    ratios = [statistics.median(costs[i] / costs[0] for costs in rounds) for i in range(1, len(clusters))]
    return statistics.median(costs[0] for costs in rounds), ratios


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", metavar="PROGRAM", help="name one twice to see the noise")
    parser.add_argument("--only", default="", help="only the loads with this text in their names")
    parser.add_argument("--rounds", type=int, default=15, help="default %(default)s")
    parser.add_argument("--value-bytes", type=int, default=256)
    parser.add_argument("--dir", default="/var/tmp", help="for the data (default %(default)s)")
    parser.add_argument("--json", action="store_true", help="print one object for each load")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir=options.dir) as folder:
        options.folder = pathlib.Path(folder)
        for name in (name for name in LOADS if options.only in name):
            cost, ratios = compare(name, options)
            line = f"{name:<42}{cost:7.1f} µs" + "".join(f"{ratio:7.2f}" for ratio in ratios)
            print(json.dumps({"load": name, "cpu_us": cost, "ratios": ratios}) if options.json else line, flush=True)


if __name__ == "__main__":
    main()
