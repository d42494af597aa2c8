"""Callers with different tokens share the encoding of a large answer, and each sees only what its rights allow."""

import contextlib
import gzip
import hashlib
import http.client
import json
import os

import pytest

import consul_server
from clients import mesh
from clusters import machines
from clusters.recommended import ETCD_PORT, Recommended
from earlier import releases
from waiting import eventually

INSTANCES = 120
RULES = 'service_prefix "" {{ policy = "read" }}\nnode_prefix "{}" {{ policy = "read" }}'


class Shop:
    """A cluster with the services `web` and `guarded` on many nodes, and two applications that may discover both."""

    def __init__(self, cluster):
        self.cluster = cluster
        rights = ("--discover", "web", "--discover", "guarded")
        self.apps = [cluster.grant(name, *rights, "--register", name) for name in ("cart", "search")]
        self.tokens = [app.field("token") for app in self.apps]
        nodes = [{"Node": f"host{i:03}", "Address": f"10.1.0.{i}"} for i in range(INSTANCES)]
        self.put("/v1/txn", [{"Node": {"Verb": "set", "Node": node}} for node in nodes])
        for service in ("web", "guarded"):
            self.change(service, INSTANCES)

    def put(self, path, body):
        return self.cluster.operator.consul("PUT", path, body).json

    def change(self, service, count=1):
        """Gives instances new tags, which do not compress well. Returns the tag of the first instance."""
        tags = [os.urandom(16).hex() for _ in range(count)]
        records = [{"Verb": "set", "Node": f"host{i:03}", "Service": {"ID": service, "Service": service, "Tags": [tag]}}
                   for i, tag in enumerate(tags)]
        assert not self.put("/v1/txn", [{"Service": record} for record in records])["Errors"]
        return tags[0]

    def token_for_nodes(self, prefix):
        policy = self.put("/v1/acl/policy", {"Name": os.urandom(8).hex(), "Rules": RULES.format(prefix)})
        return self.put("/v1/acl/token", {"Policies": [{"ID": policy["ID"]}]})

    def holds(self, queries):
        eventually(lambda: mesh.metric(self.cluster.operator.metrics().text, "witan_consul_queries") == queries, 60)

    def ask_as_agent(self, node, token, path, **headers):
        """Returns the connection, which has sent the request."""
        app = self.apps[0]
        connection = http.client.HTTPSConnection(self.cluster.seed, ETCD_PORT, timeout=60, context=app.tls())
        with app.inside():
            connection.connect()
        connection.sock.sendall(b"\xffwitan-registry/1\r\n\r\n")
        connection.request("GET", path, headers={"X-Witan-Node": node, "X-Consul-Token": token} | headers)
        return connection


def answer_on(connection):
    with contextlib.closing(connection):
        response = connection.getresponse()
        return consul_server.Response(response.status, response.headers, response.read())


@pytest.fixture(scope="module")
def shop(recommended):
    return Shop(recommended)


@pytest.mark.parametrize("path", ["health/service/web", "catalog/service/web", "catalog/nodes"])
def test_granted_identities_share_one_encoding(shop, path):
    first, second = (app.consul("GET", f"/v1/{path}?cached") for app in shop.apps)
    assert len(first.json) >= INSTANCES
    assert (second.headers["X-Cache"], second.body) == ("HIT", first.body)


def test_each_agent_gets_a_large_body_once(shop):
    path = "/v1/health/service/web?witan-guard=header"
    path += f"&index={shop.apps[0].consul('GET', path).index}"
    accepts = {"Accept-Encoding": "gzip", "X-Witan-Accept-Reference": "true"}
    waiting = [shop.ask_as_agent(node, token, path, **accepts) for token in shop.tokens for node in ("a", "b")]
    narrow = shop.ask_as_agent("a", shop.token_for_nodes("host0")["SecretID"], path, **accepts)
    shop.holds(5)
    tag = shop.change("web")
    answers = [answer_on(connection) for connection in waiting]
    for of_agent in (answers[::2], answers[1::2]):
        reference, whole = sorted(of_agent, key=lambda answer: len(answer.body))
        assert (reference.body, reference.headers["X-Witan-Reference"]) == (b"", hashlib.sha256(whole.body).hexdigest())
        assert tag.encode() in gzip.decompress(whole.body)
    assert len(json.loads(gzip.decompress(answer_on(narrow).body))[:-1]) == 100
    rights = [answer.headers["X-Witan-Rights"] for answer in answers]
    assert rights[0] == rights[1] != rights[2] == rights[3]


def test_agents_share_the_records_for_dns(shop):
    def fetch(token, since=""):
        shop.put("/v1/kv/other", os.urandom(8).hex())  # a new encoding would have a new version
        return answer_on(shop.ask_as_agent("a", token, f"/v1/internal/agent/extract?service=web&since={since}"))

    part = fetch(shop.tokens[0]).json
    assert fetch(shop.tokens[1]).json == part
    assert fetch(shop.tokens[1], part["version"]).status == 204
    assert len(fetch(shop.token_for_nodes("host00")["SecretID"], part["version"]).json["records"]) == 10
    assert shop.change("web") in fetch(shop.tokens[0], part["version"]).text


def check_callers_of_one_agent(shop, program="witan"):
    agent = shop.cluster.grant("a1", "--agent")
    agent.start(f"{program} agent --guard-services guarded")
    eventually(lambda: shop.cluster.operator.consul("GET", "/v1/catalog/node/a1").json, 60)

    def ask(path, token):
        connection = http.client.HTTPConnection("127.0.0.1:8500", timeout=60)
        with agent.inside():
            connection.request("GET", path, headers={"X-Consul-Token": token})
        return connection

    for service in ("web", "guarded"):
        path = f"/v1/health/service/{service}"
        revoked, narrowed, narrow = (shop.token_for_nodes(prefix) for prefix in ("", "", "host0"))
        tokens = [one["SecretID"] for one in (revoked, narrowed, narrow, narrow)] + shop.tokens * 2
        waiting = [ask(f"{path}?index={answer_on(ask(path, token)).index}", token) for token in tokens]
        shop.holds(len(tokens))
        assert shop.cluster.operator.consul("DELETE", f"/v1/acl/token/{revoked['AccessorID']}").json
        assert answer_on(waiting.pop(0)).status == 403
        (policy,) = narrowed["Policies"]
        shop.put(f"/v1/acl/policy/{policy['ID']}", policy | {"Rules": RULES.format("host00")})
        assert len(answer_on(waiting.pop(0)).json) == 10
        tag = shop.change(service)
        answers = [answer_on(connection) for connection in waiting]
        assert [len(answer.json) for answer in answers] == [100] * 2 + [INSTANCES] * 4
        assert all(tag in answer.text and "X-Witan" not in str(answer.headers) for answer in answers)
        assert agent.run(f"dig -r +short @127.0.0.1 -p 8600 {tag}.{service}.service.consul") == "10.1.0.0\n"
    agent.stop()


def test_callers_of_one_agent_see_only_what_their_tokens_allow(shop):
    check_callers_of_one_agent(shop)


@pytest.mark.parametrize("release", releases.in_upgrade_run(releases.PREVIOUS))
@pytest.mark.parametrize("released", ["agent", "member"])
def test_large_answers_pass_between_releases(tmp_path, release, released):
    with machines.network_in(tmp_path) as network:
        cluster = Recommended(network, start=False)
        if released == "member":
            cluster.use_release(releases.program(release))
        cluster.start()
        check_callers_of_one_agent(Shop(cluster), releases.program(release) if released == "agent" else "witan")
