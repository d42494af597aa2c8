"""The check that every command has run on the recommended cluster."""

import os
import subprocess
import sys
from xml.etree import ElementTree

import pytest

import harness
from command_coverage import EXEMPT, TEST_NAME, all_commands, belongs_to, command_of, missing

SAMPLE = """
import types, pytest, command_coverage

@pytest.mark.parametrize("half", [0, 1])
def test_only_put_fails(half):
    for name in command_coverage.missing(set())[half::2]:
        code = command_coverage.SUCCESS.get(name, int(name == "put"))
        command_coverage.note(["witan", *name.split()], types.SimpleNamespace(returncode=code))
"""


def test_program_names_commands_of_every_depth_and_all_exempt_ones():
    assert {"get", "agent", "auth user add", "consul lock", "consul operator raft transfer-leader"} <= {*missing(set())}
    assert [one for one in EXEMPT if not any(belongs_to(name, one) for name in all_commands())] == []


@pytest.mark.parametrize(("line", "command"), [
    ("exec witan task work /q -- cat", "task work"), ("witan zookeeper-word ruok a", "zookeeper-word"),
    ("witan get --help", None), ("witan get a || true", None), ("echo witan get a", None),
    ("witan get a --endpoints=other:2379", None)])
def test_only_a_real_run_counts(line, command):
    assert command_of(["bash", "-c", line]) == command


def test_verdict_joins_the_workers_and_names_the_command_that_failed(tmp_path):
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    variables = {"PYTHONPATH": str(harness.REPOSITORY / "tests/support"), "WITAN_ALL_COMMANDS": "1",
                 "WITAN_BIN": harness.require_witan()}
    words = [sys.executable, "-m", "pytest", "-p", "command_coverage", "-n2", "--junitxml=cases.xml", "--basetemp=base"]
    done = subprocess.run(words, cwd=tmp_path, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "1 failed, 2 passed" in done.stdout, done
    failure = ElementTree.parse(tmp_path / "cases.xml").find(f".//testcase[@name='{TEST_NAME}']/failure")
    assert failure.text.splitlines()[1:] == ["  put"]
