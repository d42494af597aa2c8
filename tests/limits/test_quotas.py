"""Quotas of prefixes, with the clients of all three APIs."""

import contextlib
import json
import shutil

import pytest

import consul_server
import zk_client as zk
from client import Client
from clients.commands import witan
from clients.metrics_page import ask
from clients.task_queues import Queue

QUOTA_EXCEEDED = -125


@pytest.fixture
def server(tmp_path):
    with consul_server.cluster(1, tmp_path, "--snapshot-entries", "5") as cluster:
        yield cluster[0]


def quota(server, *words, code=0):
    return witan("quota", *words, endpoints=server.endpoint, code=code)


def listed(server, *flags):
    return [json.loads(line) for line in quota(server, "list", "--json", *flags).splitlines()]


def test_full_prefix_refuses_the_growth_of_each_api(recommended):
    app = recommended.grant("app", "--write", "/consul/shop*")
    assert app.consul("PUT", "/v1/kv/shop/a", "1").json
    recommended.operator.witan("quota", "set", "/consul/shop/", "--keys", "1", "--bytes", "1KiB")
    with app.etcd() as etcd, app.zookeeper() as zookeeper:
        assert "prefix with a quota" in etcd.refusal("Put", key=b"/consul/shop/b")[1]
        assert zookeeper.error(zk.create("/consul/shop/b")) == QUOTA_EXCEEDED
        assert zookeeper.error(zk.set_data("/consul/shop/a", bytes(1024))) == QUOTA_EXCEEDED
        refused = app.consul("PUT", "/v1/kv/shop/b", "2")
        assert refused.status == 500 and "quota of a prefix" in refused.text

        etcd.put(b"/consul/shopping")
        zookeeper.value(zk.multi([zk.create("/consul/shop/b"), zk.delete("/consul/shop/a")]))
        assert etcd.delete(b"/consul/shop/b").deleted == 1
        assert app.consul("PUT", "/v1/kv/shop/c", "3").json
    assert json.loads(app.witan("quota", "list", "--json")) == {
        "prefix": "/consul/shop/", "bytes": 15, "keys": 1, "max_bytes": 1024, "max_keys": 1}


def test_quota_survives_a_restart_and_keeps_the_limits_that_a_change_omits(server):
    quota(server, "set", "/a/", "--keys", "20")
    with Client(server.endpoint) as etcd:
        for number in range(20):
            etcd.put(b"/a/%02d" % number)
    server.kill()
    server.start()
    server.wait_ready()
    assert listed(server) == [{"prefix": "/a/", "bytes": 100, "keys": 20, "max_keys": 20}]
    assert 'witan_prefix_quota_used{prefix="/a/",resource="keys"} 20' in str(ask(server.endpoint, "/metrics"))
    assert "witan quota list" in witan("put", "/a/x", "", endpoints=server.endpoint, code=1)
    quota(server, "set", "/a/", "--bytes", "104", "--memory", "1MiB")
    witan("put", "/a/x", "", endpoints=server.endpoint, code=1)
    left = json.loads(quota(server, "remove", "/a/", "--keys", "--json"))
    assert (left.get("max_keys"), left["max_bytes"], left["max_memory"]) == (None, 104, 1 << 20)
    witan("put", "/a/x", "", endpoints=server.endpoint)
    witan("put", "/a/y", "", endpoints=server.endpoint, code=1)
    quota(server, "remove", "/a/")
    witan("put", "/a/y", "", endpoints=server.endpoint)
    assert "has no quota" in quota(server, "remove", "/a/", code=4)


def test_bad_quotas_are_refused(server):
    assert "--bytes, --keys or both" in quota(server, "set", "/a/", code=2)
    assert "--bytes" in quota(server, "set", "/a/", "--bytes", "much", code=2)
    for prefix in ("/witan/services/", "x" * 1025):
        assert "outside /witan/" in quota(server, "set", prefix, "--keys", "1", code=1)
    assert listed(server) == []


def test_only_the_operator_sets_quotas_and_applications_see_their_own(recommended, shop):
    for prefix in ("/s", "/shop/", "/b/"):
        recommended.operator.witan("quota", "set", prefix, "--keys", "5")
    assert "permission denied" in shop.witan("quota", "remove", "/shop/", code=1)
    assert json.loads(shop.witan("quota", "list", "--json"))["prefix"] == "/shop/"
    recommended.operator.witan("quota", "remove", "/shop/")
    assert shop.witan("quota", "list", "--json") == ""


def test_quota_is_restored_from_a_backup(server, tmp_path):
    witan("put", "/a/1", "", endpoints=server.endpoint)
    quota(server, "set", "/a/", "--keys", "1")
    witan("backup", tmp_path / "backup", endpoints=server.endpoint)
    server.kill()
    shutil.rmtree(server.data_dir)
    witan("restore", tmp_path / "backup", "--hold-writes=1ms", "--data-dir", server.data_dir, "--name", server.name,
          "--initial-cluster", server.initial_cluster, "--initial-cluster-token", server.options.token)
    server.start().wait_ready()
    assert listed(server) == [{"prefix": "/a/", "bytes": 4, "keys": 1, "max_keys": 1}]
    witan("put", "/a/2", "", endpoints=server.endpoint, code=1)


def test_binary_prefix_stays_text(server):
    assert "\x1b" not in quota(server, "set", '\udcff"\x1b', "--keys", "1")
    assert listed(server)[0]["prefix_base64"] == "/yIb"


@pytest.mark.parametrize("limit", ["--bytes=100KiB", pytest.param("--keys=400", marks=pytest.mark.long)])
def test_backlog_that_fills_its_prefix_is_worked_off(server, limit):
    quota(server, "set", "/q/", limit)
    with contextlib.closing(Queue(server.endpoint, "/q")) as queue:
        refused = queue("submit", "--lines", "-", data=(b"x" * 1000 + b"\n") * 300, code=1)
        assert b"witan quota list" in refused.stderr
        queue.work("wc -c")
        assert json.loads(queue("wait", "--json").stdout)["done"] == len(refused.stdout.split()) > 0
        queue("purge", "--state", "done")
        queue("submit", "x")
