"""AsyncClient, and cancellation at any moment."""

import asyncio
import contextlib
import gc
import os
import random

import pytest

import witan
from waiting import eventually


def test_a_cancelled_await_leaves_no_lock_and_no_waiter(client, own):
    session, rng, outcomes = own.session(600), random.Random(1), []
    attempts = (
        lambda: session.lock("/x/l"),
        lambda: session.semaphore("/x/s", 1),
        session.election("/x/e").campaign,
        lambda: session.write_lock("/x/w"),
        lambda: session.double_barrier("/x/d", 2),
    )

    async def hold(attempt):
        async with attempt():
            await asyncio.sleep(600)

    async def cancel_many():
        for _ in range(300):
            tasks = [asyncio.create_task(hold(rng.choice(attempts))) for _ in range(3)]
            await asyncio.sleep(rng.random() * 0.004)
            for task in tasks:
                task.cancel()
            outcomes.extend(await asyncio.gather(*tasks, return_exceptions=True))

    asyncio.run(cancel_many())
    assert all(isinstance(outcome, asyncio.CancelledError) for outcome in outcomes)
    eventually(lambda: client.list("/x/") == [])


def test_a_lock_that_was_granted_during_the_cancellation_is_released(client, own):
    session = own.session(600)

    async def cancel_late():
        attempt = asyncio.create_task(session.lock("/l"))
        await asyncio.sleep(0)
        eventually(lambda: client.list("/l/"))  # blocks the loop
        if not attempt.cancel():
            attempt.result().release()
        await (await session.lock("/l", 30)).release()

    asyncio.run(cancel_late())
    eventually(lambda: client.list("/l/") == [])


def test_handlers_and_streams_share_the_loop(own):
    async def run():
        session, together = own.session(), asyncio.Barrier(3)
        queue, node = session.queue("/q"), session.messenger("/m", id="a")
        config = await session.config("/c", bytes.decode, fallback="x")

        @node.handler("meet")
        async def meet(request):
            await together.wait()
            return config.value

        @queue.worker(capacity=3)
        async def worker(task):
            await task.completion().put(f"/done/{task.id}", (await node.call("meet")).body).commit()

        await node.start()
        async with node, worker, own.watch("/done/") as changes:
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(changes.next(), 0.01)
            await asyncio.gather(*(queue.submit() for _ in range(3)))
            return [(await anext(changes)).entry.value for _ in range(3)]

    assert asyncio.run(run()) == [b"x"] * 3


def test_a_participant_steps_down_when_its_loop_ends(own):
    steps = []

    async def run():
        await own.placement("/p").ensure(witan.PlacementSpec(1))
        me = own.session().participant("/p", id="a", hand_over=0.1)
        running = asyncio.create_task(me.transitions()(lambda step: steps.append(step.target)).run())
        await own.router("/p").find("k")
        return running

    assert asyncio.run(run()).cancelled() and steps == ["replica", "primary", "replica", "offline"]


def test_a_worker_ends_with_its_loop_and_spends_no_attempt(client, own):
    entered, queue = asyncio.Event(), client.queue("/q")

    @own.queue("/q").worker(grace=2)
    async def worker(task):
        entered.set()
        await task.stop.wait()

    async def end_slowly():
        """Leaves the queue the time to hand out the cancelled task again."""
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.sleep(600)
        await asyncio.sleep(1)

    async def run():
        await worker.__aenter__()
        await entered.wait()
        return asyncio.create_task(end_slowly())

    queue.submit(id="a", max_attempts=1)
    asyncio.run(run())
    eventually(lambda: queue.list().workers == [])
    assert queue.get("a").state == "waiting"


async def await_a_cancelled_helper():
    helper = asyncio.create_task(asyncio.sleep(600))
    helper.cancel()
    await helper


@pytest.mark.parametrize("is_async", [True, False])
def test_the_cancellation_of_a_helper_fails_the_attempt(client, own, caplog, is_async):
    queue = client.queue("/q")
    queue.submit(id="a", max_attempts=1)

    async def run():
        async with own.queue("/q").worker()(lambda task: await_a_cancelled_helper()):
            await own.queue("/q").wait("a", 30)

    if is_async:
        asyncio.run(run())
    else:
        with queue.worker()(lambda task: asyncio.run(await_a_cancelled_helper())):
            queue.wait("a", 30)
    assert queue.get("a").state == "failed" and "CancelledError" in queue.get("a").error
    eventually(lambda: "has failed" in caplog.text)


def test_the_cancellation_of_a_helper_fails_a_canary(own):
    async def run():
        config = await own.session().config("/c", int, fallback="1")
        config.on_change(lambda value, version: await_a_cancelled_helper() if value == 2 else None)
        await own.config_admin("/c").push("1")
        with pytest.raises(witan.RefusedError, match="CancelledError"):
            await own.config_admin("/c").push("2", canary_percent=100, canary_time=30)

    asyncio.run(run())


def test_loops_leave_no_descriptors(own):
    before = len(os.listdir("/proc/self/fd"))
    for _ in range(100):
        asyncio.run(own.get("/k"))
    gc.collect()
    assert len(os.listdir("/proc/self/fd")) < before + 20
