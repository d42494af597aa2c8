"""Tasks that are functions, and the command that runs them."""

import asyncio
import contextlib
import datetime
import json
import random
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


def test_reading_a_task_of_another_function_warns_once(client, caplog):
    tasks = client.queue("/q")
    one, two = tasks.task(name="one")(lambda: 1), tasks.task(name="two")(lambda: 2)
    with tasks.function_worker():
        task = one.submit()
        assert one.by_id(task.id).result(60) == 1 and one.by_id(task.id).info() and "is a call" not in caplog.text
    wrong = two.by_id(task.id)
    assert wrong.result(60) == 1 and wrong.info() and two.by_id(task.id).info()
    assert caplog.text.count("is a call of one, and not of two") == 2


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
            assert list(map(type, decode_call(bytes(data)))) == [str, list, dict]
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
    with harness.RunningProcess([*WORKER, "jobs:queue", "--grace", "0.1", "--json"]) as worker:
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


def test_the_command_explains_a_wrong_target(jobs):
    for words, code, text in (
        ("jobs", 2, "expected MODULE:QUEUE"),
        ("absent.tasks:queue", 2, "no module absent.tasks"),
        ("jobs:absent", 2, "no variable"),
        ("jobs:blocks", 2, "is a TaskFunction"),
        ("jobs:queue --capacity 0", 1, "capacity"),
    ):
        done = subprocess.run([*WORKER, *words.split()], capture_output=True, text=True, timeout=60)
        assert done.returncode == code and text in done.stderr and "Traceback" not in done.stderr
