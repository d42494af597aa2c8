"""The pages of docs/reference/ match the program."""

import re

import pytest

import generated_pages
from consul_server import call


@pytest.mark.parametrize("page", generated_pages.TABLES)
def test_generated_page_is_current(page):
    is_current = (generated_pages.REFERENCE / page).read_text() == generated_pages.current_text(page)
    assert is_current, "outdated page: run build/venv/bin/python tests/support/generated_pages.py"


def test_metrics_page_has_every_metric_of_a_running_member(make_consul):
    served = re.findall(r"^# TYPE (\w+) (\w+)", call(make_consul(3).servers[0].endpoint, "GET", "/metrics").text, re.M)
    page = (generated_pages.REFERENCE / "metrics.md").read_text()
    assert len(served) > 50
    assert [name for name, kind in served if f"| `{name}` | {kind} |" not in page] == []


def test_command_line_page_has_the_commands_of_families_with_their_guides():
    page = (generated_pages.REFERENCE / "command-line.md").read_text()
    for cell in ("`witan get`", "[`witan auth user add`](../operate/security.md)", "`consul kv get`",
                 "[`witan import consul`](../move/from-consul.md)", "`consul operator autopilot get-config`"):
        assert f"| {cell} | " in page
