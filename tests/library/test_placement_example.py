"""examples/shards.cc keeps every acknowledged increment, as real processes with TLS and passwords."""

import collections
import itertools
import os
import random
import shutil
import signal
import time

import pytest

import harness
import library_package
from clients.placements import epochs, holders
from scenes import sharded_counters
from scenes.sharded_counters import LIMIT_S, PARTITIONS, Load

pytestmark = pytest.mark.long

TTL_S = 4
SOAK_S = 600
NAMES = [f"k{number}" for number in range(100)]


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    directory = tmp_path_factory.mktemp("shards")
    library_package.install(directory / "prefix")
    source = harness.REPOSITORY / "examples" / "shards.cc"
    library_package.compile_program(directory / "prefix", source, directory / "shards")
    return directory / "shards"


def until_absent(service, *names):
    """Waits until the leases of these participants have ended."""
    service.placement.until(
        lambda status: not any(each["live"] for each in status["participants"] if each["id"] in names))


def prefer_everywhere(names):
    return " ".join(f"--prefer {number}={names}" for number in range(PARTITIONS))


def all_wait(status):
    return status["settled"] and all("waiting" in each for each in status["partitions"])


@pytest.mark.parametrize("kind", ["witan", *harness.in_variants_run("etcd")])
def test_rolling_restart_of_six_participants_fails_no_request(kind, program, tmp_path):
    ids = [f"s{number}" for number in range(6)]
    with sharded_counters.service(program, kind, 3, tmp_path, ttl_s=10) as service:
        service.start(*ids)
        service.complete()
        loads = [Load(service.client(), itertools.cycle([f"k{i}-{k}" for k in range(40)]), 0.005) for i in range(4)]
        # First by signals alone, then with each kind of drain.
        for name, drain in zip(ids * 2, [None] * 6 + ["", "--restart"] * 3, strict=True):
            if drain is not None:
                service.placement("drain", f"{name} {drain}")
            service.stop(name)
            for load in loads:
                load.advances(10)
            service.start(name)
            if drain is not None:
                service.placement("enable", name)
            assert [each["primaries"] for each in service.complete()["participants"]] == [4] * 6

        for load in loads:
            load.end()
            assert load.client.failures == []
            assert load.client.counts == load.client.attempts and len(load.client.counts) == 40
        assert set().union(*(load.client.primaries for load in loads)) == set(ids)


def test_counters_wait_for_their_last_holder_and_lose_nothing(program, tmp_path):
    with sharded_counters.service(program, "witan", 1, tmp_path, TTL_S) as service:
        service.start("stale", "wiped", "last")
        service.complete()
        service.placement("set", "--delay 1h --max-absent 100")
        client = service.client()
        client.add_all(NAMES)
        service.placement("drain", "stale --restart")
        service.stop("stale")
        client.add_all(NAMES + ["hot"] * 150)  # more writes than a file keeps as lines
        assert not client.add("two words")

        service.kill("wiped", "last")
        service.wipe("wiped")
        service.placement("enable", "stale")
        service.start("stale", "wiped")
        service.placement.until(lambda status: all_wait(status) and
                                [each["live"] for each in status["participants"]] == [False, True, True])

        for path in (tmp_path / "last").glob("partition-*"):
            path.write_text(path.read_text() + "99999 1 k0 7")  # the part of a line that a crash leaves
        service.start("last")
        # The disk of `wiped` might have had newer data, so the operator has to give that disk up.
        service.placement.until(lambda status: all("last has" in each.get("waiting", "")
                                                   for each in status["partitions"]))
        service.placement("set", "--accept-data-loss all")
        status = service.complete()
        client.add_all([*NAMES, "hot"])
        assert epochs(status) == [2] * PARTITIONS
        assert status["spec"]["delay_ms"] == 3_600_000


@pytest.mark.soak
def test_holder_that_was_given_up_sets_its_counters_aside(program, tmp_path):
    with sharded_counters.service(program, "witan", 1, tmp_path, TTL_S) as service:
        service.start("a", "b", "c")
        service.complete()
        service.client().add_all(["precious"] * 3)
        service.kill("a", "b", "c")
        service.start("d", "e")
        service.placement.until(all_wait)
        assert "--accept-loss` gives up" in service.placement("set", "--accept-data-loss all").stdout
        assert service.placement("set", "--accept-loss").stdout == "Gave up a, b, c.\n"
        service.placement("show", "--wait --ready")
        service.start("a")
        assert epochs(service.complete()) == [2] * PARTITIONS
        service.client().add_all(["precious"])  # a new client demands the count 1
        assert " precious 3\n" in "".join(path.read_text() for path in (tmp_path / "a").glob("*.saved-*"))

        # A holder without one of its files must not serve the partition as empty.
        service.kill("a")
        (tmp_path / "a" / "partition-3").unlink()
        service.start("a")
        assert service.running["a"].wait(LIMIT_S) == 1
        assert "partition-3: No such file" in service.log("a")


def restore_outdated_holders(service):
    """Restores a backup from before the counter `late`, which only `current` has. Returns the client."""
    db, server, backup = service.placement, service.cluster[0], service.directory / "backup"
    service.start("emptied", "stale", "current")
    service.complete()
    db("set", "--delay 1h --max-absent 100 --min-holders 1")
    client = service.client()
    client.add_all(["early"])
    library_package.run(db.program, "backup", backup, "--endpoints", server.endpoint,
                        "--cacert", service.directory / "certs" / "ca.pem", "--user", "root:secret")
    db("set", "--replicas 2 " + prefer_everywhere("current,stale"))
    service.drain("emptied")
    service.drain("stale", "--restart")
    client.add_all(["late"] * 2)
    service.kill("emptied", "stale", "current")
    server.kill()
    shutil.rmtree(server.data_dir)
    library_package.run(db.program, "restore", backup, "--data-dir", server.data_dir, "--hold-writes", "1ms",
                        "--peer-listen", server.peer_port.address, "--initial-cluster-token", server.options.token)
    server.start().wait_ready()
    return client


def test_restored_holders_wait_for_the_newest_data(program, tmp_path):
    with sharded_counters.service(program, "witan", 1, tmp_path, TTL_S) as service:
        client = restore_outdated_holders(service)
        # All three participants are holders again.
        service.start("emptied", "stale")
        service.placement.until(lambda status: all_wait(status) and
                                [each["live"] for each in status["participants"]] == [False, True, True])
        service.start("current")
        assert epochs(service.complete()) == [1] * PARTITIONS
        client.add_all(["early", "late"])


def copy_disk(service, name):
    harness.pause(service.running[name])
    copy = shutil.copytree(service.directory / name, service.directory / "yesterday")
    service.running[name].send_signal(signal.SIGCONT)
    return copy


def test_disks_return_under_new_ids_and_one_from_an_older_copy(program, tmp_path):
    with sharded_counters.service(program, "witan", 1, tmp_path, TTL_S) as service:
        service.start("a", "b", "c", "d")
        before = holders(service.complete())
        client = service.client()
        client.add_all(NAMES)
        copy_disk(service, "a").rename(tmp_path / "A")
        client.add_all(NAMES)
        service.kill("a", "b", "c", "d")
        until_absent(service, *"abcd")
        service.start("A")
        service.placement.until(all_wait)
        for name in "bcd":
            (tmp_path / name).rename(tmp_path / name.upper())
            service.start(name.upper())
        status = service.complete()
        client.add_all(NAMES)
        assert epochs(status) == [1] * PARTITIONS and not status["problems"]
        assert holders(status) == [[name.upper() for name in names] for names in before]


class Faults:
    """Each fault begins and ends with four running participants."""

    def __init__(self, service, rng):
        self.service = service
        self.rng = rng
        self.new_names = (f"s{number}" for number in itertools.count())
        self.all = [self.join_and_drain, self.outage_during_a_move, self.kill_during_a_move, self.planned_restart,
                    self.lost_disk, self.stale_replica_returns_first, self.kill_everything, self.pause,
                    self.lost_server, self.old_disk]

    def some(self, count):
        return self.rng.sample(sorted(self.service.running), count)

    def outage(self):
        """No server runs for longer than the TTL."""
        for server in self.service.cluster.servers:
            server.kill()
        time.sleep(TTL_S * self.rng.uniform(1.25, 2))
        self.service.cluster.start()

    def begin_move(self):
        """Starts a new participant and the drain of an old one. Returns the old one while replicas move."""
        (old,) = self.some(1)
        self.service.start(next(self.new_names))
        with self.service.placement.start("drain", old) as drain:
            drain.line(LIMIT_S)
        time.sleep(self.rng.uniform(0, 0.3))
        return old

    def end_move(self, old):
        self.service.drain(old)
        self.service.kill(old)
        self.service.wipe(old)

    def join_and_drain(self):
        self.end_move(self.begin_move())

    def outage_during_a_move(self):
        old = self.begin_move()
        self.outage()
        self.end_move(old)

    def kill_during_a_move(self):
        old = self.begin_move()
        victims = self.some(2)
        self.service.kill(*victims)
        self.service.start(*victims)
        self.end_move(old)

    def planned_restart(self):
        (name,) = self.some(1)
        self.service.drain(name, "--restart")
        self.service.stop(name)
        self.service.start(name)
        self.service.placement("enable", name)

    def lost_disk(self):
        (name,) = self.some(1)
        self.service.kill(name)
        self.service.wipe(name)
        self.service.start(name)

    def stale_replica_returns_first(self):
        stale, *others = self.some(4)
        self.service.kill(stale)
        until_absent(self.service, stale)
        time.sleep(TTL_S)  # the others acknowledge writes meanwhile
        self.service.kill(*others)
        self.service.start(stale)
        until_absent(self.service, *others)
        time.sleep(TTL_S)  # longer than the delay
        self.service.start(*others)

    def kill_everything(self):
        """One participant also loses its disk, and the participants start before the servers."""
        names = self.some(4)
        self.service.kill(*names)
        self.service.wipe(names[0])
        self.service.start(*names)
        self.outage()

    def old_disk(self):
        old, *others = self.some(4)
        copy = copy_disk(self.service, old)
        time.sleep(TTL_S)
        self.service.kill(old, *others)
        self.service.wipe(old)
        copy.rename(self.service.directory / old)
        self.service.start(old)
        until_absent(self.service, *others)
        time.sleep(1)
        self.service.start(*others)

    def pause(self):
        (name,) = self.some(1)
        harness.pause(self.service.running[name])
        until_absent(self.service, name)
        time.sleep(self.rng.uniform(0, TTL_S))
        self.service.running[name].send_signal(signal.SIGCONT)

    def lost_server(self):
        server = self.rng.choice(self.service.cluster.servers)
        server.kill()
        time.sleep(TTL_S)
        server.start().wait_ready()


@pytest.mark.soak
@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_counters_keep_every_acknowledged_write_through_ten_minutes_of_faults(kind, program, tmp_path):
    """WITAN_SEED repeats the faults of an earlier run."""
    seed = int(os.environ.get("WITAN_SEED", random.randrange(1 << 32)))
    print(f"seed {seed}")
    rng = random.Random(seed)
    with sharded_counters.service(program, kind, 3, tmp_path, TTL_S) as service:
        faults = Faults(service, rng)
        service.start(*itertools.islice(faults.new_names, 4))
        service.complete()
        # The throttle stretches the moves, so that faults hit them. No freeze protects the data.
        service.placement("set", "--delay 3s --total-throttle 6 --max-absent 100")
        service.placement("versions", "--compare on --holder-timeout 20s")  # for a disk that is lost in an outage
        # Repeated names show a loss at once. Names that are used once show it at the end, where no failure hides it.
        names = [itertools.cycle(NAMES), map("a{}".format, itertools.count()), map("b{}".format, itertools.count())]
        loads = [Load(service.client(), each, pause_s=0.05) for each in names]

        done = collections.Counter()
        rounds = itertools.chain.from_iterable(rng.sample(faults.all, len(faults.all)) for _ in itertools.count())
        start = time.monotonic()
        while time.monotonic() - start < SOAK_S or len(done) < len(faults.all):
            fault = next(rounds)
            print(f"{time.monotonic() - start:.0f} s: {fault.__name__}", flush=True)
            fault()
            done[fault.__name__] += 1
            for load in loads:
                load.advances(10)
            assert epochs(service.complete()) == [1] * PARTITIONS

        for load in loads:
            load.end()
            print(f"{load.client.acknowledged} acknowledged, {len(load.client.failures)} failed")
        service.complete()
        for load in loads:
            assert load.client.acknowledged > len(load.client.failures)
            load.client.add_all(load.client.counts)
        print(dict(done))
