"""The programs of docs/operate/connect.md, with the grants, settings and restarts of that page."""

import pytest

import connect_page
from cluster_operations import Operations
from clusters import machines
from clusters.recommended import Recommended
from foreign.patroni_node import new_directory
from program_clickhouse import Chdb, DebianClickHouse
from program_jetcd import Jetcd
from program_solr import Solr
from programs_behind_agent import Spring, Vault
from programs_of_consul import Consul, Prometheus, Traefik
from programs_of_etcd import Etcdctl, Kubernetes, PatroniPair
from programs_of_zookeeper import Curator, Kafka

THROUGH_SILENCE = (Curator, Solr, Chdb, DebianClickHouse, Jetcd, Vault, Spring)
PROGRAMS = (Kubernetes, Kafka, *THROUGH_SILENCE, PatroniPair, Traefik, Prometheus, Consul, Etcdctl)


def name_of(kind):
    return kind.title.lower().replace(" ", "-")


@pytest.fixture
def operations(kind, stack, tmp_path):
    """Starts a cluster, and installs the program."""
    folder = new_directory(stack) if kind is PatroniPair else tmp_path  # Patroni does not run as root
    network = stack.enter_context(machines.network_in(folder))
    cluster = Recommended(network, 3)
    cluster.publish_own_names()
    program = kind(cluster)
    stack.callback(program.print_logs)
    program.install()
    return Operations(cluster, program)


def test_each_section_of_the_page_has_a_test_and_a_row_of_known_actions():
    rotation = connect_page.rotation()
    assert connect_page.programs() == list(rotation) == [program.title for program in PROGRAMS]
    for actions in rotation.values():
        assert list(actions) == ["add", "switch", "drop"]
        assert set(actions.values()) <= {"nothing", "restart", "new certificate", "new certificate, restart"}


@pytest.mark.accept
@pytest.mark.programs
@pytest.mark.parametrize("kind", PROGRAMS, ids=name_of)
def test_program_works_through_failovers_a_move_and_a_new_authority(operations):
    program = operations.program
    with program.machine.site:
        program.start()
        operations.work("the start")
        operations.kill_leaders()
        operations.move_members()
        for step, action in connect_page.rotation()[program.title].items():
            operations.rotate(step, action)
        program.finish()


@pytest.mark.accept
@pytest.mark.programs
@pytest.mark.parametrize("kind", THROUGH_SILENCE, ids=name_of)
def test_program_works_and_keeps_its_session_while_a_machine_is_silent(operations):
    program = operations.program
    with program.machine.site:
        program.start()
        operations.work("the start")
        operations.silence_leaders()
    assert not program.denials()
