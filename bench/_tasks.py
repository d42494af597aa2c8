"""The part `tasks` of `./dev bench library`: the rate of empty tasks, compared with the put rate of the same server."""

import argparse
import json
import pathlib
import statistics
import subprocess
import tempfile

import _servers

import harness

PUTS = 50_000
TASKS = 30_000
WAITING = 100_000


def seconds_of(program: str, *words: object) -> float:
    path = pathlib.Path(harness.witan_binary()).parent / "bench" / program
    done = subprocess.run([str(word) for word in (path, *words)], capture_output=True, text=True, timeout=600)
    if done.returncode != 0:
        raise RuntimeError(f"{program} {' '.join(map(str, words))}: {done.stderr[-1000:]}")
    return float(json.loads(done.stdout)["seconds"])


def one_round(server: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir="/var/tmp") as directory, \
            harness.Cluster(server, 1, directory) as cluster:
        endpoint = cluster[0].endpoint
        puts = PUTS / seconds_of("library_load", "puts", endpoint, PUTS, 100)
        tasks = TASKS / seconds_of("tasks_load", endpoint, "/empty", TASKS, 0)
        behind = TASKS / seconds_of("tasks_load", endpoint, "/full", TASKS, WAITING)
    return {"puts_per_second": puts, "tasks_per_second": tasks, "tasks_per_second_with_waiting": behind,
            "share_of_puts": tasks / puts, "share_with_waiting": behind / tasks}


def run(options: argparse.Namespace) -> dict[str, float]:
    rounds = []
    for number in range(options.rounds):
        _servers.progress(f"tasks, round {number + 1}")
        rounds.append(one_round(options.server))
    return {name: statistics.median(each[name] for each in rounds) for name in rounds[0]}


def show(found: dict[str, float]) -> None:
    print(f"empty tasks, submit to done: {found['tasks_per_second']:,.0f} per second,"
          f" {found['share_of_puts']:.2f} of {found['puts_per_second']:,.0f} puts per second (goal: 0.10 or more)")
    print(f"with {WAITING:,} tasks waiting: {found['tasks_per_second_with_waiting']:,.0f} per second,"
          f" {found['share_with_waiting']:.2f} of that rate (goal: 0.80 or more)")
