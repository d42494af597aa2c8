"""Settings and rights that mean the same as in Consul. Most tests run on both programs."""

import json
import socket

import pytest

from clients.commands import witan
from clients.dns_queries import dig
from earlier import releases
from scenes.secured_consul import ACL, ROOT, new_agent, start_server
from waiting import eventually

OPEN = {"acl": {}}


@pytest.fixture(params=["witan", pytest.param("original", marks=[pytest.mark.accept, pytest.mark.agent])])
def program(request):
    return None if request.param == "witan" else request.getfixturevalue("real_consul_program")


def token_with(server, name, rules):
    server.ask("PUT", "acl/policy", {"Name": name, "Rules": rules})
    return server.ask("PUT", "acl/token", {"Policies": [{"Name": name.upper()}]})["SecretID"]


MANAGER = 'acl = "write"\nkey_prefix "" { policy = "write" }\nkey_prefix "vault/" { policy = "deny" }'


def test_denial_binds_a_manager_of_acls_who_keeps_all_other_rights(stack, tmp_path, program):
    server = start_server(stack, tmp_path, program=program)
    manager = token_with(server, "manager", MANAGER)
    server.ask("PUT", "kv/vault/key", "1")
    server.ask("PUT", "kv/open", "1", manager)
    for method, path in (("GET", "vault/key"), ("PUT", "vault/key"), ("DELETE", "?recurse")):
        assert server.send(method, f"kv/{path}", token=manager).status == 403
    assert server.ask("GET", "kv/?keys", token=manager) == ["open"]
    assert not server.send("PUT", "txn", [{"KV": {"Verb": "get", "Key": "vault/key"}}], manager).json["Results"]
    made = server.ask("PUT", "acl/token", {}, manager)
    assert server.ask("GET", f"acl/token/{made['AccessorID']}", token=manager)["SecretID"] == made["SecretID"]
    server.ask("PUT", "snapshot", server.send("GET", "snapshot", token=manager).body, manager)


@pytest.mark.accept
@pytest.mark.released
def test_denial_begins_with_its_feature_level_and_earlier_writes_stay(stack, tmp_path):
    server = new_agent(stack, tmp_path, "s", server=True, bootstrap_expect=1)
    server.options.env = {"WITAN_MAX_FEATURE_LEVEL": "10"}
    upgraded, server.program = server.program, tmp_path / "consul"
    server.program.symlink_to(releases.program(releases.PREVIOUS))
    manager = token_with(server.start().wait_ready(), "manager", MANAGER)
    server.ask("PUT", "kv/vault/key", "early", manager)
    server.program = upgraded
    for variables in ({}, {"WITAN_SNAPSHOT_ENTRIES": "1"}, {}):
        server.options.env = variables
        server.restart()
        eventually(lambda: server.send("GET", "kv/vault/key", token=manager).status == 403)
        assert server.get("kv/vault/key?raw").text == "early"
        server.ask("PUT", "agent/service/register", {"Name": "without-a-rule"}, manager)


def test_rule_for_the_mesh_overrides_that_for_operators(stack, tmp_path):
    server = start_server(stack, tmp_path)
    rules = ['mesh = "write"', 'operator = "write"', 'operator = "write"\nmesh = "read"']
    tokens = [token_with(server, f"p{number}", text) for number, text in enumerate(rules)]
    entry = {"Kind": "proxy-defaults", "Name": "global"}
    assert [server.send("PUT", "config", entry, token).status for token in tokens] == [200, 200, 403]
    assert [server.send("GET", "operator/raft/configuration", token=one).status for one in tokens] == [403, 200, 200]


def test_names_that_differ_only_in_case_keep_their_records_and_spellings(stack, tmp_path):
    server = start_server(stack, tmp_path)
    for name in ("name", "Name"):
        link = {"TemplateName": "builtin/node", "TemplateVariables": {name: "n"}}
        server.ask("PUT", "acl/role", {"Name": name, "TemplatedPolicies": [link]})
        assert server.ask("GET", f"acl/role/name/{name}")["TemplatedPolicies"] == [link]
        assert server.get("acl/role/name/NAME").status == (200 if name == "name" else 404)


def test_prepared_query_reads_back_as_it_was_written(stack, tmp_path, program):
    server = start_server(stack, tmp_path, program=program, **OPEN)
    name = "11111111-2222-4333-8444-555555555555"
    made = server.ask("POST", "query", {"Name": name, "Service": {"Service": "db", "Tags": []}})
    service = server.ask("GET", f"query/{name}/explain")["Query"]["Service"]
    assert (service["Tags"], service["NodeMeta"], service["Failover"]["Datacenters"]) == ([], None, None)
    assert server.send("POST", "query", {"Name": made["ID"], "Service": {"Service": "db"}}).status == 500


def test_load_balancer_asks_for_text_by_a_header(stack, tmp_path, program):
    server = start_server(stack, tmp_path, program=program, **OPEN)
    server.ask("PUT", "agent/service/register", {"Name": "web"})
    assert server.call("GET", "/v1/agent/health/service/name/web", None, {"Accept": "text/plain"}).text == "passing"


def test_dead_server_is_removed_by_the_address_of_its_server_port(stack, tmp_path):
    group = [new_agent(stack, tmp_path, name, server=True, bootstrap_expect=3, **OPEN) for name in "abc"]
    for server in group:
        server.settings["retry_join"] = [one.peer_port.address for one in group]
        server.start()
    first, _, dead = (server.wait_ready() for server in group)
    dead.stop()
    address = dead.client_port.address  # of ports.server
    eventually(lambda: first.send("DELETE", f"operator/raft/peer?address={address}").status == 200)
    assert sorted(one["Node"] for one in first.ask("GET", "operator/raft/configuration")["Servers"]) == ["a", "b"]


def test_agent_joins_later_and_obeys_limits_and_headers(stack, tmp_path, program):
    settings = OPEN | {"limits": {"kv_max_value_size": 3 << 20}, "rejoin_after_leave": True,
                       "http_config": {"response_headers": {"X-Team": "blue"}}}
    server = start_server(stack, tmp_path, program=program, **settings)
    agent = new_agent(stack, tmp_path, "a", program, pid_file=f"{tmp_path}/a/data/pid", **settings).start()
    eventually(lambda: agent.get("agent/self").status == 200, ignoring=OSError)
    assert agent.send("PUT", f"agent/join/{agent.client_port.address}").status == 500
    assert "Successfully joined" in agent.command("join", server.peer_port.address)
    for one in (server, agent.wait_ready().restart()):
        assert one.send("PUT", "kv/large", bytes(3 << 20)).status == 200
        read = one.get("kv/large?raw")
        assert len(read.body) == 3 << 20 and read.headers.get_all("X-Team") == ["blue"]


def test_agent_uses_the_tokens_that_consul_has_persisted(stack, tmp_path, program):
    server = start_server(stack, tmp_path, program=program)
    acl = ACL | {"tokens": {"agent": "outdated"}, "enable_token_persistence": True}
    agent = new_agent(stack, tmp_path, "a", program, acl=acl, retry_join=[server.peer_port.address])
    agent.data_dir.mkdir()
    (agent.data_dir / "acl-tokens.json").write_text(json.dumps({"agent": ROOT, "default": ROOT}))
    assert agent.start().wait_ready().ask("PUT", "kv/a", "1", token="")


def test_restart_wakes_only_the_queries_whose_data_has_changed(stack, tmp_path):
    server = start_server(stack, tmp_path, **OPEN)
    for name in ("same", "gone"):
        server.ask("PUT", f"kv/{name}/a", "1")
        server.ask("PUT", "catalog/register", {"Node": name, "Address": "192.0.2.1", "Service": {"Service": name},
                                               "Check": {"Name": "disk"}})
    index = server.get("catalog/services").index
    server.ask("DELETE", "kv/gone/a")
    server.ask("PUT", "catalog/deregister", {"Node": "gone", "CheckID": "disk"})
    server.restart()
    for path in ("kv/gone/?recurse", "kv/gone/a?", "health/service/gone?"):
        assert server.get(f"{path}&index={index}&wait=1m").index > index, path
    for path in ("kv/same/?recurse", "kv/never?", "health/service/same?", "catalog/services?", "session/list?"):
        assert server.get(f"{path}&index={index}&wait=50ms").index == index, path


def test_recursors_answer_for_other_domains_and_for_aliases(stack, tmp_path, program):
    outside = start_server(stack, tmp_path, "outside", domain="test", **OPEN)
    outside.ask("PUT", "catalog/register", {"Node": "db", "Address": "192.0.2.7"})
    silent = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
    silent.bind(("127.0.0.1", outside.client_port.number))
    settings = OPEN | {"recursors": [outside.client_port.address, outside.dns_port.address],
                       "dns_config": {"recursor_timeout": "1s"}}
    server = start_server(stack, tmp_path, program=program, **settings)
    server.ask("PUT", "catalog/register", {"Node": "far", "Address": "db.node.test", "Service": {"Service": "db"}})
    agent = new_agent(stack, tmp_path, "a", program, retry_join=[server.peer_port.address], **settings)
    for port in (server.dns_port, agent.start().wait_ready().dns_port):
        assert dig(port, "db.node.test").data == dig(port, "+tcp db.node.test").data == ["A 192.0.2.7"]
        assert dig(port, "+tcp -x 192.0.2.7").data == ["PTR db.node.dc1.test."]
        alias = dig(port, "db.service.consul")
        assert alias.data == ["A 192.0.2.7", "CNAME db.node.test."] and "ra" in alias.flags
        statuses = [dig(port, f"+tcp {name}").status for name in ("no.node.test", "no.node.consul", "no.invalid")]
        assert statuses == ["NXDOMAIN", "NXDOMAIN", "SERVFAIL"]


def test_server_that_is_its_own_recursor_ends_the_loop(stack, tmp_path):
    server = new_agent(stack, tmp_path, "s", server=True, bootstrap_expect=1, **OPEN)
    server.settings["recursors"] = [server.dns_port.address]
    assert dig(server.start().wait_ready().dns_port, "a.invalid").status == "SERVFAIL"
    assert dig(server.dns_port, "s.node.consul").status == "NOERROR"


@pytest.mark.parametrize(("hcl", "code", "words"), [
    ("acl { enabled = true }", 0, "without acl.default_policy"),
    ('default_intention_policy = "deny"', 1, "consul intention create -deny"),
    ('serf_lan_allowed_cidrs = ["10.0.0.0/8"]', 1, "is a security setting"),
    ('recursors = ["a.invalid"]', 0, "is no IP address"),
    ("limits { kv_max_value_size = 9000000 }", 0, "the limit is 5242880"),
    ('http_config { response_headers { A = "1\\nB: 2" } }', 0, "A is malformed"),
])
def test_check_names_what_differs_from_consul(hcl, code, words):
    assert words in witan("check", "consul", "agent", "-dev", "-hcl", hcl, code=code)
