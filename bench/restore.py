#!/usr/bin/env python3
"""Measures a restore of many small files from a distant bucket. WITAN_BIN names another program to measure."""

import argparse
import http.server
import json
import pathlib
import statistics
import tempfile
import time

import _requests
import _servers
import recovery

import client
import harness
from clients.commands import witan
from foreign import object_store


def write_archive(folder: pathlib.Path, options: argparse.Namespace) -> None:
    with _requests.cluster("witan", 1, options) as cluster, client.Client(cluster[0].endpoint) as etcd:
        words = ["archive", str(folder), "--interval", "50ms", "--endpoints", cluster.endpoints]
        witan(*words, "--once")
        with harness.RunningProcess([harness.require_witan(), *words]) as archiver:
            while len(list(folder.glob("*.entries"))) < options.files:
                if archiver.process.poll() is not None:
                    raise RuntimeError("the archiver has ended")
                etcd.put(b"key", b"value")
                time.sleep(0.04)


def restore_times(folder: pathlib.Path, options: argparse.Namespace) -> list[float]:
    """The relay serves the files itself, because a real store on this machine would take the restore's CPU."""
    objects = {f"witan/{file.name}": file.read_bytes() for file in folder.glob("*-*")}
    rows = "".join(f"<Contents><Key>{key}</Key></Contents>" for key in objects)
    listing = f"<ListBucketResult><IsTruncated>false</IsTruncated>{rows}</ListBucketResult>".encode()

    def answer(request: http.server.BaseHTTPRequestHandler, _body: bytes) -> tuple[int, bytes]:
        time.sleep(options.delay_ms / 1000)
        return 200, listing if "?" in request.path else objects[request.path.removeprefix("/backups/")]

    times = []
    with object_store.relay(None, answer) as address:
        for number in range(options.rounds):
            _servers.progress(f"restore: round {number + 1} of {options.rounds}")
            begun = time.monotonic()
            report = witan("restore", "s3://backups/witan", "--dry-run", "--json", env=object_store.variables(address))
            times.append(time.monotonic() - begun)
            if json.loads(report)["revision"] != recovery.archived_revision(folder):
                raise RuntimeError("the restore is not complete")
    return times


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--delay-ms", type=int, default=30, help="the delay of each request (default %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="runs for the median (default %(default)s)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args(namespace=argparse.Namespace(newest_etcd=None, files=500))
    if options.rounds < 1 or options.delay_ms < 0:
        parser.error("--rounds must be above 0, and --delay-ms at least 0")
    with tempfile.TemporaryDirectory(prefix="witan-bench-") as folder:
        options.folder = pathlib.Path(folder)
        _servers.progress(f"restore: writing {options.files} files")
        write_archive(options.folder / "archive", options)
        seconds = statistics.median(restore_times(options.folder / "archive", options))
    name = f"restore of {options.files} files at {options.delay_ms} ms a request, s"
    print(json.dumps({name: seconds}) if options.json else f"{name:<56}{seconds:>12,.2f}")


if __name__ == "__main__":
    main()
