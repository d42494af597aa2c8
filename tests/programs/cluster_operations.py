"""The faults and the maintenance of a cluster under a running program."""

import itertools
import re
import time

import connect_page
from waiting import eventually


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

    def silence_leaders(self):
        """Drops all packets of each member in turn, so that the program also loses the member that it uses.

        The member stays in DNS, and stays silent until a session without renewals would have expired.
        """
        held = self.program.held()
        for member in self.members:
            self.make_leader(member)
            self.cluster.network.cut(member)
            self.work(f"the silence of the leader {member.name}")
            self.keeps(held)
            self.cluster.network.heal(member)
            self.cluster.settles()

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
        for user in self.program.users:
            self.operator.run(trust.replace("NAME", user))
        if "new certificate" in action:
            self.operator.run(self.program.grant)
        self.program.copy_credentials()
        if "restart" in action:
            self.program.restart()
        self.work(f"rotate {step}")
        if "restart" not in action:
            self.keeps(held)
