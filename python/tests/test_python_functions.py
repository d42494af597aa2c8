"""Tasks that are functions, and the command that runs them."""

import asyncio
import contextlib
import datetime
import inspect
import json
import multiprocessing
import random
import re
import shlex
import signal
import subprocess
import sys
import threading

import pytest

import harness
import witan
from helpers import application_of
from library_package import run
from pages.page_commands import Page
from waiting import eventually, wait_for
from witan._function_calls import decode_call

WORKER = [sys.executable, "-u", "-m", "witan", "worker"]


def test_the_examples_run(tmp_path):
    page = Page("learn/python-tasks.md")
    work = shlex.split(page.command("witan worker"))
    with application_of(page, tmp_path) as (app, client), app.running(sys.executable, *work[1:]) as worker:
        app.execute(sys.executable, "checkout.py")
        app.execute(sys.executable, "orders.py")
        app.run(page.command("witan task submit"))
        assert client.queue("/tasks/billing").wait("sum-1", 60).result == b"3" and client.get("/invoices/17")
        assert worker.interrupt(60) == 0


def test_a_task_waits_for_a_worker_that_has_its_function(client):
    old, new = client.queue("/q"), client.queue("/q")
    known = old.task(name="known")(lambda: None)
    added = [new.task(name=f"added{number}")(lambda number=number: number) for number in range(100)]
    with old.function_worker():
        tasks = [function.submit() for function in added]
        assert known.submit().result(30) is None and {task.attempts for task in old.list().tasks[:100]} == {0}
        with new.function_worker(capacity=4):
            assert [task.result(60) for task in tasks] == list(range(100))


def test_a_function_completes_only_its_own_task(client):
    queue = client.queue("/q")

    @queue.task(name="invoice")
    def invoice(depth):
        if depth:
            return invoice(depth - 1)
        return queue.completion("sent").put("/invoice", "sent").commit()

    helper = queue.task(name="helper")(lambda: queue.current_task().id)
    checkout = queue.task(name="checkout", max_attempts=1)(lambda: invoice(0))
    outer = queue.task(name="outer")(lambda: queue.completion(helper()).commit())
    former_name = queue.task(invoice, name="former")
    with queue.function_worker():
        with pytest.raises(witan.TaskFailedError, match="invoice was called directly"):
            checkout.submit().result(30)
        assert client.get("/invoice") is None
        assert outer.options(id="t").submit().result(30) == "t"
        assert invoice.submit(2).result(30) == former_name.submit(0).result(30) == "sent"


def test_a_coroutine_completes_only_its_own_task(own):
    queue = own.queue("/q")

    @queue.task(name="invoice")
    async def invoice():
        await queue.completion("sent").commit()

    @queue.task(name="checkout", max_attempts=1)
    async def checkout():
        await asyncio.gather(invoice())

    async def work():
        async with queue.function_worker():
            assert "called directly" in (await queue.wait(await checkout.submit(), 60)).error
            assert await (await invoice.submit()).result(60) == "sent"

    asyncio.run(work())


def test_failures_that_a_retry_cannot_cure_take_one_attempt(client):
    tasks, plain = client.queue("/q"), client.queue("/plain")
    divide = tasks.task(name="divide", backoff=0)(lambda number: {1 / number})
    with tasks.function_worker(), plain.worker()(lambda _: {}):
        for task, text, attempts in (
            (divide.options(delay=-1).submit(0), "ZeroDivisionError", 3),
            (divide.submit(1), "result must be JSON", 1),
            (tasks.submit("[" * 500_000, delay=-0.01), "no JSON", 1),
            (tasks.submit('{"function":"divide","args":"1"}'), "must be", 1),
            (tasks.submit('{"function":"os.system"}', backoff=0), "has no function", 3),
        ):
            with pytest.raises(witan.TaskFailedError, match=text) as caught:
                divide.by_id(task.id).result(60)
            assert caught.value.ran and tasks.get(task).attempts == attempts
        assert plain.wait(plain.submit(), 60).attempts == 1


def test_stored_error_names_causes_and_members_within_its_limit(client):
    tasks = client.queue("/q")

    def chain(texts):
        try:
            chain(texts[1:]) if texts[1:] else {}[texts[0]]
        except Exception as error:
            raise OSError(texts[0]) from error

    def cycle():
        first, second = KeyError("first"), ValueError("second")
        first.__cause__, second.__context__ = second, first
        return first

    @tasks.task(name="fails", max_attempts=1)
    def fails(kind):
        if kind == "group":
            raise ExceptionGroup("all", [*(OSError("same") for _ in range(50)), ExceptionGroup("inner", [cycle()])])
        if kind == "hidden":
            try:
                chain(["secret"])
            except OSError:
                raise ValueError("plain") from None
        chain(["é" * 2000] * 3 + [f"step {number}" for number in range(30)] + ["root"])

    with tasks.function_worker():
        group, long, hidden = (tasks.wait(fails.submit(kind), 60).error for kind in ("group", "long", "hidden"))
    assert group.count("OSError: same") == 1 and "KeyError: 'first'\ncaused by ValueError: second\nTraceback" in group
    assert long.startswith("OSError: éé") and "more exceptions)\ncaused by KeyError: 'root' (test_" in long
    assert "secret" not in hidden and hidden.endswith("from None")


def test_each_failed_attempt_has_one_log_line(client, caplog):
    tasks = client.queue("/q")

    def retry(_):
        raise witan.Retry(0, "later")

    handlers = {
        "raises": lambda _: 1 / 0,
        "retries": retry,
        "stops": lambda task: task.stop.wait(60) and None,
        "uncommitted": lambda task: task.completion() and None,
        "large": lambda _: bytes((1 << 20) + 1),
        "committed": lambda task: task.completion().commit() and None,
        "released": lambda task: tasks.cancel(task.id) or task.release(),
    }
    with tasks.worker(capacity=7)(lambda task: handlers[task.id](task)):
        for name in handlers:
            tasks.submit(id=name, max_attempts=1, timeout=0.2 if name == "stops" else 60)
        assert tasks.wait_all(60).failed == 5
    lines = [line.partition(" has failed: ")[0] for line in caplog.messages]
    assert sorted(lines) == sorted(f"attempt 1 of the task {name!r}" for name in list(handlers)[:5])


def test_options_of_a_function_apply_unless_the_producer_has_chosen_others(client, caplog):
    tasks, runs = client.queue("/q"), []

    def fail(label):
        runs.append(label)
        raise KeyError

    once = tasks.task(name="once", max_attempts=1, backoff=0)(fail)
    tasks.task(name="often", max_attempts=5, backoff=0)(fail)
    tasks.task(name="slow", max_attempts=1, timeout=0.05)(lambda _: tasks.current_task().stop.wait(60) and "late")

    def foreign(function, label, **options):
        return tasks.submit(json.dumps({"function": function, "args": [label]}), id=label, **options)

    foreign("once", "a"), foreign("often", "b"), foreign("once", "c", max_attempts=2), foreign("slow", "d")
    once.options(id="e", max_attempts=3).submit("e"), once.options(id="f").submit("f")
    with tasks.function_worker(capacity=6):
        assert tasks.wait_all(60).failed == 6
    assert [tasks.get(label).attempts for label in "abcdef"] == [1, 5, 2, 1, 3, 1]
    assert "".join(sorted(runs)) == "abbbbbcceeef" and "timed out after 50ms" in tasks.get("d").error
    assert tasks.get("f").data == b'{"function":"once","args":["f"],"kwargs":{}}' and "given back" not in caplog.text


def test_foreign_task_gets_the_tags_priority_and_retention_of_its_function(own, client):
    tasks, plain = own.queue("/q"), client.queue("/q")
    render = tasks.task(name="render", tags=["gpu"], priority=-7, retention=1)(lambda: "rendered")

    async def work():
        task = await tasks.submit('{"function":"render"}', id="a/state/assigned/b")
        async with tasks.function_worker():
            assert await (await render.options(tags=[], retention=60).submit()).result(60) == "rendered"
            found = await asyncio.to_thread(eventually, lambda: (now := plain.get(task)).tags and now)
            assert (found.state, found.attempts, found.tags, found.priority) == ("waiting", 0, ["gpu"], -7)
            async with tasks.function_worker(tags=["gpu"]):
                await asyncio.to_thread(eventually, lambda: plain.get(task) is None)

    asyncio.run(work())


def test_task_that_has_spent_the_attempts_of_its_function_does_not_run_again(client):
    old, new, runs = client.queue("/q"), client.queue("/q"), []

    @old.task(name="charge")
    def charge():
        worker.stop()
        raise witan.Retry(0, "the bank is closed")

    new.task(name="charge", max_attempts=1)(lambda: runs.append(1))
    task, worker = charge.submit(), old.function_worker(grace=60)
    worker.run()
    with new.function_worker(), pytest.raises(witan.TaskFailedError, match="(?s)no further attempt.*bank is closed"):
        task.result(60)
    assert runs == []


def test_reading_a_task_of_another_function_warns_once(client, caplog):
    tasks = client.queue("/q")
    one, two = tasks.task(name="one")(lambda: 1), tasks.task(name="two")(lambda: 2)
    with tasks.function_worker():
        task = one.submit()
        assert one.by_id(task.id).result(60) == 1 and one.by_id(task.id).info() and "is a call" not in caplog.text
    wrong = two.by_id(task.id)
    assert wrong.result(60) == 1 and wrong.info() and two.by_id(task.id).info()
    assert caplog.text.count("is a call of one, and not of two") == 2


def test_annotations_of_functions_and_listeners_are_not_evaluated(own, caplog):
    queue = own.queue("/q")

    @queue.task(name="count")
    async def count(orders: Unknown, pipe: multiprocessing.Queue[int] = None) -> Unknown:  # noqa: F821
        return len(orders)

    def ended(error: Unknown) -> None:  # noqa: F821
        pass

    async def work():
        async with queue.function_worker() as worker:
            worker.on_end(ended)
            return await (await count.options(id="a").submit([1, 2])).result(60)

    assert asyncio.run(work()) == 2 and inspect.iscoroutinefunction(count) and "will fail" not in caplog.text


def test_mistakes_of_the_caller_are_named(client):
    tasks = client.queue("/q")
    with pytest.raises(witan.InvalidError, match="no functions"):
        tasks.function_worker()
    one = tasks.task(lambda value: value)
    for kind, call in (
        (TypeError, one.submit),
        (TypeError, lambda: one.submit(b"bytes")),
        (TypeError, lambda: one.submit(float("nan"))),
        (TypeError, lambda: one.options(countdown=1)),
        (TypeError, lambda: tasks.task(asyncio.sleep)),
        (witan.ExistsError, lambda: tasks.task(name=one.name)(lambda: 1)),
        (witan.InvalidError, lambda: tasks.task(name="x" * 98)(lambda: 1)),
        (witan.InvalidError, lambda: tasks.task(name="x", max_attempts=0)(lambda: 1)),
        (witan.InvalidError, lambda: tasks.task(name="x", timeout=float("inf"))(lambda: 1)),
        (witan.InvalidError, lambda: tasks.task(name="x", tags=[""])(lambda: 1)),
        (witan.NotFoundError, tasks.current_task),
    ):
        with pytest.raises(kind):
            call()
    assert tasks.list().tasks == []


def test_damaged_data_raises_only_invalid_error():
    rng, readable = random.Random(1), 0
    for _ in range(5000):
        data = bytearray(b'{"function":"f","args":[1,[]],"kwargs":{"a":null}}')
        for _ in range(rng.randint(1, 3)):
            at = rng.randrange(len(data))
            data[at : at + rng.randrange(9)] = rng.choice([b"", b"1", b'""', b"[]", b"{}", rng.randbytes(1)])
        with contextlib.suppress(witan.InvalidError):
            assert list(map(type, decode_call(bytes(data)))) == [str, list, dict, list]
            readable += 1
    assert readable > 10


def test_the_delay_of_a_retry_outlasts_a_restart_while_schedules_tick(client, witan_server):
    tasks, ticks = client.queue("/q"), []
    tick = tasks.task(name="tick")(ticks.append)

    @tasks.task(name="later", backoff=0)
    def later():
        raise witan.Retry(datetime.timedelta(hours=2), "not yet")

    with tasks.function_worker():
        task = later.submit()
        eventually(lambda: "not yet" in task.info().error)
    tick.schedule("often", ["x"], every=1)
    witan_server.restart()
    with tasks.function_worker():
        eventually(lambda: ticks[:2] == ["x", "x"])
    assert (task.info().state, task.info().attempts) == ("waiting", 1)
    task.cancel()
    with pytest.raises(witan.TaskFailedError, match="cancelled"):
        task.result(30)


def test_plain_functions_of_an_async_queue_run_beside_the_loop(own):
    tasks, together = own.queue("/q"), threading.Barrier(40)
    meet = tasks.task(name="meet")(lambda: [together.wait(60), tasks.current_task().id])

    async def work():
        async with tasks.function_worker(capacity=40):
            for task in [await meet.submit() for _ in range(40)]:
                assert (await task.result(60))[1] == task.id

    asyncio.run(work())


@pytest.fixture
def jobs(witan_server, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "jobs.py").write_text(f"""
import asyncio, sys, time, witan
queue = witan.AsyncClient({witan_server.endpoint!r}).queue("/q")
lacks_context = witan.Client.from_context("absent.context", keep_trying=True).queue("/q")
lacks_context.task(print)
@queue.task
async def awaits():
    print("running"), await asyncio.sleep(600)
@queue.task
def blocks():
    print("running"), time.sleep(600)
if __name__ == "__main__":
    asyncio.run(globals()[sys.argv[1]].options(id=sys.argv[1]).submit())
""")


def test_one_signal_gives_async_tasks_back_and_two_end_the_worker(client, jobs):
    tasks = client.queue("/q")
    with harness.RunningProcess([*WORKER, "jobs:queue", "--capacity=2", "--json"]) as worker:
        assert "jobs.awaits, jobs.blocks" in json.loads(worker.line(60))["text"]
        for count, name in enumerate(("awaits", "blocks"), 1):
            run(sys.executable, "jobs.py", name)
            wait_for(worker, "running", count)
        worker.process.terminate()
        eventually(lambda: tasks.get("awaits").attempts == 0)
        assert tasks.get("blocks").state == "running" and worker.interrupt(60) == -signal.SIGINT
    eventually(lambda: tasks.list().workers == [])
    with tasks.worker()(print):  # a leader without these functions
        eventually(lambda: tasks.get("blocks").attempts == 0)


def test_workers_have_the_defaults_of_the_library_and_of_task_work():
    assert re.search(r"int capacity = 1;.*grace\{\};", (harness.REPOSITORY / "include/witan/tasks.h").read_text(), re.S)
    for command in ([harness.witan_binary(), "task", "work"], WORKER):
        assert re.search(r"\(default 1\).*\(default 0[s,]", " ".join(run(*command, "--help").split()))
    for worker in (witan.TaskQueue.worker, witan.TaskQueue.function_worker, witan.Participant.worker):
        assert [inspect.signature(worker).parameters[name].default for name in ("capacity", "grace")] == [1, 0]


def test_the_command_explains_a_wrong_target(jobs):
    for words, code, text in (
        ("jobs", 2, "expected MODULE:QUEUE"),
        ("absent.tasks:queue", 2, "no module absent.tasks"),
        ("jobs:absent", 2, "no variable"),
        ("jobs:blocks", 2, "is a TaskFunction"),
        ("jobs:queue --capacity 0", 1, "capacity"),
        ("jobs:lacks_context", 1, "absent.context"),
    ):
        done = subprocess.run([*WORKER, *words.split()], capture_output=True, text=True, timeout=60)
        assert done.returncode == code and text in done.stderr and "Traceback" not in done.stderr
