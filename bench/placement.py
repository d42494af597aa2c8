#!/usr/bin/env python3
"""Compares Witan's placement with Apache Helix on Debian's ZooKeeper, and measures the planner alone.

  helix    CrushEd, WAGED and AutoRebalanceStrategy, each with single and with batched messages
  witan    the same rounds on one member of witan
  weights  rounds with skewed weights, for WAGED and for Witan
  planner  100,000 partitions on 1,000 participants, and a tenth of both

A round places the partitions, ends the session of one participant, and adds a new participant. The section "Placement"
of docs/internals/benchmarks.md describes the method. The first run fetches Helix with Maven into build/helix.
"""

import argparse
import contextlib
import dataclasses
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

import _placement
import _placement_weights
import _servers
from _placement import Figures, Shape

import harness
import zookeeper_server

SOURCES = pathlib.Path(__file__).resolve().parent / "helix"
BUILD = SOURCES.parent.parent / "build" / "helix"
COPY_JARS = ("validate", "dependency:copy-dependencies")
JAVA_OPTIONS = ("-Xms2g", "-Xmx2g", "-XX:+UseParallelGC", f"-Dlog4j.configurationFile={SOURCES / 'log4j2.properties'}")
PARTS = ("helix", "witan", "weights", "planner")
WITAN = "Witan"
VARIANTS = [strategy + mode for strategy in ("CrushEd", "WAGED", "Auto") for mode in ("", " batched")]
REPLICAS = 3
WARM_UP_QUIET_S = 0.5
ROWS = {
    ("start", "settled_s"): "start: seconds to converge",
    ("start", "replica_spread"): "start: spread of replicas",
    ("start", "primary_spread"): "start: spread of primaries",
    ("loss", "primaries_s"): "loss: seconds to all primaries",
    ("loss", "replicas_s"): "loss: seconds to all replicas",
    ("loss", "replica_spread"): "loss: spread of replicas",
    ("loss", "primary_spread"): "loss: spread of primaries",
    ("loss", "replica_moves"): "loss: replicas placed",
    ("loss", "primary_moves"): "loss: primaries changed",
    ("loss", "promotions"): "loss: promotions to primary",
    ("join", "replica_spread"): "join: spread of replicas",
    ("join", "primary_spread"): "join: spread of primaries",
    ("join", "replica_moves"): "join: replicas placed",
    ("join", "primary_moves"): "join: primaries changed",
    ("join", "promotions"): "join: promotions to primary",
}
WAGED_VARIANTS = ["WAGED", "WAGED default"]
WEIGHT_ROWS = {
    **{(phase, "utilisation"): f"{phase}: highest utilisation" for phase in _placement_weights.PHASES},
    **{(phase, figure): f"{phase}: {name}"
       for figure, name in (("replica_moves", "replicas placed"), ("primary_moves", "primaries changed"))
       for phase in (*_placement_weights.PHASES[1:], "all")},
}
WEIGHTED_MOVES, WEIGHTED_GROWTH = 1.1, 20
SHARE_OF_TIME = 0.2
PLANNER_S, PLANNER_MIB, PLANNER_GROWTH = 2, 256, 15

Phases = dict[str, Figures]


@dataclasses.dataclass
class Goal:
    name: str
    value: float
    limit: float | None  # None: Helix has no figure to compare with
    source: str = ""  # of the limit
    met: bool = dataclasses.field(init=False)

    def __post_init__(self) -> None:
        self.met = self.limit is None or self.value <= self.limit


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--parts", default=",".join(PARTS), help="comma separated (default %(default)s)")
    p.add_argument("--rounds", type=int, default=3, help="rounds after the warm-up; the median counts (default 3)")
    p.add_argument("--partitions", type=int, default=1024, help="(default 1024)")
    p.add_argument("--participants", type=int, default=12, help="(default 12)")
    p.add_argument("--quiet-seconds", type=float, default=2,
                   help="a phase ends after this time without a transition; raise it on a slow machine (default 2)")
    p.add_argument("--json", action="store_true", help="print JSON, with the figures of each round")
    options = p.parse_args()
    options.parts = options.parts.split(",")
    if unknown := set(options.parts) - set(PARTS):
        p.error(f"there is no part {min(unknown)!r}; choose from {', '.join(PARTS)}")
    if options.rounds < 1 or options.quiet_seconds <= 0:
        p.error("--rounds and --quiet-seconds must be above 0")
    if not REPLICAS < options.participants <= options.partitions:
        p.error(f"--participants must be above {REPLICAS}, and at most --partitions")
    return options


def output_of(*words: object) -> str:
    command = [str(word) for word in words]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=900)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(command)} failed:\n{(done.stdout + done.stderr)[-2000:]}")
    return done.stdout


def program(name: str) -> pathlib.Path:
    return pathlib.Path(harness.witan_binary()).parent / "bench" / name


def helix_class_path() -> str:
    """Fetches the libraries if pom.xml has changed since the last run, and compiles the driver."""
    if absent := zookeeper_server.missing() or next((t for t in ("mvn", "javac") if not shutil.which(t)), None):
        raise RuntimeError(f"there is no {absent}; run ./dev packages")
    pom, jars, classes = SOURCES / "pom.xml", BUILD / "jars", BUILD / "classes"
    fetched = jars / pom.name
    if not fetched.exists() or fetched.read_bytes() != pom.read_bytes():
        _servers.progress("fetching Helix")
        shutil.rmtree(jars, ignore_errors=True)
        output_of("mvn", "--batch-mode", "--quiet", "--file", pom, f"-Dmaven.repo.local={BUILD / 'repository'}",
                  f"-DoutputDirectory={jars}", *COPY_JARS)
        shutil.copy(pom, fetched)
    output_of("javac", "--release=25", "-proc:none", "-cp", jars / "*", "-d", classes, SOURCES / "HelixLoad.java")
    return f"{classes}:{jars / '*'}"


def rounds_of(load: _placement.Driver, variants: list[str], shape: Shape, count: int) -> dict[str, list[Phases]]:
    """Runs the variants in turns. Each round loses another participant."""
    for variant in variants:
        _servers.progress(f"{variant}, warming up")
        _placement.one_round(load, dataclasses.replace(shape, quiet_s=WARM_UP_QUIET_S), variant, 0, join=False)
    found: dict[str, list[Phases]] = {variant: [] for variant in variants}
    for number in range(count):
        for variant in variants:
            _servers.progress(f"{variant}, round {number + 1} of {count}")
            # Batches do not change the strategy's choice, but they can make a join several times as slow.
            join = not variant.endswith("batched")
            found[variant].append(_placement.one_round(load, shape, variant, number % shape.participants, join=join))
    return found


@contextlib.contextmanager
def helix_driver(shape: Shape, folder: pathlib.Path) -> Iterator[_placement.Driver]:
    java = ("java", *JAVA_OPTIONS, "-cp", helix_class_path(), "HelixLoad")
    settings = zookeeper_server.Options(heap_mb=1024, durable=True)
    with zookeeper_server.Cluster("zookeeper", 1, tempfile.mkdtemp(dir=folder), settings) as cluster, \
            _placement.driver((*java, cluster.hosts), shape, folder / "helix.log") as load:
        yield load


@contextlib.contextmanager
def witan_driver(shape: Shape, folder: pathlib.Path) -> Iterator[_placement.Driver]:
    with harness.Cluster("witan", 1, tempfile.mkdtemp(dir=folder)) as cluster, \
            _placement.driver((program("placement_load"), cluster[0].endpoint), shape, folder / "witan.log") as load:
        yield load


def weighted_rounds(shape: Shape, count: int, folder: pathlib.Path) -> dict[str, list[Phases]]:
    found = {}
    for driver, variants in ((helix_driver, WAGED_VARIANTS), (witan_driver, [WITAN])):
        with driver(shape, folder) as load:
            for variant in variants:
                _servers.progress(f"{variant}, with weights")
                found[variant] = [_placement_weights.one_round(load, shape, variant, each) for each in range(count)]
    return found


def medians(rounds: list[Phases]) -> Phases:
    return {phase: {name: _servers.median_of([each[phase] for each in rounds], name) for name in figures}
            for phase, figures in rounds[0].items()}


def goal_against_helix(found: dict[str, Phases], phase: str, figure: str) -> Goal:
    """Compares with the best variant for the figure. For moves, only variants that are as even as Witan count."""
    name, ours = ROWS[phase, figure], found[WITAN][phase]
    rivals = {variant: phases[phase] for variant, phases in found.items() if variant != WITAN and phase in phases}
    if figure.endswith(("_moves", "promotions")):
        rivals = {variant: theirs for variant, theirs in rivals.items()
                  if all(theirs[spread] <= ours[spread] for spread in ("replica_spread", "primary_spread"))}
    if not rivals:
        return Goal(name, ours[figure], None, "no variant of Helix is as even")
    best = min(rivals, key=lambda variant: rivals[variant][figure])
    if figure.endswith("_s"):
        source = f"a fifth of {best}; ratio {ours[figure] / rivals[best][figure]:.2f}"
        return Goal(name, ours[figure], rivals[best][figure] * SHARE_OF_TIME, source)
    return Goal(name, ours[figure], rivals[best][figure], best)


def weight_goals(found: dict[str, Phases]) -> list[Goal]:
    """Compares with the better variant of WAGED for each figure."""
    goals = []
    for (phase, figure), name in WEIGHT_ROWS.items():
        if figure == "utilisation" or phase == "all":
            theirs, best = min((found[variant][phase][figure], variant) for variant in WAGED_VARIANTS)
            limit = {"utilisation": theirs, "replica_moves": theirs * WEIGHTED_MOVES, "primary_moves": theirs - 1}
            goals.append(Goal(f"weights, {name}", found[WITAN][phase][figure], limit[figure], best))
    return goals


def growth_goal(cases: list[dict[str, Any]], limit: float) -> Goal:
    growth, name = max((case["seconds"] / case["tenth_seconds"], case["name"]) for case in cases)
    return Goal(f"planner: times a tenth ({name})", growth, limit)


def planner_goals(planner: dict[str, Any]) -> list[Goal]:
    weighted = [case for case in planner["cases"] if case["name"].startswith("weights:")]
    plain = [case for case in planner["cases"] if case not in weighted]
    slowest = max(plain, key=lambda case: case["seconds"])
    return [Goal(f"planner: seconds ({slowest['name']})", slowest["seconds"], PLANNER_S),
            growth_goal(plain, PLANNER_GROWTH), growth_goal(weighted, WEIGHTED_GROWTH),
            Goal("planner: MiB at the peak", planner["peak_mib"], PLANNER_MIB)]


def number(value: float) -> str:
    return f"{value:,.0f}" if value == int(value) else f"{value:,.3f}"


def show_table(found: dict[str, Phases], rows: dict[tuple[str, str], str]) -> None:
    if found:
        table = [["", *found]] + [[name, *(number(each[phase][figure]) if phase in each else "-"
                                           for each in found.values())] for (phase, figure), name in rows.items()]
        print()
        for name, *cells in table:
            print(f"{name:32}" + "".join(cell.rjust(len(head) + 3) for head, cell in zip(found, cells, strict=True)))


def show(planner: dict[str, Any] | None, goals: list[Goal]) -> None:
    if planner:
        print(f"\n{'planner':60}{'seconds':>10}{'a tenth':>10}")
        for case in planner["cases"]:
            print(f"{case['name']:60}{case['seconds']:10.4f}{case['tenth_seconds']:10.4f}")
    if goals:
        print()
    for goal in goals:
        limit = "" if goal.limit is None else f"goal: {number(goal.limit)} or less"
        print(f"{'met' if goal.met else 'missed':7}{goal.name}: {number(goal.value)}"
              f" ({', '.join(filter(None, (limit, goal.source)))})")


def main() -> None:
    options = arguments()
    shape = Shape(options.partitions, REPLICAS, options.participants, options.quiet_seconds)
    rounds: dict[str, list[Phases]] = {}
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir="/var/tmp") as folder:
        try:
            for part, driver, variants in (("helix", helix_driver, VARIANTS), ("witan", witan_driver, [WITAN])):
                if part in options.parts:
                    with driver(shape, pathlib.Path(folder)) as load:
                        rounds |= rounds_of(load, variants, shape, options.rounds)
            weighed = weighted_rounds(shape, options.rounds, pathlib.Path(folder)) if "weights" in options.parts else {}
            _servers.progress("planner")
            planner = json.loads(output_of(program("planner_load"))) if "planner" in options.parts else None
        except (RuntimeError, OSError, subprocess.TimeoutExpired) as problem:
            sys.exit(f"bench placement: {problem}")
        finally:
            _servers.progress("")
    found = {variant: medians(each) for variant, each in rounds.items()}
    goals = [goal_against_helix(found, *row) for row in ROWS] if {"helix", "witan"} <= set(options.parts) else []
    weights = {variant: medians(each) for variant, each in weighed.items()}
    goals += weight_goals(weights) if weights else []
    goals += planner_goals(planner) if planner else []
    if options.json:
        print(json.dumps({"machine": _servers.machine(), "shape": dataclasses.asdict(shape), "results": found,
                          "weights": weights, "weight_rounds": weighed,
                          "planner": planner, "goals": [dataclasses.asdict(goal) for goal in goals], "rounds": rounds},
                         indent=1))
        return
    print(f"{_servers.machine()}; {shape.partitions:,} partitions, {REPLICAS} replicas, {shape.participants}"
          f" participants; medians of {options.rounds} round(s)")
    show_table(found, ROWS)
    show_table(weights, WEIGHT_ROWS)
    show(planner, goals)


if __name__ == "__main__":
    main()
