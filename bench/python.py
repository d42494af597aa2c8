#!/usr/bin/env python3
"""Compares the Python package with kazoo on ZooKeeper and with Celery on Redis, and follows its memory."""

import argparse
import contextlib
import gc
import importlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import _servers
from kazoo.client import KazooClient  # type: ignore[import-not-found]

import harness
import witan
import zookeeper_server

Rows = Iterator[tuple[str, float]]
LOCKS = 1000
TASKS = 1000
CONCURRENCY = 8  # of each worker
CALLS = 1_000_000


def compare(title: str, count: int, loads: dict[str, Callable[[], object]], rounds: int) -> Rows:
    """The loads take turns, after two rounds that warm them up. The ratio is to the fastest of the later loads."""
    rates: dict[str, list[float]] = {name: [] for name in loads}
    for number in range(rounds + 2):
        for name, load in loads.items():
            _servers.progress(f"{title}: {name}, round {number + 1} of {rounds + 2}")
            started = time.monotonic()
            load()
            rates[name].append(count / (time.monotonic() - started))
    own, *others = medians = [statistics.median(each[2:]) for each in rates.values()]
    yield from ((f"{title} a second, {name}", median) for name, median in zip(loads, medians, strict=True))
    yield f"{title}, ratio", own / max(others)


def locks(client: witan.Client, folder: pathlib.Path, rounds: int) -> Rows:
    def repeat(lock: Callable[[], Any]) -> None:
        for _ in range(LOCKS):
            with lock():
                pass

    settings = zookeeper_server.Options(durable=True, heap_mb=None)
    with zookeeper_server.Cluster("zookeeper", 1, folder / "zookeeper", settings) as other, client.session() as session:
        kazoo = KazooClient(other.endpoints)
        kazoo.start()
        lock = kazoo.Lock("/lock")
        yield from compare(
            "locks",
            LOCKS,
            {"witan": lambda: repeat(lambda: session.lock("/lock")), "kazoo": lambda: repeat(lambda: lock)},
            rounds,
        )
        kazoo.stop()


def start(stack: contextlib.ExitStack, *words: str, program: str | None = None) -> None:
    process = subprocess.Popen(words, executable=program, cwd=os.path.dirname(__file__), stdout=subprocess.DEVNULL)
    stack.enter_context(process)
    stack.callback(process.terminate)


def tasks(endpoints: str, folder: pathlib.Path, rounds: int) -> Rows:
    """One thread submits each task with a call of its own, and then fetches each result."""
    port = harness.Port()
    os.environ.update(BENCH_REDIS=f"redis://{port.address}", BENCH_WITAN=endpoints, C_FORCE_ROOT="1")
    add = importlib.import_module("_python_worker")

    def check(sums: list[int]) -> None:
        if sums != list(range(1, TASKS + 1)):
            raise RuntimeError("a task has a wrong result")

    def on_witan() -> None:
        check([task.result(120) for task in [add.on_witan.submit(number, 1) for number in range(TASKS)]])

    def on_celery(pool: str) -> None:
        submitted = [add.on_celery.apply_async((number, 1), queue=pool) for number in range(TASKS)]
        check([task.get(120) for task in submitted])

    with contextlib.ExitStack() as stack:
        # The name of Debian's program selects the server.
        start(
            stack,
            "redis-server",
            "--bind",
            "127.0.0.1",
            "--port",
            str(port.number),
            "--dir",
            str(folder),
            "--save",
            "",
            "--appendonly",
            "yes",
            "--appendfsync",
            "always",
            program="redis-check-rdb",
        )
        start(stack, sys.executable, "-m", "witan", "worker", "_python_worker:queue", f"--capacity={CONCURRENCY}")
        for pool in ("prefork", "solo"):
            flags = f"-A _python_worker worker -P {pool} -Q {pool} -n {pool} -c {CONCURRENCY} --without-gossip"
            start(stack, sys.executable, "-W", "ignore", "-m", "celery", *flags.split())
        stack.callback(gc.collect)  # the destructors of Celery's results need Redis
        yield from compare(
            "tasks",
            TASKS,
            {
                "witan": on_witan,
                "Celery, prefork": lambda: on_celery("prefork"),
                "Celery, solo": lambda: on_celery("solo"),
            },
            rounds,
        )


def memory(client: witan.Client) -> Rows:
    """Each step makes 100 calls: with a handler, an error, a lock, a write, an event, a wait, and from a cache."""
    session = client.session()
    node, cache, changes = session.messenger("/group", id="a"), client.cache("/k"), client.watch("/k")
    node.handler("echo")(lambda request: request.body)
    node.start()
    for calls in range(100, CALLS + 1, 100):
        with session.lock("/lock") as lock:
            cache.wait_for(lock.transaction().put("/k", bytes(100)).commit())
        changes.next()
        for _ in range(24):
            client.get("/k"), client.get("/missing"), cache.get("/k"), node.call("echo", bytes(100))
        if calls % 10_000 == 0:
            _servers.progress(f"memory: {calls:,} of {CALLS:,} calls")
        if calls in (CALLS // 10, CALLS // 2, CALLS):
            yield f"memory after {calls:,} calls, MiB", _servers.resident_memory(os.getpid()) / 2**20


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=("locks", "tasks", "memory"), help="run only this part")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each load (default %(default)s)")
    parser.add_argument("--dir", default="/var/tmp", help="the folder for temporary data (default %(default)s)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be above 0")
    with (
        tempfile.TemporaryDirectory(prefix="witan-bench-", dir=options.dir) as name,
        harness.Cluster("witan", 1, name) as cluster,
        witan.Client(cluster.endpoints) as client,
    ):
        folder = pathlib.Path(name)
        # The memory comes first, because the others would leave free memory in which a leak could hide.
        parts = {
            "memory": memory(client),
            "locks": locks(client, folder, options.rounds),
            "tasks": tasks(cluster.endpoints, folder, options.rounds),
        }
        rows = dict(row for part, made in parts.items() if options.only in (None, part) for row in made)
    _servers.progress("")
    print(json.dumps(rows) if options.json else "\n".join(f"{row:<44}{value:>12,.2f}" for row, value in rows.items()))


if __name__ == "__main__":
    main()
