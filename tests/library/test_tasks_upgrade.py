"""Workers, leaders and producers of the previous release share a queue with those of this program."""

import contextlib
import json

import pytest

from clients.task_queues import LIMIT_S, Queue
from earlier import releases
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.released]


@pytest.fixture(params=[releases.PREVIOUS])
def queues(request, make_cluster):
    """The same queue through both programs."""
    endpoints = make_cluster(1, kind="witan").endpoints
    old, new = Queue(endpoints, "/q", releases.program(request.param)), Queue(endpoints, "/q")
    with contextlib.closing(old), contextlib.closing(new):
        yield {"old": old, "new": new}


@pytest.mark.parametrize(("leader", "other"), [("old", "new"), ("new", "old")])
def test_released_and_new_workers_share_a_queue_in_both_roles(queues, leader, other):
    script = "test $WITAN_TASK_ATTEMPT -gt 1 && exec cat; test $WITAN_TASK_ID = hang && exec sleep 600"
    first = queues[leader].join(leader, script, "--tag", leader, "--capacity", "2", "--ttl", "3s")
    queues[other].join(other, script, "--tag", other)
    queues["new"]("limit", "100")
    for producer, queue in queues.items():
        for worker in queues:
            name = f"{producer}-{worker}"
            queue("submit", name, "--id", name, "--tag", worker, "--delay", "10ms", "--backoff", "10ms")
            task = json.loads(queue("wait", name, "--json").stdout)
            assert (task["worker"], task["result"]) == (worker, name)

    queues["old"]("submit", "survived", "--id", "hang")
    eventually(lambda: queues["new"].tasks()["hang"].get("worker") == leader, LIMIT_S)
    first.process.kill()
    for queue in queues.values():
        assert queue("wait", "hang").stdout == b"survived"
        assert queue("list").stderr == b""


def test_released_leader_serves_a_worker_that_is_killed_during_its_stop(queues, tmp_path):
    old, new = queues["old"], queues["new"]
    old.join("old", "cat")
    script = f"echo started >&2; until test -e {tmp_path}/$WITAN_TASK_ID; do sleep 0.1; done; echo new"
    worker = new.join("new", script, "--capacity=3", "--grace=1h", "--ttl=3s")
    for name in ("finished", "killed"):
        old("submit", "old", "--id", name)
        assert worker.line(LIMIT_S) == "started"
    worker.process.terminate()
    eventually(lambda: b'"capacity":0' in old("list", "--workers", "--json").stdout, LIMIT_S)
    (tmp_path / "finished").touch()
    assert old("wait", "finished").stdout == b"new\n"
    worker.process.kill()
    assert old("wait", "killed").stdout == b"old"
    assert not any(b"/assigned/" in key for key in old.keys())


def test_released_leader_runs_the_schedules_of_this_program(queues):
    old, new = queues["old"], queues["new"]
    old.join("old", "cat")
    new.join("new", "cat")
    new("schedule", "zoned", "--cron", "@daily", "--time-zone", "Asia/Kathmandu")
    new("schedule", "skipping", "--cron", "@daily", "--overlap", "skip")
    new("schedule", "spelt", "--cron", "*/60 */24 * * monday-sunday")
    for name in ("zoned", "skipping", "spelt"):
        new.miss_ticks(name)

    def ticks():
        return {name.partition("@")[0]: name[-9:] for name in new.tasks()}

    eventually(lambda: ticks() == {"spelt": "00:00:00Z", "skipping": "00:00:00Z", "zoned": "18:15:00Z"}, LIMIT_S)
    assert new("schedule").stderr == b""


@pytest.mark.parametrize("release", [releases.PREVIOUS])
def test_new_worker_runs_on_a_released_server(release, tmp_path):
    with releases.members(1, tmp_path) as cluster, contextlib.closing(Queue(cluster.endpoints, "/q")) as queue:
        cluster[0].run(release).wait_ready()
        queue("submit", "data", "--id", "a")
        queue.work("cat")
        assert queue("wait", "a").stdout == b"data"
