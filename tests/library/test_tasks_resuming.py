"""`witan task work --keep-trying` on the recommended cluster."""

import contextlib
import shutil

import pytest

from clients.task_queues import LIMIT_S, Queue
from waiting import eventually, wait_for

pytestmark = [pytest.mark.long, pytest.mark.soak]


def test_worker_that_keeps_trying_outlasts_its_cluster_and_its_grant(make_recommended, request):
    def submit(name):
        operator.retry(f"witan task submit /q data --id {name}")

    def renew_context():
        shutil.copy(operator.folder / "app.context", app.context)

    def await_done(name):
        assert watched("wait", name).stdout == b"data"

    cluster = make_recommended()
    operator, (member,) = cluster.operator, cluster.members
    operator.witan("backup", "early.db")
    app = cluster.grant("app", "--write", "/q/")
    queue, watched = Queue(app, "/q"), Queue(operator, "/q")
    request.addfinalizer(queue.close)
    submit("outage")
    member.stop()
    worker = queue.work("cat", "--keep-trying", "--ttl=3s", "--name=first")
    with app.running(queue.program, "task", "wait", "/q", "outage", "--keep-trying") as waiter:
        wait_for(worker, "requests keep failing")
        cluster.start()
        assert waiter.wait(LIMIT_S) == 0

    operator.witan("auth", "user", "revoke", "app", "app")
    submit("right")
    wait_for(worker, "permission denied")
    operator.witan("auth", "user", "grant", "app", "app")
    await_done("right")

    operator.witan("grant", "app", "--renew")
    eventually(lambda: watched.worker_names() == [], LIMIT_S)
    submit("renewal")
    renew_context()
    await_done("renewal")

    assert worker.interrupt() == 0
    submit("quota")
    operator.witan("quota", "set", "/q/", "--keys", "1")
    worker = queue.work("cat", "--keep-trying", "--ttl=3s", "--name=first")
    wait_for(worker, "quota")
    operator.witan("quota", "remove", "/q/")
    await_done("quota")

    member.wipe()
    shutil.copy(operator.folder / "early.db", member.folder)
    member.serve("--restore-from early.db --hold-writes 5s")
    queue.work("cat", "--keep-trying", "--name=second")
    submit("restore")
    (operator.folder / "app.context").unlink()
    operator.witan("grant", "app", "--write", "/q/")
    renew_context()
    await_done("restore")
    eventually(lambda: sorted(watched.worker_names()) == ["first", "second"], LIMIT_S)


def test_leader_without_rights_is_replaced(recommended):
    denied, other = (Queue(recommended.grant(name, "--write", "/q/"), "/q") for name in ("denied", "other"))
    with contextlib.closing(denied), contextlib.closing(other):
        denied.join("denied", "cat", "--keep-trying", "--ttl=3s")
        other.join("other", "cat")
        recommended.operator.witan("auth", "user", "revoke", "denied", "denied")
        other("submit", "data", "--id", "a", "--attempts", "1")
        assert other("wait", "a").stdout == b"data"
        recommended.operator.witan("auth", "user", "grant", "denied", "denied")
        eventually(lambda: other.worker_names() == ["other", "denied"], LIMIT_S)
