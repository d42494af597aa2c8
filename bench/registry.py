#!/usr/bin/env python3
"""Measures the registry on one member.

  blocked   15,000 blocking queries of different keys: their memory, idle CPU, and the cost of unrelated writes
  wake      one change answers 10,000 blocking queries, compared with a loop that writes the same bytes to sockets
  health    linearizable /v1/health/service of 3 instances, and of 1,000 instances with gzip
  dns       A queries over UDP
  size      100,000 instances with a passing TTL check each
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
import tempfile
import time
import urllib.request

import _servers

import consul_server


def request(method, path, body=""):
    return f"{method} /v1/{path} HTTP/1.1\r\nHost: w\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def connect(server, count):
    return [socket.create_connection(("127.0.0.1", server.consul_port.number)) for _ in range(count)]


def wait_for_queries(server, count):
    def page():
        return urllib.request.urlopen(f"http://{server.endpoint}/metrics").read().decode()

    consul_server.eventually(lambda: f"\nwitan_consul_queries {count}\n" in page())
    time.sleep(0.2)


def cpu_of(server, work):
    before = _servers.cpu_seconds(server.pid)
    work()
    return _servers.cpu_seconds(server.pid) - before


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


def blocked(server, count=15_000):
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


def wake(server, count=10_000):
    connections = connect(server, count)
    writer = http.client.HTTPConnection(server.consul_listen)
    last = select.poll()
    last.register(connections[-1], select.POLLIN)  # the server answers in the order of the connections
    times = []
    for number in range(5):
        query = request("GET", f"kv/key?index={server.get('/v1/kv/key').index}")
        for connection in connections:
            connection.sendall(query)
        wait_for_queries(server, count)
        started = time.perf_counter()
        writer.request("PUT", "/v1/kv/key", str(number))
        assert last.poll(30_000)
        times.append(time.perf_counter() - started)
        (answer,) = {connection.recv(4096, socket.MSG_DONTWAIT) for connection in reversed(connections)}
        writer.getresponse().read()
    connections.clear()
    ours, bare = statistics.median(times), bare_writes_s(answer, count)
    return {"from the put to the last answer, ms": ours * 1e3, "bare writes, ms": bare * 1e3, "ratio": ours / bare}


def health(server, requests=50_000):
    def load(name):
        done = subprocess.run(
            ["h2load", "--h1", "-n", str(requests), "-c", "128", "-H", "accept-encoding: gzip",
             f"http://{server.consul_listen}/v1/health/service/{name}?passing"], capture_output=True, text=True)
        assert re.search(rf"\b{requests} 2xx", done.stdout), done.stdout

    found = {}
    for name, count in (("small", 3), ("large", 1000)):
        register(server, count, lambda _: name)
        assert len(server.get(f"/v1/health/service/{name}?passing").json) == count
        seconds = statistics.median(cpu_of(server, lambda: load(name)) for _ in range(3))
        found[f"{count} instances, answers per CPU second"] = requests / seconds
    return found


def dns(server, batches=1000, at_once=50):
    client = socket.socket(type=socket.SOCK_DGRAM)
    client.connect(("127.0.0.1", server.dns_port.number))
    client.settimeout(10)

    def load(name):
        query = b"\0\1\1\0\0\1\0\0\0\0\0\0\5" + name.encode() + b"\7service\6consul\0\0\1\0\1"
        for _ in range(batches):
            for _ in range(at_once):
                client.send(query)
            for _ in range(at_once):
                assert client.recv(512)[7] == 3  # records

    found = {}
    for name, count in (("small", 3), ("large", 1000)):
        register(server, count, lambda _: name)
        seconds = statistics.median(cpu_of(server, lambda: load(name)) for _ in range(3))
        found[f"{count} instances, CPU per answer, µs"] = seconds / (batches * at_once) * 1e6
    return found


def size(server, count=100_000):
    started = time.monotonic()
    register(server, count, lambda number: f"service-{number % 1000}")
    seconds = time.monotonic() - started
    assert len(server.get("/v1/health/service/service-7?passing").json) == count // 1000
    return {"resident memory, MiB": _servers.resident_memory(server.pid) / 2**20, "registration, s": seconds}


PARTS = {part.__name__: part for part in (blocked, wake, health, dns, size)}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", default=",".join(PARTS), help="comma separated (default %(default)s)")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    if unknown := set(options.parts.split(",")) - set(PARTS):
        parser.error(f"there is no part {unknown.pop()}; choose from {', '.join(PARTS)}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    found = {}
    for part in options.parts.split(","):
        _servers.progress(part)
        with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, consul_server.cluster(1, directory) as members:
            found[part] = PARTS[part](members[0])
        _servers.progress("")
        for name, value in () if options.json else found[part].items():
            print(f"{part:8} {name:45} {value:12,.2f}", flush=True)
    if options.json:
        print(json.dumps({"machine": _servers.machine(), "results": found}, indent=1))


if __name__ == "__main__":
    main()
