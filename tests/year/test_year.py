"""./dev accept year: one application lives through the events of a year, on the recommended cluster.

WITAN_YEAR_SEEDS has the seeds. A seed fixes the events, their order and their delays, but not the timing of processes.
"""

import itertools
import json
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import year_events
import year_history
from year_operator import follow_up_restore
from year_site import PATIENCE_S, Site, usage
from year_work import Work, rows

import harness
import library_package
from scenes import sharded_counters
from waiting import eventually

SEEDS = os.environ.get("WITAN_YEAR_SEEDS", "1").split(",")
YEAR_S = 600
LONGEST_DELAY_S = 8  # of each event in its round; shorter than most events, so that the two overlap


@pytest.fixture(scope="module")
def shards(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shards")
    library_package.install(folder / "prefix")
    library_package.compile_program(folder / "prefix", harness.REPOSITORY / "examples/shards.cc", folder / "shards")
    return folder / "shards"


class Year:
    def __init__(self, site, seed, stack):
        self.site, self.seed, self.first_usage = site, seed, {}
        # A program ends with the thread that has started it, so these threads last all year.
        self.threads = stack.enter_context(ThreadPoolExecutor(2))
        # The counts are on the replicas' disks, so not even a restore of the cluster may take one back.
        client = sharded_counters.Client(stack.enter_context(site.front.running(site.shards, "shop.context")))
        self.counters = sharded_counters.Load(client, itertools.cycle(f"counter-{n}" for n in range(40)), 0.3)
        stack.callback(self.counters.ending.set)

    def run(self):
        self.check(1)
        end = time.monotonic() + YEAR_S
        for number, events in enumerate(year_events.rounds(self.seed), 1):
            self.play(number, events)
            self.check(number + 1)
            if number >= year_events.ROUNDS_WITH_ALL and time.monotonic() > end:
                break
        self.counters.end()
        self.counters.client.add_all(self.counters.client.counts)

    def play(self, number, events):
        def happen(event):
            rng = random.Random(f"{self.seed} {number} {event.__name__}")
            time.sleep(rng.uniform(0, LONGEST_DELAY_S))
            self.site.say(f"round {number}: {event.__name__}")
            event(self.site, rng)

        self.site.back_up()
        restores = len(self.site.taken_back)
        list(self.threads.map(happen, events))
        if len(self.site.taken_back) > restores:
            follow_up_restore(self.site)

    def check(self, number):
        site = self.site
        needed_s, slowest = Work(site, self.counters, number).await_all()
        records = list(site.read_journal())  # before the keys, so that each record is older than the listing
        keys = {each["key"] for prefix in ("/shop/", "/legacy/", "/consul/")
                for each in rows(site.operator, f"get {prefix} --prefix")}
        findings = [*year_history.lost_writes(records, keys, site.taken_back),
                    *year_history.repetitions(records, site.taken_back), *year_history.wrong_holders(records)]
        processes = [*((str(each), each.pids()[-1], year_history.MARGINS) for each in site.programs),
                     *((each.name, each.process.pid, year_history.MEMBER_MARGINS) for each in site.members)]
        for name, pid, margins in processes:
            now = usage(pid)
            findings += year_history.growth(name, self.first_usage.setdefault(name, now), now, margins)
            findings += year_history.overgrown_pools(name, now)
        assert not findings, "\n".join(findings[:10])
        self.check_verdicts()
        site.say(f"all work has resumed after {needed_s:.0f} s (slowest: {slowest}); {len(records)} records are right")

    def check_verdicts(self):
        """The events have ended, and all programs run. Only the flags of a restore may have stayed."""
        def check(operator):
            status = json.loads(operator.witan("status", "--json", code=None))
            found = [one for one in status["conditions"] if one["weight"] != "note" and one["name"] != "may_restore"]
            assert status["verdict"] == "healthy" and not found, found
            return True

        for operator in (self.site.operator, self.site.west.operator):
            eventually(lambda asked=operator: check(asked), PATIENCE_S, "the verdict is wrong", AssertionError, 2)


@pytest.mark.accept
@pytest.mark.year
@pytest.mark.parametrize("seed", SEEDS)
def test_application_lives_through_a_year(machine_network, shards, stack, seed):
    Year(Site(machine_network, shards, os.environ["PYTHONPATH"], seed), seed, stack).run()
