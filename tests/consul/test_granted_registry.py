"""Spellings of names, addresses and ports on the recommended cluster, and the denials of Consul's API."""

import pytest
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl

from clusters.recommended import CONSUL_PORT


@pytest.fixture(scope="module")
def api(recommended):
    return recommended.grant("api", "--register", "api", "--write", "/api")


@pytest.mark.parametrize("ports", [
    'ports = [{ name = "a", port = 1 }, { name = "b", port = 8080, default = true }, { name = "c", port = 3 }]',
    'ports { port = 1 }\n ports { port = 8080\n default = true }\n ports { port = 3 }',
    'ports = [{ name = "a", port = 8080 }]',
    'port = 8080\n ports = [{ port = 1, default = true }]',
])
def test_service_with_several_ports_keeps_its_default_port(api, ports):
    (api.folder / "api.hcl").write_text(f'service {{ name = "api"\n {ports} }}')
    api.run("witan consul services register api.hcl")
    assert api.consul("GET", "/v1/agent/service/api").json["Port"] == 8080


def test_denial_has_consuls_text_and_names_the_grant(api):
    accessor = api.consul("GET", "/v1/acl/token/self").json["AccessorID"]
    denial = api.consul("PUT", "/v1/agent/service/register", {"Name": "db"})
    assert denial.status == 403
    assert denial.text == (f"Permission denied: token with AccessorID '{accessor}' lacks permission 'service:write' "
                           'on "db". The token is from `witan grant api`.')
    in_transaction = api.consul("PUT", "/v1/txn", [{"KV": {"Verb": "set", "Key": "other", "Value": ""}}])
    assert "The token is from `witan grant api`." in in_transaction.text


def test_denial_by_an_agent_names_the_grant(recommended, api):
    node = recommended.grant("node1", "--agent")
    node.start("witan agent")
    token, url = api.field("token"), "127.0.0.1:8500/v1/agent/service/register"
    register = f"""curl --silent -X PUT -H 'X-Consul-Token: {token}' -d '{{"Name": "db"}}' {url}"""
    node.retry(f"{register} | grep 'The token is from .witan grant api'")
    node.stop()


def test_denial_says_that_a_certificate_is_revoked(recommended):
    old = recommended.grant("old", "--write", "/consul/old/", "--certificate", "cluster.secret")
    tls = old.tls()
    tls.load_cert_chain(old.folder / "old.pem")
    old.tls = lambda: tls
    assert old.https(CONSUL_PORT, "PUT", "/v1/kv/old/a", "1").status == 200
    assert "revoked" not in old.https(CONSUL_PORT, "PUT", "/v1/kv/other", "1").text
    recommended.operator.witan("grant", "old", "--renew")
    denial = old.https(CONSUL_PORT, "PUT", "/v1/kv/old/a", "1")
    assert denial.status == 403 and denial.text.startswith("Permission denied")
    assert "The certificate is revoked" in denial.text


def test_right_on_another_spelling_does_not_reach_a_node(recommended):
    operator, other = recommended.operator, recommended.grant("DB1", "--agent")
    assert operator.consul("PUT", "/v1/catalog/register", {"Node": "db1", "Address": "10.0.0.1"}).json
    failure = {"Check": {"Verb": "set", "Check": {"Node": "DB1", "CheckID": "disk", "Status": "critical"}}}
    assert "lacks permission 'node:write'" in other.consul("PUT", "/v1/txn", [failure]).text
    other.start("witan agent")
    other.logs("lacks permission 'node:write' on \"db1\"")
    other.stop()
    assert operator.consul("GET", "/v1/catalog/node/db1").json["Node"]["Address"] == "10.0.0.1"


def test_acl_for_an_ipv4_address_matches_at_the_listener_for_all_addresses(api):
    zk = api.kazoo()
    zk.ensure_path("/api")
    for name, address in (("own", api.address), ("other", "10.9.0.99")):
        zk.create(f"/api/{name}", b"1", [make_acl("ip", address, all=True)])
    assert zk.get("/api/own")[0] == b"1"
    with pytest.raises(NoAuthError):
        zk.get("/api/other")
