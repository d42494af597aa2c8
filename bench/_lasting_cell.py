"""Runs one cell of `failover.py --lasting` on a new cluster, and prints the result as JSON.

_lasting.py starts a process of this script for each run. The only argument is an Order, as JSON.
"""

import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import sys
import tarfile
import time
from typing import Any

import _deployed_clusters
import _lasting_clients
import _lasting_systems
from _lasting_goals import KINDS, Times, figures_of
from _lasting_results import Run

from clusters import lasting_faults

AFTER_S = 12  # longer than each client's interval of renewals, so that a client learns of a lost session
TICK_S = 0.05


@dataclasses.dataclass
class Order:
    system: str
    fault: str
    role: str
    seconds: int
    folder: str | None
    load_program: str
    library_program: str
    etcd_program: str
    logs: str  # the path of an archive


def fault_at(victim: Any, fault: str, members: list[Any]) -> Any:
    faults = {
        "silent": lambda: lasting_faults.silent(victim),
        "frozen": lambda: lasting_faults.frozen(victim),
        "cut": lambda: lasting_faults.cut_off(victim, members),
        "large": lambda: lasting_faults.dropping_large_packets(victim, members),
        "loss": lambda: lasting_faults.lossy(victim),
        "disk": lambda: lasting_faults.hanging_disk(victim),
    }
    return faults[fault]()


def wait(span_s: float) -> float:
    """Returns the longest delay of a wake-up, which shows whether other work has disturbed the run."""
    end, longest_s = time.monotonic() + span_s, 0.0
    while (began := time.monotonic()) < end:
        time.sleep(TICK_S)
        longest_s = max(longest_s, time.monotonic() - began - TICK_S)
    return longest_s


def measure(system: _lasting_systems.System, order: Order) -> Run:
    victim, groups = system.victim(order.role), system.groups()
    at_victim = _lasting_clients.place(groups, victim)
    if system.leads(victim) != (order.role == "leader"):
        raise RuntimeError(f"the victim is no longer a {order.role}")
    began = time.time()
    with fault_at(victim, order.fault, system.members) as count_hits:
        delay_s = wait(order.seconds)
        hits, healed, load = count_hits(), time.time(), os.getloadavg()[0]
    if hits == 0:
        raise RuntimeError("the fault had no effect")
    delay_s = max(delay_s, wait(AFTER_S))
    times = Times(began, healed, time.time())
    kinds = {group.kind: dataclasses.asdict(figures_of(group.lines(), KINDS[group.kind], times, at_victim[group.kind]))
             for group in groups}
    return {"kinds": kinds, "victim": victim.name, "hits": hits, "times": dataclasses.asdict(times), "load": load,
            "delay_s": delay_s, "exited": [one.name for one in system.members if one.process.poll() is not None]}


def keep_logs(folder: pathlib.Path, archive: str) -> None:
    with tarfile.open(archive, "w:gz") as logs:
        for file in (*folder.glob("*/*log"), *folder.glob("*/lines")):
            logs.add(file, str(file.relative_to(folder)))


def main() -> None:
    order = Order(**json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # ends the cluster, and deletes its files
    setup = _lasting_systems.Setup(order.folder, pathlib.Path(order.load_program), order.etcd_program,
                                   pathlib.Path(order.library_program))
    with _deployed_clusters.new_network(setup) as network, contextlib.ExitStack() as stack:
        stack.callback(keep_logs, network.folder, order.logs)
        print(json.dumps(measure(_lasting_systems.start(order.system, network, setup), order)))


if __name__ == "__main__":
    main()
