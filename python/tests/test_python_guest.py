"""Signals, the GIL, the exit, the garbage collector and child processes."""

import gc
import os
import signal
import time

import pytest

import witan
from helpers import ends_quietly
from waiting import eventually

WAITS = [
    "session.lock('/l')",
    "list(client.watch('/none'))",
    "session.messenger('/m').members(1)",
    "session.config('/c', int, timeout=None)",
    "session.queue('/q').worker()(print).run()",
    "session.lock('/own').stop.wait() and list(client.observe_group('/g').views())",
    "asyncio.run(witan.AsyncClient(ENDPOINT).session(600).lock('/l'))",
]
BUSY = """
    entered = threading.Semaphore(0)
    def hang(*arguments):
        entered.release()
        time.sleep(600)
    def spin(call):
        while True:
            call()
    lock, node, queue = session.lock('/l'), session.messenger('/m', id='a'), session.queue('/q')
    node.handler('hang')(hang), node.handler('echo')(lambda request: ''), node.start(), queue.submit()
    for call in (queue.worker()(hang).run, lambda: node.call('hang', timeout=None), lambda: node.call('echo'),
                 lambda: session.config('/c', hang, fallback=''), lambda: client.list('/')):
        threading.Thread(target=spin, args=[call], daemon=True).start()
    for _ in range(3):
        entered.acquire()
"""


@pytest.mark.parametrize("wait", WAITS)
def test_ctrl_c_ends_a_wait_and_leaves_no_waiter(script, client, session, wait):
    with session.lock("/l"):
        process = script(f"try:\n print()\n {wait}\nexcept KeyboardInterrupt:\n print('ended')\n sys.stdin.read()")
        process.stdout.readline()
        time.sleep(0.5)
        process.send_signal(signal.SIGINT)
        assert process.stdout.readline() == "ended\n"
        eventually(lambda: len(client.list("/l/")) == 1)
        ends_quietly(process)


def test_a_second_ctrl_c_leaves_a_hanging_handler(script, client):
    client.queue("/q").submit()
    process = script("session.queue('/q').worker()(lambda task: print() or time.sleep(600)).run()")
    process.stdout.readline()
    process.send_signal(signal.SIGINT)
    assert "waiting for the running handlers" in process.stderr.readline()
    process.send_signal(signal.SIGINT)
    assert process.wait(60) == -signal.SIGINT
    eventually(lambda: client.queue("/q").list().workers == [])


def test_leases_are_renewed_while_a_handler_holds_the_gil(script, client):
    script("client.session(ttl=4).queue('/q').worker()(lambda task: str(ctypes.PyDLL(None).sleep(9))).run()")
    queue = client.queue("/q")
    assert queue.wait(queue.submit(max_attempts=1).id, 60).result == b"0"


@pytest.mark.parametrize("end", ["pass", "threading.excepthook = id; client.close()"])
def test_the_exit_frees_the_locks_while_handlers_hang(script, session, end):
    ends_quietly(script(f"{BUSY}    {end}\n    sys.exit(3)"), 3)
    assert session.lock("/l", 30)


def test_a_forked_child_leaves_its_parent_alone(script):
    output = ends_quietly(
        script(
            BUSY
            + """
    for _ in range(10):
        if os.fork() == 0:
            for call in (lambda: session.lock('/k'), session.counter('/n').add, lambda: node.call('x'), node.members):
                try:
                    call()
                except witan.UnavailableError:
                    print(end='.')
            assert lock.stop.wait()
            client.close()
            own = witan.Client(ENDPOINT).session(600).lock('/child', 30)
            sys.exit()
        assert os.wait()[1] == 0
    lock.transaction().put('/k', '').commit()
    """
        )
    )
    assert output == "." * 40


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_children_of_multiprocessing_end_their_sessions_after_their_threads(script, client, method):
    ends_quietly(
        script(f"""
    def work():
        global lock
        lock = witan.Client(ENDPOINT).session(600).lock('/l', 30)
        threading.Timer(0.2, lock.transaction().put(f'/done/{{os.getpid()}}', '').commit).start()
    if __name__ == '__main__':
        for _ in range(3):
            multiprocessing.get_context({method!r}).Process(target=work).start()
    """)
    )
    assert len(client.list("/done/")) == 3


def test_garbage_ends_its_keys_and_its_threads(client, witan_server):
    def use(number):
        own = witan.Client(witan_server.endpoint).session(600)
        with own.lock(f"/l{number}") as lock:
            lock.transaction().put(f"/k{number}", "", session=own).commit()
        cycle = [lock, own.messenger("/m"), own.config("/c", int, fallback="1")]
        cycle.append(cycle)
        cycle[1].handler("m")(print)
        cycle[2].on_change(max)
        with pytest.raises(TypeError):
            own.queue("/q").worker(capacity="1")(print).run()

    before = len(os.listdir("/proc/self/task"))
    for number in range(10):
        use(number)
    eventually(lambda: gc.collect() >= 0 and len(os.listdir("/proc/self/task")) <= before)
    eventually(lambda: client.list("/k") == [])
