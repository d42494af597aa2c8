"""The programs of docs/operate/connect.md, with the grants, settings and restarts of that page."""

import itertools
import re
import time

import pytest

import connect_page
import machines
from patroni_node import new_directory
from programs_of_consul import Consul, Prometheus, Traefik
from programs_of_etcd import Etcdctl, Kubernetes, PatroniPair
from programs_of_zookeeper import Curator, Kafka
from recommended import Recommended
from waiting import eventually

PROGRAMS = (Kubernetes, Kafka, Curator, PatroniPair, Traefik, Prometheus, Consul, Etcdctl)


class Operations:
    """Changes the cluster under a running program, and lets the program work after each change."""

    def __init__(self, cluster, program):
        self.cluster, self.operator, self.members, self.program = cluster, cluster.operator, cluster.members, program
        self.numbers = itertools.count()

    def work(self, event):
        begun = time.monotonic()
        print(f"after {event}: ", end="", flush=True)
        self.program.work(next(self.numbers))
        print(f"worked within {time.monotonic() - begun:.0f} s")

    def keeps(self, held):
        """A session that the program no longer renews would expire during this wait."""
        end = time.monotonic() + self.program.session_s

        def outlives_session():
            is_over = time.monotonic() >= end
            assert self.program.held() == held
            return is_over

        self.program.until(outlives_session)

    def make_leader(self, member):
        if self.cluster.leader() is not member:
            peers = self.operator.run("witan consul operator raft list-peers")
            peer_id = re.search(rf"(?m)^{member.name} +(\S+)", peers)[1]
            self.operator.retry(f"witan consul operator raft transfer-leader -id {peer_id}")
            eventually(lambda: self.cluster.leader() is member, 60)

    def kill_leaders(self):
        """Kills each member in turn, so that the program also loses the member to which it is connected."""
        held = self.program.held()
        for member in self.members:
            self.make_leader(member)
            member.kill()
            self.operator.retry("witan put /elected yes")
            self.work(f"the death of the leader {member.name}")
            member.serve()
            self.cluster.settles()
        self.keeps(held)

    def move_members(self):
        """All members stop before the first one moves, so that no client learns a new address from an old one."""
        for member in self.members:
            member.kill()
        for number, member in enumerate(self.members, 101):
            member.move(number)
        self.cluster.publish()
        self.cluster.publish_own_names()
        self.cluster.start()
        self.program.after_outage()
        self.work("the move")
        # Java's DNS cache may outlast a session, so the program may still be about to lose and regain what it holds.
        self.program.until(lambda: [self.keeps(self.program.held())], ignoring=(AssertionError,))

    def rotate(self, step, action):
        held = self.program.held()
        self.operator.run(f"witan cluster rotate cluster.secret {step}")
        for member in self.members:
            member.restart()
            self.cluster.settles()
        (trust,) = connect_page.blocks(connect_page.RESTARTS)
        self.operator.run(trust.replace("NAME", self.program.user))
        if action == "new certificate":
            self.operator.run(self.program.grant)
        self.program.copy_credentials()
        if action == "restart":
            self.program.restart()
        self.work(f"rotate {step}")
        if action != "restart":
            self.keeps(held)


def test_each_section_of_the_page_has_a_test_and_a_row_of_known_actions():
    rotation = connect_page.rotation()
    assert connect_page.programs() == list(rotation) == [program.title for program in PROGRAMS]
    for actions in rotation.values():
        assert list(actions) == ["add", "switch", "drop"]
        assert set(actions.values()) <= {"nothing", "restart", "new certificate"}


@pytest.mark.accept
@pytest.mark.programs
@pytest.mark.parametrize("kind", PROGRAMS, ids=lambda kind: kind.title.lower())
def test_program_works_through_failovers_a_move_and_a_new_authority(kind, stack):
    network = stack.enter_context(machines.network_in(new_directory(stack)))
    cluster = Recommended(network, 3)
    cluster.publish_own_names()
    program = kind(cluster)
    stack.callback(program.print_logs)
    program.install()
    operations = Operations(cluster, program)
    with program.machine.site:
        program.start()
        operations.work("the start")
        operations.kill_leaders()
        operations.move_members()
        for step, action in connect_page.rotation()[kind.title].items():
            operations.rotate(step, action)
        program.finish()
