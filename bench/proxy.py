#!/usr/bin/env python3
"""Compares pairs of proxies that carry HTTP over mutual TLS: Witan's, Consul's built-in one, and haproxy.

  h2load -> upstream's proxy -> TLS -> sidecar -> haproxy, which answers each request itself

One member of Witan gives all pairs their certificates. The pairs take turns, and each ratio is the median of the
ratios of the rounds. haproxy checks only the authority of a certificate, and no identity or intention.
"""

import argparse
import dataclasses
import json
import pathlib
import re
import resource
import statistics
import subprocess
import sys
import tempfile

import _servers
import consul_server
import harness
from clients import mesh
from foreign import real_consul
from waiting import eventually

PAIRS = ("witan", "consul", "haproxy")
BODY_BYTES = 256
RATE_GOAL, MEMORY_GOAL = 1.5, 1 / 3
# The timeout of a connection includes its handshake, and 1,000 handshakes at once take haproxy more than 5 s.
HAPROXY_HEAD = "global\n  maxconn 3000\ndefaults\n  timeout connect 1m\n  timeout client 1m\n  timeout server 1m\n"


@dataclasses.dataclass
class Load:
    connections: int
    is_lasting: bool  # otherwise each request has a connection of its own


LOADS = {
    "64 lasting connections": Load(64, True),
    "a connection for each request, 64 at once": Load(64, False),
    "1,000 lasting connections": Load(1000, True),
}
Figures = dict[str, float]


class Failed(Exception):
    """The run did not measure the intended work."""


def start_haproxy(scene: mesh.Scene, section: str) -> mesh.Program:
    path = scene.directory / f"haproxy-{scene.started}.cfg"
    path.write_text(f"{HAPROXY_HEAD}listen only\n{section}\n")
    program: mesh.Program = scene.start("haproxy", "/usr/sbin/haproxy", "-db", "-f", path)
    return program


def start_service(scene: mesh.Scene) -> int:
    port: int = scene.port()
    answer = f"http-request return status 200 content-type text/plain string {'x' * BODY_BYTES}"
    start_haproxy(scene, f"mode http\nbind 127.0.0.1:{port}\n{answer}")
    return port


class Pair:
    def __init__(self, name: str, scene: mesh.Scene, member: consul_server.ConsulServer, service: int) -> None:
        self.name = name
        self.port = scene.port()
        sidecar = scene.register(member, name, service)
        if name == "haproxy":
            own, roots = scene.identity(member, name)
            tls = f"ssl crt {own} ca-file {roots} verify required"
            self.processes = [
                start_haproxy(scene, f"bind 127.0.0.1:{sidecar} {tls}\nserver local 127.0.0.1:{service}"),
                start_haproxy(scene, f"bind 127.0.0.1:{self.port}\nserver sidecar 127.0.0.1:{sidecar} {tls}"),
            ]
        else:
            program = [real_consul.program()] if name == "consul" else [harness.require_witan(), "consul"]
            command = [*program, "connect", "proxy", f"-http-addr={member.consul_listen}"]
            self.processes = [
                scene.start(name, *command, "-sidecar-for", name),
                scene.start(name, *command, "-service", "client", "-upstream", f"{name}:{self.port}"),
            ]
        eventually(self.answers)

    def answers(self) -> bool:
        try:
            return len(consul_server.call(f"127.0.0.1:{self.port}", "GET", "/").body) == BODY_BYTES
        except OSError:
            return False

    def measure(self, load: Load, requests: int) -> Figures:
        before = sum(_servers.cpu_seconds(one.pid) for one in self.processes)
        closes = [] if load.is_lasting else ["-H", "connection: close"]
        url = f"http://127.0.0.1:{self.port}/"
        command = ["h2load", "--h1", f"-n{requests}", f"-c{load.connections}", *closes, url]
        printed = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False).stdout
        rate = re.search(r"finished in .*?, ([\d.]+) req/s", printed)
        if not rate or f" {requests} succeeded" not in printed or f"({requests * BODY_BYTES}) data" not in printed:
            raise Failed(f"requests through the pair of {self.name} failed. h2load printed:\n{printed[-2000:]}")
        cpu = sum(_servers.cpu_seconds(one.pid) for one in self.processes) - before
        return {"rate": float(rate[1]), "cpu_us": cpu * 1e6 / requests}

    def memory(self) -> Figures:
        """The mean of both processes, in MiB. The peak includes the earlier loads."""
        readers = {"peak": _servers.peak_memory, "anonymous": _servers.anonymous_memory}
        pids = [one.pid for one in self.processes]
        return {name: statistics.mean(map(read, pids)) / 2**20 for name, read in readers.items()}


def collect(options: argparse.Namespace, folder: pathlib.Path) -> dict[str, dict[str, Figures]]:
    """Returns the figures by load and pair."""
    with consul_server.cluster(1, folder) as members, mesh.Scene(folder) as scene:
        service = start_service(scene)
        pairs = {name: Pair(name, scene, members[0], service) for name in PAIRS}
        results = {}
        for title, load in LOADS.items():
            requests = max(options.requests // (1 if load.is_lasting else 40), load.connections)
            rounds: dict[str, list[Figures]] = {name: [] for name in PAIRS}
            for number in range(options.rounds):
                for name in PAIRS[number % 3 :] + PAIRS[: number % 3]:
                    _servers.progress(f"{title}, round {number + 1} of {options.rounds}: {name}")
                    rounds[name].append(pairs[name].measure(load, requests))
            results[title] = {name: summary(rounds[name], rounds["consul"]) | pairs[name].memory() for name in PAIRS}
        _servers.progress("")
        return results


def summary(rounds: list[Figures], of_consul: list[Figures]) -> Figures:
    ratio = statistics.median(own["rate"] / other["rate"] for own, other in zip(rounds, of_consul, strict=True))
    return {field: _servers.median_of(rounds, field) for field in ("rate", "cpu_us")} | {"ratio": ratio}


def report(results: dict[str, dict[str, Figures]]) -> None:
    print(_servers.machine())
    for title, pairs in results.items():
        print(f"\n{title}\n{'':9}requests/s  to Consul  CPU µs of the pair  peak MiB  to Consul  MiB without files")
        shares = {name: one["peak"] / pairs["consul"]["peak"] for name, one in pairs.items()}
        for name, one in pairs.items():
            rate = f"{one['rate']:10.0f}{one['ratio']:11.2f}{one['cpu_us']:20.1f}"
            print(f"  {name:7}{rate}{one['peak']:10.1f}{shares[name]:11.2f}{one['anonymous']:19.1f}")
        rate = "met" if pairs["witan"]["ratio"] >= RATE_GOAL else "MISSED"
        memory = "met" if shares["witan"] <= MEMORY_GOAL else "MISSED"
        print(f"  goal of {RATE_GOAL} times the rate: {rate}; of a third of the memory: {memory}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="runs of each pair and load (default 5)")
    parser.add_argument("--requests", type=int, default=60_000, help="on lasting connections, in one run")
    parser.add_argument("--json", action="store_true", help="print JSON")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    try:
        with tempfile.TemporaryDirectory(prefix="witan-bench-") as folder:
            results = collect(options, pathlib.Path(folder))
    except (Failed, real_consul.Missing) as error:
        sys.exit(f"proxy: {error}")
    if options.json:
        print(json.dumps(results))
    else:
        report(results)


if __name__ == "__main__":
    main()
