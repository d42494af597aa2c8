"""Spellings of names, addresses and ports on the recommended cluster, and the denials of Consul's API."""

import json

import pytest
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl

from client import rpc
from clusters.recommended import CONSUL_PORT, METRICS_PORT
from waiting import eventually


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


def test_discovery_follows_the_status_of_checks_and_reads_nothing_else_of_them(recommended):
    def report(status):
        check = {"CheckID": "disk", "Status": status, "Output": "the secret", "ServiceID": "store"}
        body = {"Node": "shared", "Address": "10.0.0.7", "Service": {"Service": "store", "Port": 1}, "Check": check}
        assert recommended.operator.consul("PUT", "/v1/catalog/register", body).json

    def followed():
        return json.loads((finder.folder / "store.json").read_text())["instances"]

    finder, key = recommended.grant("finder", "--discover", "store"), b"/witan/checks/shared/disk"
    report("passing")
    finder.spawn("witan services store --follow store.json", "follow.log")
    eventually(followed, ignoring=FileNotFoundError)
    etcd = finder.etcd()
    first = etcd.get(key).kvs[0]
    report("critical")
    eventually(lambda: not followed())

    with etcd.watch() as stream:
        request = rpc.WatchCreateRequest(key=key, range_end=key + b"x", start_revision=first.mod_revision, prev_kv=True)
        request.MergeFromString(b"\xc2\x3e" + bytes([len(key)]) + key)  # the field `prefixes`
        stream._requests.put(rpc.WatchRequest(create_request=request))
        past = stream.events(2)
        report("warning")
        seen = [first, *(kv for event in past + stream.events(1) for kv in (event.prev_kv, event.kv) if kv.value)]
    assert [json.loads(kv.value)["status"] for kv in seen] == ["passing"] * 3 + ["critical"] * 2 + ["warning"]
    assert not any(b"secret" in kv.value for kv in seen)
    read = {"request_range": {"key": key}}
    for method, fields in (("Range", {"key": key, "sort_target": "VALUE"}),
                           ("Txn", {"compare": [{"key": key, "target": "VALUE", "value": b"a"}], "success": [read]}),
                           ("Txn", {"success": [{"request_txn": {"success": [read]}}]})):
        assert etcd.refusal(method, **fields)[1] == "etcdserver: permission denied"
    assert "lacks" in finder.witan("history", key.decode(), code=1)
    with pytest.raises(NoAuthError):
        finder.kazoo().get(key.decode())


def test_members_probe_only_the_addresses_of_a_granted_instance(recommended, api):
    def result(name):
        checks = operator.consul("GET", "/v1/health/state/any").json
        (check,) = (one for one in checks if one["ServiceID"] == name)
        return check["Output"] and (check["Status"], check["Output"])

    operator, (member,) = recommended.operator, recommended.members
    target, etcd = f"{member.address}:{METRICS_PORT}", api.etcd()
    for name, caller, address in (("own", api, member.address), ("foreign", api, ""), ("free", operator, api.address)):
        body = {"Name": "api", "ID": name, "Address": address, "Check": {"TCP": target, "Interval": "1s"}}
        assert caller.consul("PUT", "/v1/agent/service/register", body).status == 200
    etcd.put(b"/witan/services/api/api@host/key", json.dumps({"node_address": api.address}).encode())
    check = {"service_id": "key", "kind": "tcp", "target": target, "interval": "1s"}
    etcd.put(b"/witan/checks/api@host/key", json.dumps(check).encode())
    for name in ("own", "free"):
        assert eventually(lambda name=name: result(name))[0] == "passing"
    for name in ("foreign", "key"):
        status, output = eventually(lambda name=name: result(name))
        assert status == "critical" and "is no address of this instance" in output


def test_scripts_get_neither_the_secrets_nor_the_raised_limit_of_their_member(make_recommended):
    def script(name):
        return ["sh", "-c", f"(env; ulimit -Sn) > {name}.part; mv {name}.part {name}.env"]

    cluster = make_recommended()
    (member,), token = cluster.members, cluster.grant("dns", "--dns").field("token")
    definitions = {"check": {"name": "a", "args": script("check"), "interval": "1s"},
                   "watches": [{"type": "services", "token": token, "args": script("watch")}]}
    (member.folder / "definitions.json").touch(0o600)
    (member.folder / "definitions.json").write_text(json.dumps(definitions))
    member.variables |= {"WITAN_DNS_TOKEN": token, "AWS_SECRET_ACCESS_KEY": token, "DB_PASSWORD": "for the script"}
    member.launcher = "prlimit --nofile=900:"
    member.restart("--consul-definitions definitions.json")
    for name in ("check", "watch"):
        seen = eventually((member.folder / f"{name}.env").read_text, ignoring=FileNotFoundError)
        assert token not in seen and "for the script" in seen and seen.endswith("\n900\n")


def test_acl_for_an_ipv4_address_matches_at_the_listener_for_all_addresses(api):
    zk = api.kazoo()
    zk.ensure_path("/api")
    for name, address in (("own", api.address), ("other", "10.9.0.99")):
        zk.create(f"/api/{name}", b"1", [make_acl("ip", address, all=True)])
    assert zk.get("/api/own")[0] == b"1"
    with pytest.raises(NoAuthError):
        zk.get("/api/other")
