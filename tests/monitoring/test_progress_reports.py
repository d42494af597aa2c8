"""`witan list`, the console and the metrics report applications that have stopped, on the recommended cluster."""

import json
import sys

import pytest

from waiting import eventually

LIMIT_S = 90


def rows(machine, *words):
    return {row["name"]: row for row in map(json.loads, machine.witan("list", *words, "--json").splitlines())}


def has_metrics(machine, *lines):
    return set(lines) <= set(machine.metrics().text.splitlines())


def console_services(machine):
    return {row["name"]: row for row in machine.console("services").json["found"]}


def register(machine, name):
    server = "import socket, time; s = socket.create_server(('', 8080)); time.sleep(600)"
    machine.start(f'witan register {name} --port 8080 --ttl 3s -- {sys.executable} -c "{server}"')
    eventually(lambda: rows(machine.cluster.operator, "services", name).get(name, {}).get("passing"), LIMIT_S)


def test_crashed_service_is_reported_and_an_orderly_end_is_not(recommended, shop):
    operator = recommended.operator
    app = recommended.grant("app", "--register", "web", "--register", "batch", "--discover", "web")
    register(app, "batch")
    app.process.terminate()
    app.process.wait(LIMIT_S)
    register(app, "web")
    assert rows(app, "services", "web")["web"]["problems"] == []
    app.kill()
    eventually(lambda: rows(operator, "services").get("web", {}).get("lost") == "expired", LIMIT_S)
    (web,) = rows(operator, "services").values()
    assert console_services(app)["web"] == web
    assert "web" not in console_services(shop)
    assert "left out" in app.execute("witan", "list", "services", "web").stderr
    assert f"`witan del {web['key']}`" in operator.witan("services", "web", code=4)
    shop.witan("del", web["key"], code=1)
    operator.witan("del", web["key"])
    assert rows(operator, "services") == {}
    app.witan("register", "batch", "--port", 8081, "--", "false", code=1)
    eventually(lambda: rows(operator, "services").get("batch", {}).get("lost") == "critical", LIMIT_S)


def test_lack_of_capacity_is_reported_until_a_participant_is_added(shop):
    def problems():
        return rows(shop, "placements", "/shop/full/")["/shop/full"]["problems"]

    shop.witan("placement", "create", "/shop/full", "--partitions", 2, "--replicas", 1)
    shop.spawn("witan placement join /shop/full --id a --capacity 1 -- true", "a")
    eventually(lambda: "the participants lack the capacity for all replicas" in problems(), LIMIT_S)
    shop.spawn("witan placement join /shop/full --id b -- true", "b")
    eventually(lambda: problems() == [], LIMIT_S)


def test_placement_without_a_controller_is_reported_to_those_who_may_know(recommended, shop):
    router = recommended.grant("router", "--read", "/shop/db/view/")
    shop.witan("placement", "create", "/shop/db", "--partitions", 1)
    shop.witan("put", "/shop/db/view/live/a/1", '{"format":1}')
    for machine, problem in ((shop, "no controller"), (router, "not checked")):
        problems = rows(machine, "placements", "/shop/db/view/")["/shop/db"]["problems"]
        assert problem in problems[-1]
        assert machine.console("recipes", kind="placements").json["found"][0]["problems"] == problems


def test_list_warns_that_it_shows_the_backup_during_a_hold(make_recommended):
    cluster = make_recommended()
    app = cluster.grant("app", "--write", "/app/")
    app.witan("placement", "create", "/app/db", "--partitions", 1)
    cluster.operator.witan("backup", "old.db")
    assert "backup" not in app.run("witan list placements /app/")
    cluster.members[0].wipe()
    cluster.members[0].serve("--restore-from ../ops/old.db --hold-writes 5m")
    app.retry("witan list placements /app/ 2>&1 | grep 'shows the backup'")


@pytest.mark.long
@pytest.mark.soak
def test_reports_outlive_the_leader_and_end_with_their_causes(recommended_three):
    cluster, operator = recommended_three, recommended_three.operator
    app = cluster.grant("app", "--write", "/shop/", "--register", "web")
    app.spawn("witan task work /shop/q -- true", "worker")
    app.witan("task", "submit", "/shop/q", "x", "--tag", "gpu")
    app.witan("task", "schedule", "/shop/q", "often", "--every", "1s", "x")
    operator.witan("quota", "set", "/shop/", "--keys", 1)
    register(app, "web")
    leader = cluster.leader()
    app.kill()
    leader.kill()
    eventually(lambda: rows(operator, "services")["web"]["lost"], LIMIT_S, ignoring=(AssertionError, KeyError))
    for member in cluster.members:
        member.kill()
    cluster.start()

    def queue():
        return rows(app, "queues", "/shop/")["/shop/q"]

    eventually(lambda: has_metrics(app, 'witan_tasks_stalled{reason="no_tag"} 1', "witan_schedules_stopped 1",
                                   "witan_services_down 1"), LIMIT_S)
    for row in (queue(), app.console("recipes", kind="failing").json["found"][0]):
        assert [(stall["reason"], 30 <= stall["age_s"] < 600) for stall in row["stalls"]] == [("no_tag", True)]
        assert [text.split("(")[1] for text in row["problems"]] == ["no worker has the tag gpu)", "a quota is full)"]
    operator.witan("quota", "set", "/shop/", "--keys", 10_000)
    app.spawn("witan task work /shop/q --tag gpu -- true", "gpu")
    register(app, "web")
    eventually(lambda: has_metrics(app, 'witan_failing{kind="queue"} 0', 'witan_failing{kind="service"} 0'), LIMIT_S)
    assert queue()["problems"] == []
