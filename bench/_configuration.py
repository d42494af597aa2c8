"""The part `configuration` of library.py: the time from the start of a push until 1,000 followers use the version."""

import argparse
import json
import subprocess
import tempfile

import _servers

import harness

FOLLOWERS = 1000
CONNECTIONS = 100  # each has three threads and several descriptors in the one process of the load
GOAL_SECONDS = 1.0


def run(options: argparse.Namespace) -> dict[str, float]:
    load = harness.witan_binary().parent / "bench" / "configuration_load"
    _servers.progress(f"configuration: {FOLLOWERS} followers")
    with (
        tempfile.TemporaryDirectory(prefix="witan-bench-", dir="/var/tmp") as directory,
        harness.Cluster(options.server, 1, directory) as cluster,
    ):
        argv = [str(word) for word in (load, cluster[0].endpoint, FOLLOWERS, CONNECTIONS, options.rounds)]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=600, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(argv)}: {done.stderr[-1000:]}")
    return {name: float(figure) for name, figure in json.loads(done.stdout).items()}


def show(found: dict[str, float]) -> None:
    print(
        f"push of 1 KiB to {found['followers']:,.0f} followers: active at all after {found['active_seconds']:.3f} s"
        f" (slowest {found['slowest_active_seconds']:.3f} s, goal {GOAL_SECONDS:.0f} s),"
        f" all reports in after {found['reported_seconds']:.3f} s"
    )
