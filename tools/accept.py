"""./dev accept: the long checks that CI does not run."""

import argparse
import json
import random
import subprocess
import time

import debian13
import install
import line_coverage
import project
import python_package
import stages
import suites
from accept_record import Record, Result
from project import ROOT, Failed, say

RELEASES = json.loads((ROOT / "tests/released/levels.json").read_text())
PREVIOUS_RELEASE = max(RELEASES, key=RELEASES.get)
RECORD = ROOT / "build" / "accept.json"
COMMIT_DIGITS = 8

# The marks of the black-box tests of each part.
MARKS = {
    "upgrade": "accept and released",
    "install": "accept and not released and not agent and not etcd and not moving and not programs and not packaged"
               " and not stores and not year and not variants",
    "variants": "accept and variants",
    "agent": "accept and agent",
    "etcd": "accept and etcd",
    "moving": "accept and moving and not released",
    "programs": "accept and programs",
    "stores": "accept and stores",
    "soak": "soak",
}
# The parts that try the files of `./dev package`: their tests in tests/delivery, and the architectures that these need.
DELIVERY = {
    "release": ("test_release_files.py", ["amd64"]),
    "arm64": ("test_arm64.py", ["amd64", "arm64"]),
    "kubernetes": ("test_kubelet.py", ["amd64"]),
    "systemd": ("test_systemd.py", []),
}
PARTS = ("code", "access", *MARKS, *DELIVERY, "python", "year", "coverage", "debian13")

# The part `access` repeats the tests with these words in their names or in the names of their files.
ACCESS_WORDS = ("access", "acl", "audit", "auth", "login", "rights", "security", "switching_on", "token")
ACCESS_THREADS = "7"  # the default on eight cores

YEARS = 10
YEARS_AT_ONCE = project.JOBS  # a year keeps more than half a core busy, and must resume within a fixed time


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("part", nargs="?", choices=PARTS, help="run only this part")
    parser.add_argument("name", nargs="?", help="run only tests whose name contains this text; "
                                                "for year: the seeds, such as 7,12")
    parser.add_argument("--resume", action="store_true", help="leave out the parts that have passed on the same files")


def build_release(commit: str) -> None:
    """Builds the program of a released commit in build/released/, from the history of this repository."""
    source = ROOT / "build" / "released" / commit
    say(f"building the release {commit}")
    try:
        if not (source / "build" / "release" / "build.ninja").exists():
            source.mkdir(parents=True, exist_ok=True)
            archive = subprocess.check_output(["git", "-c", "safe.directory=*", "archive", commit], cwd=ROOT)
            subprocess.run(["tar", "-x"], input=archive, cwd=source, check=True)
            subprocess.check_output(["cmake", "--preset", "release", "-DWITAN_TESTS=OFF"], cwd=source)
        subprocess.run(["ninja", "-C", "build/release", "-j", project.JOBS, "witan"], cwd=source, check=True)
    except subprocess.CalledProcessError as error:
        raise Failed(f"the release {commit} was not built; the clone must have its whole history: {error}") from error


def run_access_tests(name: str | None, tally: suites.Tally) -> None:
    """Each API thread has its own copy of users, rights and logins, and a small machine has only one such thread."""
    suites.run_pytest("tests", tally, name=name or " or ".join(ACCESS_WORDS), marked="not long and not accept",
                      at_once=3, variables={"WITAN_API_THREADS": ACCESS_THREADS})


def run_delivery_tests(part: str, name: str | None, tally: suites.Tally) -> None:
    tests, architectures = DELIVERY[part]
    folder = ROOT / "build" / "tested-packages"  # build/packages may hold a release
    lack = install.write_packages(folder, "1+test", architectures, wheel=part == "release")
    if lack:
        raise Failed(lack)
    suites.run_pytest("tests", tally, name=f"{tests} and ({name})" if name else tests, marked="packaged",
                      variables={"WITAN_PACKAGES": str(folder)})


def run_years(seeds: str | None, tally: suites.Tally) -> None:
    seeds = seeds or ",".join(map(str, random.sample(range(1_000_000), YEARS)))
    say(f"years with the seeds {seeds}")
    build_release(PREVIOUS_RELEASE)
    flags = f"--capture=no --numprocesses={YEARS_AT_ONCE}"
    variables = python_package.install() | {"WITAN_YEAR_SEEDS": seeds, "PYTEST_ADDOPTS": flags}
    suites.run_pytest("tests", tally, marked="year", variables=variables)


def run_part(part: str, name: str | None, tally: suites.Tally) -> None:
    if part == "code":
        stages.run(stages.BEYOND_CI, name, tally)
        return
    if part == "coverage":
        line_coverage.run(tally)
        return
    if part == "debian13":
        debian13.run(name, tally)
        return
    project.build("release", "witan_installable")
    if part == "access":
        run_access_tests(name, tally)
    elif part in DELIVERY:
        run_delivery_tests(part, name, tally)
    elif part == "python":
        suites.run_pytest("python", tally, name=name, variables=python_package.install())
    elif part == "year":
        run_years(name, tally)
    else:
        if part == "upgrade":
            build_release(PREVIOUS_RELEASE)
        suites.run_pytest("tests", tally, name=name, marked=MARKS[part], at_once=3 if part == "variants" else 1)


def tally_of(part: str, name: str | None) -> suites.Tally:
    """A part that cannot run, or in which no test has run, has failed. Neither stops the later parts."""
    tally = suites.Tally()
    try:
        run_part(part, name, tally)
    except (Failed, OSError, subprocess.SubprocessError) as failure:
        say(str(failure))
        tally.add(f"{part}: {str(failure)[: suites.REASON_CHARACTERS]}", False)
    if not tally.passed and not tally.failures:
        tally.add(f"{part}: no test" + (f" whose name contains {name}" if name else "") + " has run", False)
    return tally


def present_commit() -> str:
    git = ("git", "-c", "safe.directory=*")
    commit = project.output_of(*git, "rev-list", "--ignore-missing", "--max-count=1", "HEAD")[:COMMIT_DIGITS]
    if not commit:
        return "no commit"
    return commit + (", modified" if project.output_of(*git, "status", "--porcelain") else "")


def run_and_record(part: str, record: Record) -> suites.Tally:
    started, commit, sources = time.monotonic(), present_commit(), suites.digest_of_sources()
    tally = tally_of(part, None)
    if sources != suites.digest_of_sources():
        commit, sources = f"{commit}, edited meanwhile", ""
    record.store(part, Result(commit, sources, not tally.failures, (time.monotonic() - started) / 60))
    return tally


def command(options: argparse.Namespace) -> None:
    if options.name:  # a selection of tests says nothing about the whole part
        stages.exit_with(tally_of(options.part, options.name))
    record, tally = Record(RECORD), suites.Tally()
    for part in [options.part] if options.part else PARTS:
        if options.resume and record.has_passed(part, suites.digest_of_sources()):
            say(f"the part {part} has already passed on these files")
            continue
        say(f"part {part}")
        tally.merge(run_and_record(part, record))
    print(record.table(PARTS), flush=True)
    stages.exit_with(tally)
