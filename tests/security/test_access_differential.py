"""Sends the same random requests of several users to Witan, and to Debian's etcd or the real Consul."""

import base64
import contextlib
import json
import random

import pytest
from google.protobuf import json_format

import harness
from clients import consul_agents
from foreign import access_consul
from scenes import access

# ---------------------------------------------------------------- etcd
#
# Requests for which etcd 3.4 is no reference, because later releases have changed the answer. Witan follows those.
#   Nested transactions, `prev_kv` in a transaction, and watches to the end of all keys: 3.4 omits checks.
#   Leases without a user, the keys in LeaseTimeToLive, and Compact: 3.4 has no checks.
#   Two grants with the same key and different ends: 3.4 finds only the first of them again.
# test_access_secrets.py and test_access_table.py check these requests.
#
# Witan's own difference (docs/operate/security.md): the user who has granted a lease may put with it, whatever other
# keys the lease has. So only root grants the leases that the puts use.

KEYS = [b"a", b"b", b"b1", b"c", b"d", b"e"]
GRANTS = [(b"a", b""), (b"b", b"c"), (b"b1", b"d"), (b"c", b"e"), (b"d", b"f"), (b"e", b"")]
USERS = ["u0", "u1", "u2"]
ROLES = ["r0", "r1", "r2"]


def key_range(rng):
    first, second = sorted(rng.sample(KEYS, 2))
    return {"key": first, "range_end": rng.choice([b"", second])}


def auth_request(rng):
    user, role, (key, end) = rng.choice(USERS), rng.choice(ROLES), rng.choice(GRANTS)
    right = {"permType": rng.randrange(3), "key": key, "range_end": end}
    grant = ("RoleGrantPermission", {"name": role, "perm": right})
    return rng.choice([
        *[grant] * 8, *[("UserGrantRole", {"user": user, "role": role})] * 4, *[("RoleAdd", {"name": role})] * 3,
        *[("UserAdd", {"name": user, "password": access.password_of(user)})] * 3,
        ("RoleRevokePermission", {"role": role, "key": key, "range_end": end}), ("RoleDelete", {"role": role}),
        ("UserRevokeRole", {"name": user, "role": role}), ("UserDelete", {"name": rng.choice([user, "root"])}),
        ("UserChangePassword", {"name": user, "password": access.password_of(user)}),
        ("UserGet", {"name": user}), ("RoleGet", {"role": role}), ("UserList", {}), ("RoleList", {}),
        ("UserRevokeRole", {"name": "root", "role": "root"}), ("RoleAdd", {"name": ""}),
    ])


def key_request(rng, name):
    put = {"key": rng.choice(KEYS), "value": b"%d" % rng.randrange(3)}

    def operations():
        return [rng.choice([{"request_put": put}, {"request_range": key_range(rng)},
                            {"request_delete_range": key_range(rng)}])][:rng.randrange(2)]

    compare = {"key": rng.choice(KEYS), "target": 3, "value": b"1"}
    lease = rng.randrange(1, 4)
    return rng.choice([
        ("Range", key_range(rng)), ("Put", put | {"prev_kv": rng.random() < 0.5}), ("Watch", key_range(rng)),
        ("DeleteRange", key_range(rng) | {"prev_kv": rng.random() < 0.5}),
        ("Txn", {"compare": [compare], "success": operations(), "failure": operations()}),
        rng.choice([("LeaseGrant", {"ID": lease + 10, "TTL": 600}), ("LeaseRevoke", {"ID": lease})]),
        ("Put", put | {"lease": lease}), *[("LeaseGrant", {"ID": lease, "TTL": 600})] * (4 if name == "root" else 0),
    ])


def without_headers(value):
    if isinstance(value, dict):
        return {name: without_headers(part) for name, part in value.items() if name != "header"}
    return [without_headers(part) for part in value] if isinstance(value, list) else value


def etcd_answer(caller, method, fields):
    answers = []

    def ask():
        if not caller.token:
            caller.log_in()
        if method != "Watch":
            return answers.append(without_headers(json_format.MessageToDict(caller.call(method, **fields))))
        with caller.watch() as watch:
            watch.create(**fields)
            return answers.append(watch.receive().canceled)

    return access.outcome(ask), answers


@pytest.mark.parametrize("seed", [0, *harness.in_long_run(1, 2), *harness.in_variants_run(*range(3, 20))])
def test_users_get_etcds_answers(make_cluster, seed):
    rng, outcomes, history = random.Random(seed), set(), []
    with contextlib.ExitStack() as stack:
        sides = []
        for kind in ("etcd", "witan"):
            server = make_cluster(1, kind, heartbeat_ms=10, election_ms=100, extra=("--bcrypt-cost=4",))[0]
            stack.enter_context(access.Callers(server))
            sides.append({name: stack.enter_context(access.Caller(server, name)) for name in ["root", *USERS]})
        for number in range(400):
            manages = number < 40 or rng.random() < 0.3
            name = "root" if rng.random() < (0.85 if manages else 0.1) else rng.choice(USERS)
            method, fields = auth_request(rng) if manages else key_request(rng, name)
            theirs, ours = (etcd_answer(side[name], method, fields) for side in sides)
            history.append(f"{name} {method} {fields} {theirs[0]}")
            assert ours == theirs, "\n".join(history[-40:])
            if method in ("UserDelete", "UserChangePassword") and ours[0] == "OK":
                for side in sides:
                    caller = side[fields["name"]]
                    assert caller.refusal("Range", key=b"a") in (access.BAD_TOKEN, access.NO_USER)
                    caller.token = None
            outcomes.add(ours[0] if name != "root" and not manages else None)
    assert {"OK", access.DENIED} <= outcomes


# ---------------------------------------------------------------- Consul
#
# Only statuses and the names in answers are compared; test_consul_differential.py compares the other fields. The texts
# of denials differ, because Witan has those of Consul 1.21, which name the missing permission.
# No two tokens share a policy, because two servers of Consul 1.7.3 then give different answers about services.

MANAGEMENT = "12345678-1234-4234-8234-123456789012"
SECRETS = [f"0000000{number}-1234-4234-8234-123456789012" for number in range(3)]
NAMES = {"key": ["a", "a/b", "a/b/c", "b", "ba"], "service": ["web", "web2", "db"], "node": ["n1", "n12", "m"],
         "session": ["s1", "s"]}
SHOWN = ("Key", "Value", "Node", "ServiceName", "Service", "Checks", "Services", "Results", "KV", "Name")


def random_rules(rng):
    rules = {}
    for kind, names in NAMES.items():
        for _ in range(rng.randrange(1, 4)):
            name = rng.choice([*names, "", ""])
            resource = kind + ("_prefix" if not name or rng.random() < 0.5 else "")
            rules[resource, name] = rng.choice(["read", "write", "write", "deny"])
    return "\n".join(f'{resource} "{name}" {{ policy = "{policy}" }}' for (resource, name), policy in rules.items())


def consul_request(rng):
    key, service, node = (rng.choice(NAMES[kind]) for kind in ("key", "service", "node"))
    value = base64.b64encode(key.encode()).decode()
    register = {"Node": node, "Address": "127.0.0.1", "Service": {"Service": service}}
    return rng.choice([
        ("GET", f"kv/{key}"), ("GET", f"kv/{key}?recurse"), ("GET", "kv/?keys"), ("PUT", f"kv/{key}", key),
        ("PUT", f"kv/{key}", key), ("DELETE", f"kv/{key}"), ("DELETE", f"kv/{key}?recurse"),
        ("PUT", "txn", [{"KV": {"Verb": "set", "Key": key, "Value": value}}]),
        ("PUT", "catalog/register", register), ("PUT", "catalog/register", register | {"SkipNodeUpdate": True}),
        ("PUT", "catalog/deregister", {"Node": node}), ("GET", "catalog/nodes"), ("GET", "catalog/services"),
        ("GET", f"catalog/service/{service}"), ("GET", f"health/service/{service}"), ("GET", f"catalog/node/{node}"),
        ("PUT", "session/create", {"Name": key}), ("GET", "session/list"), ("GET", "acl/policies"),
        ("PUT", "acl/token", {}), ("GET", "operator/raft/configuration"),
    ])


def names_in(value):
    if isinstance(value, dict):
        shown = {name: names_in(part) for name, part in value.items() if name in SHOWN or name in NAMES["service"]}
        return {name: part for name, part in shown.items() if part or name in NAMES["service"]}
    return sorted(map(names_in, value), key=json.dumps) if isinstance(value, list) else value


def consul_answer(agent, secret, request):
    response = access_consul.ask(agent, secret, *request)
    compared = response.status == 200 and not request[1].startswith(("acl", "operator"))
    return response.status, (names_in(response.json) or None) if compared else None


@pytest.fixture(scope="module")
def agents(real_consul_program, tmp_path_factory):
    programs = (real_consul_program, consul_agents.witan_as_consul())
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(access_consul.running(program, tmp_path_factory.mktemp("acl"), MANAGEMENT))
               for program in programs]


def replace_rights(agent, rules):
    """Gives each token two of the policies, and the anonymous token the last policy."""
    def manage(*request):
        return access_consul.ask(agent, MANAGEMENT, *request).json

    for policy in manage("GET", "acl/policies"):
        if policy["Name"].startswith("random"):
            manage("DELETE", "acl/policy/" + policy["ID"])
    links = [{"ID": manage("PUT", "acl/policy", {"Name": f"random{number}", "Rules": text})["ID"]}
             for number, text in enumerate(rules)]
    for number, secret in enumerate(SECRETS):
        accessor = "a" + secret[1:]
        access_consul.ask(agent, MANAGEMENT, "DELETE", f"acl/token/{accessor}")
        manage("PUT", "acl/token", {"AccessorID": accessor, "SecretID": secret, "Policies": links[number::3][:2]})
    manage("PUT", "acl/token/00000000-0000-0000-0000-000000000002", {"Policies": links[-1:]})


@pytest.mark.long
@pytest.mark.parametrize("key, session", [(key, session) for key in ("read", "write") for session in ("read", "write")])
def test_locks_need_the_same_rights_as_in_consul(agents, key, session):
    def transcript(agent):
        replace_rights(agent, [f'key_prefix "" {{ policy = "{key}" }} session_prefix "" {{ policy = "{session}" }}'])
        held = access_consul.ask(agent, MANAGEMENT, "PUT", "session/create", {"LockDelay": "0s"}).json["ID"]
        lock = {"KV": {"Verb": "lock", "Key": "locked", "Session": held}}
        requests = [("PUT", f"kv/locked?acquire={held}"), ("GET", "kv/locked"), ("PUT", f"kv/locked?release={held}"),
                    ("PUT", "txn", [lock]), ("PUT", f"session/renew/{held}"), ("GET", f"session/info/{held}"),
                    ("PUT", f"session/destroy/{held}")]
        answers = [consul_answer(agent, SECRETS[0], request) for request in requests]
        access_consul.ask(agent, MANAGEMENT, "PUT", f"session/destroy/{held}")
        access_consul.ask(agent, MANAGEMENT, "DELETE", "kv/locked")
        return answers

    theirs, ours = map(transcript, agents)
    assert ours == theirs


@pytest.mark.long
@pytest.mark.parametrize("seed", [*range(5), *harness.in_variants_run(*range(5, 40))])
def test_tokens_get_consuls_answers(agents, seed):
    rng, statuses = random.Random(seed), set()
    rules = [random_rules(rng) for _ in range(7)]
    for agent in agents:
        replace_rights(agent, rules)
    for _ in range(150):
        secret, request = rng.choice([MANAGEMENT, None, *SECRETS]), consul_request(rng)
        theirs, ours = (consul_answer(agent, secret, request) for agent in agents)
        assert ours == theirs, (secret, request, rules)
        statuses.add(ours[0])
    assert {200, 403} <= statuses
