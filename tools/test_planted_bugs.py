"""planted_bugs.txt fits the sources. The search for the bugs is too slow for CI."""

import re

import planted_bugs
from project import ROOT


def test_each_bug_has_a_row_with_a_seed_in_range_and_an_existing_scenario():
    bugs = planted_bugs.read()
    described = re.findall(r'\{Bug::\w+,\s*"([a-z-]+)"', (ROOT / "src/foundation/base/planted.cc").read_text())
    assert sorted(bugs) == sorted(described)
    code = "".join(file.read_text() for file in (ROOT / "src").rglob("*_test.cc"))
    scenarios = {".".join(parts) for parts in re.findall(r"^TEST(?:_F)?\((\w+),\s*(\w+)\)", code, re.MULTILINE)}
    assert [name for name, bug in bugs.items() if bug.scenario not in scenarios or bug.seed > bug.highest_seed] == []
