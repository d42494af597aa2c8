"""The tools for the unit tests of applications."""

import asyncio

import pytest

import witan
import witan.testing
from witan.testing import make_task, make_transition, request_stop


def test_task_without_a_server_is_held_until_its_release():
    task = make_task("two books", id="t", attempt=2)
    assert (task.id, task.data, task.attempt, task.stop.is_set()) == ("t", b"two books", 2, False)
    with pytest.raises(witan.UnavailableError, match="no server"):
        task.completion().commit()
    request_stop(task)
    assert task.stop.wait(30) and task.remaining > 0
    task.release()
    assert task.remaining == 0


def test_transition_has_its_fields_and_a_role():
    primary = witan.Holder("db1", "s", "", "primary", present=True, primary=True)
    up = make_transition(partition=7, origin="copy", online_holders=[primary])
    assert (up.source, up.target, up.role.partition, up.origin) == ("offline", "replica", 7, "copy")
    assert up.online_holders == [primary] and up.role.remaining > 0
    request_stop(up)
    assert up.stop.is_set()
    with pytest.raises(witan.InvalidError, match="assigned"):
        make_transition(reason="nonsense")


def test_function_completes_a_constructed_task(client, session):
    queue = client.queue("/q")

    @queue.task
    def send(order):
        queue.completion("sent").put(f"/receipts/{queue.current_task().id}", order).commit()

    with witan.testing.running(make_task(id="t", queue="/q", session=session)):
        send("two books")
    assert client.get("/receipts/t").value == b"two books" and queue.get("t").result == b'"sent"'


def test_samples_have_the_mode_of_their_session(own):
    async def commit():
        async with own.session() as session:
            return await make_transition(session=session).role.transaction().put("/a", "1").commit()

    assert asyncio.run(commit()) > 0


def test_secured_server_gives_only_the_granted_rights():
    with witan.testing.Server(secured=True) as server:
        with witan.Client.from_context(server.grant("shop", "--write", "/shop/")) as shop:
            shop.put("/shop/a", "1")
            with pytest.raises(witan.RefusedError):
                shop.put("/bank/a", "1")
        assert witan.Client.from_context(server.admin_context()).get("/shop/a").value == b"1"
        with pytest.raises(witan.Error, match="--nonsense"):
            server.grant("shop", "--nonsense")
