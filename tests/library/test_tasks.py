"""`witan task` and the example of the task queue, against Witan and against Debian's etcd."""

import json
import re
import signal
import subprocess

import pytest

import harness
import library_package
from clients.task_queues import LIMIT_S, Queue
from waiting import eventually


@pytest.fixture
def queue(recipe_host, request):
    queue = Queue(recipe_host, "/shop/" + request.node.originalname)
    yield queue
    queue.close()


@pytest.fixture
def own_queue(make_cluster):
    """own_queue(**options) returns a queue and its server."""
    queues = []

    def make(**options):
        cluster = make_cluster(1, kind="witan", **options)
        queues.append(Queue(cluster.endpoints, "/q"))
        return queues[-1], cluster[0]

    yield make
    for each in queues:
        each.close()


@harness.on_etcd_in_ci
def test_tasks_run_by_priority_and_dependency_and_keep_their_results(queue):
    assert queue("submit", "first", "--id", "a").stdout == b"a\n"
    assert b"other data" in queue("submit", "again", "--id", "a", code=1).stderr
    assert json.loads(queue("submit", "first", "--id", "a", "--json").stdout) == {"id": "a", "existed": True}
    queue("submit", "-", "--id", "b", "--after", "a", "--priority", "9", data=b"\0\xff" * 500_000)
    queue("submit", "", "--id", "low", "--priority", "-1")
    urgent = queue("submit", "urgent", "--priority", "1").stdout.decode().strip()
    assert b"no worker" in queue("wait", "--wait", "0s", code=124).stderr
    worker = queue.work("cat")
    assert json.loads(queue("wait", "--json").stdout) == {"done": 4, "failed": 0, "cancelled": 0}
    assert worker.read(4) == [f"{name}\t1\tok" for name in (urgent, "a", "b", "low")]
    assert queue("wait", "a").stdout == b"first"
    assert queue("wait", "b").stdout == b"\0\xff" * 500_000
    assert json.loads(queue("show", "a", "--json").stdout)["result"] == "first"
    assert list(queue.tasks()) == ["a", "b", "low", urgent]
    assert worker.interrupt() == 0
    assert queue("list", "--workers").stdout == b""


def test_failed_task_keeps_its_error_fails_its_dependant_and_is_retried(queue, tmp_path):
    queue("submit", "x", "--id", "a", "--attempts", "2", "--backoff", "1ms")
    queue("submit", "y", "--id", "b", "--after", "a")
    queue.work(f"test -e {tmp_path}/fixed || {{ echo broken $WITAN_TASK_ATTEMPT >&2; exit 3; }}", "--name", "w")
    queue("wait", code=1)
    assert queue("list", "--state", "failed").stdout.decode().splitlines() == [
        "a\tfailed\t2/2\tw\texit code 3: broken 2", "b\tfailed\t0/3\t\tthe dependency a failed"]
    assert b"broken 2" in queue("wait", "a", code=1).stderr
    (tmp_path / "fixed").touch()
    assert queue("retry", "--failed").stdout == b"a\nb\n"
    queue("wait")
    assert queue.tasks()["b"]["generation"] == 2
    assert b"only failed and cancelled" in queue("retry", "a", code=1).stderr


def test_cancellation_timeout_and_stop_end_the_program(queue):
    worker = queue.work("echo started $WITAN_TASK_ID >&2; exec sleep 600", "--tag", "slow")
    queue("submit", "", "--id", "cancelled", "--tag", "slow")
    assert worker.line(LIMIT_S) == "started cancelled"
    queue("cancel", "cancelled")
    queue("submit", "", "--id", "late", "--attempts", "1", "--attempt-timeout", "100ms")
    assert b"timed out after 100ms" in queue("wait", "late", code=1).stderr
    queue("submit", "", "--id", "stopped", "--attempts", "1")
    while worker.line(LIMIT_S) != "started stopped":
        pass
    assert worker.interrupt() == 0
    found = {name: (task["state"], task["attempts"]) for name, task in queue.tasks().items()}
    assert found == {"cancelled": ("cancelled", 1), "late": ("failed", 1), "stopped": ("waiting", 0)}


def test_second_signal_ends_the_grace_time(queue):
    worker = queue.work("echo started >&2; exec sleep 600", "--grace", "1h")
    queue("submit", "", "--id", "a")
    assert worker.line(LIMIT_S) == "started"
    worker.process.send_signal(signal.SIGTERM)
    assert "a second signal ends them" in worker.line(LIMIT_S)
    assert worker.interrupt() == 0
    assert (queue.tasks()["a"]["state"], queue.tasks()["a"]["attempts"]) == ("waiting", 0)


def test_repeated_signal_and_sigkill_spend_no_attempt(queue):
    worker = queue.work("echo started >&2; exec sleep 600", "--grace", "1h", "--ttl", "3s")
    queue("submit", "", "--id", "a", "--attempts", "1")
    assert worker.line(LIMIT_S) == "started"
    subprocess.run(f"kill {worker.process.pid}", shell=True, check=True)  # another sender, such as a wrapper
    assert "finishing the running tasks" in worker.line(LIMIT_S)
    worker.process.terminate()
    eventually(lambda: b'"capacity":0' in queue("list", "--workers", "--json").stdout, LIMIT_S)
    assert queue.tasks()["a"]["state"] == "running"
    worker.process.kill()
    queue.work("echo $WITAN_TASK_ATTEMPT")
    assert queue("wait", "a").stdout == b"1\n"


def test_program_that_cannot_start_is_reported_before_the_first_task_or_call(queue, tmp_path):
    (tmp_path / "text").touch()
    for command in (["task", "work", queue.name], ["group", "join", queue.name, "--id", "a"]):
        for program, code in (("no-such-program", 127), (tmp_path / "text", 126)):
            queue.host.execute(queue.program, *command, *queue.host.connection, "--", program, code=code)


def test_task_of_a_killed_worker_returns(queue):
    queue("submit", "", "--id", "a", "--backoff", "1ms")
    first = queue.work("echo started >&2; exec sleep 600", "--ttl", "2s", "--name", "first")
    assert first.line(LIMIT_S) == "started"
    first.process.send_signal(signal.SIGKILL)
    queue.work("echo $WITAN_TASK_ATTEMPT")
    assert int(queue("wait", "a").stdout) >= 2
    assert queue.tasks()["a"]["error"] == "the worker first died or lost its session"


def test_task_is_done_only_when_its_processes_have_ended(queue):
    queue("submit", "0.5", "--id", "brief")
    queue("submit", "600", "--id", "endless", "--attempts", "1", "--attempt-timeout", "2s")
    queue.work('seconds=$(cat); sleep "$seconds" > /dev/null 2>&1 &')
    queue("wait", "brief")
    eventually(lambda: queue.tasks()["endless"]["state"] == "failed", LIMIT_S)


def test_schedule_ticks_and_retention_deletes_all_keys(queue):
    queue("schedule", "often", "tock", "--every", "1s", "--retention", "1s")
    queue("schedule", "rare", "--cron", "0 0 29 2 *")
    assert queue("schedule").stdout == b"often\tevery 1s\ttock\nrare\tcron 0 0 29 2 *\t\n"
    worker = queue.work("cat")
    assert re.fullmatch(r"often@\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ\t1\tok", worker.line(LIMIT_S))
    queue("schedule", "often", "--remove")
    queue("schedule", "rare", "--remove")
    eventually(lambda: len(queue.keys()) == 1, LIMIT_S)  # the worker's


def test_wait_tells_a_missing_queue_from_an_empty_one(queue):
    missing = queue("wait", code=4)
    assert b"does not exist" in missing.stderr and missing.stdout == b""
    for words, code in (("cancel --all", 4), ("purge --state done", 4), ("list", 0), ("retry --failed", 4)):
        assert b"does not exist" in queue(*words.split(), code=code).stderr
    queue("schedule", "rare", "--cron", "@annually")
    assert b"the queue has no tasks" in queue("wait").stderr


def test_wait_reports_a_failure_whose_retention_has_ended_meanwhile(queue):
    queue("submit", "exit 1", "--id", "bad", "--attempts", "1", "--retention", "1s")
    queue("submit", "true", "--id", "late", "--tag", "late")
    with queue.host.running(harness.require_witan(), "task", "wait", queue.name, *queue.host.connection) as waiting:
        assert "2 waiting" in waiting.line(LIMIT_S)
        queue.work("sh")
        eventually(lambda: "bad" not in queue.tasks(), LIMIT_S)
        queue.work("sh", "--tag", "late")
        assert waiting.wait(LIMIT_S) == 1


def test_zoned_schedule_waits_for_a_leader_that_has_the_zone(queue, tmp_path):
    assert b"no time zone Asia/Oz" in queue("schedule", "s", "--cron", "TZ=Asia/Oz @daily", code=1).stderr
    assert b"no time zone" in queue("schedule", "s", "--every", "1s", "--time-zone", "UTC", code=1).stderr
    queue("schedule", "s", "--cron", "@midnight", "--time-zone", "Asia/Kathmandu", "--overlap", "skip")
    queue.miss_ticks("s")
    bare = queue.work("cat", env={"TZDIR": str(tmp_path)})
    eventually(lambda: b"lacks the time zone Asia/Kathmandu" in queue("schedule").stderr, LIMIT_S)
    assert bare.interrupt() == 0
    assert queue.tasks() == {}
    assert queue.work("cat").line(LIMIT_S).endswith("T18:15:00Z\t1\tok")
    assert json.loads(queue("schedule", "--json").stdout) == {
        "name": "s", "cron": "@midnight", "data": "", "time_zone": "Asia/Kathmandu", "overlap": "skip"}


def test_file_is_checked_whole_and_submitted_in_order(queue, tmp_path):
    good = '\ufeff{"id":"a","data":"é"}\r\n \t\r\n{"after":["a"],"priority":1}\r\n'.encode()
    assert b"line 4" in queue("submit", "--from", "-", data=good + b'{"prio":1}', code=1).stderr
    assert b"line 1 has the id a" in queue("submit", "--from", "-", data=good + b'{"id":"a"}', code=1).stderr
    assert queue.tasks() == {}
    (tmp_path / "tasks").write_bytes(good)
    assert queue("submit", "--from", tmp_path / "tasks", "--id", "x", "--priority", "7").stdout == b"a\nx-3\n"
    assert [task["priority"] for task in queue.tasks().values()] == [7, 1]
    queue.work("cat")
    assert queue("wait", "a").stdout == "é".encode()


def test_bulk_stops_at_the_limit_and_can_be_repeated(queue):
    submit = ("submit", "--lines", "-", "--id", "n")
    ids = [f"n-{line}" for line in range(1, 1101)]
    queue("limit", "100")
    assert queue("limit").stdout == b"100\n"
    refused = queue(*submit, data=b"x\n" * len(ids), code=1)
    assert b"line 101: the queue is at its limit of 100" in refused.stderr
    assert refused.stdout.decode().split() == ids[:100]
    assert json.loads(queue("limit", "--remove", "--json").stdout) == {"limit": None}
    assert b"1000 of 1100 tasks submitted, 100 existed" in queue(*submit, data=b"x\n" * len(ids)).stderr
    assert list(queue.tasks()) == ids
    assert queue("cancel", "--all").stdout.decode().split() == ids[::-1]
    assert queue("purge", "--state", "cancelled").stdout == b"1100 deleted\n"
    queue("wait", code=4)


def test_backlog_that_fills_the_quota_is_cancelled_worked_off_and_purged(own_queue):
    queue, server = own_queue(quota_bytes=16 << 20)
    refused = queue("submit", "--lines", "-", data=(b"x" * 1_000_000 + b"\n") * 30, code=1)
    assert b"--memory-quota" in refused.stderr
    ids = refused.stdout.decode().split()
    server.kill()
    server.start().wait_ready()
    queue("cancel", ids[0])
    queue.work("wc -c")
    assert json.loads(queue("wait", "--json", code=1).stdout) == {"done": len(ids) - 1, "failed": 0, "cancelled": 1}
    queue("submit", "x", code=1)
    queue("purge", "--state", "done")
    eventually(lambda: "NOSPACE" not in harness.etcdctl(queue.endpoints, "alarm", "list").out, LIMIT_S)
    queue("submit", "x")


def test_new_worker_reports_the_full_quota_of_etcd(make_cluster):
    queue = Queue(make_cluster(1, kind="etcd", quota_bytes=2 << 20).endpoints, "/q")
    queue("submit", "--lines", "-", data=(b"x" * 1_000_000 + b"\n") * 50, code=1)
    with queue.work("cat") as worker:
        assert worker.wait(LIMIT_S) == 1
        assert "database space exceeded" in worker.line(LIMIT_S)
    assert b"task purge" in queue("cancel", "--all", code=1).stderr
    queue("purge", "--state", "waiting")
    assert queue.tasks() == {}


def test_wrong_password_ends_a_new_worker_and_a_running_worker_waits_for_its_right(own_queue):
    queue, _ = own_queue()
    for words in ("user add root:secret", "user grant-role root root", "user add ann:secret", "role add crew",
                  "user grant-role ann crew", "role grant-permission crew readwrite /q/ --prefix", "auth enable"):
        harness.etcdctl(queue.endpoints, *words.split())
    stranger = queue.work("cat", "--user", "ann:wrong")
    assert stranger.wait(LIMIT_S) == 1 and "authentication failed" in stranger.line(LIMIT_S)

    worker = queue.work("cat", "--user", "ann:secret")
    queue("submit", "", "--id", "a", "--user", "root:secret")
    queue("wait", "--user", "root:secret")
    harness.etcdctl(queue.endpoints, "--user", "root:secret", "role", "grant-permission", "crew", "read", "/q/",
                    "--prefix")
    queue("submit", "", "--id", "b", "--user", "root:secret")
    eventually(lambda: "permission denied" in worker.line(LIMIT_S), LIMIT_S)
    harness.etcdctl(queue.endpoints, "--user", "root:secret", "role", "grant-permission", "crew", "readwrite", "/q/",
                    "--prefix")
    queue("wait", "b", "--user", "root:secret")


def test_bad_input_gets_a_clear_error_and_harms_no_other_task(queue):
    for key in ("junk", "state/junk", "state/tasks/bad\x1b", "state/tasks/damaged", "state/workers/w"):
        queue.witan("put", f"{queue.name}/{key}", "junk")
    assert b"the dependency nobody was never submitted" in queue("submit", "x", "--after", "nobody", code=4).stderr
    assert b"1 MiB" in queue("submit", "-", data=b"x" * (2 << 20), code=1).stderr
    assert b"1 to 200 bytes" in queue("submit", "x", "--id", "x" * 201, code=1).stderr
    assert b"no hour" in queue("schedule", "s", "--cron", "0 24 * * *", code=1).stderr
    assert b"unreadable" in queue("cancel", "damaged", code=1).stderr
    for words, code in (("cancel x", 4), ("retry x", 4), ("wait x", 4), ("schedule x --remove", 4), ("retry", 2),
                        ("schedule x", 2), ("submit", 2), ("submit x --lines -", 2), ("cancel", 2), ("purge", 2),
                        ("limit 1 --remove", 2), ("list --state lost", 2)):
        queue(*words.split(), code=code)
    queue("submit", "x", "--id", "a", "--attempts", "1")
    queue.host.execute(queue.program, "task", "work", queue.name, *queue.host.connection, "--", "nothing", code=127)
    queue.work("cat")
    assert b"ignored" in queue("wait").stderr
    errors = queue("list").stderr
    assert errors.count(b"ignored the key") == 4 and b"\x1b" not in errors


def test_worker_continues_after_a_restart_of_the_server(own_queue):
    queue, server = own_queue()
    queue.work("cat")
    queue("submit", "kept", "--id", "a", "--delay", "500ms")
    server.kill()
    server.start().wait_ready()
    assert queue("wait", "a").stdout == b"kept"


def test_result_above_the_servers_limit_fails_its_task(own_queue):
    queue, _ = own_queue(max_request_bytes=100_000)
    queue.work("head -c $(cat) /dev/zero")
    queue("submit", "200000", "--id", "large")
    queue("submit", "5", "--id", "small")
    assert b"the result cannot be stored" in queue("wait", "large", code=1).stderr
    assert queue("wait", "small").stdout == bytes(5)


def test_running_task_completes_when_a_full_quota_has_room_again(own_queue, tmp_path):
    queue, _ = own_queue(quota_bytes=16 << 20)
    worker = queue.work(f"echo started >&2; until test -e {tmp_path}/go; do sleep 0.05; done;"
                        " head -c 1000000 /dev/zero")
    queue("submit", "", "--id", "a", "--attempts", "1")
    assert worker.line(LIMIT_S) == "started"
    put = [harness.require_witan(), "put", "--endpoints", queue.endpoints]
    assert any(subprocess.run([*put, f"/fill/{n}"], input=b"x" * 1_000_000, capture_output=True).returncode
               for n in range(100))
    assert b"--memory-quota" in queue("submit", "-", data=b"x" * 1_000_000, code=1).stderr
    (tmp_path / "go").touch()
    assert worker.line(LIMIT_S) == "a\t1\tok"
    queue.witan("delete", "--prefix", "/fill/")
    revision = json.loads(harness.etcdctl(queue.endpoints, "get", "x", "-w", "json").out)["header"]["revision"]
    harness.etcdctl(queue.endpoints, "compact", str(revision), "--physical")
    harness.etcdctl(queue.endpoints, "alarm", "disarm")
    assert len(queue("wait", "a").stdout) == 1_000_000


@pytest.mark.long
def test_example_counts_words(subject, reference, tmp_path):
    library_package.install(tmp_path / "prefix")
    library_package.compile_program(tmp_path / "prefix", harness.REPOSITORY / "examples" / "tasks.cc",
                                    tmp_path / "tasks")
    for server in (subject, reference):
        assert library_package.run(tmp_path / "tasks", server.endpoints, "to be or not", "that is it") == "7 words\n"
