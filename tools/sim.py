"""./dev sim: runs many simulated worlds at a time.

The program witan-sim runs one world after the other. This module starts several such processes with different seeds,
stops them at the time limit and adds up their reports.
"""

import collections
import json
import os
import random
import re
import subprocess
import sys
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import planted_bugs
import project
from project import ROOT, Failed, say

CHUNK = 50  # most seeds per process
# Worlds of ./dev test, and further ones of --all: (first seed, number of fixed seeds, number of random seeds). Failures
# of random seeds are only reported, not counted, when CI is set.
SHORT = (1, 100, 0)
LONG = (101, 500, 150)
# The same for worlds whose clients use the C++ client library.
LIBRARY_SHORT = (1, 40, 0)
LIBRARY_LONG = (41, 200, 50)
# The same for worlds whose clients use Consul's HTTP API.
CONSUL_SHORT = (1, 20, 0)
CONSUL_LONG = (21, 80, 20)
# The same for the worlds of each recipe, and for those with access control.
RECIPES = {
    "--messages": "messages",
    "--tasks": "tasks",
    "--config": "configuration",
    "--placement": "placement",
    "--mirror": "mirror",
}
RECIPE_SHORT = (1, 15, 0)
RECIPE_LONG = (16, 85, 20)
KINDS = (
    "--library", "--consul", "--access", "--datacenters", "--restores", "--machines", "--lasting", "--changes", *RECIPES
)
MOST = 10_000_000  # maximum number of seeds in one run
TWICE = 20  # every 20th world runs twice, and the results are compared


class Summary:
    def __init__(self):
        self.worlds = 0
        self.virtual_ms = 0
        self.events = 0
        self.failed = []
        self.counts = collections.Counter()
        self.seen_in = collections.Counter()
        self.started = time.monotonic()

    def add(self, line):
        world = json.loads(line)
        self.worlds += 1
        self.virtual_ms += world["virtual_ms"]
        self.events += world["events"]
        if world["violations"]:
            self.failed.append((world["seed"], sorted(set(world["violations"]))))
        for name, number in world["counts"].items():
            self.counts[name] += number
            self.seen_in[name] += 1

    def line(self):
        real = time.monotonic() - self.started
        return (
            f"{self.worlds} worlds, {self.virtual_ms / 3_600_000:.1f} virtual hours in {real:.0f} s, "
            f"{self.counts['calls']} calls, {len(self.failed)} failed"
        )

    def report(self):
        """Text with all counters, grouped by topic."""
        themes = {"fault: ": "faults", "path: ": "paths", "log: ": "lines of members' logs"}
        rows = collections.defaultdict(list)
        for name in sorted(self.counts):
            prefix = next((prefix for prefix in themes if name.startswith(prefix)), None)
            title = themes[prefix] if prefix else "operations"
            rows[title].append((name.removeprefix(prefix or ""), self.counts[name], self.seen_in[name]))
        out = [self.line()]
        for title in ("operations", *themes.values()):
            out.append(f"\n{title} (number, worlds)")
            out += [f"  {number:>12} {worlds:>8}  {name}" for name, number, worlds in rows[title]]
        return "\n".join(out)


def program(preset="release"):
    return str(project.build_dir(preset) / "witan-sim")


def commit():
    shown = subprocess.run(["git", "describe", "--always", "--dirty"], cwd=ROOT, capture_output=True, text=True)
    return shown.stdout.strip() or "unknown"


class Runner:
    """One witan-sim process and its range of seeds."""

    def __init__(self, first, count, arguments, preset):
        self.next = first
        self.end = first + count
        self.command = [program(preset), str(first), str(count), "--json", *arguments]

    def run(self):
        """Runs the process to its end. Only this function may be called on a thread of a pool."""
        self.done = subprocess.run(self.command, capture_output=True, text=True, errors="replace")
        return self

    def finish(self, summary):
        """Adds the reports of the process to `summary`, and returns the text that describes failures."""
        errors = self.done.stderr
        for line in self.done.stdout.splitlines():
            summary.add(line)
            self.next += 1
        if self.done.returncode not in (0, 1):
            seed = self.next
            summary.worlds += 1
            summary.failed.append((seed, [f"died with status {self.done.returncode}"]))
            kind = "".join(f"{word} " for word in self.command if word in KINDS)
            errors += f"seed {seed} ended the process; ./dev sim {kind}{seed} repeats it\n"
            self.next += 1
        return errors


def run_seeds(first, count, jobs, summary, *, deadline=None, progress=False, preset="release", arguments=()):
    """Runs seeds first .. first + count - 1 (or until `deadline`), `jobs` at a time. Prints failures immediately."""
    end = first + min(count, MOST)
    chunk = min(CHUNK, count // (8 * jobs) + 1)  # so that few seeds also keep all cores busy
    waiting = collections.deque((start, min(chunk, end - start)) for start in range(first, end, chunk))
    running = set()
    told = time.monotonic()
    with ThreadPoolExecutor(jobs) as pool:
        while waiting or running:
            while waiting and len(running) < jobs and (deadline is None or time.monotonic() < deadline):
                runner = Runner(*waiting.popleft(), [*arguments, "--twice", str(TWICE)], preset)
                running.add(pool.submit(runner.run))
            if not running:
                break
            ended, running = wait(running, return_when=FIRST_COMPLETED)
            for runner in [future.result() for future in ended]:
                errors = runner.finish(summary)
                if errors:
                    print(errors, end="", flush=True)
                if runner.next < runner.end:
                    waiting.appendleft((runner.next, runner.end - runner.next))
            if progress and time.monotonic() - told > 30:
                told = time.monotonic()
                say(summary.line())


def command(options):
    answer = sys.stdout
    if options.json:
        # Only the JSON goes to stdout. All text for people, including the compiler's output, goes to stderr.
        answer = os.fdopen(os.dup(1), "w")
        os.dup2(2, 1)
    project.build("release", "witan-sim")
    kind = [flag for flag in KINDS if getattr(options, flag.removeprefix("--"))]
    if options.seed is not None and options.seeds is None and options.minutes is None:
        say(f"commit {commit()}")
        arguments = ["--twice", "1", *kind] + (["--trace"] if options.trace else [])
        sys.exit(subprocess.run([program(), str(options.seed), *arguments]).returncode)
    first = options.seed if options.seed is not None else random.SystemRandom().randrange(1 << 40)
    minutes = options.minutes if options.minutes is not None else (None if options.seeds else 1)
    deadline = None if minutes is None else time.monotonic() + minutes * 60
    say(f"seeds from {first} on, commit {commit()}, {options.jobs} at a time")
    summary = Summary()
    run_seeds(
        first, options.seeds or 1 << 30, options.jobs, summary, deadline=deadline, progress=True, arguments=kind
    )
    if options.json:
        counted = {name: value for name, value in vars(summary).items() if name != "started"}
        print(json.dumps(counted | {"commit": commit()}), file=answer, flush=True)
    else:
        print(summary.report(), flush=True)
    sys.exit(1 if summary.failed else 0)


def add_arguments(command):
    command.add_argument("seed", nargs="?", type=int, help="repeat this world; with --seeds or --minutes: first seed")
    command.add_argument("--seeds", type=int, help="number of worlds")
    command.add_argument("--minutes", type=float, help="time limit (default 1, or none with --seeds)")
    command.add_argument("--jobs", type=int, default=int(project.JOBS), help=f"processes (default {project.JOBS})")
    kind = command.add_mutually_exclusive_group()
    kind.add_argument("--library", action="store_true", help="worlds whose clients use the C++ client library")
    kind.add_argument("--consul", action="store_true", help="worlds whose clients use Consul's HTTP API")
    kind.add_argument("--access", action="store_true", help="worlds in which the rights of the clients change")
    kind.add_argument("--datacenters", action="store_true", help="worlds with two datacenters, agents and proxies")
    kind.add_argument("--restores", action="store_true", help="worlds whose cluster is restored under living clients")
    kind.add_argument("--machines", action="store_true", help="worlds whose machines found and repair their cluster")
    kind.add_argument("--lasting", action="store_true", help="worlds whose faults last while a majority must serve")
    kind.add_argument("--changes", action="store_true", help="worlds whose applications change for good")
    for flag, recipe in RECIPES.items():
        kind.add_argument(flag, action="store_true", help=f"worlds whose clients use the library's {recipe}")
    command.add_argument("--trace", action="store_true", help="with one seed: also print the log lines of the members")
    command.add_argument("--json", action="store_true", help="print the summary as JSON")


# ---- For ./dev test -----------------------------------------------------------------------------


def test(tally, jobs, worlds, library, consul, recipes):
    """Runs all kinds of worlds. The seeds of each kind are (first seed, fixed, random) as SHORT."""
    test_seeds(tally, jobs, worlds, "simulator", [])
    test_seeds(tally, jobs, library, "simulator with the client library", ["--library"])
    test_seeds(tally, jobs, consul, "simulator with Consul's clients", ["--consul"])
    test_seeds(tally, jobs, recipes, "simulator with access control", ["--access"])
    test_seeds(tally, jobs, recipes, "simulator with two datacenters", ["--datacenters"])
    test_seeds(tally, jobs, recipes, "simulator with restores", ["--restores"])
    test_seeds(tally, jobs, recipes, "simulator with machines", ["--machines"])
    test_seeds(tally, jobs, recipes, "simulator with lasting faults", ["--lasting"])
    test_seeds(tally, jobs, recipes, "simulator with lasting changes", ["--changes"])
    for flag, recipe in RECIPES.items():
        test_seeds(tally, jobs, recipes, f"simulator with {recipe}", [flag])


def test_seeds(tally, jobs, worlds, title, arguments):
    """Runs fixed and random seeds. In CI, failures of random seeds are reported but not counted."""
    first, fixed, fresh = worlds
    say(f"{title}: {fixed} fixed seeds" + (f", {fresh} random seeds" if fresh else ""))
    summary = Summary()
    run_seeds(first, fixed, jobs, summary, arguments=arguments)
    say(summary.line())
    tally.add(f"{title}, {fixed} fixed seeds", not summary.failed)
    if not fresh:
        return
    summary = Summary()
    run_seeds(random.SystemRandom().randrange(1 << 40), fresh, jobs, summary, arguments=arguments)
    say(summary.line())
    if summary.failed and os.environ.get("CI") == "true":
        say(f"random seeds failed, which is only reported in CI: {summary.failed}")
    else:
        tally.add(f"{title}, random seeds", not summary.failed)


def bugs():
    listed = subprocess.run([program("planted"), "--list-bugs"], capture_output=True, text=True, check=True)
    return [line.split("\t")[0] for line in listed.stdout.splitlines()]


def find_bug(name, first, limit, *only):
    """Returns the first seed that shows the bug, with the violated rules, or None if no seed up to `limit` does."""
    done = subprocess.run(
        [program("planted"), str(first), str(limit - first + 1), "--json", "--stop", *only, "--bug", name],
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, errors="replace",
    )
    worlds = [json.loads(line) for line in done.stdout.splitlines()]
    if done.returncode not in (0, 1):
        said = [line for line in done.stderr.splitlines() if "CHECK failed" in line]
        last = worlds[-1]["seed"] if worlds else first - 1
        named = re.search(r"in the world of seed (\d+)", done.stderr)  # --leader-churn skips seeds
        return int(named[1]) if named else last + 1, said[:1] or [f"the process died with status {done.returncode}"]
    if not worlds or not worlds[-1]["violations"]:
        return None
    return worlds[-1]["seed"], sorted(set(worlds[-1]["violations"]))


def failing_scenario(name, pattern="*"):
    """Returns the first scenario that fails with the bug, or None. A crash during a scenario counts as a failure."""
    scenarios = project.build_dir("planted") / "src/simulation/sim/simulation_sim_test"
    done = subprocess.run(
        [str(scenarios), "--bug", name, "--gtest_fail_fast", "--gtest_color=no", f"--gtest_filter={pattern}"],
        capture_output=True, text=True, errors="replace", timeout=600,
    )
    failed = re.findall(r"\[  FAILED  \] ([\w./]+)", done.stdout)[:1]
    last_started = re.findall(r"\[ RUN      \] (\S+)", done.stdout)[-1:]
    return next(iter(failed + last_started), None) if done.returncode != 0 else None


def test_bugs(tally):
    """Checks that the simulator finds every deliberate bug."""
    try:
        project.configure("planted")
        project.build("planted", "witan-sim", "simulation_sim_test")
    except Failed as failure:
        say(str(failure))
        tally.failures.append("building planted")
        return
    with ThreadPoolExecutor(int(project.JOBS)) as pool:
        for name, (scenario, found) in zip(bugs(), pool.map(detect, bugs())):
            say(f"planted {name}: {scenario or 'NO SCENARIO FAILS'}")
            tally.add(f"planted bug {name}, by scenarios", scenario is not None)
            say(f"planted {name}: " + (f"seed {found[0]}: {', '.join(found[1])}" if found else "NOT FOUND by seeds"))
            highest_seed = planted_bugs.read()[name].highest_seed
            tally.add(f"planted bug {name}, within {highest_seed} seeds", found is not None)
            if found:
                tally.add(f"seed {found[0]} without the planted bug {name}", passes_without_bug(name, found[0]))


def passes_without_bug(name: str, seed: int) -> bool:
    """A world that fails in any case has found a real bug, and proves nothing about the deliberate one."""
    return project.passes([program("planted"), str(seed), "1", *planted_bugs.read()[name].world_flags])


def detect(name):
    """Returns the results of failing_scenario() and find_bug(). Searches only if the recorded cases miss the bug."""
    bug = planted_bugs.read()[name]
    scenario = failing_scenario(name, bug.scenario) or failing_scenario(name)
    found = find_bug(name, bug.seed, bug.seed, *bug.world_flags)
    return scenario, found or find_bug(name, 1, bug.highest_seed, *bug.world_flags)
