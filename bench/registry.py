#!/usr/bin/env python3
"""Measures the registry, and the real Consul beside it.

  blocked   15,000 blocking queries of different keys: their memory, idle CPU, and the cost of unrelated writes
  wake      one change answers 10,000 blocking queries, compared with a loop that writes the same bytes to sockets
  health    linearizable /v1/health/service of 3 instances, and of 1,000 instances with gzip
  dns       A queries over UDP
  size      100,000 instances with a passing TTL check each; only Witan
  agent     a client agent: its memory when idle and with 50 checks and 20 blocking queries, and its latency
  agents    the CPU share of three members with 1,000 simulated client agents; only Witan

The first five parts use one server. The first run installs the real Consul with micromamba into build/consul;
WITAN_REAL_CONSUL names another copy of the program.
"""

import argparse
import http.client
import json
import os
import re
import resource
import select
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

import _agents
import _servers
import consul_server
from clients import consul_agents
from foreign import real_consul
from waiting import eventually


def request(method, path, body=""):
    return f"{method} /v1/{path} HTTP/1.1\r\nHost: w\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def connect(server, count):
    return [socket.create_connection(("127.0.0.1", server.consul_port.number)) for _ in range(count)]


def wait_for_queries(server, count):
    def page():
        return urllib.request.urlopen(f"http://{server.endpoint}/metrics").read().decode()

    if server.kind == "witan":
        eventually(lambda: f"\nwitan_consul_queries {count}\n" in page())
    else:  # Consul updates its count every 10 s, so an idle process is the sign
        eventually(lambda: cpu_of(server, lambda: time.sleep(0.5)) < 0.03, 120)
    time.sleep(0.2)


def cpu_of(server, work):
    before = _servers.cpu_seconds(server.pid)
    work()
    return _servers.cpu_seconds(server.pid) - before


def cpu_per_request(server, load, most):
    """The median of three runs of load(count). A trial lowers the count until a run takes about five seconds."""
    trial = max(cpu_of(server, lambda: load(200)), 0.01) / 200
    count = int(min(most, max(200, 5 / trial))) // 50 * 50
    return statistics.median(cpu_of(server, lambda: load(count)) for _ in range(3)) / count


def register(server, count, name_of):
    connections = connect(server, min(count, 200))
    for first in range(0, count, len(connections)):
        for number, connection in enumerate(connections, first):
            service = {"Name": name_of(number), "ID": f"{name_of(number)}-{number}", "Tags": ["v1"], "Port": 8080,
                       "Address": socket.inet_ntoa((0x0A000001 + number).to_bytes(4, "big")),
                       "Check": {"TTL": "1h", "Status": "passing"}}
            connection.sendall(request("PUT", "agent/service/register", json.dumps(service)))
        for connection in connections:
            assert connection.recv(4096).startswith(b"HTTP/1.1 200")


def write_cost_us(server):
    """CPU time of a put, at 1,000 puts per second."""
    connections = connect(server, 10)

    def write():
        started = time.monotonic()
        for tick in range(200):
            time.sleep(max(0, started + tick / 100 - time.monotonic()))
            for number, connection in enumerate(connections):
                connection.sendall(request("PUT", f"kv/other/{number}", str(tick)))
            for connection in connections:
                assert connection.recv(4096).endswith(b"true")

    return statistics.median(cpu_of(server, write) for _ in range(3)) / 2000 * 1e6


def blocked(server, scale):
    count = int(15_000 * scale)
    alone = write_cost_us(server)
    index = server.get("/v1/kv/none").index
    before = _servers.resident_memory(server.pid)
    connections = connect(server, count)
    for number, connection in enumerate(connections):
        connection.sendall(request("GET", f"kv/waiting/{number}?index={index}&wait=10m"))
    wait_for_queries(server, count)
    found = {"bytes per query": (_servers.resident_memory(server.pid) - before) / count,
             "idle CPU, percent": cpu_of(server, lambda: time.sleep(5)) * 20,
             "CPU of a write without queries, µs": alone,
             "CPU of a write with queries, µs": write_cost_us(server)}
    wait_for_queries(server, count)
    return found


def bare_writes_s(answer, count):
    """The median time for writing `answer` to `count` sockets. A child reads, because descriptors are limited."""
    listener = socket.create_server(("127.0.0.1", 0), backlog=count)
    if (child := os.fork()) == 0:
        readers = [socket.create_connection(listener.getsockname()) for _ in range(count)]
        while readers[-1].recv(4096):
            for reader in readers[:-1]:
                reader.recv(4096)
            for reader in readers:
                reader.send(b"?")
        os._exit(0)
    writers = [listener.accept()[0] for _ in range(count)]
    numbers = [writer.fileno() for writer in writers]
    times = []
    for _ in range(5):
        started = time.perf_counter()
        list(map(os.write, numbers, [answer] * count))
        times.append(time.perf_counter() - started)
        for writer in writers:
            writer.recv(1)
    writers.clear()
    writer.close()
    os.waitpid(child, 0)
    return statistics.median(times)


def wake(server, scale):
    count = int(10_000 * scale)
    connections = connect(server, count)
    writer = http.client.HTTPConnection(server.consul_listen)
    last, every = select.poll(), select.poll()
    last.register(connections[-1], select.POLLIN)  # Witan answers in the order of the connections
    for connection in connections:
        every.register(connection, select.POLLIN)
    times = []
    for number in range(5):
        query = request("GET", f"kv/key?index={server.get('/v1/kv/key').index}")
        for connection in connections:
            connection.sendall(query)
        wait_for_queries(server, count)
        started = time.perf_counter()
        writer.request("PUT", "/v1/kv/key", str(number))
        assert last.poll(30_000)
        ended = time.perf_counter()
        while len(every.poll(0)) < count:
            assert ended - started < 60
            time.sleep(0.005)
            ended = time.perf_counter()
        times.append(ended - started)
        answers = [connection.recv(4096, socket.MSG_DONTWAIT) for connection in connections]
        assert len({answer.partition(b"\r\n\r\n")[2] for answer in answers}) == 1
        writer.getresponse().read()
    connections.clear()
    ours, bare = statistics.median(times), bare_writes_s(answers[0], count)
    return {"from the put to the last answer, ms": ours * 1e3, "bare writes, ms": bare * 1e3, "ratio": ours / bare}


def health(server, scale):
    def load(name, requests):
        done = subprocess.run(
            ["h2load", "--h1", "-n", str(requests), "-c", "128", "-H", "accept-encoding: gzip",
             f"http://{server.consul_listen}/v1/health/service/{name}?passing&consistent"],
            capture_output=True, text=True)
        assert re.search(rf"\b{requests} 2xx", done.stdout), done.stdout

    found = {}
    for name, count in (("small", 3), ("large", int(1000 * scale))):
        register(server, count, lambda _: name)
        assert len(server.get(f"/v1/health/service/{name}?passing").json) == count
        seconds = cpu_per_request(server, lambda requests: load(name, requests), 50_000 * scale)
        found[f"{count} instances, answers per CPU second"] = 1 / seconds
    return found


def dns(server, scale, at_once=50):
    client = socket.socket(type=socket.SOCK_DGRAM)
    client.connect(("127.0.0.1", server.dns_port.number))
    client.settimeout(10)

    def load(name, requests):
        query = b"\0\1\1\0\0\1\0\0\0\0\0\0\5" + name.encode() + b"\7service\6consul\0\0\1\0\1"
        for _ in range(requests // at_once):
            for _ in range(at_once):
                client.send(query)
            for _ in range(at_once):
                assert client.recv(512)[7] == 3  # records

    found = {}
    for name, count in (("small", 3), ("large", int(1000 * scale))):
        register(server, count, lambda _: name)
        seconds = cpu_per_request(server, lambda requests: load(name, requests), 50_000 * scale)
        found[f"{count} instances, CPU per answer, µs"] = seconds * 1e6
    return found


def size(server, scale):
    count = int(100 * scale) * 1000
    started = time.monotonic()
    register(server, count, lambda number: f"service-{number % 1000}")
    seconds = time.monotonic() - started
    assert len(server.get("/v1/health/service/service-7?passing").json) == count // 1000
    return {"resident memory, MiB": _servers.resident_memory(server.pid) / 2**20, "registration, s": seconds}


ON_ONE_SERVER = {part.__name__: part for part in (blocked, wake, health, dns, size)}
PARTS = [*ON_ONE_SERVER, "agent", "agents"]
# A server of Consul scans all its services at each registration, and its agents need gossip.
ONLY_WITAN = {"size", "agents"}


def measure(part, consul, scale):
    """`consul` is the program of the real Consul, or None for Witan."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        if part == "agent":
            return _agents.agent(consul or consul_agents.witan_as_consul(), directory, scale)
        if part == "agents":
            return _agents.agents(directory, scale)
        if consul:
            servers = consul_agents.Datacenter(consul, directory, limits={"http_max_conns_per_client": 100_000})
        else:
            servers = consul_server.cluster(1, directory)
        with servers:
            return ON_ONE_SERVER[part](servers.servers[0], scale)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", default=",".join(PARTS), help="comma separated (default %(default)s)")
    parser.add_argument("--quick", action="store_true", help="a tenth of the sizes and times, as a trial")
    parser.add_argument("--without-consul", action="store_true", help="measure only Witan")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    parts = options.parts.split(",")
    if unknown := set(parts) - set(PARTS):
        parser.error(f"there is no part {unknown.pop()}; choose from {', '.join(PARTS)}")
    try:
        consul = None if options.without_consul or set(parts) <= ONLY_WITAN else real_consul.program()
    except (real_consul.Missing, RuntimeError) as error:
        sys.exit(f"{error}\nWith --without-consul, only Witan is measured.")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    scale = 0.1 if options.quick else 1
    ours, theirs = {}, {}
    if not options.json:
        print(f"{'':54} {'witan':>12} {'consul':>12} {'ratio':>7}")
    for part in parts:
        _servers.progress(part)
        ours[part] = measure(part, None, scale)
        if consul and part not in ONLY_WITAN:
            theirs[part] = measure(part, consul, scale)
        _servers.progress("")
        for name, value in () if options.json else ours[part].items():
            other = theirs.get(part, {}).get(name)
            beside = "" if other is None else f" {other:12,.2f}" + (f" {value / other:7.2f}" if other else "")
            print(f"{part:8} {name:45} {value:12,.2f}{beside}", flush=True)
    if options.json:
        print(json.dumps({"machine": _servers.machine(), "results": ours, "consul": theirs}, indent=1))


if __name__ == "__main__":
    main()
