"""Access control over time: restarts, backups, new members, tokens that end, limits, the audit log, a lost password."""

import base64
import concurrent.futures
import contextlib
import json
import threading
import time

import kazoo.client
import kazoo.exceptions
import pytest

import consul_server
import harness
import zk_client as zk
from clients import consul_agents, zookeeper_sasl
from scenes import access
from scenes.access import BAD_TOKEN, DENIED, NO_USER, WRONG_PASSWORD
from waiting import eventually


@pytest.fixture
def secured(tmp_path):
    with contextlib.ExitStack() as stack:
        yield lambda *flags, size=1: stack.enter_context(access.secured(tmp_path / "cluster", *flags, size=size))


def catch_up(callers, server):
    """A member verifies a token with its own tables, so a member that lags refuses the token of a new user."""
    assert callers.with_token(None, server).call("AuthStatus").enabled


def assert_rights_hold(callers, server, token):
    """`token` is of the user "app", who has the prefix /app/."""
    catch_up(callers, server)
    for user in (callers.with_token(token, server), callers.of("app", server)):
        assert user.value(b"/app/a") == b"1"
        assert user.refusal("Range", key=b"/other") == DENIED
    assert callers.with_token(None, server).refusal("Range", key=b"/app/a") == NO_USER


def add_app(callers):
    app = callers.new("app", b"/app/")
    app.put(b"/app/a", b"1")
    return app


def restart(server, *flags):
    server.kill()
    server.options.extra += flags
    server.start().wait_ready()


@pytest.mark.parametrize("end, snapshots", [("stop", []), ("kill", []), ("kill", ["--snapshot-entries=10"])])
def test_users_and_tokens_survive_a_restart(secured, end, snapshots):
    callers = secured(*snapshots)
    app = add_app(callers)
    for _ in range(30):
        app.put(b"/app/filler")
    getattr(callers.server, end)()
    assert_rights_hold(callers, callers.server.start().wait_ready(), app.token)


def test_backup_contains_users_and_needs_root(secured, tmp_path):
    callers = secured()
    app = add_app(callers)
    assert access.outcome(lambda: list(app.snapshot())) == DENIED
    backup = tmp_path / "backup.db"
    backup.write_bytes(b"".join(part.blob for part in callers.root.snapshot()))
    assert b"password-of-" not in backup.read_bytes()
    cluster = consul_server.cluster(1, tmp_path / "restored")
    member = cluster[0]
    done = access.run(harness.require_witan(), "restore", backup, "--data-dir", member.data_dir, "--name", member.name,
                      "--initial-cluster", member.initial_cluster, "--initial-cluster-token", member.options.token,
                      "--hold-writes=1ms")
    assert done.returncode == 0, done.stderr
    with cluster:
        assert_rights_hold(callers, member, callers.of("app", member).token)


def test_new_member_gets_the_users_with_a_snapshot(secured):
    callers = secured("--snapshot-entries=10")
    app = add_app(callers)
    for _ in range(30):
        app.put(b"/app/filler")
    joiner = callers.cluster.new_member("n2")
    callers.root.call("MemberAdd", peerURLs=[f"http://{joiner.peer_port.address}"])
    assert_rights_hold(callers, joiner.start().wait_ready(), app.token)


def test_every_member_accepts_tokens_and_applies_revocations_at_once(secured):
    callers = secured(size=3)
    app = add_app(callers)
    for server in callers.cluster.servers:
        assert_rights_hold(callers, server, app.token)
    for number, server in enumerate(callers.cluster.servers * 3):
        user = callers.with_token(callers.new(f"user{number}", b"/app/").token, server)
        catch_up(callers, server)
        assert user.value(b"/app/a") == b"1"
        callers.root.revoke(f"user{number}")
        assert user.refusal("Range", key=b"/app/a") == user.refusal("Put", key=b"/app/a") == DENIED


def test_unused_token_expires(secured):
    callers = secured()
    add_app(callers)
    restart(callers.server, "--auth-token-ttl=1")
    app = callers.of("app")
    time.sleep(2.1)  # each use would extend the token, whose end is a whole second
    assert app.refusal("Range", key=b"/app/a") == BAD_TOKEN
    assert app.consul("GET", "kv/a").status == 403


def test_new_password_and_deletion_end_tokens_and_sessions(secured):
    callers = secured()
    app = add_app(callers)
    with app.zookeeper() as connection:
        callers.root.call("UserChangePassword", name="app", password="new")
        assert app.refusal("Range", key=b"/app/a") == BAD_TOKEN
        connection.wait_closed()
    assert access.outcome(app.log_in) == WRONG_PASSWORD
    assert app.log_in("new").value(b"/app/a") == b"1"
    callers.root.call("UserDelete", name="app")
    callers.root.call("UserAdd", name="app", password="new")
    callers.root.call("UserGrantRole", user="app", role="app")
    assert app.refusal("Range", key=b"/app/a") == BAD_TOKEN


def unpadded(data):
    return base64.urlsafe_b64encode(json.dumps(data).encode()).decode().rstrip("=")


def test_jwt_has_etcds_claims_and_needs_its_signature(secured, tmp_path):
    private, public = tmp_path / "private.pem", tmp_path / "public.pem"
    assert access.run("openssl", "genrsa", "-out", private, "2048").returncode == 0
    assert access.run("openssl", "rsa", "-in", private, "-pubout", "-out", public).returncode == 0
    callers = secured(f"--auth-token=jwt,priv-key={private},pub-key={public},sign-method=RS256,ttl=5m")
    app = add_app(callers)
    assert_rights_hold(callers, callers.server, app.token)
    head, body, signature = app.token.split(".")
    claims = json.loads(base64.urlsafe_b64decode(body + "=="))
    assert claims["username"] == "app" and claims["revision"] > 0 and 200 < claims["exp"] - time.time() <= 301
    changed = unpadded(claims | {"username": "root"})
    for token in (f"{head}.{changed}.{signature}", f"{unpadded({'alg': 'none'})}.{changed}.", f"{head}.{body}."):
        assert callers.with_token(token).refusal("Range", key=b"/app/a") == BAD_TOKEN


def test_malformed_tokens_are_refused(secured):
    callers = secured()
    good = add_app(callers).token
    damaged = [good[:at] + ("A" if good[at] != "A" else "B") + good[at + 1:] for at in range(0, len(good) - 2, 3)]
    caller = callers.with_token(None)
    for caller.token in (".", "..", "a.1", "a.-1", "a." + "9" * 40, "x" * 5000, good[:-4], good + "AAAA", *damaged):
        assert caller.refusal("Range", key=b"/app/a") == BAD_TOKEN, caller.token
        assert caller.consul("GET", "kv/a").status == 403


def test_limits_bind_each_user_alone_and_not_root(secured):
    callers = secured("--user-leases=2", "--user-watchers=2")
    first, second = callers.new("first", b"/"), callers.new("second", b"/")
    leases = [caller.call("LeaseGrant", TTL=600).ID for caller in [first] * 2 + [second] * 2 + [callers.root] * 3]
    code, text = first.refusal("LeaseGrant", TTL=600)
    assert code == "RESOURCE_EXHAUSTED" and "--user-leases" in text
    first.call("LeaseRevoke", ID=leases[0])
    first.call("LeaseGrant", TTL=600)
    for caller, reasons in ((first, [0, 0, 1]), (second, [0, 0, 1]), (callers.root, [0, 0, 0])):
        watches = [callers.enter_context(caller.watch()) for _ in reasons]
        for watch, refused in zip(watches, reasons, strict=True):
            watch.create(b"/a")
            assert ("--user-watchers" in watch.receive().cancel_reason) == refused


def test_request_rate_binds_each_user_alone(secured):
    callers = secured("--user-request-rate=2")
    first, second = callers.new("first", b"/"), callers.new("second", b"/")
    refusals = {access.outcome(lambda: first.get(b"/a")) for _ in range(50)} - {"OK"}
    assert [(code, "--user-request-rate" in text) for code, text in refusals] == [("RESOURCE_EXHAUSTED", True)]
    assert 429 in {first.consul("GET", "kv/a").status for _ in range(20)}
    assert second.value(b"/a") is None
    assert {access.outcome(lambda: callers.root.get(b"/a")) for _ in range(20)} == {"OK"}
    eventually(lambda: access.outcome(lambda: first.get(b"/a")) == "OK")


def test_audit_log_has_changes_logins_and_denials_also_after_a_rotation(secured, tmp_path):
    path = tmp_path / "audit.log"
    callers = secured(f"--audit-log={path}")
    app = callers.new("app", b"/app/", b"/consul/app/")
    app.put(b"/app/etcd")
    app.get(b"/app/only-read")
    app.refusal("Range", key=b"/other\n")
    callers.nobody.refusal("Authenticate", name="app", password="guess")
    with app.zookeeper() as connection:
        connection.value(zk.create("/app/zookeeper"))
        connection.error(zk.create("/zookeeper-denied"))
    app.consul("PUT", "kv/app/consul")
    app.consul("PUT", "kv/consul-denied")
    callers.root.consul("PUT", "acl/policy", {"Name": "of-web", "Rules": '\ufeffkey "web" { policy = "read" }'})
    wanted = [("etcd", "app", "done"), ("etcd", "app", "denied"), ("etcd", "/app/etcd", "done"),
              ("etcd", "/other\n", "denied"), ("zookeeper", "/app/zookeeper", "done"),
              ("zookeeper", "/zookeeper-denied", "denied"), ("consul", "app/consul", "done"),
              ("consul", "consul-denied", "denied")]

    def records_of(api, target, outcome):
        records = [json.loads(line) for line in path.read_text().split("\n")[:-1]]
        return [r for r in records if (r["api"], r["outcome"]) == (api, outcome) and r["target"].endswith(target)]

    for row in wanted:
        record = eventually(lambda row=row: records_of(*row))[0]
        assert record["time"] and record["operation"] and record["remote"].startswith("127.0.0.1:")
        assert row[1] == "app" or "app" in record["caller"]
    for row in (("etcd", "app READWRITE /app/ /app0"), ("etcd", "app app"), ("consul", "of-web")):
        eventually(lambda row=row: records_of(*row, "done"))
    assert "only-read" not in path.read_text()
    path.rename(tmp_path / "audit.log.1")
    eventually(lambda: app.put(b"/app/rotated") and path.exists() and "/app/rotated" in path.read_text())


def test_operator_resets_the_password_of_root(secured, tmp_path):
    callers = secured()
    app = add_app(callers)
    (tmp_path / "password").write_text("found again\n")
    restart(callers.server, f"--reset-root-password-file={tmp_path}/password", f"--audit-log={tmp_path}/audit")
    old_token = callers.root.token
    eventually(lambda: access.outcome(lambda: callers.root.log_in("found again")) == "OK")
    eventually(lambda: "ResetRootPassword" in (tmp_path / "audit").read_text())
    assert list(callers.root.call("UserList").users) == ["app", "root"]
    assert callers.with_token(old_token).refusal("UserList") == BAD_TOKEN
    assert_rights_hold(callers, callers.server, app.token)


def test_flood_of_logins_leaves_other_requests_served(secured):
    callers = secured()
    app = add_app(callers)
    stop, refused = threading.Event(), []

    def flood():
        while not stop.is_set():
            refused.append(callers.nobody.refusal("Authenticate", name="app", password=f"guess{len(refused)}"))

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        floods = [pool.submit(flood) for _ in range(16)]
        try:
            eventually(lambda: len(refused) > 32)
            for _ in range(20):
                app.put(b"/app/a", b"1")
            assert_rights_hold(callers, callers.server, app.token)
        finally:
            stop.set()
    assert [one.result() for one in floods] == [None] * 16 and set(refused) == {WRONG_PASSWORD}


def test_etcdctl_manages_users_and_uses_them(make_consul):
    endpoint = make_consul(1, "--bcrypt-cost=4")[0].endpoint
    for line in ("user add root:r", "user grant-role root root", "auth enable", "--user=root:r role add app",
                 "--user=root:r role grant-permission app --prefix readwrite /app/", "--user=root:r user add app:a",
                 "--user=root:r user grant-role app app", "--user=app:a put /app/a 1", "--user=app:a member list",
                 "--user=app:a lock /app/lock true", "--user=app:a endpoint health", "--user=app:a endpoint status"):
        done = harness.etcdctl(endpoint, *line.split())
        assert done.code == 0, (line, done.err)
    assert "permission denied" in harness.etcdctl(endpoint, "--user=app:a", "get", "/other").err
    assert "[/app/, /app0) (prefix /app/)" in harness.etcdctl(endpoint, "--user=app:a", "role", "get", "app").out
    assert harness.etcdctl(endpoint, "--user=root:r", "auth", "disable").code == 0
    assert harness.etcdctl(endpoint, "get", "/app/a").out == "/app/a\n1\n"


def test_kazoo_recipes_need_only_their_prefix(secured):
    callers = secured()
    callers.new("app", b"/apps/one/").put(b"/apps/one/first")
    zookeeper = kazoo.client.KazooClient(callers.server.zookeeper_listen,
                                         auth_data=[("digest", "app:" + access.password_of("app"))])
    zookeeper.start(30)
    try:
        zookeeper.create("/apps/one/deep/node", b"1", makepath=True)
        with zookeeper.Lock("/apps/one/lock"):
            assert sorted(zookeeper.get_children("/apps/one")) == ["deep", "first", "lock"]
        with pytest.raises(kazoo.exceptions.NoAuthError):
            zookeeper.get_children("/apps")
    finally:
        zookeeper.stop()
        zookeeper.close()


def test_sasl_user_has_the_rights_of_its_name(secured, tmp_path):
    (tmp_path / "users").write_text("app:by sasl\n")
    callers = secured(f"--zookeeper-sasl-users={tmp_path}/users")
    add_app(callers)
    with callers.nobody.zookeeper() as connection:
        nonce = connection.value(zk.sasl(b"")).split(b'nonce="')[1].split(b'"')[0]
        assert connection.error(zk.get_data("/app/a")) == zk.NO_AUTH
        connection.value(zk.sasl(zookeeper_sasl.token("app", "by sasl", nonce)))
        assert connection.value(zk.get_data("/app/a"))[0] == b"1"
        assert connection.error(zk.create("/other")) == zk.NO_AUTH


def test_operator_words_show_no_paths_and_no_sessions(secured):
    admin = harness.Port()
    callers = secured("--zookeeper-4lw=*", f"--zookeeper-admin-listen={admin.address}")
    callers.callback(admin.release)
    with add_app(callers).zookeeper() as connection:
        connection.value(zk.create("/app/hidden", flags=zk.EPHEMERAL))
        connection.value(zk.get_data("/app/hidden", watch=True))
        texts = [zk.four_letter_word(callers.server.zookeeper_listen, word)
                 for word in ("dump", "wchc", "wchp", "cons", "stat", "srvr", "mntr", "wchs")]
        texts += [consul_server.call(admin.address, "GET", f"/commands/{name}").text
                  for name in ("dump", "watches", "watches_by_path", "connections", "stats")]
        for text in texts:
            assert not any(part in text for part in ("hidden", f"{connection.session:x}", str(connection.session)))
    assert zk.four_letter_word(callers.server.zookeeper_listen, "ruok") == "imok"


def test_default_policy_allow_opens_only_consuls_data(secured):
    callers = secured("--consul-default-policy=allow")
    add_app(callers)
    eventually(lambda: callers.nobody.consul("PUT", "kv/open", b"1").status == 200)
    assert callers.nobody.consul("GET", "acl/tokens").status == 403
    for key in (b"/app/a", b"/witan/settings"):
        assert callers.nobody.refusal("Range", key=key) == NO_USER
    assert access.outcome(lambda: list(callers.nobody.snapshot())) == NO_USER


def test_dns_shows_what_its_token_may_read(secured):
    secret = "12345678-1234-4234-8234-123456789012"
    callers = secured(f"--dns-token={secret}")
    for name in ("web", "db"):
        assert callers.root.consul("PUT", "agent/service/register", {"Name": name, "Port": 80}).status == 200
    assert "ANSWER SRV" not in consul_agents.dig(callers.server, "web.service.consul", "SRV")
    token = {"SecretID": secret, "Policies": [{"Name": "dns"}]}
    callers.consul_token("dns", 'node_prefix "" { policy = "read" } service "web" { policy = "read" }')
    assert callers.root.consul("PUT", "acl/token", token).status == 200
    eventually(lambda: "ANSWER SRV" in consul_agents.dig(callers.server, "web.service.consul", "SRV"))
    assert "ANSWER SRV" not in consul_agents.dig(callers.server, "db.service.consul", "SRV")
