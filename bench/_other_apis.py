"""The parts `zookeeper` and `consul` of etcd.py."""

import argparse
import contextlib
import functools
import statistics
import subprocess
import tempfile
from collections.abc import Callable, Iterator

import _h2load
import _servers
from _figures import Figure

import harness
import zookeeper_server
from clients import consul_agents
from foreign import real_consul

JAVA_WARM_UP_S = 8  # Java compiles frequently used code at run time
CONSUL_READS = 4000


def in_turns(name: str, runs: dict[str, Callable[[], float]], rounds: int) -> dict[str, float]:
    found: dict[str, list[float]] = {server: [] for server in runs}
    for number in range(rounds):
        _servers.progress(f"{name}: round {number + 1} of {rounds}")
        for server, run in runs.items():
            found[server].append(run())
    return {server: statistics.median(values) for server, values in found.items()}


def set_data_rate(cluster: zookeeper_server.Cluster, seconds: float, value_bytes: int) -> float:
    program = harness.witan_binary().parent / "bench" / "zookeeper_load"
    port = cluster.hosts.rpartition(":")[2]
    done = subprocess.run([program, port, "4", "64", str(seconds), str(value_bytes)], capture_output=True, check=False)
    if done.returncode != 0:
        raise _h2load.Failed(f"zookeeper_load on {cluster.kind}: {done.stderr.decode().strip()}")
    return float(done.stdout)


def zookeeper(options: argparse.Namespace) -> Iterator[Figure]:
    settings = zookeeper_server.Options(heap_mb=1024, durable=True)
    with (
        tempfile.TemporaryDirectory(dir=options.folder) as directory,
        zookeeper_server.Cluster("zookeeper", 1, directory, settings) as theirs,
        zookeeper_server.Cluster("witan", 1, directory, settings) as ours,
    ):
        _servers.progress("setData: warm-up")
        set_data_rate(theirs, JAVA_WARM_UP_S, options.value_bytes)
        runs: dict[str, Callable[[], float]] = {
            "original": lambda: set_data_rate(theirs, options.seconds, options.value_bytes),
            "witan": lambda: set_data_rate(ours, options.seconds, options.value_bytes),
        }
        yield Figure("ZooKeeper setData, 256 outstanding", "1/s", in_turns("setData", runs, options.rounds), "6")


def read_cost_us(datacenter: consul_agents.Datacenter, at_leader: bool, value_bytes: int) -> float:
    """The CPU time of all servers for one read."""
    raft = datacenter.servers[0].get("/v1/operator/raft/configuration").json
    leader = next(server["Node"] for server in raft["Servers"] if server["Leader"])
    server = next(s for s in datacenter.servers if (s.name == leader) == at_leader)
    pids = [each.pid for each in datacenter.servers]
    before = sum(map(_servers.cpu_seconds, pids))
    url = f"http://{server.consul_listen}/v1/kv/key?raw"
    done = subprocess.run(["h2load", "--h1", "-n", str(CONSUL_READS), url], capture_output=True, check=False)
    if f"({CONSUL_READS * value_bytes}) data".encode() not in done.stdout:
        raise _h2load.Failed(f"h2load: {done.stdout.decode()}")
    return float(sum(map(_servers.cpu_seconds, pids)) - before) / CONSUL_READS * 1e6


def consul(options: argparse.Namespace) -> Iterator[Figure]:
    with contextlib.ExitStack() as stack:
        theirs, ours = (
            stack.enter_context(
                consul_agents.Datacenter(
                    program, stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder)), 3
                )
            )
            for program in (real_consul.program(), consul_agents.witan_as_consul())
        )
        for datacenter in (theirs, ours):
            datacenter.servers[0].put("/v1/kv/key", "v" * options.value_bytes)
        for place in ("leader", "follower"):
            cost = functools.partial(read_cost_us, at_leader=place == "leader", value_bytes=options.value_bytes)
            runs: dict[str, Callable[[], float]] = {
                "original": functools.partial(cost, theirs),
                "witan": functools.partial(cost, ours),
            }
            found = in_turns("Consul's read", runs, options.rounds)
            yield Figure(f"CPU of a lone Consul KV read at the {place} of three", "µs", found, "1")
