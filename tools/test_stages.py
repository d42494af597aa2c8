"""No check of `./dev test --all` is lost between CI and `./dev accept`."""

import os
import subprocess
import threading

import pytest

import accept
import dev
import lint
import project
import python_package
import sim
import stages
import suites


@pytest.fixture
def work_of(monkeypatch, tmp_path):
    """work_of(WORDS) returns the checks that `./dev WORDS` starts after the short tests."""
    work = []

    def note(entry, result=True):
        work.append(entry)
        return result

    monkeypatch.setattr(suites, "run_short_once", lambda *_: suites.Tally(passed=1))
    monkeypatch.setattr(suites, "run_pytest", lambda folder, _, marked="", **__: note(f"{folder}: {marked}"))
    monkeypatch.setattr(suites, "run_preset", lambda preset, name, *_: note(f"{preset} {name}"))
    monkeypatch.setattr(suites, "listed_unit_tests", lambda _: ["core/raft", "client/library/0", "simulation/sim"])
    monkeypatch.setattr(suites, "run_unit_tests", lambda preset, chosen, _: note(" ".join([preset, *chosen.tests])))
    monkeypatch.setattr(accept, "RECORD", tmp_path / "accept.json")  # the real record would say that `code` has passed
    monkeypatch.setattr(stages, "PREPARATION_LOCK", tmp_path / "lock")
    monkeypatch.setattr(project, "build", lambda _, target, *__: target == "extras" and note(target))
    monkeypatch.setattr(lint, "run", lambda analysis, only_shipped: note(
        analysis[-1] + " on shipped code" * only_shipped, {"format": True}))
    monkeypatch.setattr(python_package, "install", dict)
    monkeypatch.setattr(python_package, "install_sanitized", lambda _: {})
    monkeypatch.setattr(sim, "test", lambda *_: note("worlds"))
    monkeypatch.setattr(sim, "test_bugs", lambda _: note("bugs"))
    passed = subprocess.CompletedProcess([], 0, "")
    monkeypatch.setattr(stages, "run_fuzzer", lambda preset, name: note(f"{preset} {name}", passed))

    def run(*words):
        work.clear()
        options = dev.parser().parse_args(words)
        with pytest.raises(SystemExit, match="0"):
            options.action(options)
        return set(work)

    return run


def test_ci_and_accept_together_run_all_checks(work_of):
    in_ci, beyond = work_of("test", "--ci"), work_of("accept", "code")
    quick = {work for work in in_ci if work.startswith("asan-quick ")}
    quick_lint, among_short_tests = f"{lint.NO_ANALYSIS[0]} on shipped code", "release None"
    assert in_ci | beyond == work_of("test", "--all") | {quick_lint, among_short_tests} | quick
    assert {work.replace("-quick", "") for work in quick} < beyond
    assert (in_ci & beyond, work_of("test")) == (set(), set())
    assert {"asan-quick trunk", "tests: long and not accept and not soak", "python: not accept"} < in_ci
    assert {"asan-quick core/raft client/library/0", quick_lint} < in_ci
    assert {"tsan client/library/0", among_short_tests} < beyond
    assert {"asan simulation/sim", "gcc None", "worlds", "bugs", "extras", lint.SHALLOW_ANALYSIS[-1]} < beyond


@pytest.mark.parametrize(("flags", "built", "tests", "is_reused"), [
    ([], (), ["core/raft", "simulation/sim"], True),
    (["--all", "--ci"], (), ["core/raft", "simulation/sim"], True),
    (["--ci"], ("simulation_sim_test", "witan-sim"), ["simulation/sim"], False),
])
def test_only_ci_leaves_unit_tests_to_the_sanitizer(monkeypatch, tmp_path, flags, built, tests, is_reused):
    """A later `./dev test --all` must not take the short tests of CI for the whole short tests."""
    builds, runs = [], []
    monkeypatch.setattr(suites.tidy, "problems", list)
    monkeypatch.setattr(suites, "digest_of_sources", lambda: "same")
    monkeypatch.setattr(suites, "run_pytest", lambda *_, **__: None)
    monkeypatch.setattr(sim, "test", lambda *_: None)
    monkeypatch.setattr(suites, "listed_unit_tests", lambda _: ["core/raft", "simulation/sim"])
    monkeypatch.setattr(project, "build", lambda _, *targets, **__: builds.append(targets))
    monkeypatch.setattr(suites, "run_unit_tests", lambda _, chosen, __: runs.append(chosen.tests))
    suites.run_short_once(dev.parser().parse_args(["test", *flags]), tmp_path / "kept.json")
    assert (builds, runs) == ([("witan_installable",), built], [tests])
    assert (suites.passed_before(tmp_path / "kept.json", "same") is not None) == is_reused


def test_stage_that_fails_is_counted_and_later_stages_run():
    def fail(*_):
        raise project.Failed("no compiler")

    tally = suites.Tally()
    stages.run([stages.Stage("first", fail), stages.Stage("second", lambda _, own: own.add("", True))], None, tally)
    assert (tally.failures, tally.passed) == (["first"], 1)


def test_filler_runs_meanwhile_at_the_lowest_priority_and_its_failure_counts():
    both_run = threading.Barrier(2, timeout=60)

    def fail_with_priority(_, tally):
        both_run.wait()
        tally.add(os.nice(0), False)

    stage, tally, own_priority = stages.Stage("any", fail_with_priority), suites.Tally(), os.nice(0)
    stages.run_beside(stage, [stage], None, tally)
    assert tally.failures == [own_priority, suites.LOWEST_PRIORITY]
