"""Measures echo calls of 100 bytes between two processes, with witan::Messenger and with Debian's grpc++.

grpc++ runs with one and with two threads at each end, and its better result counts.
"""

import argparse
import contextlib
import pathlib
import statistics
import subprocess
import tempfile
from collections.abc import Iterator

import _servers

import harness

SECONDS = 1.5  # of one measurement
LOADS = {"alone": 1, "100": 100}  # calls outstanding


def output_of(*words: object) -> str:
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, timeout=600, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, words))}: {done.stderr[-1000:]}")
    return done.stdout


@contextlib.contextmanager
def serving(*words: object) -> Iterator[str]:
    """Runs a server until its standard input ends. Yields its first line."""
    with subprocess.Popen([str(word) for word in words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as process:
        assert process.stdout is not None
        yield process.stdout.readline().strip()


def one_round(load: pathlib.Path, comparison: pathlib.Path, endpoint: str) -> dict[str, float]:
    found = {}
    with serving(load, "serve", endpoint):
        for name, outstanding in LOADS.items():
            found[f"witan_{name}"] = float(output_of(load, "call", endpoint, outstanding, SECONDS))
    for threads in (1, 2):
        with serving(comparison, "serve", threads) as port:
            for name, outstanding in LOADS.items():
                rate = output_of(comparison, "call", port, outstanding, SECONDS, min(threads, outstanding))
                found[f"grpc_{name}_threads_{threads}"] = float(rate)
    return found


def run(options: argparse.Namespace) -> dict[str, float]:
    """Returns calls per second, and their ratios."""
    folder = harness.witan_binary().parent / "bench"
    comparison = folder / "grpc_echo"
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir="/var/tmp") as directory, \
            harness.Cluster(options.server, 1, directory) as cluster:
        rounds = []
        for number in range(options.rounds):
            _servers.progress(f"messages, round {number + 1}")
            rounds.append(one_round(folder / "messaging_load", comparison, cluster[0].endpoint))
    found = {name: statistics.median(each[name] for each in rounds) for name in rounds[0]}
    for name in LOADS:
        found[f"grpc_{name}"] = max(found[f"grpc_{name}_threads_{threads}"] for threads in (1, 2))
        found[f"ratio_{name}"] = found[f"witan_{name}"] / found[f"grpc_{name}"]
    return found


def show(found: dict[str, float]) -> None:
    for name, title, goal in (("100", "100 calls outstanding", 2), ("alone", "one call at a time", 1)):
        print(f"{title}: {found[f'witan_{name}']:,.0f} per second, grpc++ {found[f'grpc_{name}']:,.0f},"
              f" ratio {found[f'ratio_{name}']:.2f} (goal: {goal} or more)")
