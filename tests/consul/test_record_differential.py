"""Compares the records of ACLs, prepared queries, the mesh and events with Consul's: null, empty and absent differ."""

import json
import re

import pytest

import harness
from foreign.consul_differential import Known, Request, differences
from scenes.secured_consul import start_server

NEWER = "Consul 1.21 answers as Witan does"
NONE = '"<absent>"'
# A reason is NEWER, or a quotation from docs/move/consul-differences.md.
KNOWN = [
    Known(NEWER, "", "LastErrorMessage|PeerName|Proxy.Mode", NONE),
    Known(NEWER, "GET acl/tokens", "SecretID", NONE),
    Known(NEWER, "GET acl/token/self", "Description", '"Master Token"'),
    Known(NEWER, "GET connect/intentions", "DefaultAddr|DefaultPort|Description", '""|0', NONE),
    Known("are null or empty", "GET query/q/execute", "Meta|Tags", "null", r"\{\}|\[\]"),
    Known("are null or empty", "GET acl/policies", "Datacenters", r"\[\]", "null"),
    Known("null for no checks or intentions", "GET (query/q/execute|connect/intentions/match)", "Checks|web", "null",
          r"\[\]"),
    Known("The roots of the mesh", "GET connect/ca/roots", "Name"),
]
# The values of these fields differ between any two clusters, so only their types are compared.
OWN_VALUES = re.compile("Hash|.*(Index|Time|At|PEM)|Valid.*|Not.*|SerialNumber|.*(Key|Root)ID|RootCert|Port")
UUID = re.compile(r"(?!0{8})[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def life_of(method, path, lists, *bodies):
    """Creates, reads, lists and deletes a record for each body. `$id` is the id of the last created record."""
    return [request for body in bodies for request in (
        Request(f"{method} {path}", body), Request(f"GET {path}/$id"), *(Request(f"GET {one}") for one in lists),
        Request(f"DELETE {path}/$id"), Request(f"GET {lists[0]}"))]


LINKS = {"Policies": [{"Name": "global-management"}], "Description": "d",
         "ServiceIdentities": [{"ServiceName": "a"}, {"ServiceName": "b", "Datacenters": ["dc1"]}]}
NO_LINKS = {"Policies": [], "ServiceIdentities": []}
INTENTION = {"SourceName": "a", "DestinationName": "web", "Action": "allow", "SourceType": "consul"}
SCRIPT = [
    Request("PUT catalog/register", {"Node": "n", "Address": "192.0.2.1", "Service": {"Service": "web"}}),
    *(Request(f"GET {path}") for path in (
        "acl/token/self", "acl/auth-methods", "acl/binding-rules", "acl/replication", "config/service-defaults",
        "event/list", "connect/ca/roots", "agent/connect/ca/leaf/web", "operator/raft/configuration",
        "connect/intentions/odd", "connect/intentions/match?by=destination&name=web", "coordinate/node/n")),
    *life_of("PUT", "acl/policy", ["acl/policies"], {"Name": "p"}, {"Name": "p", "Datacenters": []},
             {"Name": "p", "Description": "d", "Rules": 'operator = "read"', "Datacenters": ["dc1"]}),
    *life_of("PUT", "acl/role", ["acl/roles"], {"Name": "r"}, {"Name": "r"} | NO_LINKS, {"Name": "r"} | LINKS),
    *life_of("PUT", "acl/token", ["acl/tokens"], {}, NO_LINKS, LINKS | {"ExpirationTTL": "1h"}),
    *life_of("POST", "query", ["query", "query/q/explain", "query/q/execute"],
             {"Name": "q", "Service": {"Service": "none"}},
             {"Name": "q", "Service": {"Service": "web", "Tags": [], "NodeMeta": {}}, "DNS": {"TTL": "5s"}},
             {"Name": "q", "Template": {"Type": "name_prefix_match"}, "Service": {"Service": "${name.full}"}}),
    *life_of("POST", "connect/intentions",
             ["connect/intentions", "connect/intentions/match?by=destination&name=web",
              "connect/intentions/check?source=a&destination=web"],
             INTENTION, INTENTION | {"Meta": {"k": "v"}, "Description": "d"}),
    *(request for entry in ({"Kind": "service-defaults", "Name": "web", "Protocol": "tcp"},
                            {"Kind": "proxy-defaults", "Name": "global", "Config": {"number": 1.5, "Whole": 2}})
      for request in (Request("PUT config", entry), Request("GET config/{Kind}/{Name}".format(**entry)),
                      Request("DELETE config/{Kind}/{Name}".format(**entry)))),
    Request("PUT event/fire/empty"), Request("PUT event/fire/full?node=none", "payload"),
]


def normal(value, name=""):
    if isinstance(value, dict):
        return {key: normal(inner, key) for key, inner in value.items()}
    if isinstance(value, list):
        return [normal(inner) for inner in value]
    if OWN_VALUES.fullmatch(name):
        return f"<{type(value).__name__}>"
    if isinstance(value, str):
        return re.sub(r"127\.0\.0\.1:\d+|([0-9a-f]{2}:){19}[0-9a-f]{2}", "<own>", UUID.sub("<uuid>", value))
    return value


def answers(server):
    last = ""
    for request in SCRIPT:
        method, path = request.line.replace("$id", last).split()
        response = server.send(method, path, request.body)
        is_json = response.headers["Content-Type"] == "application/json" and response.body
        body = json.loads(response.body) if is_json else bool(response.body)
        if method in ("PUT", "POST") and isinstance(body, dict):
            last = body.get("AccessorID") or body["ID"]
        if path in ("acl/policies", "acl/tokens"):  # the built-in records depend on the version
            body = [one for one in body if last in (one.get("ID"), one.get("AccessorID"))]
        yield {"status": response.status, "body": normal(body)}


@pytest.mark.long
def test_records_differ_from_consuls_in_exactly_the_known_ways(real_consul_program, stack, tmp_path):
    servers = [start_server(stack, tmp_path / name, program=program, connect={"enabled": True})
               for name, program in (("consul", real_consul_program), ("witan", None))]
    used, unexplained = set(), []
    for request, theirs, ours in zip(SCRIPT, *map(answers, servers), strict=True):
        for found in differences(theirs, ours):
            reasons = {entry for entry in KNOWN if entry.explains(request, *found)}
            used |= reasons
            if not reasons:
                unexplained.append(f"{request.line}: {json.dumps(found)}")
    assert not unexplained, "\n".join(dict.fromkeys(unexplained))
    assert used == set(KNOWN)


def test_known_differences_of_records_are_documented():
    page = (harness.REPOSITORY / "docs/move/consul-differences.md").read_text()
    assert [entry.reason for entry in KNOWN if entry.reason != NEWER and entry.reason not in page] == []
