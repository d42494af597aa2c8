"""Runs the commands of a page of the manual on the machines of the recommended cluster, as the page has them."""

import re

import harness
from clusters.machines import READY
from clusters.recommended import Member, User
from pages.page_terminal import REPEAT_S, Comparison
from waiting import eventually

# The pages number their revisions from 701.
REVISION = re.compile(r"\b70\d\b")
# These commands only read. A reader would repeat them until an election or a reload has ended.
REPEATED = re.compile(r"witan (get|status)\b|dig ")
# The homes of all machines are in one folder.
SCP = '#!/bin/bash\ntarget=${!#}\nexec cp -p "${@:1:$#-1}" "../${target%:}/"\n'


def add_members(network, *names):
    """Returns machines in DNS that have no file yet, for a page that runs `witan init` itself."""
    members = network.add(*names, kind=Member)
    network.publish(members)
    return members


class Terminals(Comparison):
    """The prompt `$` is the operator's, `members$` stands for each member, and `NAME$` for one machine."""

    def __init__(self, operator, members):
        super().__init__(REVISION)
        self.machines = {"": [operator], "members": members} | {one.name: [one] for one in members}
        self.network = operator.network
        scp = self.network.folder / "bin/scp"
        scp.write_text(SCP)
        scp.chmod(0o755)

    def add(self, name):
        """Returns a further machine with an empty home."""
        self.machines[name] = self.network.add(name, kind=User)
        return self.machines[name][0]

    def run(self, steps):
        assert steps
        for step in steps:
            machines = self.machines[step.machine]
            if step.command.startswith(("witan serve", "witan agent")):
                serve(machines, self.real(step.command).removesuffix("&"))
                continue
            for machine in machines:
                self._type(machine, step)

    def _type(self, machine, step):
        if step.command.startswith(("export ", "eval ")):
            listed = machine.execute("bash", "-ec", f"{step.command}; env -0").stdout
            machine.variables = dict(entry.split("=", 1) for entry in listed.split("\0")[:-1])
        elif REPEATED.match(step.command):
            eventually(lambda: [self._compare(machine, step)], REPEAT_S, ignoring=AssertionError)
        else:
            self._compare(machine, step)
        if step.command.startswith("kill $("):
            machine.process.wait(harness.STOP_TIMEOUT_S)

    def _compare(self, machine, step):
        done = machine.execute("bash", "-c", self.real(step.command), code=None)
        self.check(step, done.returncode, done.stdout + done.stderr)


def serve(machines, command):
    """Starts a server on each machine, and waits until all are ready. Running servers restart one at a time."""
    for machine in machines:
        is_restart = machine.process and machine.process.poll() is None
        if is_restart:
            machine.stop()
        machine.start(command)
        if is_restart:
            machine.logs(READY)
    for machine in machines:
        machine.logs(READY)
