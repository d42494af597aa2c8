"""Sends the same requests to the real Consul and to Witan's `consul agent`, and compares the answers."""

import contextlib
import shutil

import pytest

import harness
from clients import consul_agents
from foreign import real_consul
from foreign.consul_differential import NO_SESSION, Generator, Known, Request, compare, differences
from waiting import eventually

NEWER = "Consul 1.21 answers as Witan does"
NONE = '"<absent>"'
LOCAL_READ = "GET agent/(checks|health)"
INTERNAL_META = r"(Node|Service)?Meta\.(consul-network-segment|raft_version|serf_protocol_\w+|version)"

# A reason is NEWER, or a quotation from the row of docs/move/consul-differences.md.
KNOWN = [
    Known(NEWER, "", "PeerName|Datacenter|Interval|Timeout|ExposedPort|ServiceSocketPath|(Service)?Proxy.Mode", NONE),
    Known(NEWER, "PUT agent/check/(pass|warn|fail|update|register)", "status", "500", "404"),
    Known(NEWER, "PUT agent/(check|service)/deregister/", "status", "200", "404"),
    Known(NEWER, "PUT agent/service/maintenance/", "body", '"No service registered.*', '"Unknown service ID.*'),
    Known(NEWER, "GET kv/.*raw", "Content-Type", ours='"text/plain"'),
    Known(NEWER, "GET nothing", "body|Content-Type", f'""|{NONE}'),
    Known(NEWER, "GET kv/a.ns=", "body", ".*Namespaces is.*", ".*Namespaces are.*"),
    Known(NEWER, "GET agent/health/service/(id|name)/$", "status", "500", "400"),
    Known(NEWER, "PUT", "body", '.*invalid duration x"', r'.*invalid duration \\"x\\""'),
    Known(NEWER, "PUT txn.*get-or-empty", "status", "409", "200"),
    Known(NEWER, "PUT txn", "body", ".*129 > 64.*", ".*129 > 128.*"),
    Known(NEWER, "PUT catalog/register", "body", '"Must provide service name.*', '"Must provide service name.*'),
    Known(NEWER, "PUT agent/service/register", "body", *['"Invalid check: Interval must be > 0.*'] * 2),
    Known("are null or empty", "", "(Node|Service)?Meta|(Service)?Tags|Services", "null", r"\{\}|\[\]"),
    Known("The agent adds tagged addresses", "", "[lw]an_ipv4", ours=NONE),
    Known("The agent adds tagged addresses", "", "(Service)?TaggedAddresses", '{"lan_ipv4.*', NONE),
    Known("describe Consul's internals", "", INTERNAL_META, ours=NONE),
    Known("`agent/checks` shows new output at once", "GET agent/checks", "Output", '"second"', '"first"'),
    Known("A session shows a `LockDelay` above 60 s", "GET session/", "LockDelay", "120000000000", "60000000000"),
    Known("bad JSON or a bad filter", "GET .*filter=(Node==|Odd==1)$", "status", "500", "400|200"),
    Known("bad JSON or a bad filter", "PUT", "body", '"[^:]*: (json: cannot unmarshal|unexpected EOF|illegal base64).*',
          '"(Request decode failed|Failed to parse body): .*'),
    Known("a body above 512 KiB", "PUT kv/", "body", *['"Request body.524289 bytes. too large.*'] * 2),
    Known("script checks through HTTP", "PUT agent/", "body", *['"Scripts are disabled on this agent.*'] * 2),
    Known("A plain write resets `LockIndex`", "GET kv/|PUT txn", "LockIndex"),
    Known("A check keeps the tags", "GET health/checks/tagged", "ServiceTags", '"old"', '"new"'),
    Known("and `agent/health` have no index", LOCAL_READ, "(Create|Modify)Index", '"write 0"'),
    Known("have no type and an empty definition", LOCAL_READ, r"Definition\.\w+|Type", '""|"0s"|null|false'),
    Known("`ContentHash`", "GET agent/service/", "ContentHash", '"[0-9a-f]+"', '"[0-9a-f]{16}"'),
    Known("the text of `agent/health/service/id`", "GET agent/health/service/id/.*text", "Content-Type",
          '"application/json"'),
    Known("a session ID that is no UUID", r"\w+ session/\w+/odd", "status", "500", "200|404"),
    Known("a key of `Meta` that begins with `consul-`", "PUT agent/service/register.*consul-a", "status", "400", "200"),
    Known("a check for an unknown service or node", "PUT", "body|What",
          '"failed inserting check: Missing.*', '"Missing.*'),
    Known("a redirect, or a path with a non-printable", r"GET kv(/a//b|/a/\.\./b|/a%00)?$", "body|Content-Type"),
    Known("an ID or a name with escaped slashes", "PUT agent/service/deregister/tcp%3A", "status", "301", "200"),
    Known("a bad escape in a parameter", "PUT agent/check/fail/.*%$", "status", "500", "200"),
    Known("no additional TXT records", "DNS", "ADDITIONAL TXT", ours=NONE),
    Known("only records of the requested type", "DNS .*service.* TXT", "ANSWER A", ours=NONE),
    Known("a missing node is NXDOMAIN for every type", r"DNS \w+\.node.* SRV", "status", '"NOERROR"', '"NXDOMAIN"'),
    Known("an unknown datacenter or another domain", r"DNS \S+\.(other.consul|test) ", "status",
          '"SERVFAIL"', '"(NXDOMAIN|REFUSED)"'),
]


def put(target, body=None):
    return Request(f"PUT {target}", body)


def get(target):
    return Request(f"GET {target}")


def kv_txn(**operation):
    return put("txn", [{"KV": operation}])


# Bad input, and cases that random requests do not reach.
SCRIPT = [
    *map(get, ["kv/", "kv/a?index=x", "kv/a?wait=x", "kv/a?stale&consistent", "kv/a//b", "kv/a/../b", "kv", "nothing",
               "kv/a?dc=other", "kv/a?ns=other", "kv/a%00", "kv/a?index=1&wait=10ms", "catalog/datacenters",
               "catalog/service/", "catalog/node/", "health/service/", "health/node/", "health/checks/",
               "health/state/", "health/state/odd", "health/service/consul?passing=x", "health/connect/none",
               "session/info/", "session/node/", "session/info/odd", "agent/service/none", "agent/health/service/id/",
               "agent/health/service/name/", "catalog/nodes?filter=Node==", "catalog/nodes?filter=Odd==1",
               "catalog/service/none?filter=Odd==1", "catalog/register", "txn", "catalog/service/consul",
               "acl/tokens"]),
    *(Request(f"{method} {path}") for method in ("POST", "OPTIONS") for path in ("kv/a", "session/create")),
    *(put(f"kv/{rest}", "x") for rest in ["", "a?flags=x", "a?flags=-1", "a?cas=x", "a?cas=0&acquire=b", "a?acquire=",
                                          "a?release=", f"a?acquire={NO_SESSION}", f"a?release={NO_SESSION}"]),
    put("kv/a", "x" * (512 * 1024 + 1)),
    *(Request(f"DELETE kv/{rest}") for rest in ["", "a?cas=x", "a?cas=1&recurse", "a?cas=1"]),
    *(put(path, body) for body in ["{", "[1]", {"Odd": 1}] for path in [
        "txn", "catalog/register", "catalog/deregister", "agent/service/register", "agent/check/register",
        "agent/check/update/none", "session/create"]),
    *(put("session/create", body) for body in [
        None, {"TTL": "1s"}, {"TTL": "25h"}, {"TTL": "x"}, {"Behavior": "x"}, {"Node": "none"}, {"Checks": ["none"]},
        {"LockDelay": "x"}, {"LockDelay": 5}, {"LockDelay": 15e9}, {"LockDelay": "2m"}, {"Checks": []}]),
    get("session/list"),
    *map(put, ["session/destroy/", "session/renew/", "session/renew/odd", "session/destroy/odd"]),
    put("kv/locked?acquire=$s0"), put("kv/locked", "plain"), get("kv/locked?raw"), get("kv/locked"),
    put("kv/delayed?acquire=$s0"), put("session/destroy/$s0"), put("kv/delayed?acquire=$s1"), get("kv/delayed"),
    kv_txn(Verb="lock", Key="delayed", Session="$s1"), kv_txn(Verb="set", Key=""),
    kv_txn(Verb="set", Key="a", Value="!"),
    kv_txn(Verb="get-or-empty", Key="none"), kv_txn(Verb="check-index", Key="delayed", Index="@(kv/delayed)"),
    put("txn", []), put("txn", [{"KV": {"Verb": "get-tree", "Key": "none"}}] * 129),
    *(put("catalog/register", {"Node": "x", "Address": "10.0.0.1"} | fields) for fields in [
        {"Node": ""}, {"Address": ""}, {"Datacenter": "other"}, {"Service": {"ID": "a"}},
        {"Service": {"Service": "a", "Address": "0.0.0.0"}}, {"Check": {"CheckID": "c", "ServiceID": "none"}},
        {"Check": {"CheckID": "c", "Node": "other"}}, {"Check": {"CheckID": "nameless", "Status": "passing"}},
        {"Check": {"Name": "no-status"}}, {"Service": {"Service": "Mixed", "Tags": ["Up"]}}]),
    *map(get, ["health/node/x", "catalog/node/X", "catalog/service/mixed?tag=up", "health/service/MIXED"]),
    *(put("catalog/register", {"Node": "y", "Address": "10.0.0.1",
                              "Service": {"Service": "tagged", "Tags": [tag]}} | more)
      for tag, more in [("old", {"Check": {"Name": "c", "ServiceID": "tagged"}}), ("new", {})]),
    get("health/checks/tagged"),
    *(put("txn", [{"Node": {"Verb": verb, "Node": {"Node": "x", "Address": "10.0.0.2", "ModifyIndex": index}}}])
      for verb in ("cas", "delete-cas") for index in (1, "@(catalog/node/x)")),
    *(put("agent/service/register", {"Name": "s"} | fields) for fields in [
        {"Name": ""}, {"Address": "0.0.0.0"}, {"Port": "80"}, {"Weights": {"Passing": 0}}, {"Meta": {"a b": "c"}},
        {"Meta": {"consul-a": "c"}}, {"Check": {"TTL": "x"}}, {"Check": {"TTL": "1h", "Status": "odd"}},
        {"Check": {"TCP": "127.0.0.1:0"}}, {"Check": {"DeregisterCriticalServiceAfter": "1m"}},
        {"Check": {"Args": ["true"], "Interval": "1h"}}, {"Check": {}}, {"ID": "tcp://shop"},
        {"Checks": [{"TTL": "1h"}, {"TTL": "1h", "Name": "second"}], "enable_tag_override": True}]),
    # Patroni changes the tags of such a service at a failover.
    *(request for tag in ("replica", "primary") for request in [
        put("agent/service/register", {"Name": "pg", "Tags": [tag], "EnableTagOverride": True}),
        get("catalog/service/pg")]),
    put("agent/service/deregister/tcp%3A%2F%2Fshop"), get("agent/checks"), get("agent/service/s"),
    *(put("agent/check/register", body) for body in [
        {"TTL": "1h"}, {"Name": "c"}, {"Name": "c", "TTL": "1h", "ServiceID": "none"}]),
    *map(put, ["agent/maintenance", "agent/maintenance?enable=x", "agent/service/maintenance/?enable=true",
               "agent/check/pass/service:s:1?note=first", "agent/check/pass/service:s:1?note=second"]),
    put("agent/check/update/service:s:1", {"Status": "odd"}), get("agent/checks"),
    put("agent/check/fail/service:s:2?note=disk+97%"),
    *(Request(f"DNS {question}") for question in [
        "consul.service.consul A", "s1.node.consul A", "none.service.consul A", "none.node.consul A", "odd.consul A",
        "none.node.consul SRV", "consul.service.consul TXT",
        "s.service.other.consul A", "0a000001.addr.dc1.consul A", "example.test A"]),
]


def unexplained(directory, role, seed, used):
    """Runs the requests of a seed on new processes; the seed None runs SCRIPT."""
    shutil.rmtree(directory, ignore_errors=True)
    with contextlib.ExitStack() as stack:
        agents = []
        # Without the setting, Consul stores the first output of a check after minutes.
        for name, program, settings in (("consul", real_consul.program(), {"check_update_interval": "0s"}),
                                        ("witan", consul_agents.witan_as_consul(), {})):
            datacenter = stack.enter_context(consul_agents.Datacenter(program, directory / name, **settings))
            agents.append(datacenter.client("c1") if role == "client" else datacenter.servers[0])
            if name == "consul":
                # Each process of Consul completes its node a moment after the registration.
                eventually(lambda: all(node["Meta"] for node in agents[0].get("/v1/catalog/nodes").json), 60)
        requests = SCRIPT if seed is None else Generator(seed, agents[0].name).requests(500)
        return list(compare(*agents, requests, KNOWN, used))


MANY = [pytest.param(range(first, first + 10), id=f"from{first}", marks=[pytest.mark.accept, pytest.mark.agent])
        for first in (2, 12, 22, 32)]  # in parts, because one test may take 30 minutes


@pytest.mark.long
@pytest.mark.parametrize("seeds", [pytest.param(range(2), id="few"), *MANY])
def test_answers_differ_from_consul_in_exactly_the_known_ways(real_consul_program, tmp_path, seeds):
    used = set()
    for role in ("server", "client"):
        for seed in (None, *seeds):
            found = unexplained(tmp_path / "run", role, seed, used)
            assert not found, f"{role}, seed {seed}: {len(found)} differences\n" + "\n".join(found[:10])
    assert [entry for entry in KNOWN if entry not in used] == [], "these differences no longer occur"


def test_known_differences_are_documented():
    page = (harness.REPOSITORY / "docs/move/consul-differences.md").read_text()
    assert [entry.reason for entry in KNOWN if entry.reason != NEWER and entry.reason not in page] == []


@pytest.mark.parametrize("ours, path", [
    ({"status": 404, "body": "other"}, ".status"),
    ({"status": 200, "body": [{"Flags": 1, "ModifyIndex": "write 2"}]}, ".body.ModifyIndex"),
    ({"status": 200, "body": [{"Flags": True, "ModifyIndex": "write 1"}]}, ".body.Flags"),
    ({"status": 200, "body": [{"ModifyIndex": "write 1"}]}, ".body.Flags"),
    ({"status": 200, "body": []}, ".body"),
])
def test_comparison_rejects_wrong_answers(ours, path):
    (found,) = differences({"status": 200, "body": [{"Flags": 1, "ModifyIndex": "write 1"}]}, ours)
    assert found[0] == path
    assert not any(entry.explains(get("kv/a"), *found) for entry in KNOWN)


def test_real_consul_without_micromamba_names_both_remedies(tmp_path, monkeypatch):
    monkeypatch.delenv("WITAN_REAL_CONSUL", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(real_consul.Missing, match="install micromamba, or set WITAN_REAL_CONSUL"):
        real_consul.program(tmp_path)
    monkeypatch.setenv("WITAN_REAL_CONSUL", str(tmp_path))
    with pytest.raises(RuntimeError, match="which is no program"):
        real_consul.program(tmp_path)
    monkeypatch.setenv("WITAN_REAL_CONSUL", "/bin/sh")
    assert str(real_consul.program(tmp_path)) == "/bin/sh"
