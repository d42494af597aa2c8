"""Every test of pytest runs in CI or in a part of `./dev accept`, whatever marks the test has."""

import collections
import json
import sys

import pytest

import accept
import dev
import install
import project
import python_package
import sim
import stages
import suites

pytestmark = pytest.mark.long  # imports all tests, and some of them need the packages of --ci

# Prints the marks of each test of a folder. The Python package is not built yet, so its tests are not listed.
LIST_TESTS = """
import json, sys, pytest

class Lister:
    def pytest_collection_finish(self, session):
        found = {item.nodeid: [mark.name for mark in item.iter_markers()] for item in session.items}
        print("\\nmarks:", json.dumps(found))

sys.exit(pytest.main([sys.argv[1], "--collect-only", "-qq", "-p", "no:cacheprovider"], plugins=[Lister()]))
"""

Selection = collections.namedtuple("Selection", "folder marked name")


@pytest.fixture(scope="module")
def all_tests():
    """Maps the folder and the id of each test to its marks."""
    found = {}
    for folder in ("tests", "tools"):
        printed = project.output_of(sys.executable, "-B", "-c", LIST_TESTS, folder)
        (line,) = (line for line in printed.splitlines() if line.startswith("marks: "))
        found |= {(folder, test): marks for test, marks in json.loads(line.removeprefix("marks: ")).items()}
    return found


@pytest.fixture
def selections(monkeypatch):
    """Maps `ci` and each part to its calls of pytest."""
    calls = []
    monkeypatch.setattr(suites, "run_pytest",
                        lambda folder, _, marked=None, name=None, **__: calls.append(Selection(folder, marked, name)))
    for module, name in ((project, "build"), (sim, "test"), (suites, "run_unit_tests"), (suites.tidy, "problems"),
                         (suites, "listed_unit_tests"), (accept, "build_release"), (install, "write_packages")):
        monkeypatch.setattr(module, name, lambda *_, **__: [])
    monkeypatch.setattr(python_package, "install", dict)

    suites.run_short(dev.parser().parse_args(["test", "--ci"]), suites.Tally())
    for stage in stages.IN_CI:
        if stage.run in (stages.run_long_tests, stages.run_python_tests):
            stage.run(None, suites.Tally())
    found = {"ci": calls.copy()}
    for part in set(accept.PARTS) - {"code", "coverage", "debian13"}:  # these only repeat tests of the others
        calls.clear()
        accept.run_part(part, None, suites.Tally())
        found[part] = calls.copy()
    return found


def selected(all_tests, calls):
    """An expression of marks is also valid Python. An expression of names counts as selecting no test."""
    found = set()
    for call in calls:
        expression = compile(call.marked or "True", "marks", "eval")
        for (folder, test), marks in all_tests.items():
            if folder == call.folder and (call.name or "") in test and eval(expression, {}, collections.Counter(marks)):
                found.add((folder, test))
    return found


def test_every_test_runs_in_ci_or_in_a_part(all_tests, selections):
    assert all_tests.keys() - selected(all_tests, sum(selections.values(), [])) == set()
    assert Selection("python", None, None) in selections["python"], "a part must run the Python package's tests"


def test_every_file_with_variants_keeps_a_test_in_ci(all_tests, selections):
    def files(part):
        return {test.partition("::")[0] for _, test in selected(all_tests, selections[part])}

    assert set() < files("variants") <= files("ci")
    assert selected(all_tests, selections["variants"]) & selected(all_tests, selections["install"]) == set()
