"""Logins with JWTs: auth methods, binding rules, templated policies and keys that rotate."""

import http.server
import json
import pathlib
import ssl
import time
from concurrent.futures import ThreadPoolExecutor

import jwt
import pytest

import harness
from clients.certificates import Authority
from scenes.secured_consul import ACL, ROOT, Key, KeyServer, add_method, new_agent, start_server
from waiting import eventually

KEY = Key()
OWN_KEYS = {"JWTValidationPubKeys": [KEY.pem]}


@pytest.fixture
def server(stack, tmp_path):
    return start_server(stack, tmp_path)


def registers(server, token, name="web"):
    return server.send("PUT", "agent/service/register", {"Name": name}, token).status == 200


def test_a_login_through_an_agent_lasts_until_its_logout_or_the_end_of_its_method(server, stack, tmp_path):
    add_method(server, OWN_KEYS)
    agent = new_agent(stack, tmp_path, "a", retry_join=[server.peer_port.address]).start().wait_ready()
    first, second = (agent.log_in(KEY.sign()).json["SecretID"] for _ in range(2))
    assert registers(agent, first) and not registers(agent, first, "db")
    assert agent.send("POST", "acl/logout", token=ROOT).status == 403
    agent.ask("POST", "acl/logout", token=first)
    server.restart()
    assert not registers(server, first) and registers(server, second)
    assert [token["SecretID"] for token in server.ask("GET", "acl/tokens?authmethod=jobs")] == [second]
    snapshot = server.get("snapshot").body
    server.ask("DELETE", "acl/auth-method/jobs")
    assert not registers(server, second) and server.ask("GET", "acl/binding-rules") == []
    assert server.log_in(KEY.sign()).status == 403
    server.ask("PUT", "snapshot", snapshot)
    assert registers(server, second) and server.log_in(KEY.sign()).status == 200


def test_bad_tokens_are_refused_with_their_cause(server):
    add_method(server, OWN_KEYS, MaxTokenTTL="1s")
    now, (head, claims, signature) = int(time.time()), KEY.sign().split(".")
    causes = {
        Key().sign(): "no key", f"{head}.{KEY.sign(service='db').split('.')[1]}.{signature}": "no key",
        f"{head}.{claims}.": "no key", f"{head}.{claims}": "no signed JWT", "": "no signed JWT",
        jwt.encode({"aud": "consul", "iat": now}, None, "none"): "algorithm",
        jwt.encode({"aud": "consul", "iat": now}, jwt.Key.load("s" * 32, "HS256"), "HS256"): "algorithm",
        KEY.sign(exp=now - 90): "expired", KEY.sign(exp=now - 90, EXP=now + 90): "expired",
        KEY.sign(exp=None, iat=now - 300): "expired", KEY.sign(exp=None, iat=None): "no expiration",
        KEY.sign(exp="never"): "no number", KEY.sign(nbf=now + 300): "not valid yet",
        KEY.sign(aud="other"): "audience", KEY.sign(aud=None): "audience", KEY.sign(more="x" * 30_000): "32 KiB",
        KEY.sign(service=None): "no binding rule",
    }
    for bearer, cause in causes.items():
        response = server.log_in(bearer)
        assert (response.status, cause in response.text) == (403, True), (cause, response.text)
    assert server.log_in(KEY.sign(service='a" { policy = "write" }')).status == 400
    token = server.log_in(KEY.sign(aud=["other", "consul"])).json["SecretID"]
    eventually(lambda: not registers(server, token))
    add_method(server, OWN_KEYS | {"BoundIssuer": "ours"})
    assert [server.log_in(KEY.sign(iss=name)).status for name in ("theirs", None, "ours")] == [403, 403, 200]


def test_unsafe_and_malformed_records_are_refused(server):
    add_method(server, OWN_KEYS)
    for config in ({}, OWN_KEYS | {"BoundClaims": {"a": "b"}}, OWN_KEYS | {"JWTSupportedAlgs": ["HS256"]},
                   {"JWTValidationPubKeys": [Key("RS256", 1024).pem]}, {"JWKSURL": "file:///keys"}):
        assert server.send("PUT", "acl/auth-method", {"Name": "m", "Type": "jwt", "Config": config}).status == 400
    rule = {"AuthMethod": "jobs", "BindType": "role", "BindName": "r"}
    for change in ({"AuthMethod": "m"}, {"BindType": "user"}, {"BindName": "${value.other}"}, {"BindName": "${"},
                   {"Selector": "ops not in list.grops"}, {"Selector": "value.team == a and value.typo != b"},
                   {"Selector": "value.team =="}, {"Selector": "team == a"}, {"BindType": "templated-policy"}):
        assert server.send("PUT", "acl/binding-rule", rule | change).status == 400, change
    assert server.send("PUT", "acl/binding-rule", rule, token="").status == 403


def test_a_negated_selector_gives_nothing_after_its_mapping_is_removed(server):
    add_method(server, OWN_KEYS)
    server.ask("PUT", "acl/binding-rule", {"AuthMethod": "jobs", "BindType": "node", "BindName": "n",
                                           "Selector": "all list.groups as group { group != guests }"})
    assert "NodeIdentities" in server.log_in(KEY.sign(groups=["ops"])).json
    add_method(server, OWN_KEYS | {"ListClaimMappings": {}})
    assert "NodeIdentities" not in server.log_in(KEY.sign(groups=["guests"])).json


def test_a_claim_selects_no_built_in_policy(server):
    add_method(server, OWN_KEYS)
    server.ask("PUT", "acl/policy", {"Name": "blue"})
    server.ask("PUT", "acl/binding-rule", {"AuthMethod": "jobs", "BindType": "policy", "BindName": "${value.service}"})
    assert [one["Name"] for one in server.log_in(KEY.sign(service="blue")).json["Policies"]] == ["blue"]
    assert "Policies" not in server.log_in(KEY.sign(service="global-management")).json


def test_commands_bind_roles_policies_and_templates(recommended):
    operator, job = recommended.operator, recommended.grant("job")

    def acl(line, *more):
        return operator.witan("consul", "acl", *line.split(), *more)

    def as_job(line, code=0):
        return job.witan("consul", *line.split(), "-token-file=token", code=code)

    config = OWN_KEYS | {"ClaimMappings": {"/org/team": "team"}, "ListClaimMappings": {"groups": "groups"}}
    (operator.folder / "method").write_text("\ufeff" + json.dumps(config, indent=1), newline="\r\n")
    (job.folder / "jwt").write_text(f"\ufeff{KEY.sign(aud=None, org={'team': 'Blue'}, groups=['ops'])}\r\n")
    assert "builtin/dns" in acl("templated-policy list")
    for line in ("auth-method create -name jobs -type jwt -config @method",
                 "auth-method update -name jobs -description d",
                 "policy create -name p", "role create -name team-blue -templated-policy builtin/dns"):
        acl(line)
    for selector, line in (("", "role -bind-name team-${value.team}"), ("dev in list.groups", "node -bind-name n"),
                           ("ops in list.groups", "policy -bind-name p"), ("", "role -bind-name missing"),
                           ("", "templated-policy -bind-name builtin/service -bind-vars name=${value.team}")):
        acl(f"binding-rule create -method=jobs -bind-type {line} -selector", selector)
    job.witan("consul", "login", "-method=jobs", "-bearer-token-file=jwt", "-token-sink-file=token", "-meta=a=b")
    shown = as_job("acl token read -self")
    assert all(text in shown for text in ("team-blue", "- p\n", "builtin/service (Name: blue)", '{"a":"b"}'))
    assert "Node Identities" not in shown and "403" in as_job("services register -name=web", 1)
    as_job("services register -name=blue")
    as_job("logout")
    assert "403" in as_job("services register -name=blue", 1)


def test_operator_changes_reads_lists_and_deletes_each_kind_of_record(recommended):
    def acl(*words):
        return recommended.operator.witan("consul", "acl", *words)

    def new(field, *words):
        return json.loads(acl(*words, "-format=json"))[field]

    acl("auth-method", "create", "-name=m", "-type=jwt", "-config", json.dumps(OWN_KEYS))
    ids = {"policy": new("ID", "policy", "create", "-name=q"),
           "role": new("ID", "role", "create", "-name=r", "-policy-name=q"),
           "token": new("AccessorID", "token", "clone", "-id", new("AccessorID", "token", "create", "-role-name=r")),
           "binding-rule": new("ID", "binding-rule", "create", "-method=m", "-bind-type=role", "-bind-name=r")}
    for kind, flag in [*((kind, f"-id={one}") for kind, one in reversed(ids.items())), ("auth-method", "-name=m")]:
        acl(kind, "update", flag, "-description=edited", *(["-merge-roles"] if kind == "token" else []))
        assert "edited" in acl(kind, "read", flag) and "edited" in acl(kind, "list")
        acl(kind, "delete", flag)
        assert "edited" not in acl(kind, "list")


@pytest.mark.parametrize("kind", ["JWKS", "OIDCDiscovery"])
def test_keys_rotate_and_a_silent_key_server_delays_only_unknown_keys(server, stack, tmp_path, kind):
    files, context = Authority(tmp_path / "certs"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.cert("n1"), files.key("n1"))
    old, *new = keys = [Key(algorithm) for algorithm in ("RS256", "PS384", "ES256", "EdDSA")]
    issuer = KeyServer(stack, context, [old])

    def status_of(key):
        return server.log_in(key.sign(iss=issuer.url)).status

    config = {f"{kind}URL": issuer.url + "/keys" * (kind == "JWKS"),
              "JWTSupportedAlgs": [key.algorithm for key in keys]}
    add_method(server, config)
    assert status_of(old) == 500 and server.output.wait_for("its certificate is not valid", 10)
    add_method(server, config | {f"{kind}CACert": pathlib.Path(files.ca).read_text()})
    assert status_of(old) == 200
    issuer.keys = new
    assert [status_of(key) for key in (*new, old)] == [200, 200, 200, 403]
    issuer.awake.clear()
    server.command("acl", "auth-method", "update", "-name=jobs", "-description=edited")
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(status_of, old)
        assert status_of(new[0]) == 200 and waiting.result() == 500


def test_a_secondary_copies_and_ends_global_tokens_of_logins(stack, tmp_path):
    servers, seeds = [], []
    for name in ("dc1", "dc2"):
        wan = harness.Port()
        stack.callback(wan.release)
        one = new_agent(stack, tmp_path, name, server=True, bootstrap_expect=1, datacenter=name,
                        primary_datacenter="dc1", retry_join_wan=seeds,
                        acl=ACL | {"tokens": ACL["tokens"] | {"replication": ROOT}})
        one.settings["ports"] = {"http": one.consul_port.number, "dns": -1, "serf_lan": one.peer_port.number,
                                 "serf_wan": wan.number}
        servers.append(one.start().wait_ready())
        seeds = [wan.address]
    primary, secondary = servers
    add_method(primary, OWN_KEYS, TokenLocality="global")
    link = {"TemplateName": "builtin/service", "TemplateVariables": {"Name": "web"}, "Datacenters": ["dc2"]}
    templated = primary.ask("PUT", "acl/token", {"TemplatedPolicies": [link]})["SecretID"]
    token = primary.log_in(KEY.sign()).json["SecretID"]
    eventually(lambda: registers(secondary, token))
    secondary.ask("POST", "acl/logout", token=token)
    eventually(lambda: not registers(secondary, token))
    eventually(lambda: registers(secondary, templated))
    assert not registers(primary, templated)


def test_claims_bind_as_in_consul(server):
    add_method(server, {"JWTValidationPubKeys": KEY.pem, "BoundAudiences": "consul"})
    server.ask("PUT", "acl/role", {"Name": "DevOps"})
    for selector in ('value.team == ""', "list.groups is not empty"):
        server.ask("PUT", "acl/binding-rule", {"AuthMethod": "JOBS", "Selector": selector, "BindType": "role",
                                               "BindName": "devops"})
    claims = [{}, {"groups": [""]}, {"groups": ["a"]}, {"org": {"team": ""}}]
    assert ["Roles" in server.log_in(KEY.sign(**one), "Jobs").json for one in claims] == [False, False, True, True]
    assert server.log_in(KEY.sign(aud="other")).status == 403


def test_issuer_behind_a_proxy_chooses_the_algorithms(stack, tmp_path):
    files, other_key = Authority(tmp_path / "files"), Key("EdDSA")
    files.run("member", "issuer.invalid")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.cert("issuer.invalid"), files.key("issuer.invalid"))
    issuer = "https://issuer.invalid"
    document = {"issuer": issuer, "jwks_uri": issuer, "id_token_signing_alg_values_supported": ["ES256"],
                "keys": [KEY.jwk(), other_key.jwk()]}

    class Tunnel(http.server.BaseHTTPRequestHandler):
        def do_CONNECT(self):
            assert (self.path, self.headers["Proxy-Authorization"]) == ("issuer.invalid:443", "Basic YTpi")
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            with context.wrap_socket(self.connection.dup(), server_side=True) as inner:
                inner.recv(4096)
                body = json.dumps(document)
                inner.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    proxy = stack.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Tunnel))
    stack.enter_context(ThreadPoolExecutor()).submit(proxy.serve_forever, 0.02)
    stack.callback(proxy.shutdown)
    server = new_agent(stack, tmp_path, "s", server=True, bootstrap_expect=1)
    server.options.env = {"HTTPS_PROXY": f"a:b@127.0.0.1:{proxy.server_port}", "NO_PROXY": "suer.invalid"}
    add_method(server.start().wait_ready(),
               {"OIDCDiscoveryURL": issuer, "OIDCDiscoveryCACert": pathlib.Path(files.ca).read_text()})
    assert [server.log_in(key.sign(iss=issuer)).status for key in (KEY, other_key)] == [200, 403]
