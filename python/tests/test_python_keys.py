"""Keys, streams, credentials and wrong arguments."""

import datetime
import pathlib
import pickle
from concurrent.futures import ThreadPoolExecutor

import pytest

import harness
import witan
from clients import commands
from clients.certificates import Authority
from scenes import access
from waiting import eventually


def test_keys_keep_any_bytes_and_transactions_obey_their_conditions(client, session):
    revision = client.put(b"/k/\xff", memoryview(b"\0\xfe"))
    [entry] = listing = client.list("/k/")
    assert (entry.value, listing.revision, client.get(entry.key)) == (b"\0\xfe", revision, entry)
    change = client.transaction().if_unchanged(entry).if_absent("/k/ü").delete(entry.key).put("/k/ü", "ä")
    assert change.commit() == revision + 1
    with pytest.raises(witan.RefusedError) as refusal:
        change.commit()
    assert refusal.type is not witan.LostError
    client.transaction().if_value("/k/ü", "ä").if_exists("/k/ü").delete_all("/k/").commit()
    assert client.get("/k/ü") is None and not client.delete("/k/ü")
    client.put("/leased", "", session=session)
    session.close()
    eventually(lambda: client.get("/leased") is None)


def test_pages_show_one_revision_also_if_they_exceed_a_response(client):
    for number in range(12):
        client.put(f"/p/{number:02}", bytes(1 << 20))
    client.put("/q", "")
    expected, first = client.list("/p/"), client.page("/p/", limit=9)
    client.delete("/p/11")
    second = client.page("/p/", after=first.entries[-1].key, limit=3, revision=first.revision)
    assert (len(first.entries), first.more, second.more) == (9, True, False)
    assert first.entries + second.entries == expected and client.page("/p/", after="/z").entries == []
    with pytest.raises(witan.InvalidError):
        client.page("/p/", limit=0)


def test_changes_have_previous_values_and_the_ends_of_revisions(client):
    with client.watch_key("/k", previous=True) as one, client.watch("/k") as many:
        assert client.swap("/k", "1") is None
        client.transaction().put("/k", "2").put("/k2", "").commit()
        assert (client.swap("/k", "3").value, client.pop("/k").value, client.pop("/k")) == (b"2", b"3", None)
        assert [(old := one.next(30).previous) and old.value for _ in range(4)] == [None, b"1", b"2", b"3"]
        assert [many.next(30).ends_revision for _ in range(5)] == [True, False, True, True, True]


def test_a_slow_reader_gets_each_change_once_across_a_restart(client, witan_server):
    with client.watch("/w/") as changes:
        with pytest.raises(TimeoutError):
            changes.next(datetime.timedelta(milliseconds=10))
        revisions = [client.put("/w/large", bytes(1 << 20)) for _ in range(40)]
        witan_server.restart()
        assert [changes.next(30).entry.mod_revision for _ in revisions] == revisions
        client.delete("/w/large")
        assert next(changes).deleted
    harness.etcdctl(witan_server.endpoint, "compact", str(revisions[-1]))
    with pytest.raises(witan.OutOfRangeError):
        next(client.watch("/w/", start=revisions[0]))


def test_a_cache_outlasts_its_server(client, witan_server):
    cache = client.cache("/c/")
    cache.wait_for(client.put("/c/a", "1"))
    witan_server.kill()
    assert cache.list() == [cache.get("/c/a")] and cache.get("/c/b") is None
    assert cache.revision >= cache.get("/c/a").mod_revision and cache.age >= 0


def test_close_ends_the_waits_of_other_threads_and_all_leases(client, session, witan_server):
    with session.lock("/l"), witan.Client([witan_server.endpoint]) as other, ThreadPoolExecutor() as pool:
        kept = other.session(600)
        other.put("/leased", "", session=kept)
        events, lock = pool.submit(list, other.watch("/none")), pool.submit(kept.lock, "/l")
        eventually(lambda: len(client.list("/l/")) == 2)
        other.close()
        assert events.result(30) == [] and isinstance(lock.exception(30), witan.ClosedError)
        eventually(lambda: len(client.list("/l/")) == 1 and not client.get("/leased"))


def test_a_close_between_two_subscriptions_ends_the_stream(client):
    views = client.join_group("/g").views()
    views.next(30)
    subscribe = views._subscribe
    views._subscribe = lambda last: views.close() or subscribe(last)
    with pytest.raises(witan.ClosedError):
        views.next(5)


def test_a_full_quota_that_delays_a_join_is_logged(client, witan_server, caplog):
    commands.witan("quota", "set", "/app/", "--keys", "1", endpoints=witan_server.endpoint)
    client.put("/app/k", "")
    group = client.join_group("/app/group")
    eventually(lambda: "witan quota list" in caplog.text, 60)
    commands.witan("quota", "remove", "/app/", endpoints=witan_server.endpoint)
    eventually(lambda: group.view.index == 0, 60)


def test_tls_and_users(tmp_path, caplog):
    files = Authority(tmp_path / "certs")
    with harness.Cluster("witan", 1, tmp_path / "tls", harness.Options(extra=files.server_flags())) as cluster:
        own = {"cert": pathlib.Path(files.cert("alice")), "key": files.key("alice")}
        assert witan.Client(cluster.endpoints, cacert=files.ca, **own).put("/k", "")
        with pytest.raises(witan.InvalidError, match="certificate"):
            witan.Client(cluster.endpoints, cacert=files.ca).get("/k")
    with access.secured(tmp_path / "users") as callers:
        callers.root.add_user("app", b"/app/")
        app = witan.Client(callers.cluster.endpoints, user="app", password=access.password_of("app"))
        assert app.put("/app/k", "")
        with pytest.raises(witan.RefusedError):
            app.queue("/other").worker()(print).run()
        group = app.observe_group("/other")
        eventually(lambda: group.view and "no longer follows" in caplog.text)
        with witan.Client(callers.cluster.endpoints, user="app", password="wrong").session():
            eventually(lambda: "password" in caplog.text)


def test_wrong_types_and_values_are_named(client, session):
    async def asynchronous(request):
        pass

    queue = client.queue("/q")
    for call in (
        lambda: client.put("/k", 1),
        lambda: client.get(None),
        lambda: client.session("10"),
        lambda: client.put("/k", "", session=client),
        lambda: client.put("/k", "", session=1),
        lambda: session.lock("/l", timeout="5"),
        lambda: queue.wait("a", "5"),
        lambda: witan.Client(2379),
        lambda: queue.submit(tags="gpu"),
        lambda: queue.submit(priority=1.5),
        lambda: queue.submit_all([{}]),
        lambda: queue.purge(2),
        lambda: queue.worker()(asynchronous).run(),
        lambda: queue.worker()(1).run(),
        lambda: client.transaction().if_unchanged(None),
        lambda: pickle.dumps(client),
        lambda: client.placement("/p").update(replicas="3"),
        lambda: client.placement("/p").update(size=3),
        lambda: session.register("s", witan.Instance("a", 1, meta=["a"])),
        lambda: client.config_admin("/c").push("", nose=""),
        lambda: witan.AsyncClient("").__enter__(),
    ):
        with pytest.raises(TypeError):
            call()
    for call in (
        lambda: witan.Client(password="secret"),
        lambda: client.session(float("nan")),
        lambda: session.semaphore("/s", -1),
        lambda: queue.purge("old"),
        lambda: queue.submit(priority=2**70),
        lambda: queue.submit_all([witan.TaskSpec(id="x" * 999)]),
    ):
        with pytest.raises(witan.InvalidError):
            call()
