"""Builds and runs suites of tests, and counts their results. stages.py has the order of the suites.

The short tests are tidy, the tests of tools/ and, with the release preset, unit tests, some simulated worlds and the
short black-box tests.
"""

import hashlib
import json
import os
import re
import shutil
import subprocess
import xml.etree.ElementTree as ElementTree
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import ci_times
import progress
import project
import sim
import skips
import tidy
import tidy_table
from project import ROOT, Failed, say
from virtual_environments import python_of_tests

SANITIZER_ENVIRONMENT = {
    # Debian's clang has no llvm-symbolizer, so use addr2line of binutils.
    "ASAN_OPTIONS": "external_symbolizer_path=/usr/bin/addr2line:detect_stack_use_after_return=1",
    "UBSAN_OPTIONS": "print_stacktrace=1:external_symbolizer_path=/usr/bin/addr2line",
    "TSAN_OPTIONS": "external_symbolizer_path=/usr/bin/addr2line:halt_on_error=1",
}
# AddressSanitizer records a stack at each allocation, which takes much of the tests' time at the default of 30
# frames. Fewer frames shorten the reports, but a single frame would hide leaks. The preset asan keeps the default.
QUICK_ALLOCATION_FRAMES = 4
# The summary repeats the start of each failure's message, because only the end of a long output may be kept.
REASON_CHARACTERS = 300
SHORT_MARKS = "not long and not accept"
# Black-box tests mostly wait for elections and leases, so more files than cores run at a time.
FILES_AT_ONCE = 4
LOWEST_PRIORITY = 19
SIMULATOR = "simulation/sim"  # its scenarios take minutes under a sanitizer


@dataclass
class Tally:
    """Results of the tests so far. `failures` are names that also appear in the output above the summary."""

    passed: int = 0
    skipped: int = 0
    failures: list = field(default_factory=list)

    def add_junit(self, path, prefix):
        """Adds the test cases of a JUnit file from GoogleTest or pytest."""
        for case in ElementTree.parse(path).iter("testcase"):
            name = f"{case.get('classname')}.{case.get('name')}"
            if faults := case.findall("failure") + case.findall("error"):
                reason = " ".join(faults[0].get("message", "").split())
                self.failures.append(f"{prefix} {name}: {reason[:REASON_CHARACTERS]}")
            elif case.find("skipped") is not None or case.get("status") == "notrun" or case.get("result") == "skipped":
                if problem := skips.problem(name, case):
                    self.failures.append(f"{prefix} {name}: {problem}")
                else:
                    self.skipped += 1
            elif case.get("name") is None:  # pytest names a case only when its test has ended
                self.failures.append(f"{prefix}: a test was interrupted")
            else:
                self.passed += 1

    def add(self, name, passed):
        if passed:
            self.passed += 1
        else:
            self.failures.append(name)

    def merge(self, other):
        self.passed += other.passed
        self.skipped += other.skipped
        self.failures += other.failures

    def total(self):
        return self.passed + self.skipped + len(self.failures)

    def summary(self):
        return f"{self.passed} passed, {len(self.failures)} failed, {self.skipped} skipped"


@dataclass
class UnitTests:
    """The tests that ctest runs, and the targets to build for them."""

    tests: list  # names of ctest: module, or module/0, module/1 … for a module with shards
    targets: list = field(default_factory=list)  # empty: all
    gtest_filter: str | None = None


def unit_tests(every, name):
    """Selects from `every` (names of ctest) the module `name`, a group of modules (api), or cases of any module."""
    if not name:
        return UnitTests(every)
    tests = [test for test in every if selects(name, module_of(test))]
    binaries = sorted({module_of(test).replace("/", "_") + "_test" for test in tests or every})
    return UnitTests(tests or every, binaries, None if tests else f"*{name}*")


def selects(name, module):
    """The group may be left out: `raft` selects core/raft. An API needs its group, because `etcd` selects by name."""
    group, _, short = module.partition("/")
    return f"{module}/".startswith(f"{name}/") or (group != "api" and f"{short}/".startswith(f"{name}/"))


def module_of(test):
    return re.sub(r"/\d+$", "", test)


def listed_unit_tests(preset):
    listed = subprocess.run(
        ["ctest", "--show-only=json-v1", "--test-dir", str(project.build_dir(preset))],
        capture_output=True, text=True, check=True,
    )
    return [test["name"] for test in json.loads(listed.stdout)["tests"]]


def environment_of(preset: str) -> dict[str, str]:
    """The variables for the programs of a preset."""
    environment = os.environ | SANITIZER_ENVIRONMENT
    if preset == "asan-quick":
        environment["ASAN_OPTIONS"] += f":malloc_context_size={QUICK_ALLOCATION_FRAMES}"
    return environment


def run_unit_tests(preset, chosen, tally):
    say(f"unit tests, {preset}")
    results = project.build_dir(preset) / "test-results"
    shutil.rmtree(results, ignore_errors=True)
    results.mkdir()
    environment = environment_of(preset)
    if chosen.gtest_filter:
        environment["GTEST_FILTER"] = chosen.gtest_filter
    outcome = results / "ctest.junit"
    progress.of_ctest(
        ["ctest", "--test-dir", str(project.build_dir(preset)), "-j", project.JOBS, "--output-on-failure",
         "--output-junit", str(outcome), "-R", "^(" + "|".join(map(re.escape, chosen.tests)) + ")$"],
        ROOT, environment,
    )
    count_binaries(preset, outcome, results, tally)


def count_binaries(preset, outcome, results, tally):
    """Adds the test cases of every binary. A binary that crashed or failed without a failed case is a failure."""
    for binary in ElementTree.parse(outcome).iter("testcase"):
        module = binary.get("name")
        cases = results / (module.replace("/", "_") + ".xml")
        shard = re.fullmatch(r"(.+)/(\d+)", module)
        if shard:
            cases = results / f"{shard[1].replace('/', '_')}-{shard[2]}.xml"
        before = len(tally.failures)
        if cases.exists():
            tally.add_junit(cases, preset)
        if binary.get("status") != "run" and len(tally.failures) == before:
            tally.failures.append(f"{preset} {module}: the test binary crashed or timed out")


def run_pytest(folder, tally, *, name=None, marked=None, preset="release", at_once=1, variables=None):
    """Runs the tests of a folder, `at_once` files at a time. Selects tests by a part of their name and by a mark."""
    say(f"python tests in {folder}/" + (f", {marked}" if marked else "") + f", {preset}")
    results = project.build_dir(preset) / f"pytest-{folder}.xml"
    results.unlink(missing_ok=True)
    # Background jobs of a shell ignore SIGINT, and programs inherit that. Tests send SIGINT to programs.
    command = ["/usr/bin/env", "--default-signal=INT"]
    command += [python_of_tests(), "-m", "pytest", folder, "--junitxml", str(results), "--timeout=1800"]
    command += ["-p", "no:cacheprovider", "-ra", "--tb=short", "-q"]
    if name:
        command += ["-k", name]
    if marked:
        command += ["-m", marked]
    if at_once > 1:
        command += ["-n", str(at_once), "--dist", "loadfile"]
    program = project.build_dir(preset) / "witan"
    environment = environment_of(preset) | {"WITAN_BIN": str(program), "PYTHONDONTWRITEBYTECODE": "1"}
    environment |= variables or {}
    environment.pop(ci_times.VARIABLE, None)  # the tests of tools/ run stages, too
    code = subprocess.run(command, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL).returncode
    nothing_selected = 5
    before = len(tally.failures)
    if results.exists():
        tally.add_junit(results, folder)
    if code not in (0, nothing_selected) and len(tally.failures) == before:
        tally.failures.append(f"{folder}: pytest ended with status {code}")


def run_preset(preset, name, tally, *programs):
    """Builds `preset` and runs its unit tests. Returns False and counts a failure if the build fails."""
    try:
        project.build(preset, "build.ninja")  # updates the list of tests
        chosen = unit_tests(listed_unit_tests(preset), name)
        project.build(preset, *chosen.targets, *(programs if chosen.targets else []))
    except Failed as failure:
        say(str(failure))
        tally.failures.append(f"building {preset}")
        return False
    run_unit_tests(preset, chosen, tally)
    return True


def names_module(name):
    return name is not None and any(selects(name, module) for module in tidy_table.MODULES)


def is_like_ci(options) -> bool:
    """CI runs the unit tests only under AddressSanitizer, except those of the simulator."""
    return options.ci and not options.all


def run_short(options, tally):
    """Runs the tests that must pass before a commit. For the name of a module, runs only its unit tests."""
    name = options.name
    if not name or name in "tidy":
        problems = tidy.problems()
        print("\n".join(problems), flush=True)
        tally.add("tidy", not problems)
    if names_module(name):
        run_preset("release", name, tally)
        return
    run_pytest("tools", tally, name=name, marked="not long")
    if not name:
        run_overlapped(tally, SIMULATOR if is_like_ci(options) else None)
    elif run_preset("release", name, tally, "witan_installable"):
        run_pytest("tests", tally, name=name, marked=SHORT_MARKS)


def builds_release(tally, *targets, **options):
    """Returns False and counts a failure if the build fails."""
    try:
        project.build("release", *targets, **options)
    except Failed as failure:
        say(str(failure))
        tally.failures.append("building release")
        return False
    return True


def background_thread() -> ThreadPoolExecutor:
    """On Linux, nice() affects only the calling thread, and the threads and processes that this thread starts."""
    return ThreadPoolExecutor(1, initializer=os.nice, initargs=(LOWEST_PRIORITY,))


def run_overlapped(tally, only_module: str | None = None):
    """Runs the black-box tests, the unit tests and the short simulation, so that no core is idle while tests wait.

    The build of the unit tests and the simulation depend on no clock. So they run in the background at the lowest
    priority, where they take only the time that the other tests leave. `only_module` limits the unit tests.
    """
    if not builds_release(tally, "witan_installable"):
        return
    ci_times.note_end("the build of the program and the library")
    chosen = unit_tests(listed_unit_tests("release"), only_module)
    targets = [*chosen.targets, "witan-sim"] if only_module else []
    background_tally = Tally()  # a Tally is not safe for two threads

    def simulate():
        if built.result():
            sim.test(background_tally, int(project.JOBS), sim.SHORT, sim.LIBRARY_SHORT, sim.CONSUL_SHORT,
                     sim.RECIPE_SHORT)

    background = background_thread()
    built = background.submit(builds_release, background_tally, *targets, shares_output=True)
    simulated = background.submit(simulate)
    background.shutdown(wait=False)  # unlike a `with` block, this lets Ctrl-C end the run before the last world
    run_pytest("tests", tally, marked=SHORT_MARKS, at_once=FILES_AT_ONCE, variables={"WITAN_ALL_COMMANDS": "1"})
    if built.result():
        run_unit_tests("release", chosen, tally)
    simulated.result()
    tally.merge(background_tally)


def digest_of_sources():
    """Hash of the names and contents of all files of the project, and of the rule for skipped tests."""
    digest = hashlib.sha256(b"CI" if skips.in_ci() else b"")
    for name in project.sources(""):
        content = (ROOT / name).read_bytes()
        digest.update(f"{name}\0{len(content)}\0".encode() + content)
    return digest.hexdigest()


def remember_passed(path, digest, tally):
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps({"sources": digest, "passed": tally.passed, "skipped": tally.skipped}))


def passed_before(path, digest):
    """The result of the last successful run of the short tests, or None if the sources differ from `digest`."""
    try:
        kept = json.loads(path.read_text())
        return Tally(kept["passed"], kept["skipped"]) if kept["sources"] == digest else None
    except (OSError, ValueError, KeyError):
        return None


def run_short_once(options, tally_path):
    """Runs the short tests. With --all or --ci, reuses the result of an earlier run that passed on the same files."""
    whole = not options.name
    digest = digest_of_sources()
    before = passed_before(tally_path, digest) if whole and (options.all or options.ci) else None
    if before:
        say(f"the short tests have already passed on these files: {before.summary()}")
        return before
    tally = Tally()
    run_short(options, tally)
    if whole and not is_like_ci(options) and not tally.failures and digest == digest_of_sources():
        remember_passed(tally_path, digest, tally)
    return tally
