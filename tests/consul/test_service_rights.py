"""A token's right on one service reaches no foreign session or node, and a prepared query needs a right to write."""

import pytest

from clients.client_agents import Agent
from scenes import access
from waiting import eventually


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    with access.secured(tmp_path_factory.mktemp("service-rights")) as secured:
        secured.a = secured.consul_token("a", 'service "a" { policy = "write" }')
        yield secured


def register(caller, node, **fields):
    return caller.consul("PUT", "catalog/register", {"Node": node, "SkipNodeUpdate": True} | fields).status


def new_session(callers, node, **fields):
    return callers.root.consul("PUT", "session/create", {"Node": node} | fields).json["ID"]


def exists(callers, session):
    return bool(callers.root.consul("GET", f"session/info/{session}").json)


@pytest.mark.parametrize("name", ["serfHealth", "SERFhealth", "_node_maintenance", "_server_health",
                                  "_service_maintenance:b"])
def test_service_cannot_take_a_reserved_check_id(callers, name):
    def agent_call(path, body):
        return callers.server.call("PUT", f"/v1/agent/{path}", body, {"X-Consul-Token": a.token}, source=node).status

    node, a = "127.0.0.5", callers.a
    assert agent_call("service/register", {"Name": "a", "Check": {"TTL": "1h"}}) == 200
    session = new_session(callers, node, TTL="1h")
    check = {"Name": name, "ServiceID": "a", "Status": "critical"}
    assert register(a, node, Check=check) == 403
    assert agent_call("check/register", check | {"TTL": "1h"}) == 403
    assert agent_call("service/register", {"Name": "a", "Check": {"CheckID": name, "TTL": "1h"}}) == 403
    operation = {"Check": {"Verb": "set", "Check": check | {"Node": node, "CheckID": name}}}
    assert "Permission denied" in a.consul("PUT", "txn", [operation]).text
    assert exists(callers, session)


def test_service_cannot_adopt_the_check_of_a_session(callers):
    callers.root.put(b"/witan/checks/host/left", b'{"service_id": "gone", "status": "passing"}')
    session = new_session(callers, "host", Checks=["left"])
    service = {"Service": "a", "ID": "gone"}
    assert register(callers.a, "host", Service=service) == 403
    operation = {"Service": {"Verb": "delete", "Node": "host", "Service": service}}
    assert "Permission denied" in callers.a.consul("PUT", "txn", [operation]).text
    assert exists(callers, session)


def test_service_does_not_move_an_implied_node(callers):
    callers.root.put(b"/witan/services/b/implied/b", b'{"node_address": "127.0.0.6"}')
    assert register(callers.a, "implied", Service={"Service": "a", "Address": "127.0.0.7"}) == 200
    assert callers.root.consul("GET", "catalog/node/implied").json["Node"]["Address"] == "127.0.0.6"


def test_agent_does_not_publish_over_the_check_of_a_session(callers, tmp_path):
    def published():
        return {check["CheckID"]: check for check in callers.root.consul("GET", "health/node/a1").json}

    agent = Agent("a1", tmp_path / "a1", callers.server.endpoint)
    agent.options.env["WITAN_AGENT_TOKEN"] = callers.consul_token("a1", 'node "a1" { policy = "write" }').token
    try:
        agent.start().wait_ready()
        eventually(published)
        checks = [{"Name": "disk", "Status": "passing"}, {"Name": "of-b", "ServiceID": "b", "Status": "passing"}]
        assert register(callers.root, "a1", Service={"Service": "b"}, Checks=checks) == 200
        session = new_session(callers, "a1", Checks=["disk", "of-b"])
        eventually(lambda: agent.get("/v1/agent/self").status == 403)
        for service_id, check_id in (("a", "disk"), ("b", "of-b"), ("last", "own")):
            service = {"Name": "a", "ID": service_id, "Check": {"CheckID": check_id, "TTL": "1h"}}
            agent.put("/v1/agent/service/register", service, headers={"X-Consul-Token": callers.a.token})
        eventually(lambda: "own" in published())
        assert published()["of-b"]["ServiceName"] == "b" and exists(callers, session)
    finally:
        agent.dispose()


def test_query_without_a_name_needs_a_right_to_write(callers):
    reader = callers.consul_token("reader", 'service_prefix "" { policy = "read" }')
    plain = {"Service": {"Service": "a"}}
    bound = plain | {"Session": new_session(callers, callers.server.name)}
    for writer, query in ((callers.a, plain),
                          (callers.consul_token("queries", 'query_prefix "" { policy = "write" }'), plain),
                          (callers.consul_token("sessions", 'session_prefix "" { policy = "write" }'), bound)):
        path = "query/" + writer.consul("POST", "query", query).json["ID"]
        for caller in (callers.nobody, reader):
            assert caller.consul("POST", "query", query).status == 403
            assert caller.consul("PUT", path, query).status == caller.consul("DELETE", path).status == 403
            assert caller.consul("GET", path + "/execute").status == 200
        assert writer.consul("PUT", path, query).status == writer.consul("DELETE", path).status == 200
    assert callers.root.consul("GET", "query").json == []
