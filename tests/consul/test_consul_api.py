"""Consul's HTTP API as tables: one row for each rule, with status, text, headers and JSON.

Each table runs in order on a new member. DIFFERENCES has rows for docs/move/consul-differences.md.
"""

import concurrent.futures
import re
import socket
import time
import urllib.parse

import pytest

import consul_server
from client import Client
from consul_table import Has, Row, Save, matches, mismatches, starts
from waiting import eventually

INDEX = "X-Consul-Index"
MODE = "X-Consul-Effective-Consistency"
POSITIVE = re.compile(r"[1-9]\d*")
INDEXES = {"CreateIndex": int, "ModifyIndex": int}
NO_ID = "00000000-1111-2222-3333-444444444444"
LIMIT = 512 << 10
UNDECODABLE = starts("Request decode failed: ")
BLOCKED = starts("Endpoint is blocked by agent configuration")
NO_MESH = starts("Invalid service: Witan does not support this")


def get(path, answer=..., status=200, **more):
    return Row(f"GET /v1/{path}", status, answer, **more)


def put(path, body=None, answer=True, status=200, **more):
    return Row(f"PUT /v1/{path}", status, answer, body, **more)


def delete(path, answer=True, status=200):
    return Row(f"DELETE /v1/{path}", status, answer)


def absent(key, **more):
    return get(f"kv/{key}", b"", 404, **more)


def agent(path, body=None, answer=b"", status=200, **more):
    return put(f"agent/{path}", body, answer, status, **more)


def session(name, **fields):
    return put("session/create", fields or None, {"ID": Save(name)})


def register(node="a", **fields):
    return put("catalog/register", {"Node": node, "Address": "10.0.0.1", **fields})


def bad_service(text, status=400, **fields):
    return agent("service/register", {"Name": "bad", **fields}, text, status)


def bad_check(text, status=400, **fields):
    return agent("check/register", {"Name": "bad", **fields}, text, status)


def filtered(path, expression, *expected):
    return get(f"{path}?filter={urllib.parse.quote(expression)}", *expected)


def each(field, *values):
    return [Has({field: value}) for value in values]


def on_nodes(*names):
    return each("Node", *each("Node", *names))


def kv(verb, key, **fields):
    return {"KV": {"Verb": verb, "Key": key, **fields}}


def commits(operations, *results):
    return put("txn", operations, Has(Results=list(results), Errors=None))


def conflicts(operation, text):
    return put("txn", [operation], Has(Results=None, Errors=[{"OpIndex": 0, "What": text}]), 409)


INDEXED = ["kv/?keys", "session/list", "session/node/n1", f"session/info/{NO_ID}", "catalog/nodes", "catalog/services",
           "catalog/service/x", "catalog/node/n1", "catalog/node-services/n1", "health/service/x", "health/checks/x",
           "health/node/n1", "health/state/any"]

COMMON = [
    Row("POST /v1/kv/k", 405, "method POST not allowed", headers={"Allow": "OPTIONS,GET,PUT,DELETE"}),
    Row("GET /v1/txn", 405, "method GET not allowed", headers={"Allow": "OPTIONS,PUT"}),
    Row("HEAD /v1/status/leader", 405, b""),
    Row("OPTIONS /v1/catalog/nodes", 200, b"", headers={"Allow": "OPTIONS,GET"}),
    get("nothing", "Invalid URL path: not a recognized HTTP API endpoint\n", 404),
    Row("GET /x", 404, "Invalid URL path: if attempting to use the HTTP API, ensure the path starts with '/v1/'\n"),
    Row("GET /", 200, starts("Consul Agent: UI disabled.")),
    get("kv/a//b?raw", status=301, headers={"Location": "/v1/kv/a/b?raw"}),
    get("kv/a/../b", status=301, headers={"Location": "/v1/kv/b"}),
    get("kv?keys", status=301, headers={"Location": "/v1/kv/?keys"}),
    *(get(f"kv/{key}", status=400) for key in ("a%00", "a%0a", "a%zz")),
    put("kv/%3C%26%3E"),
    get("kv/?keys", rb'["\u003c\u0026\u003e"]'),
    get("catalog/datacenters?pretty", b'[\n    "dc1"\n]\n'),
    get("catalog/service/x?pretty", b"[]\n"),
    put("kv/long", "x" * 2000),
    get("kv/long?raw", b"x" * 2000, send={"Accept-Encoding": "gzip"}, headers={"Content-Encoding": "gzip"}),
    get("kv/long?raw", b"x" * 2000, headers={"Content-Encoding": None}),
    get("kv/?keys", send={"Accept-Encoding": "gzip"}, headers={"Content-Encoding": None}),
    get("kv/long?token=a", send={"X-Consul-Token": "b", "Authorization": "Bearer c"},
        headers={"X-Consul-Results-Filtered-By-ACLs": None, "X-Consul-Translate-Addresses": None}),
    get("kv/long?dc=dc1"),
    get("kv/long?dc=far&datacenter=dc1"),
    get("kv/long?dc=far", "No path to datacenter", 500),
    get("kv/long?ns=x", 'Invalid query parameter: "ns" - Namespaces are a Consul Enterprise feature', 400),
    get("kv/long", 'Invalid header: "X-Consul-Namespace" - Namespaces are a Consul Enterprise feature', 400,
        send={"X-Consul-Namespace": "x"}),
    get("kv/long?ns=default&partition=default"),
    agent("service/register", {"nAmE": "s", "enable_tag_override": True, "tagged_addresses": {}}),
    get("agent/service/s", Has(EnableTagOverride=True)),
    agent("check/register", {"name": "c", "service_id": "s", "ttl": 10**11, "tls_skip_verify": True,
                             "grpc_use_tls": False, "deregister_critical_service_after": "1h"}),
    get("agent/checks", {"c": Has(ServiceID="s", Type="ttl")}),
    get("acl/tokens", "ACL support disabled", 401, headers={"X-Consul-Default-ACL-Policy": "allow"}),
    put("acl/bootstrap", None, "ACL support disabled", 401),
    agent("token/default", {}, "ACL support disabled", 401),
    get("status/leader", Save("leader")),
    get("status/peers", ["$leader"]),
    get("operator/raft/configuration", Has(Servers=[Has(Node="n1", Address="$leader", Leader=True, Voter=True)])),
    get("agent/connect/ca/roots", Has(ActiveRootID=Save("root"), TrustDomain=re.compile(r".{36}\.consul"))),
    get("connect/ca/roots", Has(Roots=[Has(ID="$root", Active=True, RootCert=starts("-----BEGIN CERTIFICATE"))])),
]

QUERIES = [
    *(get(path, headers={INDEX: POSITIVE, "X-Consul-KnownLeader": "true", "X-Consul-LastContact": "0"})
      for path in INDEXED),
    get("health/service/x", headers={"X-Consul-Query-Backend": "blocking-query"}),
    *(get(f"catalog/nodes?{option}", headers={MODE: mode}) for option, mode in [
        ("", "leader"), ("leader", "leader"), ("consistent", "consistent"), ("stale", "stale"),
        ("max_stale=10s", "stale")]),
    get("catalog/nodes?stale&consistent", "Cannot specify ?stale with ?consistent, conflicting semantics.", 400),
    get("catalog/nodes?cached&consistent", "Cannot specify ?cached with ?consistent, conflicting semantics.", 400),
    get("health/service/c?cached", headers={"X-Cache": "MISS"}),
    get("health/service/c?cached", headers={"X-Cache": "HIT", "Age": "0"}, send={"Cache-Control": "max-age=30"}),
    *(get(f"kv/k?index={index}", "Invalid index", 400) for index in ("x", "-1", 2**64)),
    *(get(f"kv/k?wait={wait}", "Invalid wait time", 400) for wait in ("x", "10", "1d", "9" * 30 + "h")),
    get("kv/k?max_stale=x", starts("Invalid max_stale value"), 400),
    absent("k?index=0&wait=1h2m", headers={INDEX: POSITIVE}),
    put("kv/k", "v"),
    put("kv/other", "v"),
    get("kv/k", [Has(ModifyIndex=Save("k"))], headers={INDEX: "$k"}),
    get("kv/k?index=1", each("Key", "k"), headers={INDEX: "$k"}),
    get("kv/k?index=$k&wait=50ms", each("Key", "k"), headers={INDEX: "$k"}, lasts_s=0.05),
    get("kv/k?recurse&index=$k&wait=50ms", each("Key", "k"), headers={INDEX: "$k"}, lasts_s=0.05),
    absent("none?index=$k&wait=50ms", lasts_s=0.05),
    delete("kv/k"),
    absent("k?index=$k"),
    absent("k?recurse&index=$k"),
    agent("service/register", {"Name": "web"}),
    get("health/service/web", headers={INDEX: Save("web")}),
    get("agent/service/web", Has(ContentHash=Save("hash")), headers={"X-Consul-ContentHash": "$hash"}),
    agent("service/register", {"Name": "db"}),
    get("health/service/web?index=$web&wait=50ms", headers={INDEX: "$web"}, lasts_s=0.05),
    get("agent/service/web?hash=$hash&wait=50ms", Has(ContentHash="$hash"), lasts_s=0.05),
    agent("service/register", {"Name": "web", "Port": 1}),
    get("agent/service/web?hash=$hash", Has(Port=1)),
]

KV = [
    get("kv/?keys", []),
    *(absent(key, headers={INDEX: POSITIVE}) for key in ("k", "k?raw", "k?keys", "k?recurse", "?recurse")),
    *(Row(f"{method} /v1/kv/", 400, "Missing key name") for method in ("GET", "PUT", "DELETE")),
    put("kv/k"),
    get("kv/k", [{"LockIndex": 0, "Key": "k", "Flags": 0, "Value": None, **INDEXES}]),
    put("kv/k", b"\0\xff"),
    get("kv/k?raw", b"\0\xff", headers={"Content-Type": "text/plain", "X-Content-Type-Options": "nosniff",
                                        "Content-Security-Policy": "sandbox"}),
    get("kv/k?raw&recurse", [Has(Value="AP8=", CreateIndex=Save("created"), ModifyIndex=Save("first"))]),
    put("kv/k", b"\0\xff"),
    get("kv/k", [Has(ModifyIndex="#first")]),
    put(f"kv/k?flags={2**64 - 1}", b"\0\xff"),
    get("kv/k", [Has(Flags=2**64 - 1, CreateIndex="#created", ModifyIndex=Save("second"))]),
    put(f"kv/k?flags={2**64 - 1}", b"\0\xff"),
    put("kv/k?cas=0", "v", False),
    put("kv/k?cas=$first", "v", False),
    put("kv/k?cas=$second", "v"),
    get("kv/k", [Has(Flags=0, Value="dg==", ModifyIndex=Save("third"))]),
    delete("kv/k?cas=0", False),
    delete("kv/k?cas=$second", False),
    delete("kv/k?cas=$third"),
    absent("k"),
    delete("kv/k?cas=$third"),
    delete("kv/k"),
    put("kv/k?cas=$third", "v", False),
    put("kv/k?cas=0", "v"),
    put("kv/k?flags=x", "v", 'strconv.ParseUint: parsing "x": invalid syntax', 500),
    put("kv/k?cas=1&acquire=s", "v", "Conflicting flags: acquire=s&cas=1", 400),
    put("kv/k?release=s&acquire=s", "v", "Conflicting flags: acquire=s&release=s", 400),
    delete("kv/k?recurse&cas=1", "Conflicting flags: cas=1&recurse=", 400),
    *(put(f"kv/{key}") for key in ("d/b/2", "d%2Fb/1", "d/%C3%A4%20+", "d/Z", "d/", "dd")),
    get("kv/d/?recurse", each("Key", "d/", "d/Z", "d/b/1", "d/b/2", "d/ä +")),
    get("kv/d/b?keys", ["d/b/1", "d/b/2"]),
    get("kv/d/?keys&separator=/", ["d/", "d/Z", "d/b/", "d/ä +"]),
    get("kv/?keys&seperator=/", ["d/", "dd", "k"]),
    delete("kv/d/?recurse"),
    get("kv/?recurse", each("Key", "dd", "k")),
    put("kv/k", "x" * LIMIT),
    put("kv/k", "x" * (LIMIT + 1), starts(f"Request body({LIMIT + 1} bytes) too large, max size: {LIMIT} bytes"), 413),
]

LOCKS = [
    session("a", LockDelay="60s"),
    session("b", LockDelay="100ms", Behavior="delete"),
    session("c"),
    put("kv/l?acquire=$a", "v"),
    get("kv/l", [Has(LockIndex=1, Session="$a", ModifyIndex=Save("held"))]),
    put("kv/l?acquire=$a", "v"),
    put("kv/l?acquire=$b", "w", False),
    put("kv/l?release=$b", "w", False),
    get("kv/l", [Has(LockIndex=1, Session="$a", ModifyIndex="#held")]),
    put("kv/l?release=$a&flags=3", "w"),
    get("kv/l", [{"LockIndex": int, "Key": "l", "Flags": 3, "Value": "dw==", **INDEXES}]),
    put("kv/l?acquire=$b"),
    get("kv/l", [Has(LockIndex=2, Session="$b")]),
    put("kv/l", "v"),
    get("kv/l", [Has(Session="$b", Value="dg==")]),
    delete("kv/l"),
    put("kv/l?release=$b", "", False),
    put("kv/l?acquire=$a", "v"),
    put("session/destroy/$a"),
    get("kv/l", [{"LockIndex": 1, "Key": "l", "Flags": 0, "Value": "dg==", **INDEXES}]),
    put("kv/l?acquire=$b", "", False),
    conflicts(kv("lock", "l", Session="$b"), 'failed to lock key "l" due to lock delay'),
    put("kv/ephemeral?acquire=$b"),
    put("session/destroy/$b"),
    absent("ephemeral"),
    put("kv/ephemeral?acquire=$c", repeat=True),
]

TXN = [
    session("a"),
    session("b"),
    commits([kv("set", "t/1", Value="dg==", Flags=7), kv("cas", "t/2"), kv("get", "t/1")],
            {"KV": Has(Key="t/1", Value=None, Flags=7, ModifyIndex=Save("i"))},
            {"KV": Has(Key="t/2", CreateIndex="#i")}, {"KV": Has(Value="dg==", ModifyIndex="#i")}),
    commits([kv("get-tree", "t/")], {"KV": Has(Key="t/1", Value="dg==")}, {"KV": Has(Key="t/2")}),
    commits([kv("get-or-empty", "x")], {"KV": Has(Key="x", Value=None)}),
    commits([kv("check-index", "t/1", Index="#i"), kv("check-not-exists", "x")], {"KV": Has(Value=None)}),
    commits([kv("lock", "l", Session="$a"), kv("check-session", "l", Session="$a")], *[{"KV": Has(Session="$a")}] * 2),
    conflicts(kv("get", "x"), 'key "x" doesn\'t exist'),
    conflicts(kv("check-not-exists", "l"), 'key "l" exists'),
    conflicts(kv("cas", "l", Index=1), 'failed to set key "l", index is stale'),
    conflicts(kv("delete-cas", "l", Index=1), 'failed to delete key "l", index is stale'),
    conflicts(kv("lock", "l", Session="$b"), 'failed to lock key "l", lock is already held'),
    conflicts(kv("unlock", "l", Session="$b"),
              'failed to unlock key "l", lock isn\'t held, or is held by another session'),
    conflicts(kv("check-session", "l", Session="$b"), 'failed session check for key "l", current session "$a" != "$b"'),
    conflicts(kv("check-index", "t/1", Index=1), 'failed index check for key "t/1", current modify index $i != 1'),
    conflicts(kv("check-index", "x"), 'failed to check index, key "x" doesn\'t exist'),
    conflicts(kv("fly", "x"), 'unknown KV verb "fly"'),
    conflicts(kv("set", ""), "Must provide key"),
    put("txn", [kv("get", "x"), kv("set", "y"), kv("get", "z")], Has(Errors=each("OpIndex", 0, 2)), 409),
    absent("y"),
    *(put(f"txn?{mode}", [kv("get", "l")], Has(Errors=None), headers={INDEX: None, "X-Consul-KnownLeader": "true"})
      for mode in ("stale", "consistent", "index=999999")),
    put("txn?stale&consistent", [kv("get", "l")], starts("Cannot specify ?stale with ?consistent"), 400),
    commits([kv("unlock", "l", Session="$a"), kv("lock", "l", Session="$b")], ..., {"KV": Has(LockIndex=2)}),
    commits([kv("delete-cas", "t/1", Index="#i"), kv("delete", "l")]),
    get("kv/?keys", ["t/2"]),
    commits([kv("set", "t/3"), kv("delete-tree", "t/"), kv("set", "t/4")], ..., ...),
    get("kv/?keys", ["t/4"]),
    put("txn", [kv("set", "k")] * 128, Has(Errors=None)),
    put("txn", [kv("set", "k")] * 129, "Transaction contains too many operations (129 > 128)", 413),
    put("txn", [kv("set", "k", Value="A" * LIMIT)], starts("Request body("), 413),
    *(put("txn", body, starts("Failed to parse body: "), 400) for body in ("[", "{}", [kv("set", "k", Value="!")])),
]


def record_verbs(kind, label, fields, **outer):
    """The rows for the five verbs on a node, a service or a check. The record exists afterwards."""
    def operation(verb, **more):
        return {kind: {"Verb": verb, kind: {**fields, **more}, **outer}}

    return [
        conflicts(operation("get"), f"{label} doesn't exist"),
        commits([operation("cas")], {kind: Has(fields, ModifyIndex=Save("i"))}),
        commits([operation("get")], {kind: Has(fields, ModifyIndex="#i")}),
        conflicts(operation("cas", ModifyIndex=1), f"failed to set {label}, index is stale"),
        conflicts(operation("delete-cas", ModifyIndex=1), f"failed to delete {label}, index is stale"),
        commits([operation("delete-cas", ModifyIndex="#i")]),
        commits([operation("cas"), operation("delete")], ...),
        conflicts(operation("get"), f"{label} doesn't exist"),
        commits([operation("set")], {kind: Has(fields)}),
    ]


CATALOG_TXN = [
    *record_verbs("Node", 'node "a"', {"Node": "a", "Address": "10.0.0.1"}),
    *record_verbs("Service", 'service "w" on node "a"', {"ID": "w", "Service": "web"}, Node="a"),
    *record_verbs("Check", 'check "c" on node "a"', {"Node": "a", "CheckID": "c", "Status": "passing"}),
    get("health/service/web", [Has(Checks=each("CheckID", "c"))]),
]

SESSION = {"ID": "$s", "Name": "", "Node": "n1", "LockDelay": 15 * 10**9, "Behavior": "release", "TTL": "",
           "NodeChecks": ["serfHealth"], "ServiceChecks": None, **INDEXES}


def ends_session(cause):
    return [register(Check={"CheckID": "c", "Status": "passing"}), session("s", Node="a", NodeChecks=["c"]),
            get("session/node/a", each("ID", "$s")), cause, get("session/info/$s", [])]


SESSIONS = [
    get("session/list", []),
    session("s"),
    *(get(f"session/{path}", [SESSION]) for path in ("info/$s", "node/n1", "list")),
    get("session/node/other", []),
    put("session/renew/$s", None, [SESSION]),
    put("session/destroy/$s"),
    put("session/destroy/$s"),
    get("session/info/$s", []),
    put("session/renew/$s", None, "Session id '$s' not found", 404),
    session("s", Name="x", TTL="86400s", Behavior="delete", LockDelay=5),
    put("session/renew/$s", None, [Has(Name="x", TTL="86400s", Behavior="delete", LockDelay=5 * 10**9)]),
    session("s", LockDelay=1000, TTL="10s"),
    get("session/info/$s", [Has(LockDelay=1000)]),
    session("s", LockDelay="2m"),
    get("session/info/$s", [Has(LockDelay=60 * 10**9)]),
    agent("service/register", {"Name": "web", "Check": {"TTL": "1h"}}),
    *(put("session/create", body, text, 500) for body, text in [
        ({"TTL": "5s"}, "Invalid Session TTL '5000000000', must be between [10s=24h0m0s]"),
        ({"TTL": "25h"}, "Invalid Session TTL '90000000000000', must be between [10s=24h0m0s]"),
        ({"TTL": "x"}, starts("Session TTL 'x' invalid: ")),
        ({"Behavior": "x"}, "Invalid Behavior setting 'x'"),
        ({"Node": "x"}, "Missing node registration"),
        ({"NodeChecks": ["x"]}, "Missing check 'x' registration"),
        ({"Checks": ["service:web"]}, "Check 'service:web' is in critical state")]),
    *(put(f"session/{verb}/", None, "Missing session", 400) for verb in ("destroy", "renew")),
    get("session/info/", "Missing session", 400),
    get("session/node/", "Missing node name", 400),
    agent("check/pass/service:web"),
    session("s", ServiceChecks=[{"ID": "service:web"}]),
    get("session/info/$s", [Has(ServiceChecks=[{"ID": "service:web", "Namespace": ""}])]),
    agent("check/fail/service:web"),
    get("session/info/$s", []),
    *ends_session(register(Check={"CheckID": "c", "Status": "critical"})),
    *ends_session(put("catalog/deregister", {"Node": "a", "CheckID": "c"})),
    *ends_session(put("catalog/deregister", {"Node": "a"})),
]

WEB = {"ID": "w", "Tags": ["v1", "blue"], "Address": "web.example", "Port": 80, "Meta": {"k": "v"},
       "TaggedAddresses": {"wan": {"Address": "192.0.2.1", "Port": 81}}, "Weights": {"Passing": 5, "Warning": 0},
       "EnableTagOverride": True}
UNKNOWN = 'Unknown {0} ID "x". Ensure that the {0} ID is passed, not the {0} name.'
MEMBER = Has(Name="n1", Addr="127.0.0.1", Port=int, Status=1, ProtocolCur=2, DelegateCur=4,
             Tags=Has(role="consul", dc="dc1", id=str, build=str, port=POSITIVE, raft_vsn="3", vsn="2", acls="0"))


def reports(verb, name, status):
    return [
        agent(f"check/{verb}/service:w?note=is+{name}"),
        get("agent/checks", {"service:w": Has(Status=name, Output=f"is {name}", Name="Service 'web' check")}),
        get("agent/health/service/id/w", {"AggregatedStatus": name, "Service": Has(WEB), "Checks": [dict]}, status),
        get("agent/health/service/name/web", each("AggregatedStatus", name), status),
        get("agent/health/service/id/w?format=text", name, status, headers={"X-Consul-Reason": name}),
    ]


AGENT = [
    get("agent/services", {}),
    get("agent/checks", {}),
    agent("service/register", {"Name": "web", **WEB, "Check": {"TTL": "1h"}}),
    get("agent/services", {"w": {"Service": "web", **WEB, "Datacenter": "dc1"}}),
    get("agent/service/w", Has(WEB)),
    get("catalog/service/web", [Has(Node="n1", ServiceID="w")]),
    *reports("pass", "passing", 200),
    *reports("warn", "warning", 429),
    *reports("fail", "critical", 503),
    get("agent/health/service/id/x?format=text", "ServiceId x not found", 404),
    get("agent/health/service/name/x?format=text", "ServiceName x Not Found", 404),
    get("agent/health/service/id/x", {"AggregatedStatus": "critical", "Service": None, "Checks": None}, 404),
    get("agent/health/service/name/x", [], 404, headers={"X-Consul-Reason": "ServiceName x Not Found"}),
    filtered("health/service/web", "Service.Connect.Native == false", [dict]),
    filtered("health/service/web", "Service.Meta.none == false", []),
    *(row for name, escaped in [("tcp://shop", "tcp%3A%2F%2Fshop"), ("..", "%2e%2e")] for row in [
        agent("service/register", {"Name": name, "Check": {"TTL": "1h"}}),
        agent(f"check/pass/service:{escaped}"),
        get(f"health/service/{escaped}?passing", [dict]),
        agent(f"service/deregister/{escaped}"),
    ]),
    agent("service/deregister/tcp://shop", status=301),
    get("kv/a%2F%2Fb", status=301, headers={"Location": "/v1/kv/a/b"}),
    agent("check/update/service:w", {"Status": "passing", "Output": "fine"}),
    agent("check/update/service:w", {"Status": "x"}, "Invalid check status: 'x'", 400),
    agent("service/register", {"Name": "web", "ID": "w"}),
    get("agent/services", {"w": Has(Port=0, Tags=[], Meta={}, Weights={"Passing": 1, "Warning": 1})}),
    filtered("agent/checks", "Status == passing", {"service:w": Has(Output="fine")}),
    filtered("agent/checks", "Status != passing", {}),
    filtered("agent/services", "Port == 80", {}),
    agent("service/maintenance/w?enable=true&reason=why"),
    agent("service/maintenance/w?enable=true&reason=later"),
    get("agent/health/service/id/w?format=text", "maintenance", 503),
    agent("maintenance?enable=true"),
    get("health/state/critical", each("CheckID", "_node_maintenance", "_service_maintenance:w")),
    filtered("health/checks/web", "Type == maintenance", each("Notes", "why")),
    agent("service/maintenance/w?enable=false"),
    get("health/service/web?passing", []),
    agent("maintenance?enable=false"),
    get("health/service/web?passing", on_nodes("n1")),
    *(agent(path, None, "Missing value for enable", 400) for path in ("maintenance", "service/maintenance/w")),
    agent("maintenance?enable=x", None, 'Invalid value for enable: "x"', 400),
    agent("service/register?replace-existing-checks", {"Name": "api", "ID": "w", "Checks": [{"TTL": "1h"}] * 2}),
    get("health/checks/api", each("CheckID", "service:w:1", "service:w:2")),
    get("catalog/service/web", []),
    agent("service/deregister/w"),
    get("agent/checks", {}),
    get("agent/service/w", "unknown service ID: w", 404),
    agent("service/deregister/x", None, UNKNOWN.format("service"), 404),
    agent("service/maintenance/x?enable=true", None, UNKNOWN.format("service"), 404),
    bad_service("Missing service name", Name=""),
    *(bad_service("Invalid service address", Address=address) for address in ("0.0.0.0", "::", "[::]")),
    bad_service(starts("Invalid Weights:"), Weights={"Passing": 0}),
    *(bad_service(starts("Invalid Service Meta:"), Meta=meta)
      for meta in ({"a.b": ""}, {"k" * 129: ""}, {"k": "v" * 513}, {str(i): "" for i in range(65)})),
    bad_service(starts("Invalid check:"), Check={"HTTP": "http://127.0.0.1:1"}),
    bad_service("Status for checks must 'passing', 'warning', 'critical'", Check={"TTL": "1h", "Status": "x"}),
    get("agent/services", {}),
    agent("service/register", {"Name": "full", "Meta": {f"{i:0128}": "v" * 512 for i in range(64)}}),
    agent("service/register", {"Name": "A/b", "SocketPath": "/s", "Locality": {"Region": "r", "Zone": "z"}}),
    get("agent/service/A/b", Has(ID="A/b", SocketPath="/s", Locality={"Region": "r", "Zone": "z"})),
    get("agent/self", Has(DebugConfig=Has(SessionTTLMin="10s"), Coord=..., Member=MEMBER, Meta=dict,
                          Stats=Has(consul=Has(leader="true"), raft=Has(state="Leader")))),
    get("agent/self", Has(Config={"Datacenter": "dc1", "PrimaryDatacenter": "dc1", "NodeName": "n1", "NodeID": str,
                                  "Revision": str, "Server": True, "Version": "1.21.4", "BuildDate": str})),
    get("agent/members?segment=", [MEMBER]),
    get("agent/members?wan=1", each("Name", "n1.dc1")),
    filtered("agent/members", "Name != n1", []),
    get("agent/metrics", {"Timestamp": str, "Gauges": list, "Points": list, "Counters": list, "Samples": list}),
    get("agent/metrics?format=prometheus", starts("# HELP ")),
]

CHECKS = [
    agent("check/register", {"Name": "c", "Notes": "n", "TTL": "1h"}),
    get("agent/checks", {"c": Has(Name="c", Notes="n", Status="critical", Type="ttl", ServiceID="")}),
    agent("check/deregister/c"),
    *(agent("check/register", {"Name": "n", "ID": kind, kind: target, "Interval": "1h", "Timeout": "2s"})
      for kind, target in [("http", "http://127.0.0.1:1"), ("tcp", "127.0.0.1:1"), ("grpc", "127.0.0.1:1/s")]),
    get("agent/checks", {kind: Has(Type=kind, Interval="1h0m0s", Timeout="2s") for kind in ("http", "tcp", "grpc")}),
    agent("check/pass/tcp", None, 'CheckID "tcp" does not have associated TTL', 500),
    *(agent(f"check/{verb}/x", {"Status": "passing"}, UNKNOWN.format("check"), 404)
      for verb in ("pass", "warn", "fail", "update", "deregister")),
    bad_check("Missing check name", Name="", TTL="1h"),
    bad_check("Bad check status", Status="x", TTL="1h"),
    bad_check('ServiceID "x" does not exist', 404, ServiceID="x", TTL="1h"),
    bad_check("Invalid check: TTL must be > 0 for TTL checks"),
    bad_check("Invalid check: Interval and TTL cannot both be specified", TCP="h:1", TTL="1s", Interval="1s"),
    bad_check("Invalid check: Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks", TCP="h:1"),
    *(bad_check(starts("Scripts are disabled on this agent"), 500, Interval="1s", **{name: ["true"]})
      for name in ("args", "script_args")),
    agent("check/register", {"Name": "short", "TTL": "100ms", "Status": "passing"}),
    get("agent/checks", Has(short=Has(Status="critical", Output="TTL expired")), repeat=True),
]

NODE = {"ID": NO_ID, "Node": "a", "Address": "10.0.0.1", "Datacenter": "dc1", "TaggedAddresses": {"wan": "192.0.2.2"}}
DEFINITION = {"HTTP": "http://127.0.0.1:1", "Interval": "5s", "Header": {"A": ["b"]}, "DisableRedirects": True}
TWO_INSTANCES = [
    register(**NODE, NodeMeta={"rack": "1", "os": "x"}, Service={"Service": "web", **WEB},
             Check={"CheckID": "up", "Name": "n", "Status": "passing", "ServiceID": "w", "Notes": "x", "Output": "y"}),
    register("b", Service={"Service": "web", "Tags": ["v1", "red"]}, Checks=[{"Name": "disk", "Status": "warning"}]),
]

CATALOG = [
    get("catalog/datacenters", ["dc1"]),
    get("catalog/nodes", each("Node", "n1")),
    get("catalog/services", {"consul": []}),
    get("catalog/service/consul", [Has(ServiceID="consul", ServiceTags=[])]),
    *TWO_INSTANCES,
    get("catalog/nodes", each("Node", "a", "b", "n1")),
    get("catalog/nodes?node-meta=rack:1&node-meta=os:x", [{**NODE, "Meta": {"rack": "1", "os": "x"}, **INDEXES}]),
    get("catalog/nodes?node-meta=rack:1&node-meta=os:y", []),
    get("catalog/services", {"consul": [], "web": ["blue", "red", "v1"]}),
    get("catalog/services?node-meta=rack:1", {"web": ["blue", "v1"]}),
    get("catalog/service/WEB", each("Node", "a", "b")),
    get("catalog/service/web?tag=v1&tag=blue", [{
        **NODE, **{"Service" + name: value for name, value in WEB.items()}, "NodeMeta": dict, "ServiceKind": "",
        "ServiceName": "web", "ServiceSocketPath": "", "ServiceProxy": dict, "ServiceConnect": {}, **INDEXES}]),
    get("catalog/node/a", {"Node": Has(NODE), "Services": {"w": Has(WEB)}}),
    get("catalog/node-services/a", {"Node": Has(NODE), "Services": [Has(WEB)]}),
    get("catalog/node/x", None),
    *(get(f"catalog/{path}", []) for path in ("service/x", "connect/web", "gateway-services/x")),
    get("catalog/service/", "Missing service name", 400),
    get("catalog/node/", "Missing node name", 400),
    filtered("catalog/nodes", "Meta.rack == 1", each("Node", "a")),
    filtered("catalog/services", "red in ServiceTags", {"web": ["red", "v1"]}),
    filtered("catalog/service/web", "ServiceMeta.k == v", each("Node", "a")),
    filtered("catalog/node/a", "Port != 80", Has(Services={})),
    filtered("catalog/node-services/a", "Port != 80", Has(Services=[])),
    put("catalog/register", {"Node": "a", "SkipNodeUpdate": True, "Check": {"Name": "h", "Definition": DEFINITION}}),
    get("catalog/node/a", Has(Node=Has(NODE))),
    get("health/state/critical", [Has(Definition=DEFINITION)]),
    *(put("catalog/register", {"Node": "x", "Address": "h", **fields}, text, 500) for fields, text in [
        ({"Node": ""}, "Must provide node"),
        ({"Address": ""}, "Must provide address if SkipNodeUpdate is not set"),
        ({"Service": {"ID": "i"}}, starts("Must provide service name (Service.Service)")),
        ({"Check": {"Name": "c", "ServiceID": "i"}}, re.compile(".*Missing service registration.*")),
        ({"Datacenter": "far"}, "No path to datacenter")]),
    put("catalog/deregister", {}, "Must provide node", 500),
    put("catalog/deregister", {"Node": "a", "CheckID": "h"}),
    get("health/node/a", each("CheckID", "up")),
    put("catalog/deregister", {"Node": "a", "ServiceID": "w"}),
    put("catalog/deregister", {"Node": "b"}),
    put("catalog/deregister", {"Node": "b"}),
    get("catalog/nodes", each("Node", "a", "n1")),
    get("catalog/services", {"consul": []}),
    get("health/state/any", each("CheckID", "serfHealth")),
]

HEALTH = [
    get("health/state/any", [Has(CheckID="serfHealth", Name="Serf Health Status", Status="passing",
                                 Output="Agent alive and reachable", ServiceTags=[])]),
    *TWO_INSTANCES,
    get("health/service/web", [{"Node": Has(NODE), "Service": Has(WEB), "Checks": each("CheckID", "up")},
                               Has(Checks=each("CheckID", "disk"))]),
    *(get(f"health/service/web?{option}", on_nodes("a"))
      for option in ("passing", "passing=true", "passing=1", "tag=v1&tag=blue", "node-meta=rack:1")),
    get("health/service/web?passing=false", on_nodes("a", "b")),
    get("health/service/web?passing=x", "Invalid value for ?passing", 400),
    get("health/checks/web", [{
        "Node": "a", "CheckID": "up", "Name": "n", "Status": "passing", "Notes": "x", "Output": "y", "ServiceID": "w",
        "ServiceName": "web", "ServiceTags": ["v1", "blue"], "Type": "", "Interval": "", "Timeout": "",
        "ExposedPort": 0, "Definition": {}, **INDEXES}]),
    get("health/node/b", each("CheckID", "disk")),
    get("health/state/warning", each("CheckID", "disk")),
    get("health/state/passing", each("CheckID", "up", "serfHealth")),
    get("health/state/any?node-meta=rack:1", each("CheckID", "up")),
    *(get(f"health/{path}", [])
      for path in ("service/x", "checks/x", "node/x", "state/critical", "connect/web", "ingress/web")),
    get("health/state/", "Missing check state", 400),
    filtered("health/service/web", "Checks.Status == warning", on_nodes("b")),
    filtered("health/service/web", 'Service.Meta["k"] matches "^v" and not Node.Meta is empty', on_nodes("a")),
    *(filtered(f"health/{path}", "Name == x", []) for path in ("node/a", "checks/web", "state/any")),
]

JSON_PATHS = ["agent/service/register", "agent/check/register", "agent/check/update/c", "catalog/register",
              "catalog/deregister"]

BAD_INPUT = [
    *(put(path, {"X": 1}, 'Request decode failed: json: unknown field "X"', 400) for path in JSON_PATHS),
    *(put(path, body, UNDECODABLE, 400) for path in [*JSON_PATHS, "session/create"]
      for body in ("{", "[]", b"\xff", "[" * 100_000)),
    session("odd", X=1, LockDelay=15e9),
    put("session/destroy/$odd"),
    bad_service('Request decode failed: json: unknown field "X"', Check={"TTL": "1s", "X": 1}),
    *(bad_service(UNDECODABLE, **fields) for fields in ({"Port": "80"}, {"Tags": "a"}, {"Meta": {"a": 1}})),
    *(bad_check(UNDECODABLE, TTL=ttl) for ttl in ("soon", "10", "9" * 30 + "h")),
    put("session/create", {"LockDelay": "soon"}, UNDECODABLE, 400),
    get("catalog/services", {"consul": []}),
    get("session/list", []),
]

BAD_FILTERS = [
    *(filtered("catalog/nodes", text, starts("Failed to create boolean expression evaluator"), 400) for text in [
        "Node ==", "(" * 1000, "not " * 500 + "Node == a", " or ".join(["ID==a"] * 300), 'Node matches "("',
        'Node matches "((a{999}){999}){999}"']),
    filtered("catalog/nodes", "Nothing == 1", re.compile('.*Selector "Nothing" is not valid'), 400),
    register(Service={"Service": "s", "Tags": [str(i) for i in range(1000)], "Meta": {"k": "a" * 500}}),
    filtered("catalog/service/s", 'ServiceMeta.k matches "(a+)+b"', []),
    filtered("catalog/service/s", "any ServiceTags as t { " * 4 + "t == x" + " }" * 4,
             "Failed to evaluate the filter: the filter takes too many steps", 400),
]

DIFFERENCES = [
    *(get(path, BLOCKED, 403) for path in ("discovery-chain/web", "operator/keyring", "agent/monitor", "agent/host",
                                           "agent/metrics/stream")),
    *(agent(path, None, BLOCKED, 403) for path in ("join/h", "leave", "force-leave/n1")),
    get("coordinate/nodes", []),
    get("coordinate/datacenters", []),
    get("config/mesh", starts("invalid config entry kind"), 400),
    get("health/service/web?peer=p", "peering must be enabled to use this endpoint", 500),
    get("kv/k?partition=x", 'Invalid query parameter: "partition" - Partitions are a Consul Enterprise feature', 400),
    bad_service(NO_MESH, Kind="mesh-gateway"),
    bad_service(NO_MESH, Connect={"SidecarService": {"Proxy": {"Mode": "transparent"}}}),
    bad_service(UNDECODABLE, Port=65536),
    bad_service(UNDECODABLE, Weights={"Passing": 1, "Warning": -1}),
    bad_service(starts("Registration is too large"), 413, Tags=["x" * 70_000]),
    bad_service("Invalid check: the service has too many checks", Checks=[{"TTL": "1h"}] * 257),
    *(bad_check(starts(f"Invalid check: {field} is not supported"), Interval="1s", **{field: "x"})
      for field in ("UDP", "H2PING", "DockerContainerID", "AliasNode", "AliasService", "OSService", "SessionName")),
    put("kv/k?acquire=", "", "missing session", 500),
    put(f"kv/k?acquire={NO_ID}", "", f'invalid session "{NO_ID}"', 500),
    absent("k?index=999999", headers={INDEX: re.compile(r"\d")}),
    get("kv/k?wait=-1s", "Invalid wait time", 400),
    register(ID=NO_ID, Service={"Service": "s"}),
    register(ID="another"),
    get("catalog/nodes?near=_agent", each("Node", "a", "n1")),
    get("health/service/s?sg=g&merge-central-config", on_nodes("a")),
    agent("service/register", {"Name": "far"}, source="127.0.0.9"),
    get("agent/services", {}),
    get("agent/self", Has(Config=Has(NodeName=Save("node"))), source="127.0.0.9"),
    get("health/service/far", [Has(Node=Has(Node="$node", Address="127.0.0.9"), Checks=[])]),
    put("catalog/deregister", {"Node": "$node"}),
    get("agent/services", {}, source="127.0.0.9"),
    agent("check/register", {"Name": "c", "TTL": "1h"}),
    agent("check/update/C", {"Status": "passing", "Output": "x" * 5000}),
    agent("check/pass/c?note=later"),
    get("agent/checks", {"c": Has(Output="x" * 4096)}),
    agent("service/register", {"Name": "sick", "Check": {"TTL": "1h", "DeregisterCriticalServiceAfter": "50ms"}}),
    agent("check/pass/service:sick"),
    agent("check/fail/service:sick"),
    get("catalog/service/sick", [], repeat=True),
]

TABLES = {"common": COMMON, "queries": QUERIES, "kv": KV, "locks": LOCKS, "txn": TXN, "catalog_txn": CATALOG_TXN,
          "sessions": SESSIONS, "agent": AGENT, "checks": CHECKS, "catalog": CATALOG, "health": HEALTH,
          "bad_input": BAD_INPUT, "bad_filters": BAD_FILTERS, "differences": DIFFERENCES}


@pytest.fixture
def server(make_consul):
    return consul_server.leader_of(make_consul())


def run(server, rows):
    if wrong := "\n".join(mismatches(server.call, rows)):
        pytest.fail(wrong, pytrace=False)


@pytest.mark.parametrize("table", TABLES)
def test_answers_match_the_table(server, table):
    run(server, TABLES[table])


def test_table_rejects_wrong_answers(server):
    samples = [({"a": 1}, {"a": 1, "b": 2}), (Has(a=...), {}), ([...], []), ([], None), (True, 1), (int, "1"),
               ("$x", "2"), ("#x", "1"), (starts("a"), "ba"), (Save("y"), None)]
    assert not any(matches(wanted, got, {"x": 1}) for wanted, got in samples)
    rows = [get("kv/k"), get("kv/?keys", ["k"]), absent("k", headers={INDEX: None}), absent("k", lasts_s=60)]
    assert len(list(mismatches(server.call, rows))) == len(rows)


# A change, and the queries that the change must wake.
WAKES = [
    (put("kv/d/k", "v"), ["kv/d/k?", "kv/d?recurse", "kv/?keys"]),
    (put("kv/d/k?flags=1", "v"), ["kv/d/k?", "kv/d?recurse"]),
    (delete("kv/d?recurse"), ["kv/d/k?", "kv/d?recurse", "kv/?keys"]),
    (session("s"), ["session/list?", "session/node/n1?"]),
    (register(Service={"Service": "s"}),
     ["catalog/nodes?", "catalog/services?", "catalog/service/s?", "catalog/node/a?", "health/service/s?stale"]),
    (register(Check={"Name": "c", "ServiceID": "s", "Status": "passing"}),
     ["health/service/s?cached", "health/checks/s?", "health/node/a?", "health/state/passing?"]),
    (register(Check={"Name": "disk"}), ["health/service/s?passing"]),
    (register(Service={"Service": "s", "Tags": ["t"]}), ["catalog/services?", "health/state/any?", "health/node/a?"]),
    (register(NodeMeta={"k": "v"}), ["catalog/service/s?", "health/service/s?", "catalog/node-services/a?",
                                     "catalog/services?node-meta=k:v", "health/state/any?node-meta=k:v"]),
    (put("catalog/deregister", {"Node": "a"}), ["catalog/nodes?", "catalog/services?", "health/service/s?"]),
]


def test_change_wakes_the_queries_that_read_it(server):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        for change, paths in WAKES:
            before = {path: server.get(f"/v1/{path}") for path in paths}
            waits = {path: pool.submit(server.get, f"/v1/{path}&wait=20s&index={before[path].index}") for path in paths}
            eventually(lambda: consul_server.blocked_queries(server) == len(paths))
            run(server, [change])
            for path, wait in waits.items():
                assert wait.result().index > before[path].index and wait.result().body != before[path].body, path


def test_recursive_delete_spares_keys_outside_the_root(server):
    others = [b"/consul", b"/consul0", b"/consulate/k", b"/registry/pods/p", b"/witan/services/s/a/1", b"k"]
    with Client(server.endpoint) as etcd:
        for key in others:
            etcd.put(key, b"{}")
        for removal in (delete("kv/?recurse"), commits([kv("delete-tree", "")])):
            run(server, [put("kv/k?flags=1"), get("kv/?keys", ["k"]), removal, get("kv/?keys", [])])
        run(server, [delete("kv/%2e%2e/witan?recurse", ..., 301), commits([kv("delete-tree", "../")])])
        assert [entry.key for entry in etcd.get(b"\0", range_end=b"\0").kvs] == others


def test_nonsense_in_registry_keys_hides_nothing_else(server):
    keys = ["services/web/a/x", "services/web/a/x/y", "services/%zz//", "services/WEB/a/w", "checks/a/x", "nodes/x",
            "nodes/", "settings", "other"]
    values = [b"\xff\0", b"{", b"[1]", b"[" * 10_000, b'{"x":"%s"}' % (b"x" * 70_000),
              b'{"name":1,"port":-1,"flags":"x","kv_root":"/witan/"}']
    run(server, [*TWO_INSTANCES, put("kv/k", "v"), session("s")])
    paths = ["health/service/web", "health/state/any", "catalog/nodes", "catalog/services", "session/list", "kv/k"]
    unchanged = [get(path, server.get(f"/v1/{path}").body) for path in paths]
    with Client(server.endpoint) as etcd:
        for value in values:
            for key in keys:
                etcd.put(f"/witan/{key}".encode(), value)
            run(server, unchanged)
    server.kill()
    server.start()
    server.wait_ready()
    run(server, [*unchanged, session("s"), put("kv/k?acquire=$s", repeat=True), get("kv/k", each("Session", "$s")),
                 register("x"), get("catalog/node/x", dict)])


def test_malformed_http_is_refused(server):
    requests = [(b"\x16\x03\x01\0\r\n\r\n", 400),
                (b"PUT /v1/kv/k HTTP/1.1\r\nHost: h\r\nContent-Length: -1\r\n\r\n", 400),
                (b"PUT /v1/kv/k HTTP/1.1\r\nHost: h\r\nContent-Length: 9999999999\r\n\r\n", 413),
                (b"PUT /v1/kv/k HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", 400)]
    for request, status in requests:
        with socket.create_connection(tuple(server.consul_listen.split(":")), timeout=20) as connection:
            connection.sendall(request)
            assert connection.recv(12) == b"HTTP/1.1 %d" % status, request
    run(server, [absent("k"), put("kv/k", iter([b"in ", b"chunks"])), get("kv/k?raw", b"in chunks")])


def test_session_without_renewal_ends_after_twice_its_ttl(make_consul):
    server = make_consul(1, "--consul-min-session-ttl", "100ms")[0]
    start = time.monotonic()
    run(server, [session("s", TTL="200ms"), get("session/info/$s", [], repeat=True)])
    assert time.monotonic() - start >= 0.4


@pytest.mark.long
def test_member_without_leader_answers_only_stale_reads(make_consul):
    members = make_consul(3)
    run(members[0], [put("kv/k", "v"), get("kv/k")])
    members[1].kill()
    members[2].kill()
    run(members[0], [get("status/leader", "", repeat=True), get("kv/k?stale&raw", b"v", repeat=True, headers={
        "X-Consul-KnownLeader": "false", "X-Consul-LastContact": POSITIVE})])
    requests = ["GET /v1/kv/k", "GET /v1/kv/k?consistent", "GET /v1/kv/k?max_stale=1us", "PUT /v1/kv/k"]
    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        list(pool.map(lambda request: run(members[0], [Row(request, 500, "No cluster leader")]), requests))
