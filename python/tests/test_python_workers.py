"""Workers outlast functions that hang, and the signals of a deploy."""

import asyncio
import contextlib
import functools
import gc
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading
import weakref

import pytest

import harness
import witan
from waiting import eventually, wait_for

JOBS = """
import asyncio, ctypes, multiprocessing.shared_memory, os, pathlib, resource, subprocess, time, witan
assert not os.path.exists("../broken"), "the import fails"
queue = witan.{kind}({endpoint!r}).queue({name!r})
os.chdir("..")
@queue.task
def child(name):
    subprocess.run(["sh", "-c", f"echo $$ > {{name}}; echo running; exec sleep 600"], check=True)
@queue.task
def own_error():
    assert subprocess.call("echo running; exec sleep 600", shell=True) == 0
@queue.task
{prefix}def waits():
    os.write(1, b"running\\n")
    while not os.path.exists("go"):
        time.sleep(0.05)
@queue.task
def process():
    return os.getpid()
@queue.task
def holds_gil(seconds):
    os.write(1, b"running\\n")
    ctypes.PyDLL(None).sleep(seconds)
@queue.task
def crashes(code=None):
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    ctypes.string_at(0) if code is None else os._exit(code)
@queue.task
def shares_memory(then):
    memory = multiprocessing.shared_memory.SharedMemory(create=True, size=1)
    pathlib.Path(then).write_text(f"{{memory.name}} {{subprocess.Popen(['sleep', '600']).pid}}")
    crashes() if then == "crash" else time.sleep(600)
if isinstance(queue._client, witan.AsyncClient):
    @queue.task
    async def sleeps():
        await asyncio.sleep(600)
    @queue.task
    async def fills_pool(threads):
        await asyncio.gather(*(asyncio.to_thread(time.sleep, 600) for _ in range(threads)))
"""


@pytest.fixture
def start(witan_server, client, tmp_path):
    """Returns a queue and its worker, which has a process group of its own."""

    def end_group(worker):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(worker.process.pid, signal.SIGKILL)

    def start(name, *flags, kind="Client", more="", wrapper=()):
        folder, prefix = tmp_path / name, "async " * (kind == "AsyncClient")
        folder.mkdir()
        code = JOBS.format(kind=kind, endpoint=witan_server.endpoint, name=name, prefix=prefix)
        (folder / "jobs.py").write_text(code + more)
        popen = functools.partial(subprocess.Popen, cwd=folder, start_new_session=True)
        words = [*wrapper, sys.executable, "-m", "witan", "worker", "jobs:queue", "--capacity=8", *flags]
        worker = stack.enter_context(harness.RunningProcess(words, popen=popen))
        stack.callback(end_group, worker)
        return client.queue(name), worker

    with contextlib.ExitStack() as stack:
        yield start


def call(queue, function, *args, **options):
    return queue.submit(json.dumps({"function": f"jobs.{function}", "args": args}), max_attempts=1, **options)


def await_end(pid):
    """An orphan stays a zombie until the system reaps it."""
    stat = pathlib.Path(f"/proc/{pid}/stat")
    eventually(lambda: not stat.exists() or ") Z " in stat.read_text(), ignoring=OSError)


def states(queue):
    return [(task.state, task.attempts) for task in queue.list().tasks]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signals_for_all_processes_spend_no_attempt(start, tmp_path, number):
    queue, worker = start("q")
    call(queue, "child", "pid"), call(queue, "own_error"), call(queue, "waits")
    wait_for(worker, "running", 3)
    child = int((tmp_path / "pid").read_text())
    os.kill(child, number)
    eventually(lambda: not os.path.exists(f"/proc/{child}"))
    os.killpg(worker.process.pid, number)
    wait_for(worker, "AssertionError")
    worker.process.send_signal(number)  # as a wrapper does
    (tmp_path / "go").touch()
    assert worker.wait(60) == 0
    assert states(queue) == [("waiting", 0), ("waiting", 0), ("done", 1)]


def test_signal_that_another_thread_receives_spends_no_attempt(start, client):
    """The task starts early in a sleep of the main thread, which alone runs the handler of the signal."""
    call(client.queue("q"), "signalled")
    queue, worker = start("q", more="""
import signal, threading
@queue.task
def signalled():
    signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
    raise OSError("the child process has ended")
""")
    assert worker.wait(60) == 0
    assert states(queue) == [("waiting", 0)]


def test_sighup_stops_the_worker_in_order(start, tmp_path):
    queue, worker = start("q", more="import signal; signal.signal(signal.SIGHUP, signal.SIG_DFL)")
    call(queue, "waits")
    wait_for(worker, "running")
    worker.process.send_signal(signal.SIGHUP)
    eventually(lambda: queue.list().workers[0].capacity == 0)
    (tmp_path / "go").touch()
    assert worker.wait(60) == 0 and states(queue) == [("done", 1)]


@pytest.mark.parametrize(
    "call_at_import", ["signal.signal(1, signal.SIG_IGN)", "signal.signal(1, print)", "faulthandler.register(1)"]
)
def test_ignored_or_handled_sighup_is_no_stop(start, call_at_import):
    queue, worker = start("q", more=f"import faulthandler, signal, sys; sys.stdout = sys.stderr; {call_at_import}")
    queue.wait(call(queue, "process"), 60)
    worker.process.send_signal(signal.SIGHUP)
    if "SIG_IGN" not in call_at_import:
        wait_for(worker, "<frame" if "print" in call_at_import else "most recent call first")
    assert queue.wait(call(queue, "process"), 60).state == "done"
    worker.process.terminate()
    assert worker.wait(60) == 0


def test_hanging_calls_end_with_a_new_process_or_after_the_grace(start, tmp_path):
    plain, blocked_loop = start("plain", "--capacity=1"), start("loop", "--capacity=1", kind="AsyncClient")
    deployed, old = start("deployed", "--grace=0")
    call(plain[0], "child", "hung", timeout=1), call(blocked_loop[0], "waits", timeout=1)
    call(deployed, "child", "stopped")
    wait_for(old, "running")
    old.process.terminate()
    for queue, worker in (plain, blocked_loop):
        assert queue.wait(call(queue, "process"), 60).state == "done"
        assert queue.list().workers[0].name.endswith(f":{worker.process.pid}")
        wait_for(worker, "replacing the process")
        worker.process.terminate()
        assert worker.wait(60) == 0 and states(queue) == [("failed", 1), ("done", 1)]
    wait_for(old, "a longer --grace")
    assert old.wait(60) == 0 and states(deployed) == [("waiting", 0)]
    for name in ("hung", "stopped"):
        await_end(int((tmp_path / name).read_text()))


def test_tasks_behind_a_blocked_event_loop_run_after_the_restart(start):
    queue, worker = start("q", "--grace=0", kind="AsyncClient")
    call(queue, "waits", timeout=2)
    wait_for(worker, "running")
    assert queue.wait(call(queue, "process"), 40).state == "done"
    wait_for(worker, "replacing the process")
    assert states(queue) == [("failed", 1), ("done", 1)]


def test_held_gil_or_full_pool_replaces_the_process_only_after_the_attempt(start, tmp_path):
    (slow, slow_worker), (held, held_worker) = start("slow"), start("held")
    full, full_worker = start("full", kind="AsyncClient")
    leaving, leaving_worker = start("exit", kind="AsyncClient")
    healthy = call(slow, "holds_gil", 8)
    call(full, "sleeps")
    call(held, "holds_gil", 600, timeout=1), call(full, "fills_pool", 40, timeout=1)
    leaving.wait(call(leaving, "fills_pool", 1, timeout=1), 60)
    leaving_worker.process.terminate()
    for queue, worker in ((held, held_worker), (full, full_worker)):
        wait_for(worker, "replacing the process")
        assert queue.wait(call(queue, "process"), 60).state == "done"
    assert leaving_worker.wait(60) == 0 and slow.wait(healthy, 60).state == "done"
    slow_worker.process.terminate()
    assert slow_worker.wait(60) == 0


def test_grace_also_ends_a_held_gil_and_the_threads_of_a_pool(start):
    held, held_worker = start("held", "--grace=0")
    pool, pool_worker = start("pool", "--grace=0", kind="AsyncClient")
    call(held, "holds_gil", 600), call(pool, "fills_pool", 1)
    wait_for(held_worker, "running")
    eventually(lambda: states(pool) == [("running", 1)] and pool.wait(call(pool, "process"), 60))
    held_worker.process.terminate(), pool_worker.process.terminate()
    assert held_worker.wait(60) == 0 and pool_worker.wait(60) == 0


def test_failed_import_is_repeated_only_in_a_replacement(start, tmp_path):
    queue, worker = start("q")
    call(queue, "waits", timeout=1)
    wait_for(worker, "running")
    (tmp_path / "broken").touch()
    assert start("new")[1].wait(60) == 1
    wait_for(worker, "could not import")
    (tmp_path / "broken").unlink()
    assert queue.wait(call(queue, "process"), 60).state == "done"


@pytest.mark.parametrize("kind", ["Client", "AsyncClient"])
def test_crash_costs_one_attempt_and_no_wait_for_the_lease(start, kind):
    queue, worker = start("q", "--capacity=1", kind=kind, more="queue.task(name='once', max_attempts=1)(crashes)")
    crashing = [call(queue, "crashes"), queue.submit('{"function":"once","args":[0]}')]
    assert queue.wait(call(queue, "process"), 60).state == "done"
    wait_for(worker, "has ended with the signal 11"), wait_for(worker, f"its last task was {crashing[1].id!r}")
    assert queue.wait_all(5).workers == 1 and states(queue) == [("failed", 1), ("failed", 1), ("done", 1)]
    worker.process.terminate()
    assert worker.wait(60) == 0


def test_crashes_without_a_task_end_the_first_import_and_delay_later_starts(start):
    importing = start("first", more="crashes()")[1]
    idle = start("idle", more="""
import threading
def crash():
    while "witan-heartbeat" not in str(threading.enumerate()):
        time.sleep(0.01)
    time.sleep(0.3), crashes()
threading.Thread(target=crash).start()
""")[1]
    assert importing.wait(60) == -signal.SIGSEGV
    wait_for(idle, "the next try is in 2 s")
    idle.process.terminate()
    assert idle.wait(60) == 0


def test_replaced_process_leaves_no_program_and_no_shared_memory(start, tmp_path):
    wrapper = ["sh", "-c", 'sleep 600 & echo $! > sidecar; exec "$@"', "sh"]
    workers = {then: start(f"{then}-queue", wrapper=wrapper) for then in ("crash", "hang")}
    for then, (queue, _) in workers.items():
        call(queue, "shares_memory", then, timeout=1 if then == "hang" else 60)
    for then, (_, worker) in workers.items():
        wait_for(worker, "replacing the process")
        memory, program = (tmp_path / then).read_text().split()
        await_end(int(program))
        eventually(lambda memory=memory: not os.path.exists(f"/dev/shm/{memory}"))
        sidecar = int((tmp_path / f"{then}-queue/sidecar").read_text())
        assert ") S " in pathlib.Path(f"/proc/{sidecar}/stat").read_text()


def test_parent_and_child_end_together(start):
    (killed, parent), (aborted, worker), (held, signalled) = start("killed"), start("aborted"), start("held")
    child = int(killed.wait(call(killed, "process"), 60).result)
    parent.process.kill()
    await_end(child)
    aborted.wait(call(aborted, "process"), 60)
    worker.process.send_signal(signal.SIGUSR1)
    assert worker.wait(60) == -signal.SIGUSR1
    call(held, "holds_gil", 600)
    wait_for(signalled, "running")
    signalled.process.send_signal(signal.SIGINT), signalled.process.send_signal(signal.SIGTERM)
    assert signalled.wait(60) == -signal.SIGTERM


@pytest.mark.accept
def test_stop_without_a_grace_lets_a_plain_function_finish(start, tmp_path):
    queue, worker = start("q")
    call(queue, "waits")
    wait_for(worker, "running")
    worker.process.terminate()
    wait_for(worker, "waiting for running functions")
    with pytest.raises(subprocess.TimeoutExpired):
        worker.process.wait(3)  # the warning comes at the time at which a grace would end the function
    (tmp_path / "go").touch()
    assert worker.wait(60) == 0 and states(queue) == [("done", 1)]


def test_spare_thread_replaces_a_function_that_hangs(client):
    queue, end = client.queue("/q"), threading.Event()
    hangs = queue.task(name="hangs", timeout=0.01, max_attempts=1)(lambda: end.wait(60))
    frees = queue.task(name="frees")(end.set)
    with queue.function_worker(spare_threads=1):
        hangs.submit()
        assert frees.submit().result(30) is None
    with pytest.raises(witan.InvalidError, match="spare threads"):
        queue.function_worker(spare_threads=-1).run()


def test_runner_gives_tasks_back_while_its_loop_is_blocked(own, client):
    queue, plain, calls = own.queue("/q"), client.queue("/q"), []
    queue.task(name="jobs.counts")(lambda: calls.append(1))

    async def work():
        async with queue.function_worker(capacity=2):
            task = call(plain, "counts")  # this call and the next one block the loop
            eventually(lambda: plain.list().workers[0].capacity == 0, 60)
            eventually(lambda: states(plain) == [("waiting", 0)])
            await queue.wait(task, 60)

    asyncio.run(work())
    assert states(plain) == [("done", 1)] and calls == [1]


def test_failed_plain_function_of_an_async_queue_drops_its_locals(own, caplog, request):
    caplog.set_level("CRITICAL", "witan")  # a captured record keeps its traceback
    gc.disable()
    request.addfinalizer(gc.enable)
    # The long TTL keeps a pause of the machine from taking the only attempt.
    queue, locals_alive = own.session(ttl=600).queue("/q"), weakref.WeakSet()

    @queue.task(name="fails", max_attempts=1)
    def fails(is_stop):
        local = threading.Event()
        locals_alive.add(local)
        raise StopIteration if is_stop else KeyError

    async def work():
        async with queue.function_worker():
            for text in ("StopIteration", "KeyError"):
                assert text in (await queue.wait(await fails.submit(text == "StopIteration"), 60)).error

    asyncio.run(work())
    eventually(lambda: not locals_alive)
