"""The first example of each recipe serves a second machine through an outage, a renewed grant and a restore.

The test pauses each program at one line, while its objects exist. The second machine then uses the command line.
"""

import re
import shlex
import shutil
import subprocess
import sys
import time
from typing import NamedTuple

import pytest

import harness
import library_package
from clusters import machines
from clusters.recommended import Recommended
from helpers import with_package
from pages.page_commands import Page
from waiting import eventually

OUTAGE_S = 16  # the default TTL ends, and a client reports failures that have lasted for 10 s


class Visit(NamedTuple):
    before_line: str
    command: str
    prints: str
    prints_after_loss: str = ""  # a lost lock stays lost, so the second machine then gets it


def lock_visit(before_line, name):
    return Visit(before_line, f"witan lock {name} --wait 1s -- true; echo exit $?", "exit 124", "exit 0")


def task_command(queue, data):
    return f"id=b$RANDOM; witan task submit {queue} '{data}' --id $id && witan task wait {queue} $id"


PLACEMENT = ("witan placement show /placement/db --wait 2s; echo exit $?", "exit 0")
IN_CPP = {
    "locks": lock_visit("  if (lock->transaction()", "/locks/migration"),
    "synchronization": Visit("  std::promise<bool>", "witan list locks /limits/restarts/ | grep -c semaphore",
                             "1", "0"),
    "groups": Visit("  {\n    // Usually", "witan list groups /groups/workers/", "/groups/workers"),
    "caches": Visit("  const auto changed", "witan put /database/user ops; echo exit $?", "exit 0"),
    "messages": Visit("  const witan::Messenger caller", "witan group call /groups/search query cats --to s2",
                      "s2 knows cats"),
    "tasks": Visit("  std::cout << mail.wait", task_command("/tasks/mail", "bob"), "to bob"),
    "configuration": Visit("}\n$", "echo 0 | witan config push /config/rates -", "web-1 rejects"),
    "registry": Visit("  // A caller", "witan services web", "10.0.1.5"),
    "placement": Visit("}\n$", *PLACEMENT),
}
NO_RECIPES = {"start", "placement-commands"}
IN_PYTHON = {
    "locks": lock_visit("        lock.transaction()", "/locks/schema"),
    "groups": Visit("    view = group.views()", "witan list groups /groups/workers/", "/groups/workers"),
    "leaders": Visit("    assert any(", "timeout 1 witan elect /leaders/scheduler --observe", "10.0.0.5:9000"),
    "messages": Visit("    assert node.call(", "witan group call /groups/search query cats", "CATS"),
    "configuration": Visit("    client.config_admin(", "echo nonsense | witan config push /config/limits -", "rejects"),
    "placement": Visit("    assert client.router(", *PLACEMENT),
    "registry": Visit("    assert client.service(", "witan services web", "10.0.0.5"),
    "tasks": Visit("", task_command("/tasks/billing", '{"function":"billing.total","args":[[1000,234]]}'), "1234"),
}
# The later examples of the page use these variables of earlier ones.
PYTHON_VARIABLES = """import sys, witan
client = witan.Client.from_context("app.context")
session = client.session()
election = session.election("/leaders/scheduler")
"""


def blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", page.text, re.MULTILINE | re.DOTALL)


def start_paused(machine, *words):
    with (machine.folder / "errors").open("w") as errors:
        program = machine.popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
    eventually(lambda: "paused\n" in (machine.folder / "errors").read_text(), 60)
    return program


class Cpp:
    visits = IN_CPP
    pages = tuple(Page(f"learn/library/{name}.md") for name in IN_CPP)

    def __init__(self, folder):
        self.prefix = folder / "prefix"
        library_package.install(self.prefix)

    def start(self, name, machine):
        source = blocks(Page(f"learn/library/{name}.md"), "cpp")[0]
        head, line, tail = (source + "$").partition(IN_CPP[name].before_line)
        assert line, name
        pause = 'std::cerr << "paused" << std::endl, std::cin.get();\n'
        (machine.folder / "program.cc").write_text(head + pause + (line + tail).removesuffix("$"))
        library_package.compile_program(self.prefix, machine.folder / "program.cc", machine.folder / "program")
        return start_paused(machine, "./program")

    @staticmethod
    def check_end(name, program):
        printed = program.communicate("\n", timeout=60)[0]
        assert program.returncode == 0, name
        assert name != "locks" or printed == "a former holder cannot write\n"
        assert name != "caches" or "/database/user = ops\n" in printed


class Python:
    visits = IN_PYTHON
    pages = (Page("learn/python.md"), Page("learn/python-tasks.md"))

    def __init__(self, _folder):
        pass

    def start(self, name, machine):
        with_package(machine)
        if name == "tasks":
            (machine.folder / "billing.py").write_text(blocks(self.pages[1], "python")[0])
            return machine.popen([sys.executable, "-m", "witan", "worker", "billing:queue"], stderr=subprocess.DEVNULL)
        line = IN_PYTHON[name].before_line
        (source,) = (block for block in blocks(self.pages[0], "python") if line in block)
        pause = line[: -len(line.lstrip())] + 'print("paused", file=sys.stderr, flush=True), input()\n'
        (machine.folder / "program.py").write_text(PYTHON_VARIABLES + source.replace(line, pause + line))
        return start_paused(machine, sys.executable, "program.py")

    @staticmethod
    def check_end(name, program):
        if name == "tasks":
            program.terminate()
        program.communicate("\n" if program.stdin else None, timeout=60)
        assert program.returncode == (1 if name == "locks" else 0), name  # the block of a lost lock raises


def test_each_recipe_has_a_visit():
    pages = (harness.REPOSITORY / "docs/learn/library").glob("*.md")
    assert {page.stem for page in pages} - NO_RECIPES == set(IN_CPP)


@pytest.mark.parametrize("language", [Cpp, Python])
def test_first_examples_serve_another_machine_through_an_outage_a_renewal_and_a_restore(tmp_path, language):
    def is_served(name, has_lost):
        visit = language.visits[name]
        assert programs[name].poll() is None, (hosts[name].folder / "errors").read_text()
        output = visitor.run(visit.command, None)
        assert ((has_lost and visit.prints_after_loss) or visit.prints) in output, f"{name}: {output}"
        return True

    def check_all(has_lost=True):
        for name in programs:
            eventually(lambda name=name: is_served(name, has_lost), 40, ignoring=AssertionError)

    examples = language(tmp_path)
    (tmp_path / "network").mkdir()
    with machines.network_in(tmp_path / "network") as network:
        cluster = Recommended(network)
        operator, (member,) = cluster.operator, cluster.members
        rights = [word for page in language.pages for word in shlex.split(page.command("witan grant"))[3:]]
        visitor = cluster.grant("app", *rights, host="visitor")
        hosts = {name: cluster.application("app", name) for name in language.visits}
        programs = {name: examples.start(name, host) for name, host in hosts.items()}
        check_all(has_lost=False)

        member.stop()
        time.sleep(OUTAGE_S)
        cluster.start()
        check_all()
        assert "cannot connect" in (hosts["registry"].folder / "errors").read_text()

        operator.witan("grant", "app", "--renew")
        for machine in (visitor, *hosts.values()):
            shutil.copy(operator.folder / "app.context", machine.folder)
        check_all()

        operator.witan("backup", member.folder / "backup.db")
        member.wipe()
        cluster.start("--restore-from backup.db --hold-writes 1s")
        operator.retry("witan put /restored ''")
        check_all()
        for name, program in programs.items():
            examples.check_end(name, program)
