"""./dev test counts test cases, not binaries, and counts a crashed binary as a failure."""

import os
import subprocess
import sys
import threading
from types import SimpleNamespace

import pytest

import project
import sim
import suites
from suites import Tally

CASES = """<testsuites><testsuite name="Log">
  <testcase name="Appends" status="run" result="completed" classname="Log" />
  <testcase name="Truncates" status="run" result="completed" classname="Log"><failure message="1 != 2" /></testcase>
  <testcase name="Waits" status="run" result="skipped" classname="Log"><skipped /></testcase>
  <testcase name="DISABLED_Later" status="notrun" result="suppressed" classname="Log" />
</testsuite></testsuites>"""


def outcome_of(tmp_path, status, cases):
    outcome = tmp_path / "ctest.junit"
    outcome.write_text(f'<testsuite><testcase name="api/etcd/1" status="{status}" /></testsuite>')
    if cases:
        (tmp_path / "api_etcd-1.xml").write_text(cases)
    tally = Tally()
    suites.count_binaries("release", outcome, tmp_path, tally)
    return tally


def test_every_case_of_a_binary_is_counted(tmp_path, monkeypatch):
    monkeypatch.delenv("CI", raising=False)
    tally = outcome_of(tmp_path, "fail", CASES)
    assert tally.summary() == "1 passed, 1 failed, 2 skipped"
    assert tally.failures == ["release Log.Truncates: 1 != 2"]


def test_summary_has_the_start_of_an_error_in_one_line(tmp_path):
    error = f'<error message="disk&#10;full{"!" * 999}" />'
    cases = f'<testsuite><testcase name="A" classname="B">{error}</testcase></testsuite>'
    (failure,) = outcome_of(tmp_path, "fail", cases).failures
    assert failure.startswith("release B.A: disk full!") and len(failure) < 400


def test_crashed_binary_is_a_failure(tmp_path):
    assert outcome_of(tmp_path, "fail", None).summary() == "0 passed, 1 failed, 0 skipped"


def test_binary_that_fails_after_its_last_case_is_a_failure(tmp_path):
    passing = '<testsuites><testsuite><testcase name="A" classname="B" status="run" /></testsuite></testsuites>'
    tally = outcome_of(tmp_path, "fail", passing)
    assert tally.summary() == "1 passed, 1 failed, 0 skipped"


def test_passed_binary_without_cases_is_no_failure(tmp_path):
    assert outcome_of(tmp_path, "run", "<testsuites></testsuites>").summary() == "0 passed, 0 failed, 0 skipped"


def test_interrupted_test_has_not_passed(tmp_path):
    (tmp_path / "test_a.py").write_text("def test_one(): pass\ndef test_two(): raise KeyboardInterrupt\n")
    subprocess.run([sys.executable, "-m", "pytest", "--junitxml=cases.xml"], cwd=tmp_path, check=False)
    tally = Tally()
    tally.add_junit(tmp_path / "cases.xml", "tests")
    assert (tally.passed, tally.failures) == (1, ["tests: a test was interrupted"])


TESTS = ["raft", "node", "api/etcd", "api/zookeeper", "sim/0", "sim/1"]


def test_module_name_selects_the_tests_of_the_module():
    chosen = suites.unit_tests(TESTS, "sim")
    assert (chosen.tests, chosen.targets, chosen.gtest_filter) == (["sim/0", "sim/1"], ["sim_test"], None)
    assert suites.unit_tests(TESTS, "api").targets == ["api_etcd_test", "api_zookeeper_test"]


def test_other_name_selects_cases_of_all_modules():
    chosen = suites.unit_tests(TESTS, "Lease")
    assert (chosen.tests, chosen.gtest_filter) == (TESTS, "*Lease*")
    assert len(chosen.targets) == 5


def test_all_reuses_short_tests_that_passed_on_the_same_files(tmp_path, monkeypatch):
    runs = []

    def run_short(options, tally):
        runs.append(options.all)
        tally.passed = 7
        tally.failures += failures

    monkeypatch.setattr(suites, "run_short", run_short)
    monkeypatch.setattr(suites, "digest_of_sources", lambda: digest)
    kept = tmp_path / "build" / "kept.json"
    short, everything = (SimpleNamespace(name=None, all=every, ci=False) for every in (False, True))

    digest, failures = "a", ["one"]
    suites.run_short_once(short, kept)
    assert suites.run_short_once(everything, kept).failures == ["one"], "failed tests run again"
    failures = []
    suites.run_short_once(short, kept)
    assert len(runs) == 3
    assert suites.run_short_once(everything, kept).summary() == "7 passed, 0 failed, 0 skipped"
    assert len(runs) == 3, "passed tests do not run again"
    suites.run_short_once(short, kept)
    assert len(runs) == 4, "without --all the short tests always run"
    digest = "b"
    suites.run_short_once(everything, kept)
    assert len(runs) == 5, "tests run again after a change"


@pytest.mark.parametrize("compiles", [True, False])
def test_unit_tests_are_built_at_low_priority_while_black_box_tests_run(monkeypatch, compiles):
    both_run, priorities = threading.Barrier(2, timeout=60), {}

    def note(name, tally):
        priorities[name] = int(subprocess.check_output(["nice"]))
        tally.add(name, name != "worlds")

    def build(_, *targets, **__):
        if targets:
            return
        both_run.wait()
        note("build", Tally())
        if not compiles:
            raise project.Failed("an error")

    def run_pytest(_, tally, **__):
        both_run.wait()
        note("black box", tally)

    monkeypatch.setattr(project, "build", build)
    monkeypatch.setattr(sim, "test", lambda tally, *_: note("worlds", tally))
    monkeypatch.setattr(suites, "run_pytest", run_pytest)
    monkeypatch.setattr(suites, "listed_unit_tests", lambda _: TESTS)
    monkeypatch.setattr(suites, "run_unit_tests", lambda _, __, tally: note("unit", tally))
    tally, usual = Tally(), os.nice(0)
    suites.run_overlapped(tally)
    assert priorities == {"black box": usual, "build": 19} | ({"unit": usual, "worlds": 19} if compiles else {})
    assert (tally.passed, tally.failures) == ((2, ["worlds"]) if compiles else (1, ["building release"]))
