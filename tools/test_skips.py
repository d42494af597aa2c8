"""In CI, ./dev test counts a test that did not run as a failure, unless the skip is allowed."""

import subprocess
import sys

import skips
import suites
import test_suites

SKIPPING = """
import pytest
def test_allowed(): pytest.skip("no tape drive")
def test_other_cause(): pytest.skip("no network")
def test_unlisted(): pytest.skip("no tape drive")
def test_known_bug(): pytest.xfail("a bug")
"""


def names(tally):
    return [failure.split()[1].strip(".:") for failure in tally.failures]


def test_only_listed_skips_of_pytest_pass_in_ci(tmp_path, monkeypatch):
    monkeypatch.setenv("CI", "true")
    allowance = skips.Allowance("tape drive", "CI has none")
    monkeypatch.setattr(skips, "ALLOWED", {"test_a.test_allowed": allowance, "test_a.test_other_cause": allowance})
    (tmp_path / "test_a.py").write_text(SKIPPING)
    (tmp_path / "test_b.py").write_text("import pytest\npytest.importorskip('absent_module')\n")
    subprocess.run([sys.executable, "-m", "pytest", "--junitxml=cases.xml"], cwd=tmp_path, check=True)
    tally = suites.Tally()
    tally.add_junit(tmp_path / "cases.xml", "tests")
    assert names(tally) == ["test_b", "test_a.test_other_cause", "test_a.test_unlisted", "test_a.test_known_bug"]
    assert "absent_module" in tally.failures[0]
    assert tally.skipped == 1


def test_skipped_and_disabled_unit_tests_fail_in_ci(tmp_path, monkeypatch):
    monkeypatch.setenv("CI", "true")
    tally = test_suites.outcome_of(tmp_path, "fail", test_suites.CASES)
    assert names(tally) == ["Log.Truncates", "Log.Waits", "Log.DISABLED_Later"]
