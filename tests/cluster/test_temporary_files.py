"""The black-box tests leave no files behind, so that a run needs little room on the disk."""

import os
import subprocess
import sys

import pytest

import harness
from clients import consul_agents
from waiting import eventually

FIXTURES = """
import pytest

@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    file = tmp_path_factory.mktemp("shared") / (__name__ + ".shared")
    file.touch()
    yield file
    assert file.exists()

@pytest.fixture
def writes_at_its_end():
    files = []
    yield files
    for file in files:
        file.write_text(file.read_text())

names = set()

@pytest.mark.parametrize("number", range(2))
def test_that_passes_and_has_a_long_name(writes_at_its_end, tmp_path, request, number):
    assert request.getfixturevalue("shared").exists()
    assert tmp_path.name not in names
    names.add(tmp_path.name)
    (tmp_path / "link").symlink_to(request.path.parent)
    (tmp_path / "data").mkdir()
    writes_at_its_end.append(tmp_path / "data" / "passed")
    writes_at_its_end[0].touch()
"""
FAILING = """
def test_that_fails(tmp_path):
    (tmp_path / "failed").touch()
    assert False
"""
OF_THE_FAILURE = {"failed", "test_a.shared"}


@pytest.mark.parametrize("variables, left", [
    ({}, OF_THE_FAILURE),
    ({"WITAN_KEEP_DATA": "1"}, OF_THE_FAILURE | {"passed", "test_b.shared"}),
], ids=["default", "keep"])
def test_only_files_of_failed_tests_stay(tmp_path, pytestconfig, variables, left):
    assert pytestconfig.pluginmanager.has_plugin("temporary_files")
    (tmp_path / "test_a.py").write_text(FIXTURES + FAILING)
    (tmp_path / "test_b.py").write_text(FIXTURES)
    environment = {name: value for name, value in os.environ.items() if name != "WITAN_KEEP_DATA"}
    environment |= {"PYTHONPATH": str(harness.REPOSITORY / "tests" / "support")} | variables
    command = [sys.executable, "-m", "pytest", "-p", "temporary_files", "--basetemp=base", "test_a.py", "test_b.py"]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert "1 failed, 4 passed in" in done.stdout, done.stdout
    files = (os.path.join(folder, name) for folder, _, names in os.walk(tmp_path / "base") for name in names)
    assert {os.path.basename(file) for file in files if not os.path.islink(file)} == left
    assert (tmp_path / "test_a.py").exists(), "a link was followed"


def test_killed_server_leaves_its_temporary_data_in_its_own_folder(tmp_path, stack):
    class WithoutDataDirectory(consul_agents.Agent):
        def argv(self):
            return [self.program, "agent", "-dev", f"-http-port={self.consul_port.number}", "-dns-port=-1"]

    server = WithoutDataDirectory(consul_agents.witan_as_consul(), "n1", tmp_path)
    stack.callback(server.dispose)
    server.start()
    eventually(lambda: list(server.directory.glob("witan-dev-*")))
