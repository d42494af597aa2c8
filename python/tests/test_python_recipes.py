"""Each recipe through the package. The recipes themselves have their tests in C++."""

import datetime
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest

import witan
from clusters import machines
from clusters.recommended import Recommended
from waiting import eventually


@pytest.fixture(scope="module")
def app(tmp_path_factory):
    with machines.network_in(tmp_path_factory.mktemp("recommended")) as network:
        yield Recommended(network).grant("app", "--write=/app/", "--register=web", "--register=spare", "--discover=*")


@pytest.fixture
def client(app):
    """Runs the test on the machine of a granted application."""
    with app.inside(), witan.Client.from_context(app.context) as connected:
        yield connected
    app.witan("delete", "--prefix", "/app/")


def test_a_lock_is_lost_in_an_outage_and_the_session_goes_on(witan_client, witan_server):
    session = witan_client.session(ttl=3)
    with pytest.raises(witan.LostError, match="during its block"), session.lock("/l") as lock:
        assert lock.remaining > 0 and session.remaining > 0 and not lock.stop.wait(0)
        witan_server.cut_off()
        assert lock.stop.wait(30) and lock.remaining == 0
        witan_server.reconnect()
        with pytest.raises(witan.LostError):
            lock.transaction().put("/k", "").commit()
    with pytest.raises(witan.LostError), lock:
        pass
    assert session.lock("/l", 30).fencing_token > lock.fencing_token


def test_shared_locks_permits_and_barriers_make_others_wait(session):
    barrier = session.barrier("/app/b")
    waits = (
        lambda limit: session.write_lock("/app/rw", limit),
        lambda limit: session.semaphore("/app/s", 1, limit),
        barrier.wait,
    )
    with session.read_lock("/app/rw"), session.read_lock("/app/rw"), session.semaphore("/app/s", 1), barrier.hold():
        for wait in waits:
            with pytest.raises(witan.TimeoutError):
                wait(0)
    for wait in waits:
        if holding := wait(30):
            holding.release()

    def take_part(_):
        with session.double_barrier("/app/d", 3, 30) as own:
            session.counter("/app/n").add(2)
            own.leave(30)
            return session.counter("/app/n").value()

    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(take_part, range(3))) == [6, 6, 6]


def test_observers_follow_leaders_and_members(client, session):
    leaders = session.election("/app/e").observe()
    assert leaders.next(30) is None
    with session.election("/app/e").campaign("a") as lead:
        lead.proclaim("b")
        assert witan.Leader(b"b", lead.fencing_token) in leaders
    assert leaders.next(30) is None

    group, observer = client.join_group("/app/g", address="here", data="1"), client.observe_group("/app/g")
    first = group.views().next(30)
    group.update("2")
    assert first.stop.wait(30) and group.age >= 0
    assert next(view for view in observer.views() if view.number > first.number).members[0].data == b"2"
    group.leave()
    eventually(lambda: observer.view.members == [])


def test_handlers_of_calls_run_together_and_report_their_exceptions(client, session):
    a, b = session.messenger("/app/m", id="a"), client.session().messenger("/app/m", id="b", data="x")
    together = threading.Barrier(4)
    a.handler("meet")(lambda request: str(together.wait(30)))
    a.handler("number")(lambda request: 1)
    b.handler("*")(lambda request: f"{request.method} {request.sender} {request.deadline > time.monotonic()}")

    @a.handler("divide")
    def divide(request):
        if not request.body:
            raise witan.NotFoundError("no divisor")
        return str(1 / int(request.body))

    a.start(), b.start()
    assert [peer.data for peer in a.members(2)] == [b"", b"x"]
    with ThreadPoolExecutor(4) as pool:
        assert len(set(pool.map(lambda _: b.call("meet", to="a"), range(4)))) == 4
    with pytest.raises(witan.UnknownError, match=r"(?s)ZeroDivisionError.*in divide.*1 / int"):
        b.call("divide", "0", to="a")
    with pytest.raises(witan.UnknownError, match="TypeError: a handler returns str, bytes or None, and not int"):
        b.call("number", to="a")
    gathered = a.gather("divide", need="partial")
    assert gathered.replies == [witan.Reply("b", b"divide a True")]
    assert isinstance(gathered.missing["a"], witan.NotFoundError)
    assert a.scatter("divide", {"a": "2"}, need="all").replies[0].body == b"0.5"
    assert len({a.call("divide", "1", key="k").member for _ in range(5)}) == 1


def test_a_slow_subscriber_gets_a_gap(session):
    node = session.messenger("/app/m", id="a")
    with node.events() as slow, node.events() as quick:
        quick.next(30)
        for _ in range(70):
            assert node.broadcast("t", bytes(256 << 10)) == quick.next(30).revision
        assert [slow.next(30).kind for _ in range(66)] == ["view", *["broadcast"] * 64, "gap"]
        node.start(), node.leave()
        assert [slow.next(30).kind for _ in range(2)] == ["joined", "left"]


def test_an_exception_fails_only_its_task(session, caplog):
    queue, kept = session.queue("/app/q"), []

    @queue.worker(name="w", rule=lambda task, workers: [one.name for one in workers].index("w"))
    def worker(task):
        kept.append(task)
        if task.generation == 1:
            raise {"bug": KeyError, "exit": SystemExit, "invalid": witan.InvalidError}[task.id](task.attempt)
        return task.data

    with worker:
        queue.submit_all(witan.TaskSpec(id=name, data=name, backoff=0) for name in ("bug", "exit", "invalid"))
        assert queue.wait_all(60).failed == 3 and not worker.wait(0)
        assert [task.attempts for task in queue.list().tasks] == [3, 3, 1]
        assert "KeyError: 3" in queue.get("bug").error and "in worker" in queue.get("bug").error
        queue.retry("bug")
        assert queue.wait("bug", 60).result == b"bug"
    assert "KeyError: 1" in caplog.text and "InvalidError: 1" in caplog.text
    with pytest.raises(witan.LostError):
        kept[-1].completion()


@pytest.mark.parametrize(("result", "state"), [(None, "waiting"), ("all", "done")])
def test_a_bare_return_after_the_stop_gives_the_task_back(session, result, state):
    queue = session.queue("/app/q")

    @queue.worker()
    def worker(task):
        worker.stop()
        task.stop.wait()
        return result

    queue.submit(id="a", max_attempts=1)
    worker.run()
    assert queue.get("a").state == state


def test_a_queue_is_managed(client):
    queue = client.queue("/app/q")
    queue.set_limit(1)
    name = queue.submit(delay=datetime.timedelta(days=1), tags=["gpu"], priority=-2).id
    assert queue.get(name).not_before > datetime.datetime.now(datetime.UTC) and queue.observe().next(30).waiting == 1
    with pytest.raises(witan.ExhaustedError):
        queue.submit()
    with pytest.raises(TimeoutError):
        queue.wait(name, 0.05)
    queue.cancel(name)
    assert queue.wait(name, 30).state == "cancelled"
    assert (queue.limit(), queue.purge("cancelled"), queue.get(name)) == (1, 1, None)
    queue.schedule("night", witan.TaskSpec(data="x"), cron="0 4 * * *", time_zone="Europe/Berlin", overlap="skip")
    [night] = queue.schedules()
    assert (night.task.data, night.time_zone, night.overlap) == (b"x", "Europe/Berlin", "skip")
    queue.unschedule("night")
    assert queue.schedules() == []


def test_a_configuration_is_checked_cached_and_freed(witan_client, witan_server, tmp_path):
    client, session = witan_client, witan_client.session(ttl=600)
    parsed, seen, phases, admin = weakref.WeakSet(), [], [], client.config_admin("/c")

    class Limit:
        def __init__(self, text):
            self.rate = int(text)
            parsed.add(self)

    config = session.config("/c", Limit, fallback="1", cache_file=tmp_path / "cache", program="app")
    config.on_change(lambda limit, version: seen.append(100 // limit.rate))
    with pytest.raises(witan.RefusedError, match="invalid literal"):
        admin.push("many")
    for rate in range(1, 21):
        assert admin.push(str(rate), on_progress=phases.append).version == config.version
    assert config.value.rate == 20 and len(parsed) < 10 and eventually(lambda: 5 in seen and phases)
    with pytest.raises(witan.RefusedError, match="ZeroDivisionError"):
        admin.push("0", canary_percent=100, canary_time=60)
    admin.rollback(note="back")
    assert (admin.read(), admin.history()[0].note, admin.status().followers[0].program) == (b"19", "back", "app")
    witan_server.kill()
    assert session.config("/c", int, cache_file=tmp_path / "cache", timeout=0.1).value == 19


def test_canary_whose_function_hangs_fails_the_push(client, session):
    admin, returns, seen = client.config_admin("/app/c"), threading.Event(), []
    config = session.config("/app/c", bytes.decode, fallback="")
    assert not admin.push("before the function").followers[0].busy
    config.on_change(lambda value, _: returns.wait(60) if value == "hangs" else seen.append(value))
    with pytest.raises(witan.Error, match="no answer to version 2"):
        admin.push("hangs", canary_percent=100, canary_time=0, timeout=2)
    assert admin.status().followers[0].busy
    returns.set()
    admin.push("works")
    assert seen[-1] == "works"


def test_picks_follow_health_and_fall_back(client, session):
    one = session.register("web", witan.Instance("::1", 80, tags=["v1"], meta={"a": "b"}))
    with session.register("spare", witan.Instance("127.0.0.1", 81)):
        web = client.service("web", balance="random-of-two", fallbacks=[client.service("spare")])
        pick = web.pick("user")
        assert (pick.endpoint, pick.tags, pick.meta, web.instances) == ("[::1]:80", ["v1"], {"a": "b"}, [pick])
        web.report_failure(pick)
        assert web.pick().port == 81
        one.set_health("critical")
        assert "critical" in (view[0].health for view in web.views())
        one.close()
        assert [] in web.views()
