"""Runs a load of deployed/ on a cluster, and adds the servers' CPU time and memory to the figures of each phase."""

import json
import pathlib
import statistics
import subprocess
import sys
from typing import Any

import _servers
from _deployed_clusters import Cluster, Witan

import harness
from clusters import machines

Figures = dict[str, float]

ETCD_RELEASE = "3.7.5"
LOOPS = ("state", "consensus", "api-0")
COUNTED_BYTES = "etcd_mvcc_db_total_size_in_bytes"  # data and history


def build() -> pathlib.Path:
    program = pathlib.Path(harness.REPOSITORY, "build", "deployed_load")
    _servers.progress("building the loads")
    subprocess.run(["go", "build", "-o", program], cwd=pathlib.Path(__file__).with_name("deployed"), check=True)
    return program


def built_etcd() -> pathlib.Path:
    folder, module = pathlib.Path(harness.REPOSITORY, "build", f"etcd-v{ETCD_RELEASE}"), "go.etcd.io/etcd/server/v3"
    if not (folder / "etcd").exists():
        print(f"building etcd {ETCD_RELEASE}", file=sys.stderr)
        folder.mkdir(exist_ok=True)
        (folder / "go.mod").write_text("module newest\n\ngo 1.27\n")
        for words in (["get", f"{module}@v{ETCD_RELEASE}"], ["build", "-o", "etcd", module]):
            subprocess.run(["go", *words], cwd=folder, check=True)
    return folder / "etcd"


class Phase:
    """The counters of the members at the beginning of a phase."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.metrics = self._leader_metrics()
        for pid in self._living():
            pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets the peak of resident memory
        self.resident = {pid: _servers.resident_memory(pid) for pid in self._living()}
        self.cpu_s = {pid: _servers.cpu_seconds(pid) for pid in self._living()}

    def _living(self) -> list[int]:
        return [member.process.pid for member in self.cluster.members if member.process.returncode is None]

    def _leader_metrics(self) -> Figures:
        """Empty for other servers than Witan."""
        return self.cluster.metrics(self.cluster.members[0]) if isinstance(self.cluster, Witan) else {}

    def _leader_figures(self, operations: float) -> Figures:
        """The busy time of the leader's loops for one operation, and the leader's memory at the end of the phase."""
        metrics = self._leader_metrics()
        if not metrics:
            return {}
        figures = {"counted_mib": metrics[COUNTED_BYTES] / 2**20,
                   "resident_mib": _servers.resident_memory(self.cluster.members[0].process.pid) / 2**20}
        for loop in LOOPS:
            busy = f'witan_loop_busy_seconds_total{{loop="{loop}"}}'
            figures[f"{loop}_us"] = (metrics[busy] - self.metrics[busy]) / operations * 1e6
        return figures

    def end(self, reported: Figures) -> Figures:
        """Times are for one operation. CPU time is the sum of all members, and memory that of the largest."""
        cpu_s = sum(_servers.cpu_seconds(pid) - self.cpu_s[pid] for pid in self._living())
        return reported | self._leader_figures(reported["ops"]) | {
            "rate": reported["ops"] / reported["seconds"],
            "cpu_us": cpu_s / reported["ops"] * 1e6,
            "peak_mib": max(map(_servers.peak_memory, self._living())) / 2**20,
            "further_mib": max(_servers.peak_memory(pid) - self.resident[pid] for pid in self._living()) / 2**20,
        }


def run(cluster: Cluster, load: str, *flags: str) -> dict[str, Figures]:
    """Returns the median figures of the phases, by their name. deployed/main.go describes the lines of a load."""
    addresses = ",".join(member.address for member in cluster.members)
    words = [cluster.setup.load_program, "-members", addresses, "-name", machines.SEED, *flags, load]
    child: Any = cluster.clients.popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    title = f"{load} on {type(cluster).__name__}"
    _servers.progress(title)
    rounds: dict[str, list[Figures]] = {}
    for line in map(json.loads, child.stdout):
        answer = ""
        if "ask" in line:
            answer = str(cluster.is_warm())
        elif "begin" in line:
            _servers.progress(f"{title}: {line['begin']}")
            phase = Phase(cluster)
        elif "kill" in line:
            cluster.members[line["kill"]].kill()
        else:
            name = line.pop("end")
            rounds.setdefault(name, []).append(phase.end(line))
        print(answer, file=child.stdin, flush=True)
    if child.wait() != 0:
        logs = "".join(f"\n{member.name}:\n{member.log()[-2000:]}" for member in cluster.members)
        raise SystemExit(f"{title} failed, and its reason is above. The members' logs end with:{logs}")
    return {name: {key: statistics.median(one[key] for one in found) for key in found[0]}
            for name, found in rounds.items()}
