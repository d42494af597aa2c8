#!/usr/bin/env python3
"""Measures the recommended cluster with TLS, many identities and aged data, beside secured etcd and ZooKeeper.

Needs root. The loads check their answers.
"""

import argparse
import dataclasses
import json
import os
import pathlib
import resource
import statistics
from collections.abc import Callable, Iterator

import _deployed_load
import _far_member
import _requests
import _servers
from _deployed_clusters import Etcd, Setup, Witan, ZooKeeper, new_network
from _figures import number

BUDGET_MIB = 256
IDENTITIES = 100
CREDENTIALS = ("certificates", "one password")


@dataclasses.dataclass
class Row:
    """A figure of Witan, and the figure from the same run by which it is divided."""

    name: str
    figure: float
    base: float | None = None
    goal: str = ""

    def result(self) -> float:
        return self.figure if self.base is None else self.figure / self.base


def on_witan(setup: Setup, load: str) -> dict[str, _deployed_load.Figures]:
    with new_network(setup) as network:
        return _deployed_load.run(Witan(network, setup), load)


def locks(setup: Setup) -> Iterator[Row]:
    found = on_witan(setup, "locks")
    yield Row("CPU µs of a lock after 100,000 uses, to a fresh lock",
              found["used"]["cpu_us"], found["fresh"]["cpu_us"], "≤ 1.2")


def pages(setup: Setup) -> Iterator[Row]:
    found = on_witan(setup, "pages")
    yield Row("CPU µs of a page at an old revision among 300,000 keys, to a fresh page",
              found["old"]["cpu_us"], found["fresh"]["cpu_us"], "≤ 2")


def znodes(setup: Setup) -> Iterator[Row]:
    ours = on_witan(setup, "znodes")
    with new_network(setup) as network:
        theirs = _deployed_load.run(ZooKeeper(network, setup), "znodes")
    for phase, name, goal in (("leaves", "getChildren of 10,000 leaves", "≥ 1.5"),
                              ("subtrees", "getChildren of 10,000 with subtrees", "≥ 1.5"),
                              ("mix", "inserts of an aged ClickHouse-shaped mix", "≥ 3")):
        yield Row(f"{name} a second, to ZooKeeper", ours[phase]["rate"], theirs[phase]["rate"], goal)
        yield Row("CPU µs for each of them, to ZooKeeper", ours[phase]["cpu_us"], theirs[phase]["cpu_us"])


def kubernetes(setup: Setup) -> Iterator[Row]:
    ours = on_witan(setup, "kubernetes")
    with new_network(setup) as network:
        etcd = Etcd(network, setup)
        _deployed_load.run(etcd, "secure-etcd")
        theirs = _deployed_load.run(etcd, "kubernetes")
    for phase, key, name, goal in (("flat out", "rate", "flat out: writes a second", ""),
                                   ("flat out", "cpu_us", "flat out: CPU µs of a write", "≤ 0.12"),
                                   ("moderate", "cpu_us", "at 1,000 writes a second: CPU µs of a write", "≤ 0.45"),
                                   ("moderate", "p50_ms", "at 1,000 writes a second: median ms until the event", ""),
                                   ("moderate", "p99_ms", "at 1,000 writes a second: p99 of those ms", ""),
                                   ("paced", "cpu_us", "at 200 writes a second: CPU µs of a write", "≤ 0.3"),
                                   ("paced", "peak_mib", "at 200 writes a second: resident MiB", "")):
        yield Row(f"Kubernetes' mix {name}, to etcd", ours[phase][key], theirs[phase][key], goal)
    for phase, name in (("paced", "at 200 writes a second"), ("flat out", "flat out")):
        yield Row(f"Kubernetes' mix {name}: the leader's resident MiB, to its data and history",
                  ours[phase]["resident_mib"], ours[phase]["counted_mib"])


def registry(setup: Setup) -> Iterator[Row]:
    with new_network(setup) as network:
        cluster = Witan(network, setup, f"--client-memory {BUDGET_MIB}MiB")
        grants = [cluster.grant(f"app{i}", "--register", f"app{i}", "--discover", "web") for i in range(IDENTITIES)]
        (cluster.clients.folder / "tokens").write_text("\n".join(grant["token"] for grant in grants))
        follower = cluster.members[1]
        follower.restart(f"--dns-listen {follower.address}:8600 --dns-token {cluster.grant('dns', '--dns')['token']}")
        found = _deployed_load.run(cluster, "registry")
    yield Row("a change of 1,000 instances: CPU µs for each of 100 identities, to callers with one identity",
              found["many identities"]["cpu_us"], found["one identity"]["cpu_us"], "≤ 2")
    yield Row("that change for 2,500 imitated agents: further MiB, to the budget",
              found["agents"]["further_mib"], BUDGET_MIB, "≤ 1")
    yield Row("the longest wait for DNS meanwhile, ms", 1000 * found["agents"]["longest_dns_s"])


def storm_on(cluster: Witan, credentials: str, survivors: int) -> _deployed_load.Figures:
    password = "" if credentials == "certificates" else cluster.grant("crowd", "--write=/registry/")["password"]
    return _deployed_load.run(cluster, "storm", f"-password={password}", f"-survivors={survivors}")["death"]


def threads_of(pid: int) -> list[int]:
    return [int(thread.name) for thread in pathlib.Path(f"/proc/{pid}/task").iterdir()]


def storm(setup: Setup) -> Iterator[Row]:
    for credentials in CREDENTIALS:
        with new_network(setup) as network:
            found = storm_on(Witan(network, setup), credentials, survivors=2)
        name = f"a member's death, {credentials}"
        yield Row(f"{name}: dials, to clients", found["dials"], found["ops"], "≤ 1.1")
        yield Row(f"{name}: lost leases", found["lost_leases"], goal="0")
        yield Row(f"{name}: seconds until all watches resume", found["all_back_s"])
        yield Row(f"{name}: the members' CPU µs for each client", found["cpu_us"])
        arrivals = found["ops"] / 2  # at each of the two survivors
        yield Row(f"{name}: further KiB of a survivor for each client", found["further_mib"] * 1024 / arrivals)


def bystander(setup: Setup) -> Iterator[Row]:
    with new_network(setup) as network:
        ours = storm_on(Witan(network, setup), "certificates", survivors=2)
    with new_network(setup) as network:
        etcd = Etcd(network, setup)
        _deployed_load.run(etcd, "secure-etcd")
        theirs = _deployed_load.run(etcd, "storm")["death"]
    yield Row("a connected client's longest wait while 5,000 others reconnect: ms, to etcd",
              1000 * ours["bystander_s"], 1000 * theirs["bystander_s"], "≤ 0.05")
    yield Row("seconds until their watches resume, to etcd", ours["all_back_s"], theirs["all_back_s"])


def arrivals(setup: Setup) -> Iterator[Row]:
    """One survivor's half of the storm. Real clients have their own machines, so here they may not use the one core
    that the members share."""
    cores = os.sched_getaffinity(0)
    members_core = {min(cores)}
    for credentials in CREDENTIALS:
        with new_network(setup) as network:
            cluster = Witan(network, setup)
            for member in cluster.members:
                for thread in threads_of(member.process.pid):
                    os.sched_setaffinity(thread, members_core)
            os.sched_setaffinity(0, cores - members_core)  # the load inherits this
            found = storm_on(cluster, credentials, survivors=1)
            os.sched_setaffinity(0, cores)
        name = f"{found['ops']:,} clients arrive at a member with one core, {credentials}"
        yield Row(f"{name}: lost leases", found["lost_leases"], goal="0")
        yield Row(f"{name}: seconds until all watches resume", found["all_back_s"])


def threads(setup: Setup) -> Iterator[Row]:
    """Loops share threads, so the kernel knows no CPU time of a loop. But the busy time of the state loop is its CPU
    time if nothing preempts the leader's threads, which the scheduling policy FIFO ensures."""
    found = {}
    for count in (1, 63):
        with new_network(setup) as network:
            cluster = Witan(network, setup, f"--api-threads {count}")
            for thread in threads_of(cluster.members[0].process.pid):
                os.sched_setscheduler(thread, os.SCHED_FIFO, os.sched_param(1))
            found[count] = _deployed_load.run(cluster, "kubernetes")["flat out"]
    yield Row("the state loop's CPU µs for a write with 63 API threads, to one thread",
              found[63]["state_us"], found[1]["state_us"], "≤ 1.3")
    yield Row("the same for the members' whole CPU time", found[63]["cpu_us"], found[1]["cpu_us"])
    yield Row("with one API thread: the consensus loop's CPU µs for a write", found[1]["consensus_us"])
    yield Row("with one API thread: that thread's CPU µs for a write", found[1]["api-0_us"])


def distance(setup: Setup) -> Iterator[Row]:
    with new_network(setup) as network, network.operator.inside():
        ours_s, theirs_s = _far_member.measure(setup.etcd_program)
    yield Row("ms of a write at a far member, to etcd", 1000 * ours_s, 1000 * theirs_s, "≤ 1.05")


PARTS: dict[str, Callable[[Setup], Iterator[Row]]] = {
    part.__name__: part
    for part in (locks, pages, znodes, kubernetes, registry, storm, bystander, arrivals, threads, distance)
}


def table_line(runs: list[Row]) -> str:
    bases, results = [row.base for row in runs if row.base is not None], [row.result() for row in runs]
    cells = [runs[0].name, number(statistics.median(row.figure for row in runs))]
    cells += [number(statistics.median(bases)), number(statistics.median(results))] if bases else ["", ""]
    cells += [f"{number(min(results))} to {number(max(results))}", runs[0].goal]
    return f"| {' | '.join(cells)} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS), help="default: all")
    parser.add_argument("--runs", type=int, default=3, help="of each part, on new clusters (default 3)")
    parser.add_argument("--newest-etcd", metavar="PROGRAM", type=_requests.etcd_program,
                        help=f"default: etcd {_deployed_load.ETCD_RELEASE}, which is built from Go's registry")
    parser.add_argument("--program", type=pathlib.Path,
                        help="in place of this build, such as bin/witan of the release's archive")
    parser.add_argument("--folder", help="for the data (default: that of temporary files)")
    parser.add_argument("--json", action="store_true", help="print one object for each row of each run")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("the machines of the clusters are network namespaces; run this as root")
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    if options.program:
        os.environ["WITAN_BIN"] = str(options.program.resolve())
    etcd = str((options.newest_etcd or _deployed_load.built_etcd()).resolve())
    setup = Setup(options.folder, _deployed_load.build(), etcd)
    if not options.json:
        _servers.progress("")
        print(f"{_servers.machine()}; {etcd}\n\n| median of {options.runs} | Witan | base | ratio | range | goal |")
        print("|---|--:|--:|--:|--:|--:|")
    for part in options.parts:
        runs = [list(PARTS[part](setup)) for _ in range(options.runs)]
        _servers.progress("")
        for rows in zip(*runs, strict=True):
            objects = (json.dumps(dataclasses.asdict(row)) for row in rows)
            print("\n".join(objects) if options.json else table_line(list(rows)), flush=True)


if __name__ == "__main__":
    main()
