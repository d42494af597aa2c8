"""The first program of each recipe's page serves a second machine, before and after a renewal of its grant.

The test stops the program at one line, while its objects exist. The second machine then uses the command line.
"""

import shutil
import subprocess
from typing import NamedTuple

import pytest
from test_library_docs import PAGES, programs

import library_package
from pages.page_commands import Page
from waiting import eventually

pytestmark = pytest.mark.long
STOP = 'std::cerr << "stopped" << std::endl, std::cin.get();\n'


class Visit(NamedTuple):
    before_line: str
    command: str
    prints: str
    added_output: str = ""  # of the program, after the output of its page


VISITS = {
    "locks": Visit("  if (lock->transaction()", "witan lock /locks/migration --wait 1s -- true; echo exit $?",
                   "exit 124"),
    "synchronization": Visit("  std::promise<bool>", "witan list locks /limits/restarts/", "semaphore"),
    "groups": Visit("  {\n    // Usually", "witan list groups /groups/workers/", "/groups/workers"),
    "caches": Visit("  const auto changed", "witan put /database/user ops; echo exit $?", "exit 0",
                    "/database/user = ops\n"),
    "messages": Visit("  const witan::Messenger caller", "witan group call /groups/search query cats --to s2",
                      "s2 knows cats"),
    "tasks": Visit("  std::cout << mail.wait",
                   "id=b$RANDOM; witan task submit /tasks/mail bob --id $id && witan task wait /tasks/mail $id",
                   "to bob"),
    "configuration": Visit("}\n$", "echo 0 | witan config push /config/rates -", "web-1 rejects"),
    "registry": Visit("  // A caller", "witan services web", "10.0.1.5"),
    "placement": Visit("}\n$", "witan placement show /placement/db", "db1"),
}
NO_RECIPES = {"start", "placement-commands", "placement-versions", "placement-weights"}


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("examples") / "witan"
    library_package.install(prefix)
    return prefix


def test_each_recipe_has_a_visit():
    assert {page.stem for page in PAGES} - NO_RECIPES == set(VISITS)


@pytest.mark.parametrize("name", VISITS)
def test_first_example_serves_another_machine_through_a_renewal(prefix, recommended, name):
    visit, (page,) = VISITS[name], [page for page in PAGES if page.stem == name]
    _, source, printed = next(programs([page])).values
    head, line, tail = (source + "$").partition(visit.before_line)
    assert line, f"the example has no line {visit.before_line!r}"
    app = Page(page).application(recommended)
    visitor = recommended.application("app", f"visitor-{name}")
    (app.folder / "program.cc").write_text(head + STOP + (line + tail).removesuffix("$"))
    library_package.compile_program(prefix, app.folder / "program.cc", app.folder / "program")

    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    program = app.popen(["./program"], **pipes)
    assert program.stderr.readline() == "stopped\n"

    def is_served():
        output = visitor.run(visit.command, None)
        assert visit.prints in output, output
        return True

    eventually(is_served, ignoring=AssertionError)
    recommended.operator.witan("grant", "app", "--renew")
    for machine in (app, visitor):
        shutil.copy(recommended.operator.folder / "app.context", machine.folder)
    eventually(is_served, ignoring=AssertionError)
    assert program.communicate("\n", timeout=60) == (printed + visit.added_output, "") and program.returncode == 0
