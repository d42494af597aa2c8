"""A queue that a worker of release 0.3.0 leads."""

import pytest

import harness
from clients import commands
from earlier import releases
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.released]


def test_released_leader_assigns_tasks_to_a_worker_with_more_tags_than_it_reads(tmp_path):
    with harness.Cluster("witan", 1, tmp_path) as cluster:

        def work(program, *flags):
            return harness.RunningProcess([program, "task", "work", "/q", "--endpoints", cluster.endpoints, *flags])

        def task(*words):
            return commands.witan("task", *words, endpoints=cluster.endpoints)

        with work(releases.program("edab25c"), "--", "echo", "old"):
            eventually(lambda: harness.etcdctl(cluster.endpoints, "get", "--prefix", "/q/state/workers/").out)
            with work(harness.witan_binary(), *(f"--tag=t{number}" for number in range(40)), "--", "echo", "new"):
                task("submit", "/q", "--id", "a", "--tag", "t3", "")
                assert "new" in task("wait", "/q", "a")
