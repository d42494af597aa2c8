#!/usr/bin/env python3
"""Measures the lag and the cost of `witan archive`, and the time and the memory of a large `witan undo`."""

import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator

import _requests
import _servers
import crowd

import client
import harness
from clients.commands import witan
from waiting import eventually

Rows = Iterator[tuple[str, float]]
LOAD_S = 5


def archived_revision(folder: pathlib.Path) -> int:
    return max((int(file.name.split("-")[3]) for file in folder.glob("*.entries")), default=0)


def puts_under_watch(cluster: harness.Cluster, folder: pathlib.Path) -> tuple[float, float, float]:
    """Returns the rate of puts, the members' CPU time for one in µs, and the longest wait of a write for its file."""
    leader = crowd.leader_and_follower(cluster)[0]
    before = sum(_servers.cpu_seconds(each.pid) for each in cluster.servers)
    waiting: dict[int, float] = {}
    lag = 0.0
    with crowd.load("puts", LOAD_S, leader.client_port.number, 10, 10) as load, client.Client(leader.endpoint) as etcd:
        while load.poll() is None:
            waiting[etcd.put(b"probe").header.revision] = time.monotonic()
            time.sleep(0.05)
            lag = max(lag, time.monotonic() - min(waiting.values()))
            archived = archived_revision(folder)
            waiting = {revision: since for revision, since in waiting.items() if revision > archived}
        puts = crowd.result_of(load)[0]
    return puts / LOAD_S, (sum(_servers.cpu_seconds(each.pid) for each in cluster.servers) - before) / puts * 1e6, lag


def archive_round(has_archiver: bool, options: argparse.Namespace) -> tuple[float, float, float]:
    with _requests.cluster("witan", 3, options) as cluster, contextlib.ExitStack() as stack:
        folder = cluster.directory / "archive"
        if has_archiver:
            words = [harness.require_witan(), "archive", folder, "--endpoints", cluster.endpoints]
            stack.enter_context(harness.RunningProcess(words))
            eventually(lambda: archived_revision(folder))
        figures = puts_under_watch(cluster, folder)
        if any(folder.glob("*.gap")):
            raise RuntimeError("the archive has a gap")
        return figures


def archive(options: argparse.Namespace) -> Rows:
    rounds = []
    for number in range(options.rounds):
        _servers.progress(f"archive: round {number + 1} of {options.rounds}")
        rounds.append((archive_round(False, options), archive_round(True, options)))
    yield "puts beside the archiver, 1/s", statistics.median(beside[0] for _, beside in rounds)
    yield "members' CPU of a put, with / without it", statistics.median(b[1] / alone[1] for alone, b in rounds)
    yield "longest lag of the archive, s", max(beside[2] for _, beside in rounds)


def undo(keys: int, options: argparse.Namespace) -> Rows:
    _servers.progress(f"undo: {keys:,} keys")
    with _requests.cluster("witan", 1, options) as cluster, crowd.plain_keys(cluster, keys):
        deleted = json.loads(witan("delete", "--prefix", "/s/", "--json", endpoints=cluster.endpoints))["revision"]
        before, begun, peak = _servers.resident_memory(cluster[0].pid), time.monotonic(), 0
        words = ["undo", "/s/", "--to", str(deleted - 1), "--yes", "--endpoints", cluster.endpoints]
        with subprocess.Popen([harness.require_witan(), *words], stdout=subprocess.DEVNULL) as command:
            while command.poll() is None:
                with contextlib.suppress(AttributeError, TypeError):  # the command has just ended
                    peak = _servers.peak_memory(command.pid)
                time.sleep(0.02)
        yield f"undo of {keys:,} keys, µs for each", (time.monotonic() - begun) / keys * 1e6
        if crowd.leased_keys(cluster[0]) != keys:
            raise RuntimeError("the undo is not complete")
        yield f"undo of {keys:,} keys, memory of the command, MiB", peak / 2**20
        yield f"undo of {keys:,} keys, member's bytes for each", (_servers.peak_memory(cluster[0].pid) - before) / keys


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7, help="pairs of runs for the archive (default %(default)s)")
    parser.add_argument("--dir", default="/var/tmp", help="the folder for temporary data (default %(default)s)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args(namespace=argparse.Namespace(newest_etcd=None))
    if options.rounds < 1:
        parser.error("--rounds must be above 0")
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir=options.dir) as folder:
        options.folder = pathlib.Path(folder)
        rows = dict([*archive(options), *undo(250_000, options), *undo(1_000_000, options)])
    print(json.dumps(rows) if options.json else "\n".join(f"{name:<56}{value:>12,.2f}" for name, value in rows.items()))


if __name__ == "__main__":
    main()
