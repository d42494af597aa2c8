"""The parts of registry.py about client agents."""

import contextlib
import http.client
import http.server
import pathlib
import socket
import statistics
import threading
import time
from collections.abc import Callable, Iterator

import _servers
import consul_server
import harness
from clients import consul_agents
from waiting import eventually

SERVICES = 50
QUERIES = 20


class Healthy(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_: object, **__: object) -> None:
        pass


@contextlib.contextmanager
def healthy_url() -> Iterator[str]:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Healthy) as target:
        threading.Thread(target=target.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{target.server_port}/"
        target.shutdown()


def median_us(work: Callable[[], None], count: int) -> float:
    times = []
    for _ in range(count):
        started = time.perf_counter()
        work()
        times.append(time.perf_counter() - started)
    return statistics.median(times) * 1e6


def latencies(client: consul_agents.Agent, count: int) -> dict[str, float]:
    client.put("/v1/kv/key", "value")
    connection = http.client.HTTPConnection(client.consul_listen, timeout=10)
    resolver = socket.socket(type=socket.SOCK_DGRAM)
    resolver.connect(("127.0.0.1", client.dns_port.number))
    resolver.settimeout(10)

    def read() -> None:
        connection.request("GET", "/v1/kv/key?raw")
        assert connection.getresponse().read() == b"value"

    def look_up() -> None:
        resolver.send(b"\0\1\1\0\0\1\0\0\0\0\0\0\2s0\7service\6consul\0\0\1\0\1")
        assert resolver.recv(512)[7] == 1  # records

    with contextlib.closing(connection), resolver:
        return {"KV read, median, µs": median_us(read, count), "DNS lookup, median, µs": median_us(look_up, count)}


def memory(client: consul_agents.Agent, state: str) -> dict[str, float]:
    return {f"resident memory, {state}, MiB": _servers.resident_memory(client.pid) / 2**20,
            f"the same without files, {state}, MiB": _servers.anonymous_memory(client.pid) / 2**20}


def agent(program: pathlib.Path, directory: str, scale: float) -> dict[str, float]:
    """One client agent of one server. The memory is read before the latencies, whose requests would add to it."""
    with consul_agents.Datacenter(program, directory) as datacenter, healthy_url() as url:
        client = datacenter.client("c1")
        time.sleep(30 * scale)
        found = memory(client, "idle")
        for number in range(SERVICES):
            check = {"HTTP": url, "Interval": "5s"}
            client.put("/v1/agent/service/register", {"Name": f"s{number}", "Port": 8080, "Check": check})
        eventually(lambda: client.get("/v1/health/state/critical").json == [], 60)
        for number in range(QUERIES):
            path = f"/v1/health/service/s{number}"
            waiting = datacenter.enter_context(contextlib.closing(http.client.HTTPConnection(client.consul_listen)))
            waiting.request("GET", f"{path}?index={client.get(path).index}&wait=10m")
        time.sleep(60 * scale)
        return found | memory(client, "loaded") | latencies(client, int(5000 * scale))


def agents_at(port: str, directory: str, count: int, seconds: float) -> list[float]:
    """The CPU share of each of three members in percent, the highest first. `port` is "etcd" or "peer"."""
    with consul_server.cluster(3, directory) as cluster:
        members = cluster.servers
        endpoints = [(member.client_port if port == "etcd" else member.peer_port).address for member in members]
        load = harness.witan_binary().parent / "bench" / "agents_load"
        with harness.RunningProcess(["setpriv", "--pdeathsig", "KILL", load, str(count), port, *endpoints]) as fleet:

            def all_pass() -> bool:
                assert fleet.process.poll() is None, fleet.line()
                time.sleep(1)
                # Each agent has serfHealth and three services.
                return len(members[0].get("/v1/health/state/passing?filter=Node+matches+node-").json) == 4 * count

            eventually(all_pass, 120)
            index = members[0].get("/v1/health/state/critical").index
            started, before = time.monotonic(), [_servers.cpu_seconds(member.pid) for member in members]
            time.sleep(seconds)
            used = [_servers.cpu_seconds(member.pid) - first for member, first in zip(members, before, strict=True)]
            elapsed = time.monotonic() - started
            unchanged = members[0].get(f"/v1/health/state/critical?index={index}&wait=1ms").index == index
            assert unchanged and all_pass(), "a check has changed during the measurement"
            return sorted((100 * one / elapsed for one in used), reverse=True)


def agents(directory: str, scale: float) -> dict[str, float]:
    count = int(1000 * scale)
    return {f"{count} at the {port} port, member {number}, % of a core": share
            for port in ("etcd", "peer")
            for number, share in enumerate(agents_at(port, f"{directory}/{port}", count, 60 * scale), 1)}
