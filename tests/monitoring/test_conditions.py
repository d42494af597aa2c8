"""Each row of the table of conditions appears and disappears in `witan status`, in the metric and in the alerts."""

import re

import pytest

import conditions
import harness
from clusters import machine_faults
from scenes import condition_scenarios  # noqa: F401 - registers the scenarios
from scenes.condition_bed import SCENARIOS, Bed


@pytest.fixture(scope="module", name="faults")
def faults_fixture(tmp_path_factory):
    return machine_faults.library_in(tmp_path_factory.mktemp("faults"))


@pytest.fixture(name="bed")
def bed_fixture(machine_network, faults):
    return Bed(machine_network, faults, machine_network.stack)


def test_each_condition_has_a_scenario():
    assert {name for _, names in SCENARIOS.values() for name in names} == conditions.table().keys()


def test_each_lasting_warning_of_a_member_has_a_condition():
    of_agents_and_proxies = ("api/agent/", "services/proxy/")
    sources = [path for path in (harness.REPOSITORY / "src").rglob("*") if path.suffix in (".cc", ".h")]
    code = "".join(path.read_text() for path in sources
                   if not any(part in str(path) for part in (*of_agents_and_proxies, "_test.")))
    names = set(re.findall(r'LastingWarning \w+[({][^";]*"(\w+)"', code))
    assert len(names) > 10 and names <= conditions.table().keys()


def test_alerts_are_those_of_the_table():
    assert conditions.ALERTS_FILE.read_text() == conditions.alerts_text(), "run tests/support/generated_pages.py"


@pytest.mark.long
@pytest.mark.parametrize("name", SCENARIOS)
def test_condition_appears_and_disappears(bed, name):
    bed.run(*SCENARIOS[name])


@pytest.mark.long
def test_rolling_restart_and_rotation_raise_no_alert(bed):
    """Each member counts as down for a minute, and as just started for another one."""
    bed.start(3, start=False)
    bed.cluster.start()
    bed.operator.witan("backup", "backup.db")
    moments = [(2, bed.samples())]
    for step in ("add", "switch", "drop"):
        bed.operator.witan("cluster", "rotate", "cluster.secret", step)
        waiting = list(bed.members)
        while waiting:
            leader = bed.cluster.leader()
            member = leader if leader in waiting else waiting[0]  # the order with the most changes of the leader
            waiting.remove(member)
            member.stop()
            moments.append((1, bed.samples()))
            member.serve()
            bed.cluster.settles()
            moments.append((1, bed.samples()))
    assert conditions.fired(conditions.rules(), [*moments, (70, bed.samples())]) == set()
    bed.members[0].stop()
    assert conditions.fired(conditions.rules(), [*moments, (5, bed.samples())]) == {"WitanMemberDown"}
