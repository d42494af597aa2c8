"""The part `registry` of library.py: the costs of following a service of 1,000 and of 100,000 instances."""

import argparse
import json
import subprocess
import tempfile

import _servers

import harness

SIZES = {"small": 1_000, "large": 100_000}
# At the large size, each of these costs must be at most three times the cost at the small size.
GOALS = {"change": "a change", "pick": "pick(), round robin", "random_pick": "pick(), random of two"}


def measure(server: str, instances: int) -> dict[str, float]:
    load = harness.witan_binary().parent / "bench" / "registry_load"
    with (tempfile.TemporaryDirectory(prefix="witan-bench-", dir="/var/tmp") as directory,
          harness.Cluster(server, 1, directory) as cluster):
        done = subprocess.run([load, cluster[0].endpoint, str(instances)], stdout=subprocess.PIPE, text=True,
                              timeout=600, check=True)
    figures: dict[str, float] = json.loads(done.stdout)
    return figures


def run(options: argparse.Namespace) -> dict[str, float]:
    found: dict[str, float] = {}
    for size, instances in SIZES.items():
        rounds = [measure(options.server, instances) for _ in range(options.rounds)]
        found |= {f"{size}_{name}": _servers.median_of(rounds, name) for name in rounds[0]}
    return found | {f"{name}_ratio": found[f"large_{name}_us"] / found[f"small_{name}_us"] for name in GOALS}


def show(found: dict[str, float]) -> None:
    print(f"a service of {SIZES['small']:,} and of {SIZES['large']:,} instances, in processor time:")
    for name, title in GOALS.items():
        print(f"  {title}: {found[f'small_{name}_us']:.2f} and {found[f'large_{name}_us']:.2f} µs"
              f" ({found[f'{name}_ratio']:.2f} times; the goal is at most 3)")
    print(f"  pick(key): {found['small_keyed_pick_us']:,.0f} and {found['large_keyed_pick_us']:,.0f} µs")
    print(f"  the large service is ready in {found['large_ready_seconds']:.2f} s; timers wait at most"
          f" {found['large_read_stall_ms']:.1f} ms then, and {found['large_erase_stall_ms']:.1f} ms when all"
          " instances are deleted at once")
