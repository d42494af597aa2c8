"""The console's calls for holders of locks, for users and tokens, and for the entries of a token of Consul."""

import base64
import json

import pytest

import harness
import zk_client as zk
from clients import consul_agents
from clients.console_calls import ask, b64, decoded, put
from clusters.recommended import CONSUL_PORT, ETCD_PORT
from scenes import access
from waiting import eventually

EPHEMERAL_SEQUENTIAL = 3
LOCKER = 'key_prefix "locks/" { policy = "write" } session_prefix "" { policy = "write" }'


@pytest.fixture
def callers(tmp_path):
    with access.secured(tmp_path, f"--audit-log={tmp_path}/audit") as secured:
        yield secured


def console(caller, name, **body):
    return ask(caller.server.endpoint, name, body, caller.token)


def holders(caller):
    return console(caller, "recipes", kind="locks").json["holders"]


def etcd_lock(caller):
    lease = caller.call("LeaseGrant", TTL=600).ID
    caller.put(b"/locks/etcd/%x" % lease, lease=lease)
    return f"{lease:x}"


def zookeeper_lock(connection):
    connection.value(zk.create("/locks/zk"))
    connection.value(zk.create("/locks/zk/lock-", flags=EPHEMERAL_SEQUENTIAL))
    return f"{connection.session:x}"


def consul_lock(caller, **fields):
    session = caller.consul("PUT", "session/create", {"Checks": []} | fields).json["ID"]
    assert caller.consul("PUT", f"kv/locks/{session}?acquire={session}").json
    return session


def address_of(connection):
    return "{}:{}".format(*connection.socket.getsockname())


def keys_in(answer):
    return [base64.b64decode(key["key"]).decode() for key in answer.json["keys"]]


def test_holders_are_replicated_follow_a_move_and_survive_a_restart(tmp_path):
    with access.secured(tmp_path, size=3) as callers:
        alice, team = callers.new("alice", b"/locks/"), callers.consul_token("team", LOCKER)
        with alice.zookeeper() as first:
            expected = dict.fromkeys((etcd_lock(alice), zookeeper_lock(first)), "user alice")
        expected |= dict.fromkeys((consul_lock(team), consul_lock(team, TTL="600s")), f"token {team.accessor}")
        other = callers.of("root", callers.cluster[2])
        eventually(lambda: {lease: one.get("user") for lease, one in holders(other).items()} == expected)
        assert all(one["address"].startswith("127.0.0.1:") for one in holders(other).values())

        with zk.connect(other.server.zookeeper_listen, session=first.session, password=first.password) as moved:
            before = holders(other)
            session = before[f"{moved.session:x}"]
            assert (session["user"], session["address"]) == ("user alice", address_of(moved))
        other.server.kill()
        other.server.start()
        other.server.wait_ready()
        eventually(lambda: console(other, "visitor").status == 200 and holders(other) == before)


def test_session_of_zookeeper_has_its_user_without_a_write(callers):
    with callers.new("reader").zookeeper() as connection:
        holder = {"kind": "zookeeper", "user": "user reader", "address": address_of(connection), "may_end": True}
        expected = {f"{connection.session:x}": holder}
        eventually(lambda: console(callers.root, "sessions", kind="zookeeper").json["holders"] == expected)


def test_holder_without_access_control_is_an_address(make_consul):
    server = make_consul()[0]
    with access.Caller(server) as caller, caller.zookeeper() as connection:
        ids = [etcd_lock(caller), zookeeper_lock(connection), consul_lock(caller)]
        found = holders(caller)
        assert [("address" in found[one], "user" in found[one]) for one in ids] == [(True, False)] * 3
        requests = [{"kind": found[one]["kind"], "id": one} for one in ids]
        assert [ask(server.consul_listen, "end_session", one).status for one in requests] == [403, 403, 200]
        assert [ask(server.endpoint, "end_session", one).status for one in requests] == [200, 200, 404]


def test_session_through_an_agent_has_its_token_and_the_agents_node(make_consul, tmp_path):
    server = make_consul()[0]
    agent = consul_agents.WitanAgent("edge", tmp_path / "edge", server.endpoint)
    try:
        agent.start()
        agent.wait_ready()
        with access.Callers(server) as callers:
            team = callers.consul_token("team", LOCKER)
            session = agent.call("PUT", "/v1/session/create", {"Checks": []}, {"X-Consul-Token": team.token}).json["ID"]
            holder = console(team, "sessions", kind="consul").json["holders"][session]
            assert (holder["user"], holder["node"]) == (f"token {team.accessor}", "edge")
            assert holder["address"].startswith("127.0.0.1:")
    finally:
        agent.dispose()


def test_holder_is_shown_only_with_a_right(recommended):
    rights = {"admin": ["--admin"], "alice": ["--write=/locks/"], "stranger": ["--write=/other/"],
              "reader": ["--read=/locks/", "--read=/consul/"], "team": ["--write=/consul/locks/", "--sessions"]}
    admin, alice, stranger, reader, team = (recommended.grant(name, *flags) for name, flags in rights.items())
    assert "main.js" in alice.https(ETCD_PORT, "GET", "/ui/").text
    assert admin.console("cluster").json["status"]["verdict"] == "healthy"
    lease, session = etcd_lock(alice.etcd()), team.consul("PUT", "/v1/session/create", {"TTL": "1h"}).json["ID"]
    assert team.consul("PUT", f"/v1/kv/locks/a?acquire={session}").json
    assert stranger.console("recipes", kind="locks").json["holders"] == {}
    seen = reader.console("recipes", kind="locks").json["holders"]
    assert seen[lease]["user"] == "user alice" and seen[lease]["address"].startswith(alice.address + ":")
    assert seen[session] == {"kind": "consul", "hidden": True}

    def listed_user(caller):
        return caller.console("sessions", kind="etcd").json["holders"][lease].get("user")

    assert [listed_user(one) for one in (admin, alice, reader)] == ["user alice", "user alice", None]
    assert stranger.console("sessions", kind="etcd").status == 403
    admin.witan("grant", "alice", "--revoke")
    assert listed_user(recommended.grant("alice", "--write=/locks/", host="successor")) is None


def test_end_needs_the_rights_of_the_api_and_is_audited(callers, tmp_path):
    alice, bob = callers.new("alice", b"/locks/", b"/own/"), callers.new("bob", b"/locks/")
    team = callers.consul_token("team", LOCKER)
    observer = callers.consul_token("observer", LOCKER.replace('"" { policy = "write"', '"" { policy = "read"'))
    lease, session = etcd_lock(alice), consul_lock(team, TTL="600s", LockDelay="60s")
    alice.put(b"/own/key", lease=int(lease, 16))
    lines = []
    with alice.zookeeper() as connection:
        for kind, name, refused, allowed in (
            ("etcd", lease, bob, alice),
            ("zookeeper", zookeeper_lock(connection), bob, callers.root),
            ("consul", session, observer, team),
        ):
            turns = (callers.nobody, refused, allowed, allowed)
            assert [console(one, "end_session", kind=kind, id=name).status for one in turns] == [403, 403, 200, 404]
            lines += [(f"{kind} {name}", outcome) for outcome in ("denied", "denied", "done", "failed")]
        connection.wait_closed()
    assert keys_in(console(alice, "search")) == ["/locks/zk"]
    assert not team.consul("GET", f"kv/locks/{session}").json[0].get("Session")
    assert not team.consul("PUT", f"kv/locks/{session}?acquire={consul_lock(team)}").json, "no lock delay"

    def audited():
        records = map(json.loads, (tmp_path / "audit").read_text().splitlines())
        return [(one["target"], one["outcome"]) for one in records if one["operation"] == "end_session"]

    eventually(lambda: audited() == lines)
    for kind, name in (("etcd", ""), ("etcd", "-1"), ("etcd", "1" * 17), ("zookeeper", "1x"), ("other", "1")):
        assert console(callers.root, "end_session", kind=kind, id=name).status == 400


def test_token_reads_and_changes_exactly_its_entries(callers):
    rules = {"team/": "write", "team/private/": "deny", "wiki/": "read"}
    team = callers.consul_token("team", "\n".join(f'key_prefix "{k}" {{ policy = "{v}" }}' for k, v in rules.items()))
    own = ["/consul/team/a", "/consul/team/sub/b", "/consul/wiki/c"]
    foreign = [b"/consul/team/private/x", b"/consul/team.x", b"/consul0", b"team/x"]
    for key in [one.encode() for one in own] + foreign:
        callers.root.put(key, b"old")
    assert keys_in(console(team, "search", text=b64(b"old"), values=True)) == own
    folder = console(team, "folder", prefix=b64(b"/consul/team/"))
    assert (keys_in(folder), folder.json["folders"]) == (own[:1], [{"prefix": b64(b"/consul/team/sub/"), "count": 1}])

    assert console(team, "write", **put(b"/consul/team/a", b"new")).json["succeeded"]
    history = console(team, "history", key=b64(b"/consul/team/a"), versions=5).json
    assert (history["writable"], [one["value"] for one in history["versions"]]) == (True, [b64(b"new"), b64(b"old")])
    assert console(team, "write", **put(b"/consul/wiki/c")).status == 403
    for key in foreign:
        assert console(team, "history", key=b64(key)).status == console(team, "write", **put(key)).status == 403
        condition = {"key": b64(key), "exists": True}
        assert console(team, "write", conditions=[condition], **put(b"/consul/team/a")).status == 403
    for prefix, status in ((b"/consul/team/", 403), (b"/consul/team/sub/", 200)):
        assert console(team, "count", prefix=b64(prefix)).status == status
        assert console(team, "write", changes=[{"prefix": b64(prefix), "counted_at": 10**9}]).status == status
    assert team.consul("GET", "kv/team/?keys").json == ["team/a"]


def test_acl_of_a_znode_hides_an_entry_from_a_token_also_after_its_deletion(callers):
    team = callers.consul_token("team", 'key_prefix "" { policy = "write" }')
    callers.root.put(b"/consul/open")
    key = b"/consul/closed"
    with callers.root.zookeeper() as owner:
        owner.value(zk.create(key.decode(), b"secret", [zk.Acl(31, "auth", "")]))
        found = console(team, "search")
        assert keys_in(found) == ["/consul/open"]
        assert console(team, "history", key=b64(key)).status == console(team, "write", **put(key)).status == 403
        owner.value(zk.delete(key.decode()))
    assert console(team, "write", **put(key)).json["succeeded"]
    assert console(team, "history", key=b64(key), revision=found.json["revision"]).json["versions"] == []


def test_rules_of_the_anonymous_token_open_only_consuls_port(callers):
    policy = callers.consul_token("open", LOCKER).policy
    callers.root.consul("PUT", "acl/token/00000000-0000-0000-0000-000000000002", {"Policies": [{"ID": policy}]})
    session = consul_lock(callers.nobody)
    for address, status in ((callers.server.endpoint, 403), (callers.server.consul_listen, 200)):
        assert ask(address, "write", put(b"/consul/locks/a")).status == status
        assert ask(address, "recipes", {"kind": "locks"}).status == status
        assert ask(address, "end_session", {"kind": "consul", "id": session}).status == status


def test_records_of_access_follow_the_rights_and_have_no_secrets(callers):
    alice = callers.new("alice", b"/app/")
    team, auditor = callers.consul_token("team", LOCKER), callers.consul_token("auditor", 'acl = "read"')

    def names(caller, **fields):
        answers = [console(caller, "access", kind=kind, **fields) for kind in ("users", "roles", "tokens", "policies")]
        assert not any(secret in one.text for one in answers for secret in (team.token, auditor.token, "$2"))
        return [{record["name"] for record in one.json["found"]} for one in answers]

    none, both, tokens = set(), {"alice", "root"}, {team.accessor, auditor.accessor}
    assert names(callers.root) == [both, both, tokens, {"team", "auditor"}]
    assert names(auditor) == [none, both, tokens, {"team", "auditor"}]
    assert names(alice) == [{"alice"}, {"alice"}, none, none]
    assert names(team) == [none, none, {team.accessor}, none]
    assert names(callers.nobody) == names(callers.root, filter=team.token) == [none] * 4
    assert names(callers.root, filter="team") == [none, none, {team.accessor}, {"team"}]
    assert [b"/app/" in decoded(console(one, "access", kind="roles")) for one in (alice, auditor)] == [True, False]


@pytest.mark.parametrize("has_key", [False, True])
def test_status_names_an_unprotected_peer_port_and_stays_healthy(tmp_path, has_key):
    witan = harness.require_witan()
    access.run(witan, "key", tmp_path / "key")
    with access.secured(tmp_path, *([f"--cluster-key-file={tmp_path}/key"] if has_key else [])) as callers:
        command = (witan, "status", "--endpoints", callers.server.endpoint, "--token", callers.root.token)
        text = access.run(*command)
        assert (text.returncode, "--cluster-key-file" in text.stdout) == (0, not has_key)
        port = None if has_key else str(callers.server.peer_port.number)
        printed = json.loads(access.run(*command, "--json").stdout)
        for status in (printed, console(callers.root, "cluster").json["status"]):
            assert (status["verdict"], status["members"][0].get("unprotected_peer_port")) == ("healthy", port)


def test_log_out_ends_the_logins_to_the_console_and_no_other_credential(make_recommended):
    cluster = make_recommended()
    app, other = (cluster.grant(name, "--read", "/consul/app/") for name in ("app", "other"))

    def call(name, token, body=None):
        headers = token and {"Authorization": f"Bearer {token}"}
        return app.https(ETCD_PORT, "POST", f"/ui/api/{name}", body or {}, headers)

    def log_in(user):
        return call("login", None, {"user": user.field("user"), "password": user.field("password")}).json["token"]

    def works(token):
        on_consul_port = app.https(CONSUL_PORT, "GET", "/v1/kv/app/a", None, {"X-Consul-Token": token}).status == 404
        assert on_consul_port == (call("visitor", token).status == 200)
        return on_consul_port

    login = {"name": "app", "password": app.field("password")}
    of_program = app.https(ETCD_PORT, "POST", "/v3/auth/authenticate", login).json["token"]
    ended, of_other, pasted = log_in(app), log_in(other), app.field("token")
    assert call("logout", pasted).status == 200 and works(ended)
    assert call("logout", ended).status == 200 and not works(ended)
    cluster.members[0].restart()
    assert [works(token) for token in (ended, log_in(app), of_program, of_other, pasted)] == [False, *[True] * 4]
