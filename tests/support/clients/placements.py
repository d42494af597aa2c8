"""Runs `witan placement` with real participants, and reads its results."""

import collections
import json

import harness
from clusters.hosts import host_of
from waiting import eventually

LIMIT_S = 60
Step = collections.namedtuple("Step", "id partition source target reason token key")
RECORD = ('printf "%s\\t%s\\t%s\\t%s\\t%s\\t%s\\t%s\\n" "$WITAN_ID" $WITAN_PARTITION $WITAN_FROM $WITAN_TO'
          ' $WITAN_REASON $WITAN_FENCING_TOKEN "$WITAN_FENCING_KEY" >> steps')


class Placement:
    """Runs the commands of one placement. The programs of its participants run in `directory`.

    `target` is a Host, or the endpoints of a plain server.
    """

    def __init__(self, target, name, directory, program=None, credentials=()):
        self.host = host_of(target)
        self.name = name
        self.directory = directory
        self.program = program or harness.require_witan()
        self.connection = [*self.host.connection, *credentials]
        self.processes = []
        (directory / "steps").touch()

    @property
    def endpoints(self):
        return self.host.endpoints

    def witan(self, *words, code=0):
        return self.host.execute(self.program, *words, *self.connection, code=code)

    def __call__(self, command, flags="", *words, code=0):
        return self.witan("placement", command, self.name, *flags.split(), *words, code=code)

    def json(self, command, flags="", *words):
        return json.loads(self(command, flags, *words, "--json").stdout)

    def refuses(self, command, flags, text, code=1):
        error = self(command, flags, code=code).stderr
        assert text in error, error

    def argv(self, command, *words):
        """The process leads a process group, as the job of a shell does."""
        return ["setsid", "setpriv", "--pdeathsig", "KILL", "env", "-C", self.directory, self.program,
                "placement", command, self.name, *self.connection, *words]

    def start(self, command, *words):
        self.processes.append(self.host.running(*self.argv(command, *words), interactive=False))
        return self.processes[-1]

    def join(self, name, flags="", script=":"):
        """Records each transition after `script`."""
        return self.start("join", "--id", name, *flags.split(), "--", "sh", "-c", f"{script}\n{RECORD}")

    def form(self, spec, names="abc", flags="", script=":"):
        """Creates the placement, and returns its participants when all replicas are placed."""
        self("create", spec)
        members = {name: self.join(name, flags, script) for name in names}
        self.complete(names)
        return members

    def until(self, condition):
        """Returns the first status that satisfies `condition`."""
        def attempt():
            status = self.json("show")
            return condition(status) and status

        try:
            return eventually(attempt, LIMIT_S)
        except AssertionError as error:
            raise AssertionError(self("show").stdout) from error

    def complete(self, names):
        """Waits until exactly these participants have replicas, and no replica or primary is missing."""
        def is_complete(status):
            spec = status["spec"]
            first = spec["model"]["states"][0]["name"]
            return (status["settled"] and {name for name, _ in replicas(status)} == set(names) and
                    all(len(each["replicas"]) == spec["replicas"] and each["replicas"][0]["state"] == first and
                        each["replicas"][-1]["state"] != "error" for each in status["partitions"]))

        return self.until(is_complete)

    def steps(self):
        rows = [line.split("\t") for line in (self.directory / "steps").read_text().splitlines()]
        return [Step(name, int(number), *states, int(token), key) for name, number, *states, token, key in rows]

    def entries(self, prefix=""):
        lines = self.witan("get", "--prefix", f"{self.name}/{prefix}", "--json").stdout.splitlines()
        return {entry["key"]: entry for entry in map(json.loads, lines)}

    def close(self):
        for process in self.processes:
            process.close()

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.close()


def replicas(status):
    """The state of each pair of participant and partition."""
    return {(replica["participant"], each["partition"]): replica["state"]
            for each in status["partitions"] for replica in each["replicas"]}


def primaries(status):
    return {number: name for (name, number), state in replicas(status).items() if state == "primary"}


def holders(status):
    """The sorted ids of the holders of each partition."""
    return [sorted(holder["id"] for holder in each.get("holders", [])) for each in status["partitions"]]


def epochs(status):
    return [each.get("epoch", 0) for each in status["partitions"]]


def member(status, name):
    return next(each for each in status["participants"] if each["id"] == name)


def line_with(process, text):
    while (line := process.line(LIMIT_S)) is not None:
        if text in line:
            return line
    raise AssertionError(f"no line has {text!r}: {process.lines}")


def check_hand_overs(steps, least_replicas):
    """Replays transitions: one primary at a time, rising tokens, and no departure below `least_replicas`."""
    states = collections.defaultdict(dict)
    tokens = collections.defaultdict(int)
    for step in steps:
        partition = states[step.partition]
        assert partition.pop(step.id, "offline") == step.source, step
        if step.target == "primary":
            assert "primary" not in partition.values() and step.token > tokens[step.partition], step
            tokens[step.partition] = step.token
        if step.target == "offline":
            assert len(partition) >= least_replicas, step
        else:
            partition[step.id] = step.target
