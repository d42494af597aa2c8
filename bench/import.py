#!/usr/bin/env python3
"""Imports snapshots of Debian's etcd with more and more keys of 64 + 256 bytes, and exports each in both formats.

The memory of the import is its highest resident memory. That of the member is its resident memory after its start from
the imported directory.
"""

import argparse
import json
import os
import pathlib
import subprocess
import tempfile
import time

import _servers
import size

import harness

MIB = 1 << 20


def measured(*words: object) -> tuple[float, float]:
    """Runs a command of Witan, and returns its seconds and its highest resident MiB."""
    began = time.monotonic()
    with subprocess.Popen([harness.require_witan(), *map(str, words)], stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE) as process:
        _, status, usage = os.wait4(process.pid, 0)
        if status != 0 and process.stderr:
            raise SystemExit(process.stderr.read().decode())
    return time.monotonic() - began, usage.ru_maxrss / 1024


def measure(directory: pathlib.Path, snapshot: pathlib.Path, keys: int) -> dict[str, float]:
    cluster = harness.Cluster("witan", 1, directory)
    member = cluster[0]
    seconds, memory = measured("import", "etcd", snapshot, "--data-dir", member.data_dir, "--initial-cluster",
                               member.initial_cluster, "--initial-cluster-token", member.options.token,
                               "--end-sessions=false")
    with cluster:
        if size.count_keys(member.endpoint) != keys:
            raise SystemExit("the member does not have all keys")
        serving = _servers.resident_memory(member.pid) / MIB
        export_seconds, export_memory = measured(
            "export", "etcd", directory / "back.db", "--endpoints", member.endpoint
        )
        zoo_seconds, zoo_memory = measured("export", "zookeeper", directory / "back", "--endpoints", member.endpoint)
    return {"keys": keys, "import_s": seconds, "us_per_key": seconds / keys * 1e6, "import_mib": memory,
            "member_mib": serving, "memory_ratio": memory / serving, "export_s": export_seconds,
            "export_mib": export_memory, "zookeeper_s": zoo_seconds, "zookeeper_mib": zoo_memory}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    rows = []
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir="/var/tmp") as name:
        directory, loaded = pathlib.Path(name), 0
        with harness.Cluster("etcd", 1, directory, harness.Options(quota_bytes=8 << 30)) as source:
            for keys in (options.keys // 4, options.keys // 2, options.keys):
                _servers.progress(f"writing {keys} keys to etcd")
                size.load(source[0].endpoint, loaded, keys - loaded, 64, 256)
                loaded = keys
                measured("backup", directory / "etcd.db", "--endpoints", source[0].endpoint)
                _servers.progress(f"importing {keys} keys")
                rows.append(measure(directory / str(keys), directory / "etcd.db", keys))
    _servers.progress("")
    if options.json:
        print(json.dumps({"machine": _servers.machine(), "rows": rows}))
        return
    print(_servers.machine())
    print("".join(f"{title:>14}" for title in rows[0]))
    for row in rows:
        print("".join(f"{value:>14.2f}" if isinstance(value, float) else f"{value:>14}" for value in row.values()))


if __name__ == "__main__":
    main()
