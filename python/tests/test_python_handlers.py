"""Coroutine functions, the cancellation and context of handlers, and the cost of waits."""

import asyncio
import contextvars
import inspect
import os
import pickle
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest

import witan
from waiting import eventually


def test_frameworks_and_mocks_see_the_mode_of_a_method(client, own):
    for one, is_async in ((client, False), (own, True)):
        tasks = one.queue("/q")
        for method in (one.put, one.cache, one.session().lock, tasks.submit, tasks.task(lambda: 1).submit):
            assert inspect.iscoroutinefunction(method) == is_async
            assert inspect.iscoroutinefunction(inspect.unwrap(method)) == is_async
        assert list(inspect.signature(one.cache).parameters) == ["prefix", "timeout"]
        fake = mock.create_autospec(type(one), instance=True)
        for result in (fake.put("/k", ""), fake.cache("/k"), mock.MagicMock(spec=type(one)).get("/k")):
            assert inspect.iscoroutine(result) == is_async
            result.close()


async def hang(cancelled):
    try:
        await asyncio.Event().wait()
    finally:
        cancelled.release()


def test_unwanted_tasks_calls_and_transitions_are_cancelled(own):
    async def run():
        session, cancelled = own.session(), asyncio.Semaphore(0)
        tasks, node = session.queue("/q"), session.messenger("/m", id="a")
        node.handler("hang")(lambda _: hang(cancelled))
        await node.start()
        await own.placement("/p").ensure(witan.PlacementSpec(1, transition_timeout=1))
        steps = session.participant("/p", id="a", hand_over=0.1).transitions()
        serving = steps(lambda step: hang(cancelled) if step.target == "replica" else None)
        async with node, tasks.worker()(lambda _: hang(cancelled)), serving:
            await tasks.submit(timeout=0.1, max_attempts=1)
            with pytest.raises(witan.TimeoutError):
                await node.call("hang", timeout=2)
            for _ in range(3):
                await asyncio.wait_for(cancelled.acquire(), 30)

    asyncio.run(run())


def test_a_handler_ends_by_itself_after_its_completion_a_seen_stop_or_the_stop_of_its_worker(own):
    tasks, ended, began = own.queue("/q"), set(), asyncio.Barrier(4)

    @tasks.worker(capacity=3)
    async def worker(task):
        if task.id == "completes":
            await task.completion().commit()
        if task.id == "sees":
            await tasks.cancel(task)
            await task.stop.wait()
        await began.wait()
        await asyncio.sleep(2.5)
        ended.add(task.id)

    async def run():
        await tasks.submit_all(witan.TaskSpec(id=id) for id in ("completes", "sees", "works"))
        async with worker:
            await began.wait()

    asyncio.run(run())
    assert ended == {"completes", "sees", "works"}


def test_each_call_gets_a_copy_of_its_starters_context(own):
    tenant = contextvars.ContextVar("tenant")

    async def serve(name):
        tenant.set(name)
        tasks = own.queue(f"/{name}")
        async with tasks.worker()(lambda _: tenant.set("changed").old_value):
            return [(await tasks.wait(await tasks.submit(), 30)).result for _ in range(2)]

    async def run():
        return await asyncio.gather(serve("a"), serve("b"))

    assert asyncio.run(run()) == [[b"a", b"a"], [b"b", b"b"]]


def test_a_start_that_is_cancelled_after_its_join_is_taken_back(client, own):
    async def run():
        node = own.session().messenger("/m", id="a")
        for _ in range(5):
            start = asyncio.create_task(node.start())
            await asyncio.sleep(0)
            eventually(lambda: client.list("/m/"))  # blocks the loop
            if not start.cancel():
                await node.leave()
            await asyncio.wait([start])
            await node.start(30)
            await node.leave(30)

    asyncio.run(run())
    assert client.list("/m/") == []


def test_errors_tell_whether_the_handler_has_run(session):
    node = session.messenger("/m", id="a")
    node.handler("nested")(lambda _: node.call("absent"))
    node.start()
    for method, kind, ran in (("absent", witan.NotFoundError, False), ("nested", witan.NotFoundError, True)):
        with pytest.raises(kind) as caught:
            node.call(method)
        assert caught.value.ran is ran is pickle.loads(pickle.dumps(caught.value)).ran
        assert node.gather(method, need="partial", count=1).missing["a"].ran is ran
    with pytest.raises(witan.TimeoutError, match="1 of 2 members") as caught:
        node.gather("nested", count=2, timeout=0.1)
    assert caught.value.ran is None


def used(kind):
    return len(os.listdir(f"/proc/self/{kind}"))


def test_a_thousand_waits_share_threads_and_descriptors(own):
    async def run():
        session, tasks, router = own.session(600), own.queue("/q"), own.router("/p")
        cache, web, group = await own.cache("/k"), await own.service("web"), own.observe_group("/g")
        task, lead = await tasks.submit(), await session.election("/e").campaign()
        await own.placement("/p").ensure(witan.PlacementSpec(1))

        async def second(views):
            return await anext(views), await anext(views)

        kinds = (
            lambda: cache.wait_for(cache.revision + 1),
            lambda: second(web.views()),
            lambda: second(group.views()),
            lambda: router.find("k", None),
            lambda: lead.proclaim("x"),
            tasks.wait_all,
        )
        before = used("task") + used("fd")
        waits = asyncio.gather(*(wait() for wait in kinds for _ in range(200)))
        await group.views().next()
        await asyncio.sleep(2)
        assert used("task") + used("fd") < before + 50
        await tasks.cancel(task), await own.put("/k", "")
        me = session.participant("/p", id="a", hand_over=0.1)
        async with session.register("web", witan.Instance("::1", 80)), own.join_group("/g"), me.transitions()(id):
            await asyncio.wait_for(waits, 60)

    asyncio.run(run())


def test_many_threads_share_descriptors(client, session):
    with ThreadPoolExecutor(200) as pool, session.write_lock("/l"):
        before = used("fd")
        waits = [pool.submit(session.read_lock, "/l", 60) for _ in range(200)]
        eventually(lambda: len(client.list("/l/")) == 201)
        assert used("fd") < before + 50
    assert all(wait.result() for wait in waits)
