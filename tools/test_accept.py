"""./dev accept goes on after a failed part, records the results, and resumes."""

import argparse
import subprocess
from functools import partial

import accept
import project
import pytest
import suites
from project import Failed


class Runs:
    def __init__(self, monkeypatch, folder, capsys):
        self.broken, self.sources, self.capsys, self.ran, self.output = {}, "first", capsys, [], ""
        monkeypatch.setattr(accept, "PARTS", ("one", "two", "three"))
        monkeypatch.setattr(accept, "RECORD", folder / "accept.json")
        monkeypatch.setattr(accept, "run_part", self.run_part)
        monkeypatch.setattr(accept, "present_commit", lambda: self.sources)
        monkeypatch.setattr(suites, "digest_of_sources", lambda: self.sources)

    def run_part(self, part, _name, tally):
        self.ran.append(part)
        self.broken.get(part, lambda tally: tally.add(part, True))(tally)

    def exit_code(self, part=None, name=None, resume=False):
        self.ran = []
        with pytest.raises(SystemExit) as ended:
            accept.command(argparse.Namespace(part=part, name=name, resume=resume))
        self.output = self.capsys.readouterr().out
        return ended.value.code


@pytest.fixture
def runs(monkeypatch, tmp_path, capsys):
    return Runs(monkeypatch, tmp_path, capsys)


def fail_to_build(_):
    raise Failed("building release failed")


@pytest.mark.parametrize("fault", [fail_to_build, lambda tally: tally.add("a test", False), lambda _: None,
                                   lambda tally: tally.merge(suites.Tally(skipped=1))])
def test_later_parts_run_after_a_failure_and_a_resumed_run_repeats_only_that_part(runs, fault):
    runs.broken["two"] = fault
    assert runs.exit_code() == 1 and runs.ran == ["one", "two", "three"]
    assert "| two | first | FAILED | 0 |\n| three | first | passed | 0 |" in runs.output
    runs.broken.clear()
    assert runs.exit_code(resume=True) == 0 and runs.ran == ["two"]
    assert runs.output.count("| first | passed |") == 3


def test_results_of_other_sources_are_shown_but_not_reused(runs):
    runs.exit_code("one")
    runs.sources = "second"
    runs.exit_code("two")
    assert "| one | first | passed | 0 |\n| two | second | passed | 0 |\n| three | | not run | |" in runs.output
    runs.exit_code(resume=True)
    assert runs.ran == ["one", "three"]


def test_selected_tests_do_not_pass_their_part(runs):
    assert runs.exit_code("one", "name") == 0
    runs.exit_code(resume=True)
    assert runs.ran == ["one", "two", "three"]


def test_part_during_which_the_sources_change_counts_for_neither(runs):
    def edit(tally):
        runs.sources = "second"
        tally.add("one", True)

    runs.broken["one"] = edit
    runs.exit_code("one")
    runs.broken.clear()
    assert "first, edited meanwhile" in runs.output
    runs.sources = "first"
    runs.exit_code("one", resume=True)
    assert runs.ran == ["one"]


def test_result_of_another_run_in_the_meantime_is_kept(runs):
    def other_run(tally):
        runs.exit_code("two")
        tally.add("one", True)

    runs.broken["one"] = other_run
    runs.exit_code("one")
    assert "| one | first | passed | 0 |\n| two | first | passed | 0 |" in runs.output


def test_damaged_record_is_replaced(runs):
    accept.RECORD.write_text('{"one": [')
    assert runs.exit_code(resume=True) == 0 and len(runs.ran) == 3


def test_tree_without_a_commit_gets_a_record(monkeypatch, tmp_path):
    """Such as the copy that the part debian13 tests, or unpacked sources after `git init`."""
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    (tmp_path / "README.md").write_text("text")
    monkeypatch.setattr(project, "output_of", partial(project.output_of, folder=tmp_path))
    assert accept.present_commit() == "no commit"
