"""./dev test: the short tests, and then the stages of --ci or --all.

Stages run one after the other, because black-box tests measure time and the machine may have only two cores. Only work
that depends on no clock runs beside them, at the lowest priority.
"""

import argparse
import fcntl
import os
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple, NoReturn

import ci_times
import fuzz
import lint
import project
import python_package
import sim
import suites
from project import ROOT, Failed, say
from suites import SIMULATOR, Tally

FUZZ_SECONDS = {"asan": 10, "asan-quick": 1}  # each run first replays the whole corpus
THREADED_MODULES = ("foundation/os", "client/library")
PREPARATION_LOCK = ROOT / "build" / "prepare.lock"


class Stage(NamedTuple):
    title: str
    run: Callable[[str | None, Tally], None]  # the text selects tests, as in `./dev test NAME`; may raise Failed


def run_lint(analysis: Sequence[str], name: str | None, tally: Tally, *, only_shipped: bool = False) -> None:
    if name in (None, "lint"):
        for check, passed in lint.run(analysis=analysis, only_shipped=only_shipped).items():
            tally.add(f"lint: {check}", passed)


def run_long_tests(name: str | None, tally: Tally) -> None:
    if not suites.names_module(name):
        suites.run_pytest("tools", tally, name=name, marked="long")
        marked = "long and not accept" + ("" if name else " and not soak")
        suites.run_pytest("tests", tally, name=name, marked=marked, at_once=1 if name else 3)


def run_python_tests(name: str | None, tally: Tally) -> None:
    if name in (None, "python"):
        suites.run_pytest("python", tally, marked="not accept", at_once=3, variables=python_package.install())


def run_fuzzer(preset: str, name: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        fuzz.arguments(name, FUZZ_SECONDS[preset], seeded=True, preset=preset), cwd=ROOT,
        env=suites.environment_of(preset), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, text=True, errors="replace", check=False,
    )


def run_fuzzers(preset: str, name: str | None, tally: Tally) -> None:
    fuzzers = [fuzzer for fuzzer in fuzz.names() if not name or name in fuzzer]
    if not fuzzers:
        return
    project.build(preset, *(f"fuzz_{fuzzer}" for fuzzer in fuzzers))
    with ThreadPoolExecutor(int(project.JOBS)) as pool:
        for fuzzer, done in zip(fuzzers, pool.map(partial(run_fuzzer, preset), fuzzers), strict=True):
            passed = done.returncode == 0
            shown = done.stdout.strip().rpartition("\n")[2] if passed else "FAILED\n" + done.stdout[-20000:]
            say(f"fuzz {fuzzer}: {shown}")
            tally.add(f"fuzz {fuzzer}: {fuzz.finding(done.stdout)}", passed)


def sanitized_tests(preset: str, name: str | None = None) -> suites.UnitTests | None:
    """The unit tests that run with the preset, as far as `name` selects them."""
    project.build(preset, "build.ninja")  # updates the list of tests
    modules = {test: suites.module_of(test) for test in suites.listed_unit_tests(preset)}
    tests = [test for test, module in modules.items()
             if (module in THREADED_MODULES if preset == "tsan" else module != SIMULATOR)]
    chosen: suites.UnitTests = suites.unit_tests(tests, name or "*")
    return None if suites.names_module(name) and chosen.gtest_filter else chosen


def run_sanitized(preset: str, name: str | None, tally: Tally) -> None:
    """The names `asan` and `threads` select all tests of their presets."""
    own = "threads" if preset == "tsan" else "asan"
    if name != own and name in ("asan", "threads", "lint", "headers", "unit", "gcc", "simulator", "planted"):
        return
    if chosen := sanitized_tests(preset, None if name == own else name):
        project.build("release", "witan")  # for the tests of the library
        project.build(preset, *chosen.targets)
        suites.run_unit_tests(preset, chosen, tally)


def run_sanitized_scenarios(name: str | None, tally: Tally) -> None:
    if name in (None, "asan", "sim", SIMULATOR):
        suites.run_preset("asan", SIMULATOR, tally)


def run_sanitized_servers(name: str | None, tally: Tally) -> None:
    """Races between the loops of a member are found by running whole servers."""
    if name in (None, "threads"):
        project.build("tsan", "witan")
        suites.run_pytest("tests", tally, marked="threads and not long and not accept", preset="tsan")


def run_sanitized_python(name: str | None, tally: Tally) -> None:
    """The callbacks of the package cross between its threads, the GIL and the threads of the library."""
    for preset, own in (("asan", "asan"), ("tsan", "threads")):
        if name in (None, own):
            variables = python_package.install_sanitized(preset)
            suites.run_pytest("python", tally, name="test_python_contract", variables=variables)


def run_optimised(name: str | None, tally: Tally) -> None:
    if name in (None, "unit"):
        suites.run_preset("release", None, tally)


def run_gcc(name: str | None, tally: Tally) -> None:
    if name in (None, "gcc"):
        suites.run_preset("gcc", None, tally)


def prepare(_: argparse.Namespace) -> None:
    """May run beside the short and the long tests. It shares no build folder with them."""
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    PREPARATION_LOCK.parent.mkdir(exist_ok=True)
    with PREPARATION_LOCK.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if chosen := sanitized_tests("asan-quick"):
            project.build("asan-quick", *chosen.targets)
        project.build("asan-quick", *(f"fuzz_{fuzzer}" for fuzzer in fuzz.names()))


def await_preparation(_: str | None, __: Tally) -> None:
    with PREPARATION_LOCK.open("w") as lock:
        say("waiting for ./dev prepare, if it runs")
        fcntl.flock(lock, fcntl.LOCK_EX)


def build_extras(name: str | None, tally: Tally) -> None:
    if name in (None, "headers"):
        project.build("release", "extras")
        tally.add("headers compile alone", True)


def run_worlds(name: str | None, tally: Tally) -> None:
    if not name or (name in "simulator" and not suites.names_module(name)):
        project.build("release", "witan-sim")
        sim.test(tally, int(project.JOBS), sim.LONG, sim.LIBRARY_LONG, sim.CONSUL_LONG, sim.RECIPE_LONG)


def run_planted(name: str | None, tally: Tally) -> None:
    if not name or name in "planted":
        sim.test_bugs(tally)


def run_beside(filler: Stage, stages: Sequence[Stage], name: str | None, tally: Tally) -> None:
    """Runs `stages`, and `filler` in the time that their tests spend waiting."""
    filler_tally = Tally()  # a Tally is not safe for two threads
    background = suites.background_thread()
    filled = background.submit(run, [filler], name, filler_tally)
    background.shutdown(wait=False)
    run(stages, name, tally)
    filled.result()
    tally.merge(filler_tally)


QUICK_LINT = Stage("quick lint", partial(run_lint, lint.NO_ANALYSIS, only_shipped=True))
QUICK_ASAN = Stage("AddressSanitizer, quick build", partial(run_sanitized, "asan-quick"))
OPTIMISED = Stage("unit tests of the release build", run_optimised)
FIRST = (
    Stage("long tests", run_long_tests),
    Stage("the Python package", run_python_tests),
    Stage("preparation", await_preparation),
)
# With the short tests, these stages must end within the budget of ci_times.py (docs/internals/benchmarks.md).
IN_CI = (
    *FIRST,
    Stage("AddressSanitizer and lint together", partial(run_beside, QUICK_LINT, (QUICK_ASAN,))),
    Stage("fuzzers, quick build", partial(run_fuzzers, "asan-quick")),
)
THOROUGH = (
    Stage("lint", partial(run_lint, lint.SHALLOW_ANALYSIS)),
    Stage("headers alone, and benchmarks", build_extras),
    Stage("g++", run_gcc),
    Stage("AddressSanitizer", partial(run_sanitized, "asan")),
    Stage("fuzzers", partial(run_fuzzers, "asan")),
    Stage("scenarios under AddressSanitizer", run_sanitized_scenarios),
    Stage("ThreadSanitizer", partial(run_sanitized, "tsan")),
    Stage("servers under ThreadSanitizer", run_sanitized_servers),
    Stage("Python's callbacks under both sanitizers", run_sanitized_python),
    Stage("more simulated worlds", run_worlds),
    Stage("deliberate bugs", run_planted),
)
BEYOND_CI = (OPTIMISED, *THOROUGH)
ALL = (*FIRST, *THOROUGH)  # the short tests of --all include OPTIMISED


def time_since(started: float) -> str:
    return ci_times.minutes_and_seconds(time.monotonic() - started)


def run(stages: Sequence[Stage], name: str | None, tally: Tally) -> None:
    """A stage that fails does not stop the later stages."""
    for stage in stages:
        started, before = time.monotonic(), tally.total()
        try:
            stage.run(name, tally)
        except Failed as failure:
            say(str(failure))
            tally.add(stage.title, False)
        if tally.total() > before:
            say(f"{stage.title}: took {time_since(started)}")


def exit_with(tally: Tally) -> NoReturn:
    for name in tally.failures:
        print(f"FAILED {name}")
    print(tally.summary(), flush=True)
    sys.exit(1 if tally.failures else 0)


def command(options: argparse.Namespace) -> None:
    started = time.monotonic()
    tally = suites.run_short_once(options, ROOT / "build" / "short-tests.json")
    ci_times.note_end("short tests")
    for stage in ALL if options.all else IN_CI if options.ci else ():
        run([stage], options.name, tally)
        ci_times.note_end(stage.title)
    ci_times.report()
    if tally.total() == 0:
        raise Failed(f"no test has a name that contains {options.name}")
    say(f"took {time_since(started)}")
    exit_with(tally)
