"""Bed: the cluster in which a scenario makes conditions, and the checks that a condition is reported or is not."""

import contextlib
import json
import re
import shutil

import conditions
import harness
from clusters.recommended import READY, Recommended
from waiting import eventually

PATIENCE_S = 90  # exceeds the TTLs of agents and of archivers' reports
SCENARIOS = {}


def scenario(*names):
    """Registers a generator that takes a Bed, and makes and repairs the conditions `names`.

    Each `yield` states the names of those that hold now. The others must then be absent, and all after the end.
    """
    def register(function):
        SCENARIOS[function.__name__] = (function, set(names))
        return function

    return register


class Bed:
    def __init__(self, network, faults, stack):
        self.network, self.faults, self.stack = network, faults, stack
        self.cluster = self.operator = self.asker = None
        self.members, self.words = [], []  # `asker` runs `witan status WORDS`, and scrapes `members`

    def start(self, size=1, flags="", **options):
        """Makes the recommended cluster, and returns its members."""
        self.watch(Recommended(self.network, size, flags, **options))
        return self.members

    def watch(self, cluster):
        self.cluster, self.members = cluster, cluster.members
        self.operator = self.asker = cluster.operator

    def start_by_hand(self, flags="", name="hand"):
        """Starts or restarts a sole server without a cluster file, and returns its machine."""
        machine = next((one for one in self.members if one.name == name), None)
        if machine is None:
            (machine,) = self.network.add(name)
            machine.variables["WITAN_INSECURE_CLIENTS"] = "true"
            self.members.append(machine)
        else:
            machine.stop()
        ports = f"--etcd-listen {machine.address}:2379 --metrics-listen 0.0.0.0:2381"
        machine.start(f"witan serve --name {name} {ports} {flags}")
        machine.logs(READY)
        self.asker, self.words = self.network.operator, ["--endpoints", f"{self.members[0].address}:2379"]
        return machine

    def only(self, member):
        """The flags that make a command of the operator use this member."""
        return ["--context", self.cluster.seed, "--endpoints", f"{member.address}:2379"]

    def preload(self, machine, **variables):
        """Gives the later programs of the machine the faults of machine_faults.py."""
        machine.variables |= {"LD_PRELOAD": self.faults} | {name: str(value) for name, value in variables.items()}

    def restore_elsewhere(self, flags):
        """Restores a backup on the further machine n2, and moves the name there. The old member stays as it is."""
        self.operator.witan("backup", "backup.db")
        (new,) = self.cluster.add_members("n2")
        self.members = [new]
        self.network.publish([new], self.cluster.seed)
        shutil.copy(self.operator.folder / "backup.db", new.folder)
        new.serve(f"--restore-from backup.db --restore-founders n2 {flags}")
        new.logs(READY)
        return new

    # ---- Checks

    def samples(self):
        """The samples of each member; None for one that does not answer."""
        def scrape(member):
            done = self.asker.execute("curl", "-sf", "-m", "3", f"http://{member.address}:2381/metrics", code=None)
            return conditions.samples_of(done.stdout) if done.returncode == 0 else None

        return {member.name: scrape(member) for member in self.members}

    def found(self):
        """The conditions of `witan status`, by name."""
        done = self.asker.execute(harness.require_witan(), "status", "--json", *self.words, code=None)
        with contextlib.suppress(ValueError):
            return {one["name"]: one for one in json.loads(done.stdout)["conditions"]}
        raise AssertionError(done.stderr)

    def expect(self, present, absent):
        """Waits until the metric and `witan status` agree with both sets, and checks the alerts with those samples."""
        table = conditions.table()
        measured = {name for name in present | absent if table[name]["sight"] != "all members"}

        def agreeing_samples():
            samples = self.samples()
            series = [name for one in samples.values() for name, value in (one or {}).items() if value == 1]
            raised = set(re.findall(r'witan_condition\{condition="(\w+)"', " ".join(series)))
            assert raised & measured == present & measured, f"the metric has {raised}"
            found = self.found()
            assert found.keys() & (present | absent) == present, found
            return [samples if measured else self.samples()]

        (samples,) = eventually(agreeing_samples, PATIENCE_S, f"expected {present}", AssertionError, 0.5)
        alerts = {name: table[name]["alert"]["name"] for name in present | absent if "alert" in table[name]}
        return samples, alerts

    def run(self, function, names):
        seen, before = set(), set()
        for step in _with_end(function(self)):
            present = {step} if isinstance(step, str) else set(step)
            assert present <= names
            samples, alerts = self.expect(present, names - present)
            for alert in {alerts[name] for name in present ^ before if name in alerts}:
                is_due = any(alerts.get(name) == alert for name in present)
                assert conditions.fires(alert, samples) == is_due, (alert, present)
            seen, before = seen | present, present
        assert seen == names


def _with_end(steps):
    yield from steps
    yield ()
