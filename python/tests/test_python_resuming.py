"""keep_trying, candidates, and the texts of refusals."""

import asyncio
import pickle
import queue
import shutil
import sys
import threading
import time

import pytest

import witan
from clusters import machines
from clusters.recommended import Recommended
from helpers import ends_quietly, with_package
from waiting import eventually

INSTANCE = witan.Instance("127.0.0.1", 8000)
RIGHTS = ("--write", "/app/", "--register", "web", "--discover", "web")
# The leader reports what all other objects see.
APPLICATION = """
import witan
client = witan.Client.from_context(keep_trying=True)
session = client.session(ttl=4)
instance = session.register('web', witan.Instance('127.0.0.1', 8000))
cache, web = client.cache('/app/in', timeout=1), client.service('web', timeout=1)
config, group = session.config('/app/config', int, timeout=1), client.join_group('/app/group', ttl=4)
node = session.messenger('/app/nodes', id='a')
node.handler('ping')(lambda request: 'pong')

@session.election('/app/leader').candidate()
def leading(lead):
    while not lead.stop.wait(0.3):
        seen = cache.get('/app/in').value, config.value, web.pick().port, group.view.index, node.call('ping').body
        lead.transaction().put('/app/out', repr(seen)).commit()

with leading:
    print('the application runs', flush=True)
    node.start()
    leading.wait()
"""


@pytest.fixture
def cluster(tmp_path):
    with machines.network_in(tmp_path) as network:
        yield Recommended(network)


def test_objects_start_during_an_outage_only_with_the_option(witan_server, client, caplog):
    client.put("/k", "v"), client.config_admin("/c").push("7")
    witan_server.cut_off()
    with witan.Client(witan_server.endpoint, timeout=0.1) as plain:
        with pytest.raises(witan.TimeoutError):
            plain.session().register("web", INSTANCE)
        with pytest.raises(witan.TimeoutError):
            plain.cache("/k", timeout=0)
        plain.close()
    with witan.Client(witan_server.endpoint, timeout=0.1, keep_trying=True) as patient:
        session = patient.session()
        with pytest.raises(witan.InvalidError):
            session.register("", INSTANCE)
        cache, web = patient.cache("/k", timeout=0), patient.service("web", timeout=0)
        config = session.config("/c", int, timeout=0)
        reads = [lambda: cache.get("/k").value, lambda: web.pick().port, lambda: config.value]
        with session.register("web", INSTANCE):
            assert "the Registration of 'web' has not started, and keeps trying" in caplog.text
            for read in reads:
                pytest.raises(witan.UnavailableError, read)
            witan_server.reconnect()
            assert [eventually(read, 60, ignoring=witan.Error) for read in reads] == [b"v", 8000, 7]


def test_refusals_name_their_keys_and_objects_wait_for_their_rights(cluster):
    app = cluster.grant("app", "--write", "/own/")

    async def main():
        async with witan.AsyncClient.from_context(app.context, keep_trying=True) as client:
            with pytest.raises(witan.RefusedError, match=r'denied.*"/app/k" \(an operator'):
                await client.get("/app/k")
            with pytest.raises(witan.InvalidError, match=r"too large \(for '/own/k': store a smaller") as refusal:
                await client.put(b"/own/k", bytes(1_600_000))
            assert refusal.value.args == ("etcdserver: request is too large",)
            assert str(pickle.loads(pickle.dumps(refusal.value))) == str(refusal.value)
            with pytest.raises(witan.InvalidError, match=r"for \['/own/a', '/own/b'\]"):
                await client.transaction().if_absent("/own/a").put("/own/b", bytes(1_600_000)).commit()
            cache = asyncio.ensure_future(client.cache("/app/", timeout=None))
            async with client.session().register("web", INSTANCE):
                cluster.operator.witan("grant", "app", *RIGHTS)
                assert (await cache).list() == []
                assert eventually((await client.service("web")).pick, 60, ignoring=witan.Error).port == 8000

    with app.inside(), witan.Client.from_context(app.context) as plain:
        with pytest.raises(witan.RefusedError, match="permission denied.*/app/"):
            plain.cache("/app/")
        with pytest.raises(witan.RefusedError, match="permission denied"):
            plain.session().election("/app/leader").candidate()(print).run()
        asyncio.run(main())


def test_task_that_meets_a_renewal_is_retried(cluster):
    app = cluster.grant("app", *RIGHTS)
    with app.inside(), witan.Client.from_context(app.context, keep_trying=True) as client:
        tasks, has_started, is_renewed = client.queue("/app/q"), threading.Event(), threading.Event()
        has_tried = threading.Event()

        @tasks.task(name="writes", backoff=0.01)
        def writes():
            has_started.set()
            is_renewed.wait(60)
            try:
                client.put("/app/k", "v")
            finally:
                has_tried.set()

        with tasks.function_worker():
            task = writes.submit()
            assert has_started.wait(60)
            cluster.operator.witan("grant", "app", "--renew")
            is_renewed.set()
            assert has_tried.wait(60)
            shutil.copy(cluster.operator.folder / "app.context", app.context)
            task.result(60)
        assert [each.attempts for each in tasks.list().tasks] == [2]


def test_forked_child_keeps_trying_and_waits_for_its_context(script, tmp_path):
    assert ends_quietly(script(f"""
        import logging, pathlib
        logging.disable()
        file = pathlib.Path({str(tmp_path)!r}, 'app.context')
        file.write_text(text := f'format = "witan-context 1"\\nendpoints = "{{ENDPOINT}}"\\nend\\n')
        os.chdir(file.parent)
        patient = witan.Client.from_context('app.context', keep_trying=True)
        config = (inherited := patient.session()).config('/never/pushed', int, timeout=0)
        if os.fork():
            sys.exit(os.wait()[1] != 0)
        os.chdir('/'), file.write_text(''), threading.Timer(0.1, file.write_text, [text]).start()
        print(patient.session().config('/never/pushed', int, timeout=0).version)
        try:
            inherited.register('web', witan.Instance('127.0.0.1', 8000))
        except witan.UnavailableError as error:
            print('forked' in str(error))
    """)) == "0\nTrue\n"


def test_candidate_leads_again_after_a_loss_and_after_an_exception(client, caplog):
    leads, fails = queue.Queue(), threading.Event()

    @client.session(ttl=2).election("/leader").candidate("me")
    def leading(lead):
        leads.put(lead)
        if fails.is_set():
            fails.clear()
            raise ValueError("a fault of the program")
        lead.stop.wait()

    with leading:
        first = leads.get(timeout=60)
        fails.set()
        client.delete(first.key)
        assert first.fencing_token < leads.get(timeout=60).fencing_token < leads.get(timeout=60).fencing_token
        assert first.remaining == 0
        eventually(lambda: "is lost" in caplog.text and "a fault of the program" in caplog.text)
    eventually(lambda: client.list("/leader") == [])


def test_leader_that_hangs_after_its_stop_is_reported(client, caplog):
    leads, end = threading.Event(), threading.Event()
    with client.session().election("/leader").candidate()(lambda _: leads.set() or end.wait(120)) as leading:
        assert leads.wait(60)
        leading.stop()
        try:
            eventually(lambda: "the leader's function of /leader still runs" in caplog.text, 60)
        finally:
            end.set()


def test_async_candidate_is_cancelled_at_its_stop_and_resigns(own, caplog):
    async def main():
        election = own.session(ttl=600).election("/leader")

        @election.candidate("me")
        async def leading(lead):
            await lead.proclaim("ready")
            await asyncio.Event().wait()

        async with leading:
            async for leader in election.observe():
                if leader and leader.value == b"ready":
                    break
        await election.campaign(timeout=30)

    asyncio.run(main())
    assert "cancelling the handler" in caplog.text and "is lost" not in caplog.text


@pytest.mark.accept
def test_application_resumes_after_each_setback(cluster):
    operator, [member] = cluster.operator, cluster.members
    app = with_package(cluster.grant("app", *RIGHTS))
    operator.witan("backup", "empty.db")
    (app.folder / "app.py").write_text(APPLICATION)

    def start():
        app.start(f"{sys.executable} app.py")
        app.logs("the application runs")

    def restore(hold):
        member.wipe()
        member.serve(f"--restore-from ../ops/empty.db --hold-writes {hold}")
        member.logs(machines.READY)

    def resumes(number):
        with operator.inside(), witan.Client.from_context(operator.context) as client:
            eventually(lambda: client.put("/app/in", str(number)), 60, ignoring=witan.Error)
            eventually(lambda: [client.config_admin("/app/config").push(str(number))], 90, ignoring=witan.Error)
            expected = repr((b"%d" % number, number, 8000, 0, b"pong")).encode()
            eventually(lambda: (out := client.get("/app/out")) and out.value == expected, 90, pause_s=0.3)

    def outlast_the_lease():
        time.sleep(8)
        assert app.process.poll() is None

    member.stop(), start(), cluster.start()
    resumes(1)
    restore("5s")
    resumes(2)
    operator.witan("auth", "role", "revoke", "app", "/app/", "--prefix")
    outlast_the_lease()
    operator.witan("grant", "app", *RIGHTS)
    resumes(3)
    operator.witan("quota", "set", "/app/", "--keys", "1")
    app.network.cut(app), outlast_the_lease(), app.network.heal(app), outlast_the_lease()
    operator.witan("quota", "remove", "/app/")
    resumes(4)
    app.kill(), restore("10s"), start()
    resumes(5)
    operator.witan("grant", "app", "--renew")
    outlast_the_lease()
    shutil.copy(operator.folder / "app.context", app.context)
    resumes(6)


def test_cache_catches_up_over_a_narrow_link(tmp_path):
    with machines.network_in(tmp_path) as network:
        cluster = Recommended(network)
        app = cluster.grant("app", "--read", "/app/")
        with app.inside(), witan.Client.from_context(app.context) as client:
            cache = client.cache("/app/")
            network.narrow(app, "512kbit")
            cluster.operator.run("head -c 1M /dev/urandom | witan put /app/large -")
            eventually(lambda: cache.get("/app/large"), 60)


def test_counter_repeats_no_number_after_a_restore(tmp_path):
    with machines.network_in(tmp_path) as network:
        cluster = Recommended(network)
        operator, [member] = cluster.operator, cluster.members
        with operator.inside(), witan.Client.from_context(operator.context) as client:
            old, young = client.session().counter("/old"), client.session().counter("/young")
            assert old.add(1) == 1
            operator.witan("backup", member.folder / "backup.db")
            assert (old.add(1), young.add(1)) == (2, 1)
            member.wipe()
            cluster.start("--restore-from backup.db --hold-writes 1s")
            operator.retry("witan put /restored ''")
            for counter in (old, young, client.session().counter("/old")):
                with pytest.raises(witan.RefusedError, match="witan put"):
                    counter.add(1)
            client.put("/old", "100")
            assert old.add(1) == 101
            assert client.session().counter("/new").add(1) == 1
