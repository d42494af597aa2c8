"""The ends of blocks, losses, and the starts and ends of Runners."""

import asyncio
import gc
import queue
import time
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest

import witan
from waiting import eventually


def messenger(session):
    node = session.messenger("/x", id="a")
    node.start(30)
    return node


HOLDERS = {
    "lock": lambda client, session: session.lock("/x"),
    "permit": lambda client, session: session.semaphore("/x", 2),
    "lead": lambda client, session: session.election("/x").campaign(),
    "instance": lambda client, session: session.register("x", witan.Instance("127.0.0.1", 80)),
    "config": lambda client, session: session.config("/x", int, fallback="1"),
    "group": lambda client, session: client.join_group("/x", ttl=600),
    "member": lambda client, session: messenger(session),
}


@pytest.mark.parametrize("kind", HOLDERS)
def test_keys_are_gone_after_the_block_of_their_object_or_client(client, session, witan_server, caplog, kind):
    before = client.list("")
    for _ in range(10):
        with HOLDERS[kind](client, session):
            eventually(lambda: client.list("") != before)
        assert client.list("") == before
        with witan.Client(witan_server.endpoint) as other:
            _held = HOLDERS[kind](other, other.session(600))
            eventually(lambda: client.list("") != before)
        assert client.list("") == before
    assert caplog.text == ""


@pytest.mark.parametrize("kind", ["lock", "permit", "lead"])
def test_holding_without_a_reference_lasts_until_its_release(client, kind):
    holding = weakref.ref(HOLDERS[kind](client, client.session(600)))
    gc.collect()
    assert holding().remaining > 0 and client.get(holding().key)
    holding().release(wait=True)
    assert holding() is None and client.list("/x") == []


def test_lost_holding_is_freed(client):
    holding = weakref.ref(client.session(2).lock("/l"))
    client.delete(holding().key)
    eventually(lambda: holding() is None)


def test_statements_that_would_hold_nothing_raise(session, own):
    with pytest.raises(TypeError, match="campaign"), session.election("/e"):
        pass
    with pytest.raises(TypeError, match="hold"), session.barrier("/b"):
        pass
    call = own.session().lock("/l")
    with pytest.raises(TypeError, match="await"):
        bool(call)
    call.close()


def test_close_and_release_can_wait(client, session, own):
    async def run():
        lease = own.session(600)
        await (await lease.lock("/l")).release()
        assert client.list("/l") == []
        _held = await lease.lock("/l")
        await own.close()
        assert client.list("/l") == []

    asyncio.run(run())
    session.lock("/l").release(wait=True)
    assert client.list("/l") == []


def test_a_block_ends_with_a_warning_while_the_server_hangs(client, session, witan_server, caplog):
    with session.lock("/l"):
        witan_server.pause()
    assert "no server has confirmed all releases" in caplog.text
    witan_server.resume()
    assert client.session().lock("/l", 60)


def test_the_end_of_a_client_lets_its_worker_store_the_last_result(client, witan_server):
    task, began = client.queue("/q").submit(max_attempts=1), queue.Queue()
    with ThreadPoolExecutor() as pool, witan.Client(witan_server.endpoint) as other:
        pool.submit(other.session(600).queue("/q").worker()(lambda _: began.put(1) or time.sleep(3) or "late").run)
        began.get(timeout=30)
    assert client.queue("/q").wait(task, 30).result == b"late"


def test_losses_are_logged_heard_and_raised(client, witan_server, caplog):
    session, heard = client.session(ttl=3), queue.Queue()
    session.on_loss(lambda: heard.put("session"))
    with pytest.raises(witan.LostError, match="during its block"), session.lock("/l") as lock:
        lock.on_loss(lambda: heard.put("lock"))
        witan_server.cut_off()
        assert {heard.get(timeout=30), heard.get(timeout=30)} == {"session", "lock"}
        witan_server.reconnect()
    assert caplog.text.count(f"{lock.key!r} is lost") == 1 and "has lost its lease" in caplog.text
    lock.on_loss(lambda: heard.put("late"))
    assert heard.get(timeout=30) == "late"


def test_listener_with_wrong_parameters_is_reported_at_once(client, session, caplog):
    worker = client.queue("/q").worker()(print)
    session.on_loss(lambda optional=1: None), session.on_loss(dict), worker.on_end(lambda error: None)
    assert "will fail" not in caplog.text
    session.on_loss(lambda lock: None), worker.on_end(lambda: None)
    assert caplog.text.count("will fail") == 2 and "'lock'" in caplog.text


@pytest.fixture
def slow_log(caplog):
    """A listener that starts before a line is logged has time to look at the log without that line."""
    caplog.handler.addFilter(delay := lambda _: time.sleep(0.5) or True)
    yield caplog
    caplog.handler.removeFilter(delay)


def test_a_loss_is_in_the_log_before_a_listener_can_end_the_program(client, slow_log):
    logs = queue.Queue()
    with client.session(3, raise_on_loss=False).lock("/l") as lock:
        lock.on_loss(lambda: logs.put(slow_log.text))
        client.delete(lock.key)
        assert f"{lock.key!r} is lost" in logs.get(timeout=30)


def test_the_end_of_a_runner_is_in_the_log_before_a_listener_can_end_the_program(client, slow_log):
    tasks, logs = client.queue("/q"), queue.Queue()
    with pytest.raises(witan.InvalidError), tasks.worker(rule=lambda task, workers: 7)(print) as worker:
        worker.on_end(lambda _: logs.put(slow_log.text))
        tasks.submit()
        seen = logs.get(timeout=60)
    assert "the worker of '/q' has ended" in seen


def test_the_deletion_of_a_lock_reaches_a_listener_on_its_loop(own):
    async def run():
        lost = asyncio.Event()
        async with own.session(3, raise_on_loss=False).lock("/l") as lock:
            lock.on_loss(lost.set)
            await own.delete(lock.key)
            await asyncio.wait_for(lost.wait(), 30)
            return lock.remaining

    assert asyncio.run(run()) == 0


def test_listener_from_outside_a_loop_runs_on_the_loop_of_its_client(own, witan_server):
    session, loops = own.session(3), queue.Queue()

    @session.on_loss
    async def lost():
        loops.put(asyncio.get_running_loop())

    async def run():
        await (await session.lock("/l")).release()
        witan_server.cut_off()
        assert await asyncio.to_thread(loops.get, timeout=60) is asyncio.get_running_loop()
        witan_server.reconnect()
        await session.lock("/other")
        return asyncio.get_running_loop()

    closed = asyncio.run(run())
    witan_server.cut_off()
    assert loops.get(timeout=60) is not closed
    witan_server.reconnect()


@pytest.mark.parametrize("fails", [False, True])
def test_only_a_normal_end_of_the_block_counts_as_finished_work(client, caplog, fails):
    def take_part(fails=False, raises=False):
        with client.session(raise_on_loss=raises).double_barrier("/d", 3, 30):
            assert not fails

    with ThreadPoolExecutor(3) as pool:
        pool.submit(take_part, fails)
        lenient, strict = pool.submit(take_part), pool.submit(take_part, raises=True)
    assert lenient.exception() is None and isinstance(strict.exception(), witan.RefusedError) == fails
    assert ("has failed" in caplog.text) == fails and "is lost" not in caplog.text


def test_runners_that_cannot_start_raise_at_the_entry(client, session):
    me = session.participant("/absent", id="a")
    for runner, kind in (
        (client.queue("/q").worker(tags=["a\n"])(print), witan.InvalidError),
        (me.transitions()(print), witan.NotFoundError),
        (me.worker(client.queue("/q"))(print), witan.NotFoundError),
        (client.placement("/absent").controller(session), witan.NotFoundError),
    ):
        with pytest.raises(kind):
            runner.__enter__()


def test_a_runner_starts_in_an_outage_and_reports_its_end_at_once(client, witan_server, caplog):
    tasks, ends = client.queue("/q"), queue.Queue()
    worker = tasks.worker(rule=lambda task, workers: 7)(print)
    worker.on_end(ends.put)
    tasks.submit()
    witan_server.kill()
    with pytest.raises(witan.InvalidError), worker:
        witan_server.restart()
        ended = ends.get(timeout=60)
        logged = eventually(lambda: "the worker of '/q' has ended" in caplog.text)
    assert logged and "index 7" in str(ended) and "keeps trying" in caplog.text


def test_a_runner_keeps_the_interruption_of_its_block_and_outlasts_a_second_entry(client):
    tasks, ends = client.queue("/q"), queue.Queue()
    with pytest.raises(SystemExit), tasks.worker(rule=lambda task, workers: 7)(print) as worker:
        with pytest.raises(witan.RefusedError):
            worker.__enter__()
        worker.on_end(ends.put), tasks.submit()
        assert "index 7" in str(ends.get(timeout=60))
        raise SystemExit


def test_a_close_that_is_never_awaited_ends_the_session(client, own):
    session = own.session(600)
    asyncio.run(own.put("/k", "", session=session))
    _kept = session.close()
    eventually(lambda: client.get("/k") is None)


def test_a_timeout_tells_a_held_lock_from_a_missing_server(client, session, witan_server):
    def is_busy(wait, *arguments):
        with pytest.raises(witan.TimeoutError) as caught:
            wait(*arguments)
        return caught.value.busy

    other = client.session(600)
    with session.lock("/l"), session.barrier("/b").hold():
        assert is_busy(other.lock, "/l", 0) and is_busy(other.lock, "/l", 2) and is_busy(session.lock, "/l", 0)
        assert is_busy(other.barrier("/b").wait, 0)
    witan_server.kill()
    assert not is_busy(other.lock, "/l", 0.1)


def test_a_dropped_registration_warns(session):
    with pytest.warns(ResourceWarning, match="last reference"):
        session.register("web", witan.Instance("127.0.0.1", 80))
