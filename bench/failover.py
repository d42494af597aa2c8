#!/usr/bin/env python3
"""Measures the writes at a follower while the leader of three members is starved, killed or frozen.

All servers have their default timeouts. benchmarks.md has the method.
"""

import argparse
import contextlib
import itertools
import json
import logging
import pathlib
import random
import signal
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import _lasting
import _overload
import _requests
import _servers
import kazoo.client  # type: ignore[import-not-found]

import client
import harness
import zookeeper_server
from waiting import eventually

# Starts a write, and calls its argument when the write is acknowledged.
Writer = Callable[[Callable[[], None]], None]
# Milliseconds, by row and by server.
Figures = dict[str, dict[str, float]]

WRITE_INTERVAL_S = 0.01
STARVED_FOR_S = 20
LONGEST_PAUSE_S = 60
# Further measurements, which have their own flags.
MODES = {"--lasting": _lasting.main, "--overload": _overload.main}


@contextlib.contextmanager
def etcd_writer(server: Any) -> Iterator[Writer]:
    with client.Client(server.endpoint) as etcd:
        calls = []  # gRPC cancels a call without a reference

        def write(acknowledged: Callable[[], None]) -> None:
            calls.append(etcd.begin("Put", key=b"k"))
            calls[-1].add_done_callback(lambda call: None if call.cancelled() or call.exception() else acknowledged())

        etcd.put(b"k")
        yield write


@contextlib.contextmanager
def zookeeper_writer(server: Any) -> Iterator[Writer]:
    retry = {"max_tries": -1, "delay": WRITE_INTERVAL_S, "backoff": 1}
    session = kazoo.client.KazooClient(server.zookeeper_endpoint, timeout=30, connection_retry=retry)
    session.start(LONGEST_PAUSE_S)  # a restarted follower may still wait for its leader
    session.ensure_path("/k")
    yield lambda acknowledged: session.set_async("/k", b"").rawlink(
        lambda call: acknowledged() if call.successful() else None)
    session.stop()


def leads(server: Any) -> bool:
    if server.kind == "zookeeper":
        return bool(zookeeper_server.mode(server) == "leader")
    with client.Client(server.endpoint) as etcd:
        status = etcd.call("Status")
        return bool(status.leader == status.header.member_id)


@contextlib.contextmanager
def leader_and_writer(cluster: Any) -> Iterator[tuple[Any, Writer]]:
    time.sleep(3)  # a restarted member catches up
    leader = eventually(lambda: next(filter(leads, cluster.servers), None))
    follower = random.choice([server for server in cluster.servers if server is not leader])
    with (zookeeper_writer if leader.kind == "zookeeper" else etcd_writer)(follower) as write:
        yield leader, write


def longest_pause_ms(cluster: Any, fault: signal.Signals) -> float:
    """Writes start at a fixed rate, so that one write that hangs does not hide the recovery."""
    with leader_and_writer(cluster) as (leader, write):
        moments: list[float] = []
        end = time.monotonic() + LONGEST_PAUSE_S
        for number in itertools.count():
            if number == 50:
                leader.process.send_signal(fault)
            if len(moments) > 100 or time.monotonic() > end:
                break
            write(lambda: moments.append(time.monotonic()))
            time.sleep(WRITE_INTERVAL_S)
        longest = max(later - earlier for earlier, later in itertools.pairwise(sorted([*moments, time.monotonic()])))
    leader.kill()
    leader.start()
    leader.wait_ready()
    return 1000 * longest


def median_write_ms(write: Writer, span_s: float) -> float:
    times = []
    end = time.monotonic() + span_s
    while time.monotonic() < end:
        time.sleep(random.uniform(0, 0.2))
        acknowledged, began = threading.Event(), time.monotonic()
        write(acknowledged.set)
        acknowledged.wait(2)
        times.append(time.monotonic() - began)
    return 1000 * statistics.median(times)


@contextlib.contextmanager
def starved(server: Any) -> Iterator[None]:
    ended = threading.Event()

    def run() -> None:
        while not ended.wait(0.02):
            server.process.send_signal(signal.SIGSTOP)
            time.sleep(0.18)
            server.process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def measure(cluster: Any, rounds: int) -> Iterator[tuple[str, float]]:
    with leader_and_writer(cluster) as (leader, write):
        yield "write, quiet", median_write_ms(write, 5)
        with starved(leader):
            median_write_ms(write, STARVED_FOR_S)
            yield "write, 20 s after the leader began to run a tenth of the time", median_write_ms(write, 5)
    for name, fault in (("killed", signal.SIGKILL), ("frozen", signal.SIGSTOP)):
        pauses = [longest_pause_ms(cluster, fault) for _ in range(rounds)]
        yield f"pause when the leader is {name}", statistics.median(pauses)


def run_all(options: argparse.Namespace) -> Figures:
    """Measures each server once, on a new cluster."""
    rows: Figures = {}
    with tempfile.TemporaryDirectory(dir=options.folder) as name:
        folder = pathlib.Path(name)
        clusters: dict[str, Any] = {
            "etcd": _requests.cluster("newest" if options.newest_etcd else "original", 3, options),
            "ZooKeeper": zookeeper_server.Cluster("zookeeper", 3, folder / "zookeeper",
                                                  zookeeper_server.Options(durable=True)),
            "Witan": harness.Cluster("witan", 3, folder / "witan"),
        }
        for server, unstarted in clusters.items():
            with unstarted as cluster:
                for row, figure in measure(cluster, options.rounds):
                    _servers.progress(f"{server}: {row}: {figure:.1f} ms")
                    rows.setdefault(row, {})[server] = figure
    return rows


def main() -> None:
    for flag, run_mode in MODES.items():
        if flag in sys.argv:
            run_mode([word for word in sys.argv[1:] if word != flag])
            return
    epilog = "--lasting measures faults of a minute, and --overload a cluster under overload. Each has its own --help."
    parser = argparse.ArgumentParser(description=__doc__, epilog=epilog)
    parser.add_argument("--runs", type=int, default=3, help="on new clusters (default 3)")
    parser.add_argument("--rounds", type=int, default=5, help="of each pause in a run (default 5)")
    parser.add_argument("--newest-etcd", metavar="PROGRAM", type=_requests.etcd_program, help="in place of Debian's")
    parser.add_argument("--folder", help="for the data (default: that of temporary files)")
    parser.add_argument("--json", action="store_true", help="print JSON")
    options = parser.parse_args()
    logging.disable()
    runs = [run_all(options) for _ in range(options.runs)]
    medians = {row: {server: statistics.median(run[row][server] for run in runs) for server in figures}
               for row, figures in runs[0].items()}
    _servers.progress("")
    if options.json:
        print(json.dumps(medians))
        return
    print(f"{_servers.machine()}\n")
    print(f"| median of {options.runs}, ms | etcd | ZooKeeper | Witan | ratio to etcd | range |\n|---|{'--:|' * 5}")
    for row, figures in medians.items():
        cells = " | ".join(f"{figure:,.1f}" for figure in figures.values())
        ratios = [run[row]["Witan"] / run[row]["etcd"] for run in runs]
        print(f"| {row} | {cells} | {statistics.median(ratios):.3f} | {min(ratios):.3f} to {max(ratios):.3f} |")


if __name__ == "__main__":
    main()
