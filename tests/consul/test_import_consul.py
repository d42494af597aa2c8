"""`witan import consul` copies a real Consul with default deny."""

import base64
import json
import os

import pytest

from clients.commands import run_witan
from clusters.recommended import CONSUL_PORT
from scenes.secured_consul import ACL, ROOT, Agent, Key, add_method, start_server


class ByContext:
    """The recommended cluster as a target, with the calls of a secured_consul.Agent."""

    ask = Agent.ask

    def __init__(self, cluster):
        self.cluster, self.operator = cluster, cluster.operator
        self.shop = cluster.grant("shop", "--read", "/consul/app/", "--discover", "db")

    def send(self, method, path, body=None, token=ROOT):
        if token == ROOT:
            return self.operator.consul(method, f"/v1/{path}", body)
        return self.shop.https(CONSUL_PORT, method, f"/v1/{path}", body, {"X-Consul-Token": token})


@pytest.fixture
def new(make_recommended):
    """The test runs on the operator's machine, and so does its Consul."""
    target = ByContext(make_recommended())
    with target.operator.inside():
        yield target


def run_import(source, target, *flags, code=0, token=ROOT):
    words, variables = ("import", "consul", source.consul_listen, "--json", *flags), {"CONSUL_HTTP_TOKEN": token}
    if isinstance(target, ByContext):
        done = target.operator.execute("witan", *words, code=code, env=variables)
    else:
        done = run_witan(*words, "--to", target.consul_listen, code=code, env=os.environ | variables)
    assert ROOT not in done.stdout + done.stderr
    return json.loads(done.stdout) if done.stdout else done.stderr


def counts(report, field):
    return {kind["kind"]: kind[field] for kind in report["kinds"] if kind[field]}


def entries(server):
    return [(entry["Key"], entry["Value"], entry["Flags"]) for entry in server.ask("GET", "kv/?recurse")]


@pytest.fixture
def sides(stack, tmp_path, real_consul_program):
    old = start_server(stack, tmp_path, "old", real_consul_program, connect={"enabled": True})
    return old, start_server(stack, tmp_path, "new")


@pytest.mark.long
def test_clients_go_on_with_their_tokens_and_a_repetition_follows_changes(new, stack, tmp_path, real_consul_program):
    old = start_server(stack, tmp_path, "old", real_consul_program, connect={"enabled": True})
    policy = old.ask("PUT", "acl/policy", {"Name": "app", "Rules": 'key_prefix "app/" { policy = "write" }'})
    old.ask("PUT", "acl/policy", {"Name": "open", "Rules": 'key "open" { policy = "read" }'})
    old.ask("PUT", "acl/token/00000000-0000-0000-0000-000000000002", {"Policies": [{"Name": "open"}]})
    old.ask("PUT", "acl/role", {"Name": "r", "Policies": [{"Name": "app"}],
                                "ServiceIdentities": [{"ServiceName": "web"}]})
    token, revoked = (old.ask("PUT", "acl/token", {"Roles": [{"Name": "r"}], "ExpirationTTL": "1h"}) for _ in range(2))
    secret = token["SecretID"]
    for key in ("open", "app/", "app//a b?#%", "app/ü", *(f"app/{i}" for i in range(150))):
        entry = {"Verb": "set", "Key": key, "Value": base64.b64encode(os.urandom(len(key) % 5)).decode(),
                 "Flags": 2**63 + 1}
        old.ask("PUT", "txn", [{"KV": entry}])
    old.ask("PUT", "kv/app/large?flags=7", os.urandom(512 << 10))
    old.ask("PUT", "catalog/register", {"Node": "far", "Address": "127.0.0.9", "NodeMeta": {"external-node": "true"},
                                        "Service": {"Service": "db", "Port": 5432, "Tags": ["b", "a"],
                                                    "Address": "127.0.0.8"},
                                        "Check": {"Name": "up", "Status": "passing", "ServiceID": "db"}})
    query = old.ask("POST", "query", {"Name": "q", "Service": {"Service": "db"}, "Token": secret})["ID"]
    old.ask("POST", "connect/intentions", {"SourceName": "web", "DestinationName": "db", "Action": "allow",
                                           "Meta": {"a": "b"}})
    old.ask("PUT", "config", {"Kind": "service-defaults", "Name": "db", "Protocol": "tcp"})

    assert counts(run_import(old, new, "--dry-run"), "written")["KV entries"] == 155
    assert new.send("GET", "kv/open").status == 404
    run_import(old, new)
    new.cluster.members[0].restart()
    assert entries(new) == entries(old) and new.ask("GET", f"acl/policy/{policy['ID']}")["Name"] == "app"
    for server in (old, new):
        attempts = (("app/1", secret), ("open", secret), ("open", ""), ("app/1", ""))
        assert [server.send("GET", f"kv/{key}", token=one).status for key, one in attempts] == [200, 403, 200, 403]
        assert server.ask("GET", "acl/token/self", token=secret)["AccessorID"] == token["AccessorID"]
        assert server.ask("GET", f"query/{query}/execute", token="")["Nodes"][0]["Service"]["Tags"] == ["b", "a"]
        assert server.ask("GET", "connect/intentions/check?source=web&destination=db")["Allowed"]

    old.ask("DELETE", f"acl/token/{revoked['AccessorID']}")
    old.ask("DELETE", "kv/app/1")
    old.ask("PUT", "kv/app/2", "changed")
    again = run_import(old, new, code=3)
    assert "the deletion of the tokens" in again["not_carried"][0]
    assert counts(again, "written") == {"queries": 1, "KV entries": 1}
    assert counts(again, "surplus") == {"tokens": 1, "KV entries": 1}
    assert again["surplus"] == [f"token {revoked['AccessorID']}", "KV entry app/1"]
    run_import(old, new, "--prune")
    assert entries(new) == entries(old) and new.send("GET", "kv/app/2", token=revoked["SecretID"]).status == 403
    assert "global-management" in run_import(old, new, code=1, token=secret)
    assert new.shop.witan("consul", "kv", "get", "app/2") == "changed\n", "--prune keeps a grant"
    assert new.shop.consul("GET", "/v1/catalog/service/db").json


def test_prune_takes_only_the_links_from_the_roles_of_etcd(new, stack, tmp_path):
    old, operator = start_server(stack, tmp_path, "old"), new.operator
    roles = [old.ask("PUT", "acl/role", {"Name": name, "ServiceIdentities": [{"ServiceName": "web"}]})
             for name in ("both", "consul")]
    run_import(old, new)
    for role in ("both", "etcd"):
        operator.witan("auth", "role", "grant", role, "readwrite", f"/{role}")
        operator.witan("auth", "user", "grant", "shop", role)
    for role in roles:
        old.ask("DELETE", f"acl/role/{role['ID']}")
    assert counts(run_import(old, new, "--prune"), "surplus") == {"roles": 2}
    for key in ("/both", "/etcd"):
        new.shop.witan("put", key, "still allowed")
    assert "ServiceIdentities" not in new.ask("GET", "acl/role/name/both")
    assert new.send("GET", "acl/role/name/consul").status == 404
    assert run_import(old, new, "--prune")["surplus"] == []


def test_second_import_fails_while_witan_has_a_token_that_consul_lacks(new, stack, tmp_path):
    old = start_server(stack, tmp_path, "old")
    token = old.ask("PUT", "acl/token", {"Policies": [{"Name": "global-management"}]})
    run_import(old, new)
    old.ask("DELETE", f"acl/token/{token['AccessorID']}")
    assert "--prune" in run_import(old, new, code=3)["not_carried"][0]
    run_import(old, new, "--no-prune")
    assert new.send("GET", "acl/token/self", token=token["SecretID"]).status == 200
    run_import(old, new, "--prune")
    assert new.send("GET", "acl/token/self", token=token["SecretID"]).status == 403
    run_import(old, new)


def warnings_of_dry_run(source, target):
    words = ("witan", "import", "consul", source.consul_listen, "--dry-run")
    return target.operator.execute(*words, env={"CONSUL_HTTP_TOKEN": ROOT}).stderr


def test_import_names_the_roles_of_etcd_that_read_all_entries(new, stack, tmp_path):
    new.operator.witan("auth", "role", "grant", "auditor", "read", "", "--prefix")
    said = warnings_of_dry_run(start_server(stack, tmp_path, "old"), new)
    assert "the role auditor can read all imported entries" in said and said.count("warning") == 1


def test_import_says_that_the_members_run_external_checks(new, stack, tmp_path):
    old = start_server(stack, tmp_path, "old")
    checks = [{"Name": "manual"}, {"Name": "probed", "Definition": {"TCP": old.consul_listen, "Interval": "1h"}}]
    old.ask("PUT", "catalog/register", {"Node": "far", "Address": "127.0.0.1", "Checks": checks})
    assert "will run the external checks with a definition (1)" in warnings_of_dry_run(old, new)


def test_import_needs_the_context_of_an_administrator_and_names_the_end_of_open_access(new, stack, tmp_path):
    old = start_server(stack, tmp_path, "old", acl={})
    old.ask("PUT", "kv/app/colour", "blue")
    assert "administrator" in run_import(old, new, "--to-context", "shop.context", code=1)
    assert "--to-context" in new.cluster.members[0].witan("import", "consul", old.consul_listen, code=2)
    assert "without a token" in run_import(old, new, "--dry-run")["notes"][0]
    new.operator.witan("grant", "ann", "--admin")
    assert counts(run_import(old, new, "--to-context", "ann.context"), "written") == {"KV entries": 1}
    assert entries(new) == entries(old)


@pytest.mark.long
def test_what_cannot_be_carried_is_listed_and_an_unsafe_target_is_refused(sides, stack, tmp_path):
    old, new = sides
    legacy = old.ask("PUT", "acl/create", {"Rules": 'key "" { policy = "read" }'})["ID"]
    old.ask("PUT", "config", {"Kind": "service-resolver", "Name": "db", "ConnectTimeout": "5s"})
    old.ask("PUT", f"kv/lock?acquire={old.ask('PUT', 'session/create')['ID']}", "x")
    report = run_import(old, new, code=3)
    text = json.dumps(report)
    assert "service-resolver/db" in text and "sessions and their locks (1)" in text and "legacy" in text
    assert legacy not in text and entries(new) == entries(old)
    assert "no Witan" in run_import(new, old, code=1)
    assert "to everybody" in run_import(old, start_server(stack, tmp_path, "open", acl={}), code=1)


@pytest.mark.long
def test_reserved_and_swapped_names_give_nobody_further_rights(sides):
    old, new = sides
    a, b = (old.ask("PUT", "acl/policy", {"Name": name, "Rules": f'key "{name}" {{ policy = "read" }}'})
            for name in "ab")
    for role, policy in (("anonymous", "a"), ("root", "b")):
        old.ask("PUT", "acl/role", {"Name": role, "Policies": [{"Name": policy}]})
    token = old.ask("PUT", "acl/token", {"Roles": [{"Name": "anonymous"}, {"Name": "root"}], "Local": True})

    def readable(secret):
        return [key for key in "abc" if new.send("GET", f"kv/{key}", token=secret).status != 403]

    assert len(run_import(old, new, code=3)["not_carried"]) == 2
    assert (readable(""), readable(token["SecretID"])) == ([], ["a", "b"])
    for policy, name in ((a, "c"), (b, "a"), (a, "b")):
        old.ask("PUT", f"acl/policy/{policy['ID']}", policy | {"Name": name})
    old.ask("DELETE", f"acl/token/{token['AccessorID']}")
    old.ask("PUT", "acl/token", {"SecretID": token["SecretID"], "Roles": [{"Name": "root"}]})
    assert sum("older version stays" in line for line in run_import(old, new, code=3)["not_carried"]) == 3
    assert len(run_import(old, new, "--prune", code=3)["not_carried"]) == 2
    assert (readable(""), readable(token["SecretID"])) == ([], ["b"])


def test_auth_methods_keep_their_rules_and_tokens(stack, tmp_path):
    """The source is Witan, because the Consul of the tests is older than the type jwt."""
    old, new = (start_server(stack, tmp_path, name) for name in ("old", "new"))
    key = Key()
    add_method(old, {"JWTValidationPubKeys": [key.pem]}, MaxTokenTTL="1h")
    old.ask("PUT", "acl/binding-rule", {"AuthMethod": "jobs", "BindType": "templated-policy",
                                        "BindName": "builtin/dns"})
    token = old.log_in(key.sign()).json
    run_import(old, new)
    assert counts(run_import(old, new), "written") == {}
    assert new.log_in(key.sign()).json["TemplatedPolicies"] == token["TemplatedPolicies"]
    assert new.ask("POST", "acl/logout", token=token["SecretID"])


@pytest.mark.long
def test_token_must_see_everything_and_an_open_target_is_refused(sides, stack, tmp_path):
    old, new = sides
    old.ask("PUT", "kv/vault/key", "1")
    old.ask("PUT", "acl/policy", {"Name": "blind", "Rules": 'key_prefix "vault/" { policy = "deny" }'})
    old.ask("PUT", "acl/role", {"Name": "admin", "Policies": [{"Name": "global-management"}]})
    whole, blind = (old.ask("PUT", "acl/token", {"Roles": [{"Name": "admin"}], "Policies": more})["SecretID"]
                    for more in ([], [{"Name": "blind"}]))
    run_import(old, new)
    run_import(old, new, "--prune", token=whole)
    assert "without the policy blind" in run_import(old, new, "--prune", token=blind, code=1)
    assert entries(new) == entries(old)
    wide = start_server(stack, tmp_path, "wide", acl=ACL | {"default_policy": "allow"})
    assert "Consul denies by default and Witan allows" in run_import(old, wide, code=1)
    assert wide.send("GET", "kv/vault/key").status == 404


def test_answer_that_is_marked_as_filtered_prunes_nothing(stack, tmp_path):
    old = start_server(stack, tmp_path, "old",
                       http_config={"response_headers": {"X-Consul-Results-Filtered-By-ACLs": "true"}})
    new = start_server(stack, tmp_path, "new")
    new.ask("PUT", "kv/kept", "1")
    assert "filtered by ACLs" in run_import(old, new, "--prune", code=1)
    assert len(entries(new)) == 1
