"""Counts the elections of the recommended cluster under overload, and then lets a storm of clients reconnect.

No member has a fault. With --beside, a second cluster runs another program at the same time. Needs root.
benchmarks.md has the method.
"""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import resource
import sys
from collections.abc import Iterator, Sequence

import _deployed_load
import _servers
from _deployed_clusters import DEBIAN_ETCD, Setup, Witan, new_network
from _deployed_load import Figures
from _figures import number
from _lasting import positive, program

import harness
from waiting import eventually

USERS = 100
# The phase, the key of the figure, and the title.
ROWS = (
    ("overload", "elections", "overload: elections"),
    ("overload", "new_leaders", "changes of the leader"),
    ("overload", "rate", "answered requests a second"),
    ("overload", "failed", "failed requests"),
    ("overload", "median_s", "median seconds of an answered request"),
    ("overload", "longest_pause_s", "longest pause of all answers, s"),
    ("overload", "cores", "cores that the members used"),
    ("overload", "load_cores", "cores that the clients used"),
    ("storm", "unserved", "storm: clients that were not served again"),
    ("storm", "all_back_s", "seconds until the others were served"),
    ("storm", "longest_pause_s", "longest pause of a bystander, s"),
    ("storm", "lost_leases", "lost leases"),
    ("storm", "dials", "dials"),
    ("storm", "failed", "failed writes"),
    ("storm", "elections", "elections"),
    ("storm", "cores", "cores that the members used"),
    ("storm", "load_cores", "cores that the clients used"),
)


def parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench failover --overload", description=__doc__)
    parser.add_argument("--program", type=program, default=str(harness.witan_binary()), help="default: this build")
    parser.add_argument("--beside", type=program, metavar="PROGRAM", help="another build of Witan, for comparison")
    parser.add_argument("--seconds", type=positive, default=600, help="of the overload (default 600)")
    parser.add_argument("--clients", type=positive, default=3000, help="of the storm (default 3000)")
    parser.add_argument("--folder", help="for the data (default: that of temporary files)")
    parser.add_argument("--json", action="store_true", help="print JSON")
    options = parser.parse_args(words)
    if os.geteuid() != 0:
        parser.error("the machines of the clusters are network namespaces; run this as root")
    return options


@contextlib.contextmanager
def on_cores(cores: set[int]) -> Iterator[None]:
    """The threads and processes that start within this context keep the cores."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def election_counters(cluster: Witan) -> tuple[float, float]:
    """Returns the highest term, and the most leaders that a member has seen."""
    pages = eventually(lambda: [cluster.metrics(member) for member in cluster.members], 120,
                       "a member does not answer", ignoring=OSError)
    return (max(page["witan_raft_term"] for page in pages),
            max(page["etcd_server_leader_changes_seen_total"] for page in pages))


def run_load(cluster: Witan, load: str, flag: str) -> Figures:
    term, leaders = election_counters(cluster)
    (figures,) = _deployed_load.run(cluster, load, flag).values()
    later_term, later_leaders = election_counters(cluster)
    return figures | {"elections": later_term - term, "new_leaders": later_leaders - leaders,
                      "cores": figures["cpu_us"] * figures["rate"] / 1e6}


def started(stack: contextlib.ExitStack, setup: Setup, server: pathlib.Path) -> Witan:
    os.environ["WITAN_BIN"] = str(server)  # a new network reads the variable once
    cluster = Witan(stack.enter_context(new_network(setup)), setup)
    logins = (f"user{i}:{cluster.grant(f'user{i}', '--write=/registry/')['password']}\n" for i in range(USERS))
    (cluster.clients.folder / "logins").write_text("".join(logins))
    return cluster


def measure(options: argparse.Namespace, servers: Sequence[pathlib.Path]) -> list[dict[str, Figures]]:
    """Real clients have their own machines, so the members and the overload each get one half of the cores.

    The storm may use all cores, because the one process of its clients is easily the bottleneck.
    """
    setup, cores = Setup(options.folder, _deployed_load.build(), DEBIAN_ETCD), sorted(os.sched_getaffinity(0))
    members_cores, loads_cores = set(cores[:max(1, len(cores) // 2)]), set(cores[len(cores) // 2:])
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        with on_cores(members_cores):
            clusters = [started(stack, setup, server) for server in servers]
        print(f"overload for {options.seconds} s", file=sys.stderr)
        with on_cores(loads_cores):
            overloads = list(pool.map(lambda one: run_load(one, "overload", f"-span={options.seconds}s"), clusters))
        found = []
        for server, cluster, overload in zip(servers, clusters, overloads, strict=True):
            print(f"{server}: {overload['elections']:.0f} elections; the storm follows", file=sys.stderr)
            storm = run_load(cluster, "reconnects", f"-clients={options.clients}")
            found.append({"overload": overload, "storm": storm})
        return found


def verdicts(found: Sequence[dict[str, Figures]]) -> dict[str, bool]:
    """Judges the first program."""
    goals = {"the cluster serves all clients of the storm again": found[0]["storm"]["unserved"] == 0}
    for other in found[1:]:
        goals["no more elections than with the other program"] = (
            found[0]["overload"]["elections"] <= other["overload"]["elections"])
    return goals


def main(words: Sequence[str]) -> None:
    options = parse(words)
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    servers = [options.program, *([options.beside] if options.beside else [])]
    found = measure(options, servers)
    _servers.progress("")
    if options.json:
        print(json.dumps({"programs": list(map(str, servers)), "figures": found, "goals": verdicts(found)}))
        return
    print(f"{_servers.machine()}; overload for {options.seconds} s; a storm of {options.clients:,} clients\n")
    print(f"| measurement | {' | '.join(map(str, servers))} |\n|---|{'--:|' * len(servers)}")
    for phase, key, title in ROWS:
        figures = [one[phase][key] for one in found]
        print(f"| {title} | {' | '.join(f'{one:,.0f}' if one == int(one) else number(one) for one in figures)} |")
    print("".join(f"\n{'met' if is_met else 'MISSED'}: {goal}" for goal, is_met in verdicts(found).items()))
