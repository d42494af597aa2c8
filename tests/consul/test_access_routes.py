"""Every route of Consul's API, called by five kinds of callers."""

import itertools
import json
import re

import pytest

import harness
from scenes import access
from scenes.secured_consul import Key

# The token "revoked" had the rules of "right".
EVERYBODY = {"nobody", "wrong", "revoked", "right", "root"}
RIGHT = {"right", "root"}
ROOT = {"root"}
KINDS = ("key", "service", "node", "session", "event", "agent", "query")
RULES = "".join(f'{kind}_prefix "" {{ policy = "write" }}\n' for kind in KINDS) + 'operator = "write"\n'
RULES += 'service_prefix "thing" { policy = "write"\n intentions = "write" }'
PAIR = "?source=$&destination=$"
QUERY = {"Name": "new$", "Service": {"Service": "$"}}
METHOD = {"Type": "jwt", "Config": {"JWTValidationPubKeys": [Key().pem]}}
BINDING = {"AuthMethod": "$", "BindType": "role", "BindName": "r"}
OTHER_RULES = "".join(f'{kind}_prefix "other" {{ policy = "write" }}\n' for kind in KINDS)
_numbers = itertools.count()


def guarded(allowed, rest="", body=None, status=200):
    """Other callers get a denial. "$" in `rest` and `body` is the name of the things, and "$session" an id."""
    return allowed, rest, body, status, None


def filtered(rest="", marker="$"):
    """Only callers with the right see the marker."""
    return RIGHT, rest, None, 200, marker


def public(rest="", status=200):
    """The answer has no stored names."""
    return guarded(EVERYBODY, rest, None, status)


FIXED_MEMBERS = 403  # `witan serve` leaves changes of the membership to etcd's API
ROUTES = {
    "GET kv/": guarded(RIGHT, "$"),
    "PUT kv/": guarded(RIGHT, "$", "new"),
    "DELETE kv/": guarded(RIGHT, "$"),
    "PUT kv-forecast": guarded(RIGHT, "", {"Entries": [{"Key": "$"}]}),
    "PUT txn": guarded(RIGHT, "", [{"KV": {"Verb": "delete", "Key": "$"}}]),
    "GET health/service/": filtered("$"),
    "GET health/checks/": filtered("$"),
    "GET health/node/": filtered("$"),
    "GET health/state/": filtered("any"),
    "GET health/connect/": filtered("$"),
    "GET health/ingress/": public("$"),
    "GET catalog/datacenters": public(),
    "GET catalog/nodes": filtered(),
    "GET catalog/services": filtered(),
    "GET catalog/service/": filtered("$"),
    "GET catalog/connect/": filtered("$"),
    "GET catalog/gateway-services/": public("$"),
    "GET catalog/node/": filtered("$"),
    "GET catalog/node-services/": filtered("$"),
    "PUT catalog/register": guarded(RIGHT, "", {"Node": "$", "Address": "127.0.0.9"}),
    "PUT catalog/deregister": guarded(RIGHT, "", {"Node": "$"}),
    "PUT session/create": guarded(RIGHT, "", {"Node": "$", "Checks": []}),
    "PUT session/destroy/": guarded(RIGHT, "$session"),
    "PUT session/renew/": guarded(RIGHT, "$session"),
    "GET session/info/": filtered("$session"),
    "GET session/node/": filtered("$"),
    "GET session/list": filtered(),
    "PUT agent/service/register": guarded(RIGHT, "", {"ID": "$", "Name": "other"}),
    "PUT agent/service/deregister/": guarded(RIGHT, "$"),
    "PUT agent/service/maintenance/": guarded(RIGHT, "$?enable=true"),
    "PUT agent/maintenance": guarded(RIGHT, "?enable=false"),
    "PUT agent/check/register": guarded(RIGHT, "", {"Name": "new$", "ServiceID": "$", "TTL": "1h"}),
    "PUT agent/check/deregister/": guarded(RIGHT, "service:$"),
    "PUT agent/check/pass/": guarded(RIGHT, "service:$"),
    "PUT agent/check/warn/": guarded(RIGHT, "service:$"),
    "PUT agent/check/fail/": guarded(RIGHT, "service:$"),
    "PUT agent/check/update/": guarded(RIGHT, "service:$", {"Status": "warning"}),
    "GET agent/services": filtered(),
    "GET agent/checks": filtered(),
    "GET agent/members": filtered(marker='"n1"'),
    "GET agent/health/service/id/": guarded(RIGHT, "$"),
    "GET agent/health/service/name/": guarded(RIGHT, "$"),
    "GET agent/service/": guarded(RIGHT, "$"),
    "GET agent/self": guarded(RIGHT),
    "GET agent/metrics": guarded(RIGHT),
    "GET agent/version": public(),
    "PUT agent/reload": guarded(RIGHT, status=None),
    "PUT agent/leave": guarded(RIGHT, status=FIXED_MEMBERS),
    "PUT agent/join/": guarded(RIGHT, "$", status=None),
    "PUT agent/token/": guarded(RIGHT, "default", {"Token": ""}),
    "PUT agent/force-leave/": guarded(RIGHT, "n1", status=FIXED_MEMBERS),
    "PUT event/fire/": guarded(RIGHT, "$"),
    "GET event/list": filtered(),
    "GET snapshot": guarded(ROOT),
    "PUT snapshot": guarded(ROOT, "", "no archive", status=None),
    "GET operator/raft/configuration": guarded(RIGHT),
    "GET operator/autopilot/health": guarded(RIGHT, status=None),
    "GET operator/autopilot/configuration": guarded(RIGHT),
    "PUT operator/autopilot/configuration": guarded(RIGHT, "", {}, status=None),
    "DELETE operator/raft/peer": guarded(RIGHT, "?id=1", status=FIXED_MEMBERS),
    "POST operator/raft/transfer-leader": guarded(RIGHT, status=None),
    "GET status/leader": public(),
    "GET status/peers": public(),
    "GET coordinate/datacenters": public(),
    "GET coordinate/nodes": public(),
    "GET connect/ca/roots": public(),
    "GET agent/connect/ca/roots": public(),
    "GET connect/ca/configuration": guarded(RIGHT),
    "PUT connect/ca/configuration": guarded(RIGHT, "", {"Provider": "consul"}),
    "PUT connect/ca/rotate": guarded(RIGHT),
    "GET agent/connect/ca/leaf/": guarded(RIGHT, "$"),
    "POST agent/connect/authorize": guarded(RIGHT, "", {"Target": "$"}, status=400),
    "GET connect/intentions": filtered(),
    "POST connect/intentions": guarded(RIGHT, "", {"SourceName": "a", "DestinationName": "$", "Action": "deny"}),
    "GET connect/intentions/": guarded(RIGHT, "$intention"),
    "PUT connect/intentions/": guarded(RIGHT, "$intention", {"SourceName": "a", "DestinationName": "$"}, status=400),
    "DELETE connect/intentions/": guarded(RIGHT, "$intention"),
    "GET connect/intentions/exact": guarded(RIGHT, PAIR),
    "PUT connect/intentions/exact": guarded(RIGHT, PAIR, {"Action": "deny"}),
    "DELETE connect/intentions/exact": guarded(RIGHT, PAIR),
    "GET connect/intentions/match": guarded(RIGHT, "?by=destination&name=$"),
    "GET connect/intentions/check": guarded(RIGHT, PAIR),
    "PUT config": guarded(RIGHT, "", {"Kind": "service-defaults", "Name": "$"}),
    "GET config/": filtered("service-intentions"),
    "DELETE config/": guarded(RIGHT, "service-intentions/$"),
    "GET query": filtered(),
    "POST query": guarded(RIGHT, "", QUERY),
    "GET query/": guarded(RIGHT, "$query"),
    "PUT query/": guarded(RIGHT, "$query", QUERY),
    "DELETE query/": guarded(RIGHT, "$query"),
    "PUT acl/bootstrap": guarded(set()),  # the cluster has a root already
    "GET acl/replication": public(),
    "GET acl/token/self": public(status=None),
    "GET acl/tokens": guarded(ROOT),
    "GET acl/token/": guarded(ROOT, "$token"),
    "GET acl/policies": guarded(ROOT),
    "GET acl/policy/": guarded(ROOT, "$policy"),
    "GET acl/policy/name/": guarded(ROOT, "$"),
    "GET acl/roles": guarded(ROOT),
    "GET acl/role/": guarded(ROOT, "$role"),
    "GET acl/role/name/": guarded(ROOT, "$"),
    "PUT acl/token": guarded(ROOT, "", {}),
    "PUT acl/token/": guarded(ROOT, "$token", {"Description": "new"}),
    "PUT acl/policy": guarded(ROOT, "", {"Name": "new$"}),
    "PUT acl/policy/": guarded(ROOT, "$policy", {"Name": "new$"}),
    "PUT acl/role": guarded(ROOT, "", {"Name": "new$"}),
    "PUT acl/role/": guarded(ROOT, "$role", {"Name": "new$"}),
    "DELETE acl/token/": guarded(ROOT, "$token"),
    "DELETE acl/policy/": guarded(ROOT, "$policy"),
    "DELETE acl/role/": guarded(ROOT, "$role"),
    "GET acl/templated-policies": guarded(ROOT),
    "GET acl/templated-policy/name/": guarded(ROOT, "builtin/dns"),
    "POST acl/templated-policy/preview/": guarded(ROOT, "builtin/node", {"Name": "$"}),
    "GET acl/auth-methods": guarded(ROOT),
    "GET acl/auth-method/": guarded(ROOT, "$"),
    "PUT acl/auth-method": guarded(ROOT, "", METHOD | {"Name": "new$"}),
    "PUT acl/auth-method/": guarded(ROOT, "$", METHOD),
    "DELETE acl/auth-method/": guarded(ROOT, "$"),
    "GET acl/binding-rules": guarded(ROOT),
    "GET acl/binding-rule/": guarded(ROOT, "$binding"),
    "PUT acl/binding-rule": guarded(ROOT, "", BINDING),
    "PUT acl/binding-rule/": guarded(ROOT, "$binding", BINDING),
    "DELETE acl/binding-rule/": guarded(ROOT, "$binding"),
    "POST acl/login": guarded(set(), "", {"AuthMethod": "$", "BearerToken": "x"}),  # no caller has a JWT
    "POST acl/logout": guarded(set()),
}
# Routes between Witan's processes, which the port for clients does not have, and routes of features that Witan lacks.
NOT_SERVED = [
    *("PUT internal/" + name for name in ("agent/report", "agent/publish", "agent/leave", "agent/sign", "server/join")),
    *("PUT internal/datacenter/" + name for name in ("hello", "select", "intermediate")),
    "GET internal/datacenter/position",
    "GET internal/datacenter/replica",
    *("GET internal/" + name for name in ("agent/endpoints", "agent/extract", "agent/rights", "server/report")),
    "PUT internal/agent/trial", "PUT internal/agent/certificate", "GET coordinate/node/",
    *("* " + path for path in ("acl/", "coordinate/", "discovery-chain/", "peering/", "peerings", "agent/monitor",
                               "agent/host", "agent/metrics/stream", "internal/", "operator/")),
]


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    with access.secured(tmp_path_factory.mktemp("routes")) as made:
        made.right, made.wrong = made.consul_token("right", RULES), made.consul_token("wrong", OTHER_RULES)
        made.revoked = made.consul_token("revoked", RULES)
        assert made.revoked.consul("PUT", "kv/a").status == 200
        assert made.root.consul("DELETE", f"acl/policy/{made.revoked.policy}").status == 200
        made.for_reads = new_things(made.root)
        yield made


def new_things(root):
    """Makes one object of each kind with the same name. Returns a function that replaces "$" in a text or in JSON."""
    name = f"thing{next(_numbers)}x"

    def put(path, body=None):
        response = root.consul("PUT", path, body)
        assert response.status == 200, (path, response.body)
        return response

    put(f"kv/{name}", "value")
    put(f"event/fire/{name}")
    put(f"acl/auth-method/{name}", METHOD)
    check = {"TTL": "1h", "Status": "passing"}
    put("agent/service/register", {"Name": name, "Connect": {"Native": True}, "Check": check})
    intention = {"SourceName": name, "DestinationName": name, "Action": "allow"}
    put("catalog/register", {"Node": name, "Address": "127.0.0.1", "Check": {"Name": name}})
    ids = {"session": put("session/create", {"Node": name, "Checks": []}).json["ID"],
           "policy": put("acl/policy", {"Name": name}).json["ID"], "role": put("acl/role", {"Name": name}).json["ID"],
           "token": put("acl/token", {}).json["AccessorID"], "": name,
           "binding": put("acl/binding-rule", BINDING | {"AuthMethod": name}).json["ID"],
           "intention": root.consul("POST", "connect/intentions", intention).json["ID"],
           "query": root.consul("POST", "query", {"Name": name, "Service": {"Service": name}}).json["ID"]}

    def expand(value):
        text = value if value is None or isinstance(value, str) else json.dumps(value)
        names = r"\$(session|policy|role|token|intention|query|binding|)"
        return text and re.sub(names, lambda found: ids[found[1]], text)

    return expand


def test_every_route_has_a_row():
    guards = (harness.REPOSITORY / "src/api/consul/acl/guards.cc").read_text()
    rows = [f"{method} {path}" for method, path in re.findall(r'\{"([A-Z*]+)", "/v1/([^"]*)"', guards)]
    assert sorted(rows) == sorted([*ROUTES, *NOT_SERVED])


@pytest.mark.parametrize("route", ROUTES)
def test_route_serves_only_callers_with_the_right(callers, route):
    allowed, rest, body, status, marker = ROUTES[route]
    method, path = route.split()
    expand = callers.for_reads if method == "GET" else new_things(callers.root)

    def ask(name):
        return getattr(callers, name).consul(method, path + expand(rest), expand(body))

    def state():
        return callers.root.call("AuthStatus").authRevision, [
            (kv.key, kv.value) for kv in callers.root.get(b"\0", range_end=b"\0").kvs if expand("$").encode() in kv.key]

    before = state()
    for name in sorted(EVERYBODY - allowed):
        response = ask(name)
        if marker:
            assert response.status == 200 and expand(marker) not in response.text, name
        else:
            assert response.status in (403, 409) and b"Permission denied" in response.body, (name, response)
    assert state() == before
    for number, name in enumerate(sorted(allowed)):
        expand = new_things(callers.root) if number and method != "GET" else expand
        response = ask(name)
        assert b"Permission denied" not in response.body and status in (None, response.status), (name, response)
        assert not marker or expand(marker) in response.text, name
        assert allowed != EVERYBODY or b"thing" not in response.body


@pytest.mark.parametrize("route", NOT_SERVED)
def test_other_routes_give_all_callers_the_same_error(callers, route):
    method, path = route.replace("*", "GET").split()
    responses = [getattr(callers, name).consul(method, path) for name in EVERYBODY]
    assert len({(response.status, response.body) for response in responses}) == 1
    assert responses[0].status >= 400 or responses[0].json in ([], {})
