"""The events of the year. Each function causes a fault or a change, and returns when the fault has ended.

A round runs one event of the cluster beside one event of the applications. Two events of the cluster do not overlap,
because together they could destroy the majority.
"""

import itertools
import json
import os
import random
import shutil
import signal
import time

from year_operator import await_cause, later_logs, renew, replace_older_credentials
from year_site import PATIENCE_S, QUOTA_MIB, function_call
from year_work import RESUME_S

from earlier import releases
from waiting import eventually

HOLD = "--hold-writes 20s"  # the longest TTL: a Consul session of 10 s counts twice
STOP_S = 30  # a supervisor's usual wait before SIGKILL


def outlast_sessions(rng):
    """The default TTL is 10 s."""
    time.sleep(rng.uniform(13, 22))


def roll(site, rng, before_each=lambda member: None):
    for member in rng.sample(site.members, len(site.members)):
        before_each(member)
        member.restart()
        site.cluster.settles()


def upgrade(site, rng):
    roll(site, rng, lambda member: member.variables.update(PATH=site.upgraded_path))
    site.operator.variables["PATH"] = site.upgraded_path
    eventually(lambda: f"\nwitan_feature_level {releases.NEWEST_LEVEL}\n" in site.operator.metrics().text, pause_s=1)


def kill_leader(site, rng):
    leader = site.cluster.leader()
    leader.kill()
    outlast_sessions(rng)
    leader.serve()


def cut_off(site, rng, machine):
    with site.wiring:
        site.network.cut(machine)
    outlast_sessions(rng)
    with site.wiring:
        site.network.heal(machine)


def cut_off_leader(site, rng):
    cut_off(site, rng, site.cluster.leader())


def outage(site, rng):
    for member in site.members:
        member.kill()
    outlast_sessions(rng)
    site.cluster.start()


def lose_member_disk(site, rng):
    member = rng.choice(site.members)
    member.wipe()
    member.serve()
    site.cluster.settles()


def move(site, rng, machines):
    """Gives the machines addresses that no machine has now."""
    with site.wiring:
        used = {int(each.address.rpartition(".")[2]) for each in site.network.machines}
        numbers = rng.sample(sorted(set(range(50, 200)) - used), len(machines))
        for machine, number in zip(machines, numbers, strict=True):
            machine.move(number)
        site.cluster.publish()


def move_members(site, rng):
    for member in site.members:
        member.kill()
    move(site, rng, site.members)
    site.cluster.start()


def rotate(site, rng):
    for step in ("add", "switch", "drop"):
        with site.paperwork:
            site.operator.run(f"witan cluster rotate cluster.secret {step}")
        roll(site, rng)
        for grant in site.context_holders:
            with site.paperwork:
                site.operator.run(f"witan cluster trust cluster.secret {grant}.context")
                site.hand_out(grant)


def fill_cluster(site, rng):
    logs = later_logs(site.programs)
    site.operator.run(f"for n in $(seq {QUOTA_MIB + 4}); do head -c 1M /dev/zero | witan put /ballast/$n -; done", None)
    outlast_sessions(rng)
    await_cause(site, "A quota is full", logs)
    site.operate("witan delete /ballast/ --prefix")


def restore(site, rng):
    file, begun = rng.choice(site.backups[-3:])
    for member in site.members:
        member.wipe()
    site.taken_back.append((begun, time.monotonic()))
    site.cluster.start(f"--restore-from {file} {HOLD}")
    # The event beside this one may wait for a reaction of the programs, which they cannot show without a login.
    replace_older_credentials(site)


def lose_majority(site, rng):
    """Returns the survivor, the killed members, and the flags of the recovery."""
    survivor, *lost = rng.sample(site.members, len(site.members))
    cluster_id, begun = site.cluster.settles()["cluster_id"], time.monotonic()
    # The survivor has all writes that were acknowledged before this one.
    site.operate(f"witan put /survivor yes --context {site.cluster.seed} --endpoints {survivor.address}:2379")
    for member in lost:
        member.kill()
    site.taken_back.append((begun, time.monotonic()))
    return survivor, lost, f"--recover {survivor.name}:{cluster_id} {HOLD}"


def recover(site, rng):
    _, lost, flags = lose_majority(site, rng)
    for member in lost:
        member.wipe()
        member.serve()
    await_cause(site, "Most members have lost their disks", lost[0].log)
    for member in site.members:
        member.stop()
    site.cluster.start(flags)


def return_old_majority(site, rng):
    """The old members return with their disks: first beside the recovered cluster, then before it after a power cut."""
    def start_old_members():
        for member in lost:
            member.serve()
        for member in lost:
            await_cause(site, "Old members have returned after a recovery", member.log)

    survivor, lost, flags = lose_majority(site, rng)
    survivor.restart(flags)
    start_old_members()
    for member in site.members:
        member.kill()
    start_old_members()
    for member in lost:
        member.wipe()
    site.cluster.start()


def end_programs(site, host, ending):
    programs = site.programs_on(host)
    for each in programs:
        each.must_run()
        each.process.send_signal(ending)
    for each in programs:
        each.process.wait(STOP_S)
    return programs


def mortal_host(site, rng):
    """The programs of the last host run all year, so that their leaks add up."""
    return rng.choice(site.apps[:-1])


def deploy(site, rng):
    for host in rng.sample([*site.apps[:-1], site.edge], 2):
        for each in end_programs(site, host, signal.SIGTERM):
            each.start()


def scale_in_and_out(site, rng):
    """The last host must take all work over without an operator. The others then return with new ids."""
    stopped = [each for host in site.apps[:-1] for each in end_programs(site, host, signal.SIGTERM)]
    alone_since = time.monotonic()

    def works_alone():
        for name in ("/shop/slots", "/shop/cache"):
            status = json.loads(site.front.run(f"witan placement show {name} --json"))
            states = [[each["state"] for each in partition["replicas"]] for partition in status["partitions"]]
            assert not status["frozen"] and all(each == ["primary"] for each in states), status
        done = {each["what"] for each in site.read_journal() if each["ended"] > alone_since}
        assert {"lead", "fill", "schedule", "lock", "write"} <= done, done
        return True

    eventually(works_alone, RESUME_S, "one program does not take the work over", AssertionError, 2)
    for host in site.apps[:-1]:
        host.variables["ID"] = f"{host.name}-{rng.randrange(10**6)}"
    for each in stopped:
        each.start()


def kill_programs(site, rng):
    for each in end_programs(site, mortal_host(site, rng), signal.SIGKILL):
        each.start()


def lose_replica_disk(site, rng):
    host = site.apps[0]  # always the same, because a restore needs one holder of its backup
    programs = end_programs(site, host, signal.SIGKILL)
    shutil.rmtree(host.folder / "shards")
    time.sleep(rng.uniform(0, 15))
    for each in programs:
        each.start()


def leading_host(site):
    name = next(each["host"] for each in reversed(site.read_journal()) if each["what"] == "lead")
    return next(host for host in site.apps if host.name == name)


def pause_programs(site, rng):
    pids = [pid for each in site.programs_on(leading_host(site)) for pid in each.pids()]
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    outlast_sessions(rng)
    for pid in pids:
        os.kill(pid, signal.SIGCONT)


def cut_off_programs(site, rng):
    cut_off(site, rng, leading_host(site))


def move_edge(site, rng):
    move(site, rng, [site.edge])


def renew_grants(site, rng):
    grants = ("shop", "edge", rng.choice(site.apps).name)
    for grant in grants:
        renew(site, grant)
    time.sleep(rng.uniform(0, 20))
    for grant in grants:
        site.hand_out(grant)


def obstruct(site, rng, event, command):
    """Repeats the command until Witan names its effect, because a restore beside this event takes the command back."""
    await_cause(site, event, later_logs(site.programs), lambda: site.operator.run(command, None))
    outlast_sessions(rng)


def withdraw_rights(site, rng):
    obstruct(site, rng, "A right was withdrawn", "witan auth user revoke shop shop")
    site.operate("witan auth user grant shop shop")


def fill_prefix(site, rng):
    obstruct(site, rng, "A quota is full", "witan quota set /shop/ --keys 1")
    site.operate("witan quota remove /shop/ || test $? = 4")


def hang_calls(site, rng):
    """Occupies both places of one worker, far beyond the timeout of the calls."""
    host, begun = mortal_host(site, rng), time.monotonic()

    def both_hang():
        for number in range(2):
            site.front.run(f"witan task submit /shop/jobs --id hang-{begun}-{number} --attempts 1 --attempt-timeout 1s "
                           f"--tag {host.name} {function_call('hang')}")
        return all(json.loads(site.front.run(f"witan task show /shop/jobs hang-{begun}-{number} --json"))["state"]
                   == "failed" for number in range(2))

    eventually(both_hang, PATIENCE_S, ignoring=AssertionError, pause_s=3)
    site.operate("witan task purge /shop/jobs --state failed")


OF_CLUSTER = (kill_leader, cut_off_leader, outage, lose_member_disk, move_members, rotate, fill_cluster, restore,
              recover, return_old_majority)
OF_APPLICATIONS = (deploy, kill_programs, lose_replica_disk, pause_programs, cut_off_programs, move_edge, renew_grants,
                   withdraw_rights, fill_prefix, hang_calls)
ROUNDS_WITH_ALL = 1 + max(1 + len(OF_CLUSTER), len(OF_APPLICATIONS))


def rounds(seed):
    """Yields the events of each round, without end. The first ROUNDS_WITH_ALL rounds have every event."""
    rng = random.Random(seed)

    def shuffled(events):
        while True:
            yield from rng.sample(events, len(events))

    pairs = zip(itertools.chain([upgrade], shuffled(OF_CLUSTER)), shuffled(OF_APPLICATIONS), strict=False)
    # The scale-in has a round of its own, because a stop during a fault of the cluster counts as a crash.
    yield from itertools.islice(pairs, rng.randrange(1, ROUNDS_WITH_ALL))
    yield (scale_in_and_out,)
    yield from pairs
