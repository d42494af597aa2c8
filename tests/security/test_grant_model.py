"""Random grants on the recommended cluster, compared with a model of their flags on all three APIs.

The model is the table of docs/operate/contexts.md. After each command, the test tries every right with each context
that the grant has ever had. So it finds a missing right, a further right, and a credential that outlives its end.
"""

import copy
import json
import random

import grpc
import pytest

import zk_client as zk
from clusters.recommended import ETCD_PORT

# Each name is the beginning of another one.
PATHS = ("/cart", "/cart/", "/cart*", "/cart/item", "/consul/shop", "/consul/shop/", "/consul/shopping/")
KEYS = ("/cart", "/cart/item", "/cart/items", "/cartel/plan", "/consul/shop", "/consul/shop/a", "/consul/shopping/a",
        "/cart.adds/a", "/cart.~v1/a")
RECIPES = {"--counter": ("/cart", "/cart.adds/a"), "--group": ("/cart/item", "/cart/items", "/cart.~v1/a")}
SERVICES = ("db", "db2")
FLAGS = [*((flag, path) for flag in ("--read", "--write") for path in PATHS), *((flag, "/cart") for flag in RECIPES),
         *((flag, service) for flag in ("--register", "--discover") for service in SERVICES), *[("--sessions",)] * 3]
FOREIGN = {"role": "witan auth role grant {} readwrite /cartel/ --prefix",
           "policy": """witan consul acl policy create -name {} -rules 'key_prefix "" {{ policy = "write" }}'"""}
CHANGES = ("add", "--renew", "--renew --keep-old", "--revoke-old", "passwd", "--revoke")


def covers(path, key):
    if path.endswith("*"):
        return key.startswith(path[:-1])
    return key == path.rstrip("/") or key.startswith(path.rstrip("/") + "/")


def rights_of(flags):
    """The model."""
    rights = set()
    for flag, *values in flags:
        for key in (key for key in KEYS if flag in ("--read", "--write") and covers(values[0], key)):
            apis = ("etcd", "zookeeper", "consul") if key.startswith("/consul/") else ("etcd", "zookeeper")
            rights |= {(api, verb, key) for api in apis for verb in ("read", flag[2:])}
        rights |= {(api, verb, key) for key in RECIPES.get(flag, ()) for api in ("etcd", "zookeeper")
                   for verb in ("read", "write")}
        if flag == "--register":
            rights |= {(api, "register", *values) for api in ("etcd", "consul")}
        if flag == "--discover":
            rights |= {(api, "discover", *values) for api in ("etcd", "consul")} | {("consul", "output", *values)}
        if flag == "--sessions":
            rights.add(("consul", "session", "own"))
    # In Consul's API, `service:write` includes `service:read`, and any --discover gives the nodes.
    if any(flag == "--discover" for flag, *_ in flags):
        rights |= {("consul", verb, *values) for flag, *values in flags if flag == "--register"
                   for verb in ("discover", "output")}
    return rights


def attempt(call, *arguments):
    """Returns the response of etcd's API, or None after a denial."""
    try:
        return call(*arguments)
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.PERMISSION_DENIED
        return None


def outputs_in(text):
    return [service for service in SERVICES if f"output of {service}." in text]


def rights_in_etcd(app):
    login = {"name": app.field("user"), "password": app.field("password")}
    if app.https(ETCD_PORT, "POST", "/v3/auth/authenticate", login).status != 200:
        return set()
    tried = {}
    with app.etcd() as etcd:
        for key in KEYS:
            tried["read", key] = attempt(etcd.get, key.encode())
            tried["write", key] = attempt(etcd.put, key.encode())
        for service in SERVICES:
            instances = f"/witan/services/{service}/"
            tried["discover", service] = attempt(etcd.prefix, instances.encode())
            tried["register", service] = attempt(etcd.delete, f"{instances}{service}@host/a".encode())
            tried["output", service] = outputs_in(str(attempt(etcd.get, f"/witan/checks/shared/{service}".encode())))
    return {("etcd", *right) for right, is_allowed in tried.items() if is_allowed}


def rights_in_zookeeper(app):
    """The login of a deleted user succeeds, because any name is an identity for ACLs."""
    requests = {("read", key): zk.get_data(key) for key in KEYS} | {("write", key): zk.set_data(key) for key in KEYS}
    requests |= {("output", service): zk.get_data(f"/witan/checks/shared/{service}") for service in SERVICES}
    try:
        link = app.zookeeper()
    except AssertionError as error:
        assert f"error {zk.AUTH_FAILED}" in str(error)
        return set()
    with link:
        return {("zookeeper", *right) for right, request in requests.items() if link.error(request) == zk.OK}


def rights_in_consul(app, sessions):
    """`sessions` has the id of a session for "own" and for "foreign", or None."""
    tried = {}
    for key in (key for key in KEYS if key.startswith("/consul/")):
        tried["read", key] = app.consul("GET", key.replace("/consul/", "/v1/kv/")).status == 200
        tried["write", key] = app.consul("PUT", key.replace("/consul/", "/v1/kv/"), "").status == 200
    for service in SERVICES:
        tried["register", service] = app.consul("PUT", "/v1/agent/service/register", {"Name": service}).status == 200
        tried["discover", service] = '"shared"' in app.consul("GET", f"/v1/health/service/{service}").text
        tried["output", service] = service in outputs_in(app.consul("GET", "/v1/health/state/any").text)
    # The first session stays, so that later credentials of the grant must be able to renew it.
    created = app.consul("PUT", "/v1/session/create", {"TTL": "1h"})
    sessions["own"] = sessions["own"] or (created.status == 200 and json.loads(created.text)["ID"])
    for kind, session in sessions.items():
        tried["session", kind] = session and app.consul("PUT", f"/v1/session/renew/{session}").status == 200
    return {("consul", *right) for right, is_allowed in tried.items() if is_allowed}


@pytest.fixture(scope="module")
def foreign_session(recommended):
    """Also stores the keys and the services that the test tries."""
    operator, root = recommended.operator, recommended.operator.etcd()
    for key in KEYS:
        root.put(key.encode())
    for service in SERVICES:
        check = {"CheckID": service, "ServiceID": service, "Status": "passing", "Output": f"output of {service}."}
        body = {"Node": "shared", "Address": "10.0.0.7", "Service": {"Service": service}, "Check": check}
        assert operator.consul("PUT", "/v1/catalog/register", body).json
    neighbour = recommended.grant("neighbour", "--sessions")
    return neighbour.consul("PUT", "/v1/session/create", {"TTL": "24h"}).json["ID"]


@pytest.mark.parametrize("seed", [*range(2), *(pytest.param(seed, marks=pytest.mark.accept) for seed in range(2, 40))])
def test_grant_gives_exactly_the_rights_of_its_flags(recommended, foreign_session, seed):
    operator, rng, name = recommended.operator, random.Random(seed), f"app{seed}"
    contexts, valid, flags, sessions, history = [], [], [], {"own": None, "foreign": foreign_session}, []
    for change in ["new", *rng.sample(CHANGES, len(CHANGES))]:
        is_missing = change != "--revoke" and not flags
        added = rng.sample(FLAGS, 4) if is_missing else rng.sample(FLAGS, 2 * (change == "add"))
        change = "" if is_missing or change == "add" else change
        line = f"witan grant {name} {change} " + " ".join(f"'{word}'" for flag in added for word in flag)
        history.append(f"echo another | witan auth user passwd {name}" if change == "passwd" else line)
        operator.run(history[-1])

        flags = [] if change == "--revoke" else flags + added
        sessions["own"] = sessions["own"] if flags else None
        valid = {"--renew": [], "passwd": [], "--revoke": [], "--revoke-old": valid[-1:]}.get(change, valid)
        if is_missing or change.startswith("--renew"):
            contexts.append(copy.copy(operator))
            file = operator.folder / f"{name}.context"
            contexts[-1].context = file.rename(file.with_suffix(f".{len(contexts)}"))
            valid = [*valid, contexts[-1]]
        for app in contexts:
            found = rights_in_etcd(app) | rights_in_zookeeper(app) | rights_in_consul(app, sessions)
            assert found == (rights_of(flags) if app in valid else set()), f"{app.context.name} after {history}"


@pytest.mark.parametrize("record", FOREIGN)
def test_grant_adopts_no_record_of_its_name(recommended, record):
    operator, name = recommended.operator, f"has-{record}"
    operator.run(FOREIGN[record].format(name))
    assert f"the {record} {name} exists already" in operator.run(f"witan grant {name} --read /cart", 1)
    assert name not in operator.witan("auth", "user", "list")
