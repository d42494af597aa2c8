"""Shows that all work has resumed after a round: gives each program new work, and waits for the results."""

import json
import time

from year_operator import give_up_lost_disk
from year_site import function_call

from waiting import eventually

# From the end of a round's faults until every program works. The manual states this time.
RESUME_S = 90

ON_EVERY_HOST = ("write", "cache", "count", "group", "discover", "gather", "broadcast", "lock", "read lock",
                 "write lock", "permit", "barriers", "function", "etcd", "zookeeper", "consul")
ON_ANY_HOST = ("fill", "schedule")


def rows(host, line):
    return [json.loads(row) for row in host.witan(*line.split(), "--json").splitlines()]


class Work:
    """Each step raises an AssertionError until its part works. `number` is new for each round."""

    def __init__(self, site, counters, number):
        self.site, self.front, self.counters, self.number = site, site.front, counters, number
        self.since, self.last_order = time.monotonic(), None

    def await_all(self):
        """Returns the seconds that the work has needed, and the step with the longest wait."""
        waits = {}
        for step in (self.cluster, self.submit, self.push, self.commands, self.observers, self.discovery, self.mesh,
                     self.mirror, self.placements, self.shards, self.recipes, self.orders, self.reports):
            begun = time.monotonic()
            eventually(lambda step=step: self._attempt(step), self.since + RESUME_S - begun,
                       f"{step.__name__} did not resume", (AssertionError, OSError), pause_s=1)
            waits[step.__name__] = time.monotonic() - begun
        needed_s = time.monotonic() - self.since
        assert needed_s < RESUME_S, waits
        return needed_s, max(waits, key=waits.get)

    def _attempt(self, step):
        for program in self.site.programs:
            program.must_run()
        try:
            step()
        except AssertionError as error:
            with (self.site.network.folder / "waits.log").open("a") as log:
                print(time.strftime("%T"), step.__name__, error, file=log)
            raise
        return True

    def cluster(self):
        assert rows(self.site.operator, "status")[0]["voters"] == len(self.site.members)

    def submit(self):
        for host in self.site.apps:
            flags = f"--id {host.name}-{self.number} --tag {host.name}"
            self.front.run(f"witan task submit /shop/commands {self.number} {flags}")
            self.front.run(f"witan task submit /shop/jobs {flags} {function_call('answer')}")
        self.front.run(f"witan put /shop/mirrored/round {self.number}")

    def push(self):
        self.front.run(f"echo {self.number} > price; witan config push /shop/price price")

    def commands(self):
        for host in self.site.apps:
            for file in ("worked", "price"):
                assert (host.folder / file).read_text().strip() == str(self.number), f"{file} on {host.name}"
            assert "hello" in self.front.run(f"witan group call /shop/echo echo hello --to {host.variables['ID']}")

    def observers(self):
        self.front.run(f"witan elect /shop/speaker --value round-{self.number} -- sleep 0.5")
        for program in self.site.programs:
            assert program.name != "observe" or f"round-{self.number}\n" in program.log(), program

    def discovery(self):
        """Asks the cluster, too, because a guard would hide a registration that has not returned."""
        address = self.site.edge.address
        for service in ("web", "files"):
            found = [(each["address"], each["health"]) for each in rows(self.site.operator, f"services {service}")]
            assert found == [(address, "passing")], f"{service}: {found}"
        for host in self.site.apps:
            assert f'"{address}"' in (host.folder / "web.json").read_text(), f"web.json on {host.name}"
            answer = host.run("dig +short +time=1 +tries=1 -p 8600 @127.0.0.1 files.service.consul")
            assert answer.split() == [address], f"DNS on {host.name}: {answer}"

    def mesh(self):
        for host in self.site.apps:
            host.run("curl --fail --silent --max-time 3 127.0.0.1:9191")

    def mirror(self):
        assert self.site.west.operator.witan("get", "/shop/mirrored/round") == str(self.number)

    def placements(self):
        for name, replicas in (("/shop/slots", 2), ("/placement/counters", 2), ("/shop/cache", 0)):
            (status,) = rows(self.front, f"placement show {name}")
            give_up_lost_disk(self.site, name, status["partitions"])
            assert status["settled"] and status["ready"], f"{name}: {status['problems']}"
            for partition in status["partitions"]:
                states = sorted(each["state"] for each in partition["replicas"])
                assert states == ["primary", *["replica"] * replicas], partition

    def shards(self):
        self.counters.advances(3)

    def recipes(self):
        recent = [each for each in self.site.read_journal() if each["begun"] > self.since]
        wanted = {(what, host.name) for what in (*ON_EVERY_HOST, "price") for host in self.site.apps}
        missing = wanted - {(each["what"], each["host"]) for each in recent
                            if each.get("price", self.number) == self.number}
        missing |= set(ON_ANY_HOST) - {each["what"] for each in recent}
        assert not missing, missing

    def orders(self):
        """Every order that was taken gets its receipt, and further orders follow."""
        self.last_order = self.last_order or int(self.front.witan("get", "/shop/last-order")) + 1
        versions = {each["key"]: each["version"] for each in rows(self.front, "get /shop/receipts/ --prefix")}
        wrong = [n for n in range(1, self.last_order + 1) if versions.get(f"/shop/receipts/order-{n}") != 1]
        assert not wrong, f"these orders have no receipt, or one that was written twice: {wrong}"

    def reports(self):
        """All workers and followers are back, and no report of a problem outlasts its cause."""
        hosts = len(self.site.apps)
        for kind, field, count in (("queues", "workers", hosts), ("placements", "participants", hosts),
                                   ("configurations", "followers", 2 * hosts)):
            listed = rows(self.site.operator, f"list {kind}")
            assert listed and all(each[field] == count and not each["problems"] for each in listed), listed
        services = rows(self.site.operator, "list services")
        assert not any(each["problems"] for each in services), services
        candidates = rows(self.front, "get /shop/leader/ --prefix")
        assert len(candidates) == hosts, candidates
