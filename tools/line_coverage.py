"""./dev accept coverage: which lines of the product the unit tests, the simulator and the black-box tests run."""

import collections
import itertools
import shutil
import subprocess
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import project
import sim
import suites
from project import ROOT, output_of, say

PRESET = "coverage"
BUILD = project.build_dir(PRESET)
PROFILES = BUILD / "profiles"  # the preset names this folder, so that a program without variables also writes there
UNRUN = BUILD / "unrun.txt"
WORLDS = 20  # of each kind
LEAST_PERCENT_OF_CORE = 95
LIBRARY = BUILD / "src/client/library/libwitan.so"

Line = tuple[str, int]  # the path below src/, and the number
Counts = dict[Line, bool]  # whether the line has run


def parse_lcov(text: str) -> Counts:
    """Leaves out the files that are not shipped."""
    counts: Counts = {}
    file = None
    for row in text.splitlines():
        if row.startswith("SF:"):
            path = row.removeprefix("SF:").rpartition("src/")[2]
            is_for_tests = path.endswith("_test.cc") or {"testing", "sim", "verify"} & set(path.split("/"))
            file = path if (ROOT / "src" / path).is_file() and not is_for_tests else None
        elif row.startswith("DA:") and file:
            number, count = row.removeprefix("DA:").split(",")[:2]
            counts[file, int(number)] = counts.get((file, int(number)), False) or count != "0"
    return counts


def take_counts(name: str, programs: Iterable[Path]) -> Counts:
    """Reads and removes the profiles. Each program is read alone, because an inline function differs between them."""
    merged = BUILD / f"{name}.profdata"
    output_of("llvm-profdata-22", "merge", "-sparse", "--failure-mode=all", "-o", merged, *PROFILES.iterdir())
    clear_profiles()
    counts: Counts = {}
    export = ("llvm-cov-22", "export", "-format=lcov", "-skip-functions", "-skip-branches", f"-instr-profile={merged}")
    with ThreadPoolExecutor(int(project.JOBS)) as pool:
        for text in pool.map(lambda program: output_of(*export, "-ignore-filename-regex=^/usr/", program), programs):
            counts |= {line: has_run or counts.get(line, False) for line, has_run in parse_lcov(text).items()}
    return counts


def clear_profiles() -> None:
    shutil.rmtree(PROFILES, ignore_errors=True)
    PROFILES.mkdir()
    PROFILES.chmod(0o777)  # some tests run the program as another user


def count_unit_tests(tally: suites.Tally) -> Counts:
    tests = [test for test in suites.listed_unit_tests(PRESET) if suites.module_of(test) != suites.SIMULATOR]
    suites.run_unit_tests(PRESET, suites.UnitTests(tests), tally)
    return take_counts("unit", [*BUILD.glob("src/**/*_test"), BUILD / "witan"])


def count_simulator(tally: suites.Tally) -> Counts:
    suites.run_unit_tests(PRESET, suites.unit_tests(suites.listed_unit_tests(PRESET), suites.SIMULATOR), tally)

    def run_worlds(kind: str) -> bool:
        return project.passes([sim.program(PRESET), "1", str(WORLDS), *kind.split()])

    with ThreadPoolExecutor(int(project.JOBS)) as pool:
        tally.add("worlds", all(list(pool.map(run_worlds, ("", *sim.KINDS)))))
    return take_counts("simulator", [*BUILD.glob("src/simulation/sim/*_test"), Path(sim.program(PRESET))])


def count_black_box_tests(tally: suites.Tally) -> Counts:
    suites.run_pytest("tests", tally, marked="not long and not accept", preset=PRESET, at_once=3)
    return take_counts("black-box", [BUILD / "witan", LIBRARY])


def table(columns: dict[str, Counts], lines: set[Line]) -> str:
    """Has a row for each module, and one for each group of modules."""
    by_name = collections.defaultdict(list)
    for line in lines:
        group, module = line[0].split("/")[:2]
        for name in (group, f"{group}/{module}"):
            by_name[name].append(line)
    rows = [f"| module | lines | {' | '.join(columns)} |", "|---" + "|--:" * (1 + len(columns)) + "|"]
    for name, own in sorted(by_name.items()):
        shares = (f"{percent(counts, own):.1f} %" for counts in columns.values())
        rows.append(f"| {name} | {len(own)} | {' | '.join(shares)} |")
    return "\n".join(rows)


def percent(counts: Counts, lines: list[Line]) -> float:
    return 100 * sum(counts.get(line, False) for line in lines) / len(lines)


def write_unrun(counts: Counts) -> None:
    with UNRUN.open("w") as out:
        for file, lines in itertools.groupby(sorted(counts), lambda line: line[0]):
            text = (ROOT / "src" / file).read_text().splitlines()
            out.writelines(f"{file}:{line[1]}: {text[line[1] - 1]}\n" for line in lines if not counts[line])


def run(tally: suites.Tally) -> None:
    subprocess.run([ROOT / "tools/packages.sh", "clang", "coverage"], check=True)
    project.build(PRESET)
    clear_profiles()
    of_tests = suites.Tally()  # the counters slow the programs down, so other builds judge these tests
    columns = {"unit tests": count_unit_tests(of_tests), "simulator": count_simulator(of_tests),
               "black-box tests": count_black_box_tests(of_tests)}
    lines = set(columns["black-box tests"])  # the lines of the shipped programs
    columns["all"] = {line: any(counts.get(line, False) for counts in columns.values()) for line in lines}
    write_unrun(columns["all"])
    print(table(columns, lines), flush=True)
    say(f"the tests with counters: {of_tests.summary()}; {UNRUN.relative_to(ROOT)} has the lines that never run")
    of_core = percent(columns["all"], [line for line in lines if line[0].startswith("core/")])
    tally.add(f"{of_core:.1f} % of core run; the least is {LEAST_PERCENT_OF_CORE} %", of_core >= LEAST_PERCENT_OF_CORE)
