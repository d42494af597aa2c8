"""Measures what real clients feel during faults that last, on Witan and on etcd, ZooKeeper and Consul.

A cell is one fault at the leader or at a follower of one system. Each finished run of a cell is kept, so a later call
runs only what is missing. Needs root. benchmarks.md has the method.
"""

import argparse
import concurrent.futures
import dataclasses
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence

import _deployed_load
import _lasting_cell
import _lasting_results
import _requests
import _servers
from _deployed_load import ETCD_RELEASE
from _lasting_goals import FAULTS, ROLES, SYSTEMS, Cell
from _lasting_results import Results

import harness
import zookeeper_server
from foreign import real_consul

BUILD = pathlib.Path(harness.REPOSITORY, "build")
ATTEMPTS = 2  # of a run that gives no result, as after an election during the start


def program(text: str) -> pathlib.Path:
    """The type of a flag."""
    if not (os.path.isfile(text) and os.access(text, os.X_OK)):
        raise argparse.ArgumentTypeError(f"there is no program {text}")
    return pathlib.Path(text).resolve()


def positive(text: str) -> int:
    """The type of a flag."""
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def cases(text: str) -> list[tuple[str, str]]:
    """The type of --cells. Returns faults and roles."""
    found = [case for case in itertools.product(FAULTS, ROLES) if text in (*case, ":".join(case))]
    if not found:
        raise argparse.ArgumentTypeError(f"{text} is no fault, role or FAULT:ROLE; see --help")
    return found


def parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench failover --lasting", description=__doc__)
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=SYSTEMS, help="to run (default: all)")
    parser.add_argument("--cells", nargs="+", type=cases, default=[cases(fault) for fault in FAULTS], metavar="CELL",
                        help=f"a fault ({', '.join(FAULTS)}), a role ({', '.join(ROLES)}), or FAULT:ROLE")
    parser.add_argument("--runs", type=positive, default=1, help="that each cell needs, with the kept ones (default 1)")
    parser.add_argument("--report", action="store_true", help="run nothing, and print the kept results")
    parser.add_argument("--jobs", type=positive, default=4, help="cells at a time (default 4)")
    parser.add_argument("--seconds", type=positive, default=60, help="of each fault (default 60)")
    parser.add_argument("--program", type=program, default=str(harness.witan_binary()),
                        help="Witan's server and agent (default: this build)")
    parser.add_argument("--library-program", type=program, default=str(BUILD / "release/bench/lasting_load"),
                        metavar="PROGRAM", help="a build of lasting_load.cc (default: this build)")
    parser.add_argument("--newest-etcd", metavar="PROGRAM", type=_requests.etcd_program,
                        help=f"default: etcd {ETCD_RELEASE}, which is built from Go's registry")
    parser.add_argument("--results", type=pathlib.Path, default=BUILD / "lasting", metavar="FOLDER",
                        help="of the kept results and logs (default build/lasting)")
    parser.add_argument("--folder", default="/dev/shm", help="for the data (default /dev/shm)")
    parser.add_argument("--json", action="store_true", help="print one object for each row")
    options = parser.parse_args(words)
    if os.geteuid() != 0 and not options.report:
        parser.error("the machines of the clusters are network namespaces; run this as root")
    options.cells = list(dict.fromkeys(itertools.chain(*options.cells)))
    return options


def releases(options: argparse.Namespace) -> dict[str, str]:
    """Results count only for the same releases. A program that a flag or a variable names is known by its hash."""
    consul = os.environ.get("WITAN_REAL_CONSUL")
    return {
        "witan": _lasting_results.fingerprint(options.program, options.library_program),
        "etcd": _lasting_results.fingerprint(options.newest_etcd) if options.newest_etcd else ETCD_RELEASE,
        "zookeeper": max(zookeeper_server.JAR.parent.glob("zookeeper-[0-9]*.jar")).stem.removeprefix("zookeeper-"),
        "consul": _lasting_results.fingerprint(real_consul.program()) if consul else real_consul.VERSION,
    }


class Runner:
    """Runs each cell in a process of its own. Prepares the programs that `cells` need."""

    def __init__(self, options: argparse.Namespace, results: Results, cells: Sequence[Cell]) -> None:
        self.options, self.results, self.cells = options, results, cells
        self.load_program, self.etcd = _deployed_load.build(), options.newest_etcd
        if not self.etcd and any(cell.system == "etcd" for cell in cells):
            self.etcd = _deployed_load.built_etcd()
        if any(cell.system == "consul" for cell in cells):
            real_consul.program()

    def _attempt(self, cell: Cell) -> tuple[bool, str]:
        """Returns whether there is a result, and a report."""
        options, name = self.options, self.results.new_name(cell).resolve()
        order = _lasting_cell.Order(cell.system, cell.fault, cell.role, options.seconds, options.folder,
                                    str(self.load_program), str(options.library_program),
                                    str(self.etcd.resolve()) if self.etcd else "", f"{name}.tar.gz")
        # Linux shares the CPU among sessions, so the start of one cell does not starve the other cells.
        done = subprocess.run(["setpriv", "--pdeathsig", "TERM", sys.executable, _lasting_cell.__file__,
                               json.dumps(dataclasses.asdict(order))], capture_output=True, text=True, check=False,
                              env=os.environ | {"WITAN_BIN": str(options.program)}, start_new_session=True)
        if done.returncode != 0:
            return False, f"no result; the logs are in {order.logs}\n{done.stderr[-3000:]}"
        run = json.loads(done.stdout)
        self.results.keep(name, run)
        kinds = ", ".join(f"{kind} {one['pause_s']:.1f} s" + (f" and {one['lost']} lost" if one["lost"] else "")
                          for kind, one in run["kinds"].items())
        return True, kinds + "".join(f"; {member} has exited" for member in run["exited"])

    def _run(self, cell: Cell) -> tuple[bool, str]:
        for _ in range(ATTEMPTS - 1):
            is_kept, report = self._attempt(cell)
            if is_kept:
                return is_kept, report
            print(f"{cell}: {report}\n{cell}: trying again", file=sys.stderr)
        return self._attempt(cell)

    def run_all(self) -> bool:
        """Returns whether each run has a result."""
        print(f"{len(self.cells)} runs are missing. Each takes about {self.options.seconds + 30} s, and "
              f"{self.options.jobs} run at a time", file=sys.stderr)
        began, pool = time.monotonic(), concurrent.futures.ThreadPoolExecutor(self.options.jobs)
        runs = {pool.submit(self._run, cell): cell for cell in self.cells}
        for number, run in enumerate(concurrent.futures.as_completed(runs), 1):
            print(f"[{number}/{len(runs)}, {time.monotonic() - began:.0f} s] {runs[run]}: {run.result()[1]}",
                  file=sys.stderr)
        return all(run.result()[0] for run in runs)


def conditions(results: Results, system: str, selected: Sequence[tuple[str, str]]) -> str:
    runs = [run for case in selected for run in results.runs(Cell(system, *case))]
    text = f"{system} {results.releases[system]}: {len(runs)} runs"
    if runs:
        text += (f"; load at most {max(run['load'] for run in runs):.1f}; wake-ups at most "
                 f"{max(run['delay_s'] for run in runs):.2f} s late")
    exits = sum(len(run["exited"]) for run in runs)
    return text + (f"; {exits} members exited" if exits else "")


def run_and_report(options: argparse.Namespace) -> None:
    results = Results(options.results, releases(options), options.seconds)
    cells = [Cell(system, *case) for system in dict.fromkeys(options.systems) for case in options.cells]
    missing = [] if options.report else results.missing(cells, options.runs)
    is_complete = not missing or Runner(options, results, missing).run_all()
    rows = list(_lasting_results.rows(results, options.cells))
    if options.json:
        print("\n".join(json.dumps(dataclasses.asdict(row)) for row in rows))
    else:
        print(f"{_servers.machine()}; faults of {options.seconds} s")
        print("\n".join(conditions(results, system, options.cells) for system in SYSTEMS))
        print(f"\n{_lasting_results.table(rows)}")
    if not is_complete:
        raise SystemExit("some runs gave no result, and their reasons are above; the same command tries them again")


def main(words: Sequence[str]) -> None:
    options = parse(words)
    try:
        with tempfile.TemporaryDirectory() as folder:
            # All cells use these copies, so that a build during the run changes no cell's program.
            options.program = pathlib.Path(shutil.copy(options.program, f"{folder}/witan"))
            options.library_program = pathlib.Path(shutil.copy(options.library_program, f"{folder}/lasting_load"))
            run_and_report(options)
    except KeyboardInterrupt:
        os._exit(130)  # does not wait for the threads; their processes get SIGTERM
