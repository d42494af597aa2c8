"""A trial of access control denies nothing, and reports who would be denied what."""

import json
import time

import kazoo.security
import pytest

import zk_client as zk
from clients.consul_agents import dig
from scenes import access
from scenes.access_trial import SHORTEST_OBSERVATION_S, TOKEN, Site
from waiting import eventually

START = """
witan auth user add root --password-file root.txt
witan auth role grant app readwrite /app/ --prefix
witan auth user add app --role app --password-file app.txt
witan auth trial start
"""


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as made:
        yield made


def add_token(site, rules):
    site.server.put("/v1/acl/policy", {"Name": "app", "Rules": rules})
    token = site.server.put("/v1/acl/token", {"SecretID": TOKEN, "Policies": [{"Name": "app"}]}).json
    return f"token {token['AccessorID']}"


def test_report_names_the_missing_rights_on_keys(site):
    site.run(START)
    app = site.caller("app").log_in()
    lease = app.call("LeaseGrant", TTL=60).ID
    app.put(b"/app/a")
    app.put(b"/other\x1b[2J", lease=lease)
    app.call("Range", key=b"/all/", range_end=b"/all0")
    app.call("LeaseLeases")
    app.call("Compact", revision=1)
    site.caller().call("MemberList")
    with app.zookeeper() as connection:
        connection.value(zk.create("/app/private", acls=[zk.Acl(31, "ip", "127.0.0.1")]))
        connection.value(zk.create("/zk"))
        connection.value(zk.get_children("/"))
    assert access.outcome(lambda: app.get(b"/app/private")) != "OK"  # the ACL binds without access control, too
    assert site.findings() == {
        ("user app", "etcd", "write key", "/other\x1b[2J"), ("user app", "etcd", "read key", "/other\x1b[2J"),
        ("user app", "etcd", "read key", "/all/*"), ("user app", "etcd", "root", "Compact"),
        ("user app", "etcd", "the znode's ACL", "/app/private"), ("anonymous", "etcd", "a user", "MemberList"),
        ("user app", "zookeeper", "write key", "/zk"), ("user app", "zookeeper", "read key", "/*")}
    text = site.run("witan auth trial report --clear", code=1)
    assert "127.0.0.1" in text and "\x1b" not in text
    assert site.findings() == set()
    site.run("witan auth enable")
    app.put(b"/app/with-the-login-of-the-trial")
    assert app.refusal("Put", key=b"/other") == access.DENIED
    assert app.refusal("LeaseLeases") == access.DENIED


def test_clients_from_before_the_trial_are_reported_and_gain_no_right(site):
    early = site.caller()
    assert "not enabled" in early.refusal("Authenticate", name="root", password="guess")[1]
    site.kazoo(site.server, "app:guess")
    site.run("witan put /watched 1")
    site.start("watch", f"witan watch /watched --from 1 --user app:{access.password_of('app')}")
    eventually(lambda: "/watched" in (site.directory / "watch").read_text())
    site.run(START)
    wanted = {("user root", "etcd", "a valid password", "login"), ("user app", "etcd", "read key", "/watched*"),
              ("user app", "zookeeper", "a valid password", "login")}
    eventually(lambda: early.put(b"/a") and wanted <= site.findings())
    site.run("witan put /a 1 --user nobody:guess; witan put /a 1 --token guess")
    assert {("user nobody", "etcd", "a valid password", "login"),
            ("anonymous", "etcd", "a valid token", "Put")} <= site.findings()
    site.run("witan auth enable")
    assert early.refusal("Put", key=b"/a") == access.NO_USER


def test_report_names_refusals_and_omissions_of_consul_and_dns(site):
    site.server.put("/v1/catalog/register", {"Node": "host", "Address": "10.0.0.1", "Service": {"Service": "db"}})
    assert site.server.get("/v1/acl/tokens").status == 401
    site.run(START)
    name = add_token(site, 'key_prefix "app/" { policy = "write" }\nservice "db" { policy = "read" }')
    app = site.caller(token=TOKEN)
    for request in (("PUT", "kv/app/a"), ("PUT", "kv/other/a"), ("GET", "kv/?keys"), ("GET", "health/service/db"),
                    ("GET", "catalog/services"), ("PUT", "txn", [{"KV": {"Verb": "delete-tree", "Key": "old/"}}])):
        assert app.consul(*request).json is not None
    stranger = site.caller(token="unknown")
    assert stranger.consul("GET", "kv/app/a").status == 200
    assert stranger.consul("GET", "acl/token/self").status == 401
    assert TOKEN not in stranger.consul("GET", "acl/tokens").text + site.server.get("/v1/acl/tokens").text
    assert "ANSWER A" in dig(site.server, "db.service.consul", "A")
    assert site.findings() == {
        (name, "consul", "write kv", "other/a"), (name, "consul", "read kv", "other/a"),
        (name, "consul", "read node", "host"), (name, "consul", "write kv", "old/*"),
        ("anonymous", "consul", "a valid token", "/v1/kv/"),
        ("anonymous", "dns", "read service", "db"), ("anonymous", "dns", "read node", "host")}


def test_query_without_a_name_is_tried_by_the_rule_of_access_control(site):
    site.run(START)
    add_token(site, 'service "db" { policy = "write" }')
    query = {"Service": {"Service": "db"}}
    assert site.caller(token=TOKEN).consul("POST", "query", query).status == 200
    assert site.caller().consul("POST", "query", query).status == 200
    assert site.findings() == {("anonymous", "consul", "write query", "")}


def test_agent_takes_part_and_keeps_its_session_through_the_switch(site):
    agent = site.agent()
    site.run(START)
    name = add_token(site, 'node "a1" { policy = "write" }\nsession "a1" { policy = "write" }')
    token = {"X-Consul-Token": TOKEN}
    eventually(lambda: ("anonymous", "consul", "write node", "a1") in site.findings())
    eventually(lambda: agent.call("PUT", "/v1/agent/token/agent", {"Token": TOKEN}).status == 200)
    assert agent.call("PUT", "/v1/agent/service/register", {"Name": "web"}, token).status == 200
    eventually(lambda: (name, "consul", "write service", "web") in site.findings())
    session = agent.call("PUT", "/v1/session/create", None, token).json["ID"]
    site.run("witan auth enable")
    eventually(lambda: agent.call("PUT", "/v1/agent/service/register", {"Name": "web"}, token).status == 403)
    assert agent.call("GET", f"/v1/session/info/{session}", None, token).json


@pytest.mark.threads
def test_idle_clients_return_to_each_report_until_they_have_their_rights(site):
    site.run(START)
    site.server.stop()
    site.server.start().wait_ready()
    assert "on trial" in site.server.output.text()
    zookeeper = site.kazoo(site.server, f"app:{access.password_of('app')}")
    zookeeper.create("/app/private", ephemeral=True, makepath=True, acl=kazoo.security.CREATOR_ALL_ACL)
    zookeeper.create("/idle/leader", ephemeral=True, makepath=True)
    zookeeper.exists("/idle/config", watch=print)
    zookeeper.get_children("/idle", watch=print)
    site.start("etcd", f"etcdctl watch /idle/etcd --endpoints {site.server.endpoint}")
    site.start("observer", f"curl -sN {site.server.endpoint}/v3/election/observe -d '{{\"name\":\"L2lkbGUvZQ==\"}}'")
    site.start("consul", "witan consul watch -type key -key idle true")
    wanted = {("user app", "zookeeper", "write key", "/idle/leader"), ("user app", "zookeeper", "read key", "/idle/*"),
              ("user app", "zookeeper", "read key", "/idle/config"), ("anonymous", "etcd", "read key", "/idle/etcd"),
              ("anonymous", "etcd", "read key", "/idle/e/*"), ("anonymous", "consul", "read kv", "idle")}
    eventually(lambda: wanted <= site.findings())
    site.report("--clear")
    eventually(lambda: site.findings() == wanted)
    site.run("""witan auth role grant app readwrite /idle/ --prefix
                witan consul acl policy create -name idle -rules 'key "idle" { policy = "read" }'
                witan consul acl role create -name anonymous -policy-name idle
                witan auth role grant anonymous read /idle/ --prefix""")
    eventually(lambda: not site.findings("--clear"))
    assert "idle clients may be missing" in site.run("witan auth trial report", code=1)
    eventually(lambda: site.report()["observed_ms"] >= 1000 * SHORTEST_OBSERVATION_S, 30)
    assert "no request would have been denied" in site.run("witan auth trial report")


def test_service_of_an_agent_is_reported_until_a_token_could_publish_it_again(site):
    agent = site.agent()
    for name in ("web", "db"):
        assert agent.call("PUT", "/v1/agent/service/register", {"Name": name}).status == 200
    site.run(START)

    def services():
        return {target for _, _, lacks, target in site.findings("--clear") if lacks == "write service"}

    eventually(lambda: services() == {"web", "db"}, 30)
    add_token(site, 'service "web" { policy = "write" }')
    assert agent.call("PUT", "/v1/agent/service/register", {"Name": "web"}, {"X-Consul-Token": TOKEN}).status == 200
    eventually(lambda: services() == {"db"}, 30)


def test_trial_spans_members_and_restarts_and_shows_in_the_status(tmp_path):
    with Site(tmp_path, 3) as site:
        assert "trial start" in site.run("witan auth trial report", code=1)
        site.run(START)
        assert "on trial" in site.run("witan auth status")
        assert json.loads(site.run("witan auth status --json"))["trial"] is True
        for server in site.cluster.servers:
            eventually(lambda server=server: server.get("/v1/acl/roles").status == 200)
            site.caller(server=server).put(b"/a")
        assert [row["count"] for row in site.report("--clear")["findings"]] == [3]
        last = site.cluster[2]
        last.stop()
        eventually(lambda: f"member {last.name} did not answer" in site.run("witan auth trial report", code=1))
        restarted = time.monotonic()
        last.start().wait_ready()
        site.caller(server=last).put(b"/b")
        eventually(lambda: site.findings() == {("anonymous", "etcd", "write key", "/b")})
        assert site.report()["observed_ms"] <= 1000 * (time.monotonic() - restarted)
        assert "on trial" in site.run("witan status", code=None)
        assert site.run("witan auth trial stop") == "access control is off\n"
        assert site.server.get("/v1/acl/roles").status == 401
        site.run("witan auth trial start")
        assert site.findings() == set()
