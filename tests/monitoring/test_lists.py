"""`witan list`, the console's calls and the metrics show the same state of the applications."""

import base64
import json
import re

import client
import consul_server
import harness
import zk_client as zk
from clients.commands import run_witan, witan
from clients.console_calls import ask
from scenes import failing_applications
from waiting import eventually

EPHEMERAL_SEQUENTIAL = 3
FAILED_TASK = b'{"format":1,"state":"failed"}'


def listed(server, *words):
    return [json.loads(line) for line in witan("list", *words, "--json", endpoints=server.endpoint).splitlines()]


def listed_on(machine, *words):
    return [json.loads(line) for line in machine.witan("list", *words, "--json").splitlines()]


def failing(server):
    found = ask(server.endpoint, "recipes", {"kind": "failing"}).json["found"]
    return [{"name": base64.b64decode(one["name"]).decode(), "problems": one["problems"], **one["figures"]}
            for one in found]


def figures(server):
    """The series that are not 0."""
    page = consul_server.call(server.endpoint, "GET", "/metrics").text
    assert "/shop" not in page
    names = "failing|services_down|tasks|replicas|partitions_unavailable|configuration_followers_behind"
    return dict(re.findall(rf"^witan_((?:{names})\S*) ([1-9]\d*)$", page.replace('"', ""), re.MULTILINE))


def test_commands_console_and_metrics_agree_before_and_after_a_repair(tmp_path):
    with failing_applications.started(tmp_path) as server:
        assert "controller of /shop/db: a" in witan("list", "locks", endpoints=server.endpoint)
        rows = [row for kind in ("queues", "placements", "configurations") for row in listed(server, kind)]
        assert {row["name"]: row["problems"] for row in rows} == {
            "/shop/Mail": ["1 failed task"],
            "/shop/db": ["1 partition without a primary", "1 failed replica", "1 missing replica"],
            "/shop/limits": ["1 follower without the active version"],
        }
        assert failing(server) == rows
        assert witan("list", "queues", endpoints=server.endpoint).splitlines() == [
            "NAME        WORKERS  WAITING  RUNNING  DONE  FAILED  CANCELLED  SCHEDULES  PROBLEMS",
            "/shop/Mail  1        0        0        0     1       0          0          1 failed task",
        ]
        ones = ["services_down", "tasks{state=failed}", "partitions_unavailable", "configuration_followers_behind"]
        ones += [f"failing{{kind={kind}}}" for kind in ("queue", "placement", "configuration")]
        ones += [f"replicas{{state={state}}}" for state in ("serving", "missing", "failed")]
        eventually(lambda: figures(server) == dict.fromkeys(ones, "1") | {"failing{kind=service}": "2"}, 30)
        server.repair()
        eventually(lambda: figures(server) == {"tasks{state=done}": "1", "replicas{state=serving}": "2"}, 30)
        assert failing(server) == [] and listed(server, "placements")[0]["problems"] == []


def test_locks_of_all_three_apis_have_their_oldest_client_as_holder(recommended):
    prefixes = (f"--write=/{name}" for name in ("lock/", "leader*", "group/", "zk/", "consul/job"))
    operator, app = recommended.operator, recommended.grant("app", *prefixes, "--sessions")
    with app.etcd() as etcd, app.zookeeper() as zookeeper:
        for lease in (0xB, 0xA, 0xC):
            etcd.call("LeaseGrant", TTL=600, ID=lease)
            etcd.put(b"/lock/%x" % lease, lease=lease)
        etcd.put(b"/lock/b-data", b"no client")
        etcd.put(b"/leader\x1b[2J/a", b"host\xff", lease=0xA)
        etcd.put(b"/group/a", b"host:1\n", lease=0xA)
        zookeeper.value(zk.create("/zk"))
        zookeeper.value(zk.create("/zk/lock-", flags=EPHEMERAL_SEQUENTIAL))
        session = app.consul("PUT", "/v1/session/create", {"Checks": []}).json["ID"]
        assert app.consul("PUT", f"/v1/kv/job?acquire={session}").json
        assert [(row["name"], row["kind"], row["clients"], row["holder"]) for row in listed_on(operator, "locks")] == [
            ("/consul/job", "consul", 1, session),
            ("/leader\x1b[2J", "election", 1, "a"),
            ("/lock", "lock", 3, "b"),
            ("/zk", "zookeeper", 1, f"{zookeeper.session:x}"),
        ]
        assert [row["name"] for row in listed_on(operator, "locks", "/consul/")] == ["/consul/job"]
        assert listed_on(operator, "groups") == [{"name": "/group", "members": 1}]
        table = operator.witan("list", "locks")
        assert r"/leader\x1b[2J" in table and r"host\xff" in table
        assert {"a", "b", "c"} <= {row["lease"] for row in listed_on(operator, "leases")}


def test_lists_span_pages_and_work_on_etcd_too(subject, reference):
    for server in (subject[0], reference[0]):
        with client.Client(server.endpoint) as etcd:
            assert "there are none" in run_witan("list", "leases", endpoints=server.endpoint, code=0).stderr
            for lease in (1, 2):
                etcd.call("LeaseGrant", TTL=600, ID=lease)
            for batch in range(50):
                puts = [{"key": b"/q/state/tasks/%d-%d" % (batch, i), "value": FAILED_TASK, "lease": 1}
                        for i in range(100)]
                etcd.call("Txn", success=[{"request_put": put} for put in puts])
            etcd.put(b"/q/state/inner/state/tasks/1", FAILED_TASK)
        assert {row["name"]: row["failed"] for row in listed(server, "queues")} == {"/q": 5000, "/q/state/inner": 1}
        warning = run_witan("list", "queues", endpoints=server.endpoint, code=0).stderr
        assert ("does not send the ages" in warning) == (server is reference[0])
        leases = listed(server, "leases")
        assert [(row["lease"], row["ttl_s"], row["keys"]) for row in leases] == [("1", 600, 5000), ("2", 600, 0)]
        assert 500 < leases[0]["remaining_s"] <= 600
        assert [row["first_key"] for row in listed(server, "leases", "/q/")] == ["/q/state/tasks/0-0"]


def test_user_sees_only_its_own_applications_and_learns_what_is_left_out(recommended, shop):
    for name in ("/shop", "/secret"):
        recommended.operator.witan("put", f"{name}/q/state/tasks/1", stdin=FAILED_TASK)
    assert [base64.b64decode(row["name"]) for row in shop.console("recipes", kind="failing").json["found"]] == [
        b"/shop/q"]
    shop.witan("placement", "create", "/shop/db", "--partitions", 1)
    shop.witan("config", "push", "--create", "/shop/limits", "-", stdin="1")
    for kind, name in {"queues": "/shop/q", "placements": "/shop/db", "configurations": "/shop/limits"}.items():
        assert [row["name"] for row in listed_on(shop, kind, "/shop/")] == [name]
    assert "name a prefix" in shop.witan("list", "queues", code=1)
    assert "Consul's locks are left out" in shop.execute("witan", "list", "locks", "/shop/").stderr


def test_prefix_without_its_slash_lists_the_granted_folder(recommended):
    app = recommended.grant("folder", "--write", "/folder/")
    app.witan("config", "push", "--create", "/folder/limits", "-", stdin="1")
    done = app.execute("witan", "list", "configurations", "/folder")
    assert "/folder/limits" in done.stdout and "covers only /folder/" in done.stderr
    app.witan("list", "locks", "/folder")
    assert "name a prefix" in app.witan("list", "locks", "/fold", code=1)


def test_list_without_a_server_is_an_error_and_not_empty():
    port = harness.Port()
    assert "cannot read the list" in witan("list", "locks", "--timeout", "200ms", endpoints=port.address, code=1)
    port.release()
