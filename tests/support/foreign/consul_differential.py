"""Implementation of test_consul_differential.py: sends requests to the real Consul and to Witan, and compares answers.

Session ids and indexes differ between the two. An id is replaced by its number in the order of creation. An index is
replaced by the number of the write that has produced the index: after each write, a marker key shows the current index.
So equal answers have their indexes in the same order, and a write that changes nothing must leave each index as it is.
"""

import base64
import bisect
import dataclasses
import json
import random
import re
import urllib.parse

from clients.consul_agents import dig

MARKER = "~marker"
NO_SESSION = "00000000-0000-4000-8000-000000000000"
ABSENT = "<absent>"
HEADERS = ("Content-Type", "Location", "Allow", "X-Consul-Knownleader", "X-Consul-Reason")


@dataclasses.dataclass
class Request:
    """In `line` and `body`, "$s2" is the id of the third session, and "@(kv/a)" the ModifyIndex that a read shows."""

    line: str  # the method and the target after /v1/; or "DNS", a name and a type
    body: object = None  # a text is sent as it is

    def __str__(self):
        return self.line if self.body is None else f"{self.line} {self.text()}"

    def text(self):
        return self.body if self.body is None or isinstance(self.body, str) else json.dumps(self.body)


def ordered(target, body):
    """Sorts the lists whose order is random in Consul, and the checks of a service, which Witan groups by instance."""
    if target.startswith("catalog/services"):
        return {name: sorted(tags) for name, tags in body.items()}
    if target.startswith("session/") and isinstance(body, list):
        return sorted(body, key=lambda session: session["ID"])
    if target.startswith("health/checks/") and isinstance(body, list):
        return sorted(body, key=lambda check: (check["Node"], check["CheckID"]))
    if target.endswith("?passing"):
        return sorted(body, key=lambda one: (one["Node"]["Node"], one["Service"]["ID"]))
    if target.startswith("agent/health/") and isinstance(body, list):
        return sorted((ordered(target, one) for one in body), key=lambda one: one["Service"]["ID"])
    if target.startswith("agent/health/") and isinstance(body, dict):
        return body | {"Checks": sorted(body["Checks"] or [], key=lambda check: check["CheckID"])}
    return body


class Side:
    """One agent, with the ids and indexes that it has given out."""

    def __init__(self, agent):
        self.agent = agent
        self.sessions = []
        self.marks = []  # the index after each write
        self.mark()

    def mark(self):
        value = base64.b64encode(str(len(self.marks)).encode()).decode()
        answer = self.agent.put("/v1/txn", [{"KV": {"Verb": "set", "Key": MARKER, "Value": value}}]).json
        self.marks.append(answer["Results"][0]["KV"]["ModifyIndex"])

    def index_at(self, path):
        found = self.agent.get(f"/v1/{path}")
        first = found.json if found.status == 200 else None
        first = first[0] if first and isinstance(first, list) else first and first["Node"]
        return str(first["ModifyIndex"] if first else 0)

    def expand(self, text):
        text = re.sub(r"\$s(\d+)", lambda found: (self.sessions[int(found[1]):] or [NO_SESSION])[0], text)
        return re.sub(r'"?@\((.*?)\)"?', lambda found: self.index_at(found[1]), text)

    def ask(self, request):
        method, *target = self.expand(request.line).split(" ")
        if method == "DNS":
            return self.normal(dig(self.agent, *target))
        text = request.text()
        response = self.agent.call(method, f"/v1/{target[0]}", text and self.expand(text).encode())
        is_json = response.headers["Content-Type"] == "application/json" and response.body
        body = json.loads(response.body) if is_json else response.body.decode(errors="replace")
        if request.line == "PUT session/create" and response.status == 200:
            self.sessions.append(body["ID"])
        if method != "GET":
            self.mark()
        headers = {name: response.headers[name] for name in HEADERS if name in response.headers}
        headers["X-Consul-Index"] = "X-Consul-Index" in response.headers
        body = self.normal(body)
        return {"status": response.status, "headers": headers, "body": ordered(target[0], body) if is_json else body}

    def normal(self, value, name=""):
        if isinstance(value, dict):
            return {key: self.normal(inner, key) for key, inner in value.items()}
        if isinstance(value, list):
            return [self.normal(inner) for inner in value]
        if name in ("CreateIndex", "ModifyIndex"):
            return self.write_of(value)
        if name in ("Port", "ServicePort") and value > 1023:  # requests have lower ports
            return "<port of the server>"
        if isinstance(value, str):
            value = value.removeprefix("rpc error making call: ")  # added by a client agent of Consul
            for number, session in enumerate(self.sessions):
                value = value.replace(session, f"$s{number}")
            value = re.sub(r"(?<=current modify index )\d+", "<index>", value)  # may be of a write that was undone
            value = re.sub(r"(?!0{8})[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uuid>", value)
        return value

    def write_of(self, index):
        return f"write {bisect.bisect_left(self.marks, index)}"


def differences(theirs, ours, path=""):
    """Yields (path, Consul's value, Witan's value). A path leaves out positions in lists: ".body.Checks.Name"."""
    if isinstance(theirs, dict) and isinstance(ours, dict):
        names = sorted(theirs.keys() | ours.keys())
        if not path and theirs["status"] != ours["status"]:
            names = ["status"]
        for name in names:
            yield from differences(theirs.get(name, ABSENT), ours.get(name, ABSENT), f"{path}.{name}")
    elif isinstance(theirs, list) and isinstance(ours, list) and len(theirs) == len(ours):
        for pair in zip(theirs, ours, strict=True):
            yield from differences(*pair, path)
    elif type(theirs) is not type(ours) or theirs != ours:
        yield path, theirs, ours


@dataclasses.dataclass(frozen=True)
class Known:
    """A known difference. Each field but the reason is a regular expression. `request` matches the start of the
    request, `path` the end of the path, and the other two the whole values as JSON."""

    reason: str
    request: str
    path: str
    theirs: str = ".*"
    ours: str = ".*"

    def explains(self, request, path, theirs, ours):
        return (re.match(self.request, str(request), re.S) and re.search(rf"\.({self.path})$", path)
                and re.fullmatch(self.theirs, json.dumps(theirs)) and re.fullmatch(self.ours, json.dumps(ours)))


def compare(consul, witan, requests, known, used):
    """Yields a description of each difference that `known` does not explain. Adds the others' entries to `used`."""
    sides = Side(consul), Side(witan)
    for number, request in enumerate(requests):
        for found in differences(*(side.ask(request) for side in sides)):
            if entry := next((entry for entry in known if entry.explains(request, *found)), None):
                used.add(entry)
            else:
                path, theirs, ours = found
                yield (f"request {number}: {request!s:.300}\n  {path}\n  Consul: {json.dumps(theirs):.600}\n"
                       f"  Witan:  {json.dumps(ours):.600}")


# ------------------------------------------------------------------ random requests

KEYS = ["k/a", "k/a/1", "k/a/2/x", "k/ab", "k/b/", "k/B", "k/%C3%A4%20x"]
LOCKED_KEYS = KEYS[:4]  # each write has a new value, because Consul resets the LockIndex at a plain write
PREFIXES = ["k", "k/", "k/a", "k/a/", "k/none"]
VALUES = ["", "1", "22", "<ä>"]
NODES = ["ext1", "ext2", "ext3"]
SERVICES = ["web", "db", "cache"]
IDS = ["i1", "i2", "i3", "i4"]
TAGS = ["v1", "v2", "main"]
STATES = ["passing", "passing", "warning", "critical"]
FILTERS = {
    "catalog/nodes": ['Meta.rack == "r1"', "Node != ext1", 'Address matches "^10.*[12]$"', "rack in Meta"],
    "catalog/service": ["v1 in ServiceTags", "ServiceMeta.tier != gold", "ServicePort == 81 or Node == ext2",
                        "ServiceTags is empty", "ServiceConnect.Native == false", "ServiceWeights.Passing == 3"],
    "health/service": ["Checks.Status == passing", "not (v2 in Service.Tags)", 'Node.Meta["rack"] == r2',
                       "Service.Meta is not empty and Service.Port != 80", "Service.Connect.Native != false"],
    "health/state": ["ServiceName == web", 'ServiceID == ""', "ServiceTags contains main", "CheckID not matches `1$`"],
    "agent/services": ["Service == web", "main not in Tags", "Meta.tier == gold"],
    "agent/checks": ["Status != passing", "ServiceName == db"],
}


class Generator:
    """Makes the requests of one seed. `node` is the name of the agent that gets them."""

    def __init__(self, seed, node):
        self.rng = random.Random(seed)
        self.pick = self.rng.choice
        self.node = node
        self.values = 0
        self.sessions = 0  # about as many as were created

    def requests(self, count):
        weights = {self.kv_write: 5, self.kv_read: 5, self.session: 4, self.txn: 3, self.catalog_write: 4,
                   self.catalog_read: 4, self.health_read: 5, self.agent_write: 4, self.report: 2, self.agent_read: 3,
                   self.dns: 2}
        for make in self.rng.choices(list(weights), list(weights.values()), k=count):
            request = make()
            # Consul shows the initial status of a check for a moment if the check is registered again.
            if request.line == "PUT agent/check/register":
                yield Request(f"PUT agent/check/deregister/{request.body['ID']}")
            yield request

    def some(self, share=0.5, **fields):
        return {name: value for name, value in fields.items() if self.rng.random() < share}

    def query(self, share=0.25, **parameters):
        return "?" + urllib.parse.urlencode(self.some(share, **parameters))

    def any_session(self):
        return f"$s{max(0, self.sessions - self.rng.randint(1, 4))}"

    def any_index(self, path):
        return self.pick([0, 1, f"@({path})", f"@({path})"])

    def new_value(self):
        self.values += 1
        return str(100 + self.values)

    def kv_write(self):
        key = self.pick(KEYS)
        cas, session = self.any_index(f"kv/{key}"), self.any_session()
        if self.rng.random() < 0.2:
            return Request("DELETE kv/" + self.pick([key, f"{key}?cas={cas}", f"{self.pick(PREFIXES)}?recurse"]))
        locking = [f"acquire={session}", f"acquire={session}", f"release={session}"] if key in LOCKED_KEYS else []
        condition = self.pick(["", f"cas={cas}", *locking])
        return Request(f"PUT kv/{key}?{condition}{self.pick(['', '', '&flags=7', f'&flags={2**64 - 1}'])}",
                       self.new_value() if key in LOCKED_KEYS else self.pick(VALUES))

    def kv_read(self):
        key, prefix = self.pick(KEYS), self.pick(PREFIXES)
        return Request("GET kv/" + self.pick([key, f"{key}?raw", f"{key}?consistent", f"{prefix}?recurse", "k?recurse",
                                              f"{prefix}?keys", f"{prefix}?keys&separator={self.pick('/a')}"]))

    def session(self):
        if self.rng.random() < 0.7:
            session = self.any_session()
            return Request(self.pick([f"PUT session/destroy/{session}", f"PUT session/renew/{session}",
                                      f"GET session/info/{session}", "GET session/list",
                                      f"GET session/node/{self.pick([self.node, *NODES])}"]))
        bound = self.pick([{}, {}, {}, {"Node": self.pick(NODES), "NodeChecks": self.pick([[], ["disk"]])},
                           {"NodeChecks": ["serfHealth", "own1"]}])
        self.sessions += not bound
        fields = self.some(Name="n", TTL="1h", Behavior=self.pick(["release", "delete"]))
        return Request("PUT session/create", {"LockDelay": "0s"} | fields | bound)

    def kv_operation(self):
        verb = self.pick(["set", "set", "set", "cas", "get", "get-tree", "delete", "delete-tree", "delete-cas", "lock",
                          "unlock", "check-index", "check-session", "check-not-exists"])
        key = self.pick(PREFIXES if verb.endswith("tree") else LOCKED_KEYS if verb.endswith("lock") else KEYS)
        operation = {"Verb": verb, "Key": urllib.parse.unquote(key), "Session": self.any_session(),
                     "Index": self.any_index(f"kv/{key}") if verb.endswith("cas") else 1}
        # The value is new, because Consul 1.7.3 reports a new index for a write that it has skipped.
        return {"KV": operation | self.some(Flags=7) | {"Value": base64.b64encode(self.new_value().encode()).decode()}}

    def catalog_operations(self):
        node, verb = self.pick(NODES), self.pick(["set", "set", "get", "delete"])
        of_node = [{"Node": {"Verb": verb, "Node": {"Node": node, "Address": self.address()}}}]
        of_service = [{"Service": {"Verb": verb, "Node": node, "Service": self.service("Service")}}]
        # Consul 1.7.3 reports success for a service on a missing node, so the node comes first.
        return self.pick([of_node, of_node + of_service if verb == "set" else of_service,
                          [{"Check": {"Verb": verb, "Check": self.catalog_check(node, None)}}]])

    def txn(self):
        make = self.pick([lambda: [self.kv_operation()]] * 2 + [self.catalog_operations])
        return Request("PUT txn", [operation for _ in range(self.rng.randint(1, 3)) for operation in make()])

    def address(self):
        return f"10.0.0.{self.rng.randint(1, 3)}"

    def service(self, name_field):
        number = self.rng.randrange(len(IDS))
        fields = self.some(Address=self.address(), Meta={"tier": self.pick(["gold", "iron"])})
        fields |= {"Weights": {"Passing": 3, "Warning": 3}} if number == 1 else {}
        fields["Tags"] = TAGS[number:number + 2]  # constant, because Consul's checks keep old tags
        return {"ID": IDS[number], name_field: SERVICES[number % len(SERVICES)], "Port": 80 + number} | fields

    def catalog_check(self, node, service):
        check = {"CheckID": f"of-{service}", "ServiceID": service} if service else {"CheckID": "disk"}
        return check | {"Node": node, "Name": "c", "Status": self.pick(STATES)} | self.some(Notes="n", Output="o")

    def catalog_write(self):
        node, service = self.pick(NODES), self.service("Service")
        if self.rng.random() < 0.2:
            part = self.pick([{}, {"ServiceID": service["ID"]}, {"CheckID": "disk"}, {"CheckID": "of-i1"}])
            return Request("PUT catalog/deregister", {"Node": node} | part)
        fields = self.some(0.7, Service=service, NodeMeta={"rack": self.pick(["r1", "r2"])},
                           Check=self.catalog_check(node, self.pick([None, service["ID"]])))
        fields |= self.some(0.2, SkipNodeUpdate=True, TaggedAddresses={"wan": "192.0.2.1"})
        return Request("PUT catalog/register", {"Node": node, "Address": self.address()} | fields)

    def selection(self, family):
        return self.query(filter=self.pick(FILTERS[family]), **{"node-meta": "rack:r1"})

    def catalog_read(self):
        node = self.pick([self.node, *NODES])
        return Request("GET catalog/" + self.pick([
            "nodes" + self.selection("catalog/nodes"), "services" + self.query(**{"node-meta": "rack:r2"}),
            f"service/{self.pick(SERVICES)}{self.selection('catalog/service')}",
            f"service/{self.pick(SERVICES)}?tag={self.pick(TAGS)}", f"node/{node}", f"node-services/{node}"]))

    def health_read(self):
        service = self.pick(SERVICES)
        return Request("GET health/" + self.pick([
            f"service/{service}{self.selection('health/service')}", f"service/{service}?passing",
            f"service/{service}?tag={self.pick(TAGS)}", f"checks/{service}{self.selection('health/state')}",
            f"state/{self.pick(['any', *STATES])}{self.selection('health/state')}",
            f"node/{self.pick([self.node, *NODES])}"]))

    def any_check(self):
        return self.pick(["own1", "own2", *(f"service:{one}" for one in IDS)])

    def agent_write(self):
        service, enable = self.service("Name"), self.pick(["true", "true&reason=why", "false", "false", "false"])
        ttl = {"TTL": "1h"} | self.some(Status=self.pick(STATES), Notes="n")
        registration = Request("PUT agent/service/register" + self.query(**{"replace-existing-checks": "true"}),
                               service | self.some(0.7, Check=ttl))
        check = self.pick([{"ID": "own1"}, {"ID": "own2", "ServiceID": "i1"}]) | {"Name": "own"} | ttl
        return self.pick([registration, registration, registration, Request("PUT agent/check/register", check),
                          Request(f"PUT agent/service/deregister/{service['ID']}"),
                          Request(f"PUT agent/check/deregister/{self.any_check()}"),
                          Request(f"PUT agent/service/maintenance/{service['ID']}?enable={enable}"),
                          Request(f"PUT agent/maintenance?enable={enable}")])

    def report(self):
        verb, status = self.pick([("pass", "passing"), ("warn", "warning"), ("fail", "critical")])
        return self.pick([Request(f"PUT agent/check/{verb}/{self.any_check()}?note={status}"),
                          Request(f"PUT agent/check/update/{self.any_check()}", {"Status": status, "Output": status})])

    def agent_read(self):
        text = self.pick(["", "?format=text"])
        return Request("GET agent/" + self.pick([
            *(kind + self.query(filter=self.pick(FILTERS[f"agent/{kind}"])) for kind in ("services", "checks")),
            f"service/{self.pick(IDS)}", f"health/service/id/{self.pick(IDS)}{text}",
            f"health/service/name/{self.pick(SERVICES[1:])}{text}"]))

    def dns(self):
        service = self.pick(SERVICES)
        name = self.pick([f"{service}.service", f"{service}.service.dc1", f"{self.pick(TAGS)}.{service}.service",
                          f"_{service}._tcp.service", f"{self.pick(NODES)}.node"])
        return Request(f"DNS {name}.consul {self.pick(['A', 'A', 'SRV', 'SRV', 'AAAA', 'TXT'])}")
