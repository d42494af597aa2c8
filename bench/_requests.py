"""The part `requests` of etcd.py: puts and ranges, one at a time and 100 at a time."""

import argparse
import contextlib
import dataclasses
import pathlib
import statistics
import subprocess
import tempfile
from collections.abc import Iterator

import _h2load
import _servers
from _figures import Figure

import client
import h2raw
import harness
import protos

WRITTEN = b"benchmark/key/16"
# A key of its own, because etcd reads a key more slowly the more versions the key has.
READ = b"benchmark/key/17"
MANY_THREADS = "witan with 7 API threads"


@dataclasses.dataclass(frozen=True)
class Load:
    name: str
    members: int
    operation: str  # put, range or serializable
    connections: int = 1
    streams: int = 1
    goal: str = ""


LONE_PUT = Load("lone put", 1, "put", goal="1.6")
LOADS = (
    LONE_PUT,
    Load("lone linearizable range", 1, "range", goal="3"),
    Load("lone serializable range", 1, "serializable"),
    Load("put, 100 outstanding", 1, "put", 4, 25, "6"),
    Load("linearizable range, 100 outstanding", 1, "range", 4, 25),
    Load("lone put, three members", 3, "put"),
    Load("lone linearizable range, three members", 3, "range"),
    Load("put, 100 outstanding, three members", 3, "put", 4, 25, "6"),
)


def etcd_program(text: str) -> pathlib.Path:
    """The type of the flag --newest-etcd."""
    if not pathlib.Path(text).is_file():
        raise argparse.ArgumentTypeError(f"there is no program {text}; docs/reference/performance.md has the steps")
    return pathlib.Path(text)


def servers(options: argparse.Namespace) -> list[str]:
    """The servers of etcd's API."""
    return [name for name in ("original", "newest", "witan") if name != "newest" or options.newest_etcd]


@contextlib.contextmanager
def cluster(
    server: str, members: int, options: argparse.Namespace, settings: harness.Options | None = None
) -> Iterator[harness.Cluster]:
    class NewestEtcd(harness.EtcdServer):
        program = options.newest_etcd

    settings = settings or harness.Options()
    kind = "witan" if server.startswith("witan") else "etcd"
    if kind == "witan":
        settings = dataclasses.replace(settings, extra=("--api-threads", "7" if server == MANY_THREADS else "1"))
    with (
        tempfile.TemporaryDirectory(dir=options.folder) as directory,
        harness.Cluster(kind, members, directory, settings, NewestEtcd if server == "newest" else None) as started,
    ):
        yield started
        check_no_handover(started)


def check_no_handover(started: harness.Cluster) -> None:
    """All members share one machine, so no load may make the leader step aside as slow (core M14)."""
    for server in started.servers:
        if server.output and "alone is slow" in server.output.text():
            raise _h2load.Failed(f"{server.name} has handed its leadership over as slow")


def leader_of(started: harness.Cluster) -> str:
    for server in started.servers:
        with client.Client(server.endpoint) as c:
            status = c.call("Status")
            if status.leader == status.header.member_id:
                return str(server.endpoint)
    raise _h2load.Failed("the cluster has no leader")


@contextlib.contextmanager
def floor(writes: bool, options: argparse.Namespace) -> Iterator[str]:
    """Yields the address of a floor_server, whose replies are as long as those of etcd."""
    port = harness.Port()
    program = harness.witan_binary().parent / "bench" / "floor_server"
    words = ["33", options.folder / "floor"] if writes else [str(66 + options.value_bytes)]
    with subprocess.Popen([program, str(port.number), *words], stdout=subprocess.PIPE) as process:
        try:
            if process.stdout is None or process.stdout.readline() != b"ready\n":
                raise _h2load.Failed("floor_server did not start")
            yield port.address
        finally:
            process.kill()
            port.release()


def body_of(operation: str, options: argparse.Namespace) -> pathlib.Path:
    request = protos.rpc.RangeRequest(key=READ, serializable=operation == "serializable")
    if operation == "put":
        request = protos.rpc.PutRequest(key=WRITTEN, value=b"v" * options.value_bytes)
    path: pathlib.Path = options.folder / "body"
    path.write_bytes(h2raw.message(request.SerializeToString()))
    return path


def writes_at(endpoint: str) -> int:
    with client.Client(endpoint) as c:
        found = c.get(WRITTEN).kvs
        return int(found[0].version) if found else 0


def rate_of(server: str, endpoint: str, load: Load, count: int, options: argparse.Namespace) -> float:
    """Makes one run and checks its effect, because h2load also counts refused gRPC calls."""
    writes = load.operation == "put"
    counted = writes and server != "floor"
    before = writes_at(endpoint) if counted else 0
    method, body, log = "Put" if writes else "Range", body_of(load.operation, options), options.folder / "log"
    seconds, _, received = _h2load.run(endpoint, method, body, load.connections, load.streams, count, log)
    if counted and (made := writes_at(endpoint) - before) != count:
        raise _h2load.Failed(f"{count} puts on {server} made {made} writes")
    if not writes and received < count * options.value_bytes:
        raise _h2load.Failed(f"{count} ranges on {server} returned {received} bytes, so some replies lack the value")
    return float(count / seconds)


def compare(load: Load, endpoints: dict[str, str], options: argparse.Namespace) -> dict[str, float]:
    """A first run warms each server up, and shows how many requests fill a round."""
    trial = 300 if load.streams == 1 else 5000
    counts = {name: int(rate_of(name, at, load, trial, options) * options.seconds) for name, at in endpoints.items()}
    rates: dict[str, list[float]] = {name: [] for name in endpoints}
    for number in range(options.rounds):
        _servers.progress(f"{load.name}: round {number + 1} of {options.rounds}")
        for name, endpoint in endpoints.items():
            rates[name].append(rate_of(name, endpoint, load, max(counts[name], 100), options))
    return {name: statistics.median(found) for name, found in rates.items()}


def measure(load: Load, options: argparse.Namespace) -> Iterator[Figure]:
    with contextlib.ExitStack() as stack:
        names = servers(options) + [MANY_THREADS] * (load is LONE_PUT)
        endpoints = {name: leader_of(stack.enter_context(cluster(name, load.members, options))) for name in names}
        for endpoint in endpoints.values():
            with client.Client(endpoint) as c:
                c.put(READ, b"v" * options.value_bytes)
        if load.members == 1:
            endpoints["floor"] = stack.enter_context(floor(load.operation == "put", options))
        rates = compare(load, endpoints, options)
    with_many = rates.pop(MANY_THREADS, None)
    yield Figure(load.name, "1/s", rates, load.goal)
    if with_many is not None:
        yield Figure(f"{load.name}, 7 API threads", "1/s", rates | {"witan": with_many}, load.goal)


def run(options: argparse.Namespace) -> Iterator[Figure]:
    for load in LOADS:
        yield from measure(load, options)
