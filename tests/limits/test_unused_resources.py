"""Threads and memory that a member does not need for its present load cost nothing."""

import pathlib
import re
import time

import pytest

import zk_client as zk
from waiting import eventually

LOOPS = 16
PUTS = 200


def _wake_ups(user):
    return float(re.search(r"^witan_thread_wake_ups_total (\S+)", user.metrics().text, re.M)[1])


def test_write_does_not_wake_loops_that_watch_other_keys(make_recommended):
    """Core F6. A count, not a time: a busy machine may cost a wake-up for each of the seven steps of a put."""
    cluster = make_recommended(flags=f"--api-threads {LOOPS} --heartbeat-ms 20 --election-ms 200")
    shop = cluster.grant("shop", "--write", "/shop/")
    writer = shop.etcd()
    writer.put(b"/shop/busy")
    # New connections go to the loops in turn.
    watches = [shop.etcd().watch() for _ in range(LOOPS)]
    for number, watch in enumerate(watches):
        watch.create(b"/shop/%d" % number)
        assert watch.receive().created
    sessions = [shop.zookeeper() for _ in range(LOOPS)]
    for number, session in enumerate(sessions):
        session.call(zk.exists(f"/shop/{number}", watch=True))

    began, before = time.monotonic(), _wake_ups(shop)
    revision = max(writer.put(b"/shop/busy").header.revision for _ in range(PUTS))
    wake_ups = _wake_ups(shop) - before
    assert wake_ups < PUTS * 8 + (time.monotonic() - began + 1) * 150  # timers wake threads, too

    for number, watch in enumerate(watches):
        watch.progress()
        assert watch.receive().header.revision >= revision, "a loop that slept knows the present revision"
        revision = writer.put(b"/shop/%d" % number).header.revision
        assert [event.kv.mod_revision for event in watch.events(1)] == [revision]


@pytest.mark.long
def test_quiet_member_returns_the_memory_of_compacted_history(make_recommended):
    cluster = make_recommended()
    (member,) = cluster.members
    member.variables["MALLOC_CONF"] = "dirty_decay_ms:2000"  # instead of ten seconds
    member.restart()

    def mebibytes():
        status = pathlib.Path(f"/proc/{member.process.pid}/status").read_text()
        return int(re.search(r"RssAnon:\s+(\d+)", status)[1]) >> 10

    writer = cluster.grant("shop", "--write", "/shop/").etcd()
    before = mebibytes()
    puts = [{"request_put": {"key": b"/shop/%d" % n, "value": bytes(2048 + 60 * n)}} for n in range(100)]
    revision = max(writer.call("Txn", success=puts).header.revision for _ in range(110))
    assert mebibytes() > before + 50
    cluster.operator.etcd().call("Compact", revision=revision)
    eventually(lambda: mebibytes() < before + 35, 10, "the member keeps the memory")
