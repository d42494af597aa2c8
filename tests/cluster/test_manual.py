"""The pages of docs/reference/ match the program."""

import re

import pytest

import generated_pages
import harness
from commands import witan
from consul_server import call


def help_of(*words):
    return witan(*words, "--help", env={})


@pytest.mark.parametrize("page", generated_pages.TABLES)
def test_generated_page_is_current(page):
    is_current = (generated_pages.REFERENCE / page).read_text() == generated_pages.current_text(page)
    assert is_current, "outdated page: run /usr/bin/python3 tests/support/generated_pages.py"


def test_metrics_page_has_every_metric_of_a_running_member(make_consul):
    served = re.findall(r"^# TYPE (\w+) (\w+)", call(make_consul(3).servers[0].endpoint, "GET", "/metrics").text, re.M)
    page = (generated_pages.REFERENCE / "metrics.md").read_text()
    assert len(served) > 50
    assert [name for name, kind in served if f"| `{name}` | {kind} |" not in page] == []


def test_command_line_page_has_every_command():
    page = (harness.REPOSITORY / "docs/reference/command-line.md").read_text()
    own = [command["name"] for command in generated_pages.help_of()["commands"]]
    consul = re.findall(r"^  (\w+(?: \w+)?)", help_of("consul"), re.MULTILINE)
    assert "serve" in own and "kv get" in consul
    commands = [f"witan {name}" for name in own] + [f"consul {name}" for name in consul]

    def has_row(command):
        """A row may list further commands of its family by their last word."""
        family, _, last = command.rpartition(" ")
        return f"| `{command}" in page or re.search(rf"^\| `{family} [^|]*, `{last}\b", page, re.MULTILINE)

    assert [command for command in commands if not has_row(command)] == []
