"""CI prints the time of each stage, and warns above its budget."""

import subprocess
import time

import pytest

import ci_times
import suites


@pytest.mark.parametrize(("total_s", "warns"), [(3600, False), (3601, True)])
def test_report_has_each_stage_and_warns_only_above_the_budget(tmp_path, monkeypatch, capsys, total_s, warns):
    (tmp_path / "times").write_text("1000 start\n")
    monkeypatch.setenv(ci_times.VARIABLE, str(tmp_path / "times"))
    for moment, title in ((1125, "the packages"), (1000 + total_s, "long tests")):
        monkeypatch.setattr(time, "time", lambda moment=moment: moment)
        ci_times.note_end(title)
    ci_times.report()
    printed = capsys.readouterr().out
    assert "| the packages | 2 min 5 s |\n| long tests | 57 min 5" in printed
    assert f"| total | 60 min {total_s - 3600} s |\nCI has used 100 % of its budget" in printed
    assert ("WARNING: CI is 0 min 1 s above" in printed, "WARNING" in printed) == (warns, warns)


def test_nothing_is_printed_outside_ci(monkeypatch, capsys):
    monkeypatch.delenv(ci_times.VARIABLE, raising=False)
    ci_times.note_end("long tests")
    ci_times.report()
    assert capsys.readouterr().out == ""


def test_stages_that_a_test_starts_stay_out_of_the_times_of_ci(tmp_path, monkeypatch):
    def run(command, env, **_):
        environments.append(env)
        return subprocess.CompletedProcess(command, 0)

    environments = []
    monkeypatch.setenv(ci_times.VARIABLE, str(tmp_path / "times"))
    monkeypatch.setattr(subprocess, "run", run)
    suites.run_pytest("absent", suites.Tally())
    assert [ci_times.VARIABLE in environment for environment in environments] == [False]
