"""`witan grant` on the recommended cluster: its credentials, its rights, and the end of both."""

import base64
import http.client
import json
import re
import shutil
import time

import pytest
from kazoo.exceptions import NoAuthError
from kazoo.security import CREATOR_ALL_ACL

from clusters.recommended import CONSUL_PORT, ETCD_PORT
from foreign.zoo_cfg import NETTY
from waiting import eventually

CERTIFIED = ("--certificate", "cluster.secret")
SESSION_S = 4
ZOOKEEPER_LOGINS = ("digest", "sasl", "certificate")


def zookeeper(app, login, **options):
    if login == "sasl":
        options["sasl_options"] = {"mechanism": "DIGEST-MD5", "username": app.field("user"),
                                   "password": app.field("password")}
    if login == "certificate":
        file = str(app.context.with_suffix(".pem"))
        options |= {"certfile": file, "keyfile": file, "auth_data": None}
    return app.kazoo(**options)


def certified_connection(app, port):
    """Returns a function that sends a request over one lasting connection, and returns its status."""
    tls = app.tls()
    tls.load_cert_chain(app.context.with_suffix(".pem"))
    connection = http.client.HTTPSConnection(app.cluster.seed, port, timeout=30, context=tls)
    connection.auto_open = False
    app.network.stack.callback(connection.close)
    with app.inside():
        connection.connect()

    def send(method, path, body):
        connection.request(method, path, json.dumps(body))
        response = connection.getresponse()
        response.read()
        return response.status

    return send


def by_certificate(app):
    file = app.context.with_suffix(".pem")
    return "--cert", file, "--key", file


def test_every_credential_is_the_same_user_in_zookeeper(recommended):
    recommended.operator.witan("put", "/shopping/list", "private")
    recommended.operator.witan("put", "/prices/tea", "3")
    app = recommended.grant("shop", "--write", "/shop/", "--read", "/prices/", *CERTIFIED)
    clients = {login: zookeeper(app, login) for login in ZOOKEEPER_LOGINS}
    for login, zk in clients.items():
        zk.ensure_path("/shop")
        zk.create(f"/shop/{login}", b"own", acl=CREATOR_ALL_ACL)
    for zk in clients.values():
        assert [zk.get(f"/shop/{login}")[0] for login in ZOOKEEPER_LOGINS] == [b"own"] * 3
        assert zk.get("/prices")[1].numChildren == 1 and zk.set("/shop", b"1")
        for denied in ("/shopping/list", "/prices"):
            with pytest.raises(NoAuthError):
                zk.set(denied, b"")


@pytest.mark.parametrize("end", ["revoke", "renew"])
def test_end_of_a_grant_ends_all_credentials_and_then_all_locks(recommended, end):
    operator, rights = recommended.operator, ("--write", f"/{end}/", "--register", end, "--sessions")
    app = recommended.grant(end, *rights, *CERTIFIED)
    etcd, consul = certified_connection(app, ETCD_PORT), certified_connection(app, CONSUL_PORT)
    session = app.consul("PUT", "/v1/session/create", {"TTL": "60s"}).json["ID"]

    def statuses():
        return {etcd("POST", "/v3/kv/put", {"key": base64.b64encode(f"/{end}".encode()).decode()}),
                consul("PUT", "/v1/agent/service/register", {"Name": end}),
                app.consul("PUT", f"/v1/session/renew/{session}").status}

    def locks():
        return len(root.prefix(f"/{end}/".encode()).kvs)

    root = operator.etcd()
    assert statuses() == {200}
    app.spawn(f"witan lock /{end}/etcd --ttl {SESSION_S}s -- sleep 100", "lock.log")
    eventually(lambda: locks() == 1)
    clients = [zookeeper(app, login, timeout=SESSION_S) for login in ZOOKEEPER_LOGINS]
    renewed = time.monotonic()
    for zk in clients:
        zk.create(f"/{end}/lock", ephemeral=True, sequence=True)
    operator.witan("grant", end, f"--{end}")
    assert statuses() == {403}
    assert "has newer credentials" in app.witan("put", f"/{end}", "x", *by_certificate(app), code=1)
    assert "authentication failed" in app.witan("put", f"/{end}", "x", code=1)
    eventually(lambda: len(root.prefix(f"/{end}/lock".encode()).kvs) < len(clients))
    assert time.monotonic() - renewed >= SESSION_S
    eventually(lambda: locks() == 0)
    for zk in clients:
        zk.stop()
    operator.witan("grant", end, *rights)  # after a revocation, this is a namesake
    assert statuses() == {403}


def test_further_certificate_and_rights_end_nothing(recommended):
    app = recommended.grant("twice", "--write", "/twice/", *CERTIFIED)
    assert "stay valid" in recommended.operator.witan("grant", "twice", "--read", "/twice/", *CERTIFIED)
    for machine in (app, recommended.application("twice", "twice2")):
        machine.witan("put", "/twice/a", "1")
        machine.witan("put", "/twice/a", "2", *by_certificate(machine))


def test_denial_names_the_user_and_the_missing_right(recommended):
    app = recommended.grant("reader", "--read", "/public/", *CERTIFIED)
    for words, right in (
        (("put", "/public/a", "1"), 'the right to write "/public/a"'),
        (("get", "/private", *by_certificate(app)), 'the right to read "/private"'),
        (("get", "/private/", "--prefix", "--token", app.field("token")), 'the right to read "/private/*"'),
        (("watch", "/private/"), 'the right to read "/private/*"'),
        (("lock", "/public/job", "--", "true"), 'the right to write "/public/job/'),
        (("backup", "copy.db"), "the role witan:backup"),
        (("auth", "user", "list"), "the role root"),
    ):
        assert f"the user reader lacks {right}" in app.witan(*words, code=1)


def test_second_administrator_grants_and_renews_itself(recommended):
    admin = recommended.grant("ann", "--admin")
    admin.witan("grant", "helper", "--discover", "db")
    password = admin.field("password")
    admin.witan("grant", "ann", "--renew")
    assert admin.field("password") != password
    assert "witan grant helper" in admin.witan("consul", "acl", "token", "list")
    recommended.operator.witan("auth", "user", "grant", "helper", "root")
    admin.witan("grant", "ann", "--revoke", "--context", "helper.context")
    admin.witan("get", "/any", code=1)


def test_token_loses_its_access_with_its_user(recommended):
    def status():
        return app.consul("PUT", "/v1/kv/hr/a", "1").status

    operator, app = recommended.operator, recommended.grant("hr", "--write", "/consul/hr/")
    for way_back in ("witan auth user grant hr hr", "witan grant hr"):
        operator.run("witan auth user revoke hr hr")
        assert status() == 403
        operator.run(way_back)
        assert status() == 200
    operator.run("witan grant hr --admin")
    assert "would keep root's rights" in operator.run("witan auth user revoke hr root", 1)
    operator.run("witan auth user delete hr")
    assert status() == 403
    assert "the role hr exists already" in operator.run("witan grant hr --read /hr/ --file second.context", 1)
    assert "the policy hr exists already" in operator.run("witan auth role delete hr && witan grant hr", 1)
    operator.run("witan grant hr --revoke && witan grant hr --file third.context")
    operator.run("witan put /other 1 --context third.context", 1)


def test_grant_below_the_latest_levels_gives_no_more_and_ends_with_its_user(make_recommended):
    cluster = make_recommended(1, "--max-feature-level 13")
    for flags in ("--sessions", "--discover db"):
        assert "needs feature level 14" in cluster.operator.run(f"witan grant new {flags}", 1)
    for name, end in (("old", "delete"), ("changed", "passwd")):
        app = cluster.grant(name, "--write", "/consul/")
        assert app.consul("PUT", "/v1/kv/a", "1").status == 200
        assert "needs feature level 14" in cluster.operator.run(f"witan grant {name} --renew --keep-old", 1)
        cluster.operator.witan("auth", "user", end, name, stdin="another")
        assert app.consul("PUT", "/v1/kv/a", "1").status == 403


def test_grant_gives_no_right_to_another_holder_of_its_records(make_recommended):
    operator = make_recommended().operator
    operator.run("witan auth role add lms && for user in lms alice; do witan auth user add $user --no-password "
                 "--role lms; done && witan consul acl policy create -name lms -rules ''")
    anonymous = "/v1/acl/token/00000000-0000-0000-0000-000000000002"
    assert operator.consul("PUT", anonymous, {"Policies": [{"Name": "lms"}]}).status == 200
    assert "every caller without credentials also has" in operator.run("witan grant lms --admin --renew", 1)
    assert "the user alice also has" in operator.run("witan grant lms --write /grades/", 1)
    assert "add --renew" in operator.run("witan grant lms --sessions", 1)
    operator.run("witan grant lms --revoke && witan auth role show lms && witan consul acl policy read -name lms")
    assert "warning" not in operator.run("witan grant own --sessions && witan grant own --sessions --write /own/")


def test_kept_credentials_work_on_open_connections_until_they_are_revoked(recommended):
    operator, old = recommended.operator, recommended.grant("roll", "--write", "/consul/roll/", *CERTIFIED)
    etcd, connections = old.etcd(), [zookeeper(old, login) for login in ZOOKEEPER_LOGINS]
    assert "stay valid until" in operator.witan("grant", "roll", "--renew", "--keep-old", *CERTIFIED)
    new, late = recommended.application("roll", "roll2"), old.etcd()
    for zk in connections + [zookeeper(app, login) for app in (old, new) for login in ZOOKEEPER_LOGINS]:
        zk.ensure_path("/consul/roll")
        zk.set("/consul/roll", b"1")
        zk.stop()
    for client in (etcd, late):
        client.put(b"/consul/roll/a")
    assert "still valid" in operator.witan("auth", "user", "show", "roll")
    assert "--revoke-old" in operator.witan("grant", "roll", "--renew", "--keep-old", code=1)

    operator.witan("grant", "roll", "--revoke-old")
    for client in (etcd, late):
        assert client.refusal("Put", key=b"/consul/roll/a")[1] == "etcdserver: invalid auth token"
    assert "has newer credentials" in old.witan("get", "/consul/roll/a", *by_certificate(old), code=1)
    new.witan("get", "/consul/roll/a", *by_certificate(new))
    assert "still valid" not in operator.witan("auth", "user", "show", "roll")


def test_rule_for_nodes_keeps_consuls_meaning_for_the_sessions_of_a_grant(recommended):
    def token_with(name, rules):
        rules = 'session_prefix "" { policy = "write" }' + rules
        operator.consul("PUT", "/v1/acl/policy", {"Name": name, "Rules": rules})
        token = operator.consul("PUT", "/v1/acl/token", {"Policies": [{"Name": name}]}).json
        return {"X-Consul-Token": token["SecretID"]}

    operator, app = recommended.operator, recommended.grant("holder", "--sessions")
    session = app.consul("PUT", "/v1/session/create", {"TTL": "60s"}).json["ID"]
    (info,) = app.consul("GET", f"/v1/session/info/{session}").json
    denied = token_with("but-one-node", f'\nsession "{info["Node"]}" {{ policy = "deny" }}')
    assert app.https(CONSUL_PORT, "PUT", "/v1/session/create", {}, denied).status == 403
    assert app.https(CONSUL_PORT, "PUT", f"/v1/session/destroy/{session}", None, denied).status == 403
    assert app.https(CONSUL_PORT, "PUT", f"/v1/session/destroy/{session}", None, token_with("all-nodes", "")).json
    assert app.consul("GET", f"/v1/session/info/{session}").json == []


def test_large_lease_of_another_user_needs_the_right_on_each_of_its_keys(recommended):
    root, app = recommended.operator.etcd(), recommended.grant("spans", "--write", "/s/b/", "--write", "/s/d/").etcd()
    lease = root.call("LeaseGrant", TTL=600).ID
    root.call("Txn", success=[{"request_put": {"key": b"/s/b/%d" % n, "lease": lease}} for n in range(100)])
    for foreign, own in ((b"/s/a", b"/s/b/x"), (b"/s/b0", b"/s/d/x"), (b"/s/c", b"/s/d/y")):
        root.put(foreign, lease=lease)
        assert app.refusal("Put", key=own, lease=lease)[1] == "etcdserver: permission denied"
        root.call("DeleteRange", key=foreign)
        app.put(own, lease=lease)


def test_backup_and_compaction_need_no_further_right(recommended):
    saver, compactor = recommended.grant("saver", "--backup"), recommended.grant("compactor", "--compact")
    saver.witan("backup", "copy.db")
    saver.witan("archive", "archive", "--once")
    revision = compactor.etcd().call("Put", key=b"compact_rev_key").header.revision
    assert saver.etcd().refusal("Compact", revision=revision)[1] == "etcdserver: permission denied"
    compactor.etcd().call("Compact", revision=revision)
    for name, machine, right in (("saver", saver, "may take backups"), ("compactor", compactor, "may compact")):
        assert "lacks" in machine.witan("get", "/any", code=1)
        assert right in recommended.operator.witan("auth", "user", "show", name)
    recommended.operator.witan("auth", "user", "revoke", "saver", "witan:backup")
    for machine in (saver, compactor):
        assert "lacks the role witan:backup" in machine.witan("backup", "other.db", code=1)


def test_service_registers_with_its_defaults_and_any_capitals(recommended):
    app, finder = recommended.grant("web", "--register", "Web"), recommended.grant("finder", "--discover", "*")
    app.spawn("witan register Web --port 80 --no-wait -- sleep 100", "register.log")
    eventually(lambda: f"{app.address}:80" in finder.witan("services", code=None))
    assert len(finder.consul("GET", "/v1/health/service/web").json) == 1
    assert finder.consul("GET", "/v1/agent/self").json["Config"]["Datacenter"] == "dc1"
    assert "lacks" in app.witan("register", "db", "--port", "80", "--", "sleep", "100", code=1)


def test_other_capitals_reach_no_other_grant_and_no_denied_service(recommended):
    def registers(app, service):
        return app.consul("PUT", "/v1/agent/service/register", {"Name": service}).status == 200

    small, large = recommended.grant("case", "--register", "small"), recommended.grant("CASE", host="large")
    assert not registers(large, "small")
    rules = 'service_prefix "" { policy = "write" } service "small" { policy = "read" }'
    policy = recommended.operator.consul("GET", "/v1/acl/policy/name/CASE").json
    recommended.operator.consul("PUT", f"/v1/acl/policy/{policy['ID']}", {"Name": "CASE", "Rules": rules})
    assert registers(large, "Other") and not registers(large, "sMall")
    recommended.operator.witan("grant", "CASE", "--revoke")
    assert registers(small, "small")


@pytest.mark.parametrize("end", ["--renew", "--revoke"])
def test_end_of_a_grant_finds_an_edited_token_and_names_its_clones(recommended, end):
    operator, app = recommended.operator, recommended.grant("edited" + end, "--admin")
    accessor = app.consul("GET", "/v1/acl/token/self").json["AccessorID"]
    operator.witan("consul", "acl", "token", "update", "-id", accessor, "-description", "a laptop", "-merge-policies",
                   "-merge-roles")
    path = "/v1/acl/token/" + accessor
    assert operator.consul("PUT", path, operator.consul("GET", path).json).status == 200
    clone = app.consul("PUT", path + "/clone", {}).json["AccessorID"]
    assert f"token delete -id {clone}" in operator.run(f"witan grant edited{end} {end}")
    assert app.consul("GET", "/v1/acl/token/self").status == 403


def test_simultaneous_grants_of_a_new_name_write_one_context(recommended):
    operator = recommended.operator
    for name in ("twin-a", "twin-b", "twin-c"):
        operator.run(f"for i in 1 2 3; do witan grant {name} --write /twin/ --file {name}.$i.context & done; wait")
        (context,) = operator.folder.glob(f"{name}.*")
        operator.witan("put", "/twin/a", "1", "--context", context)


def test_foreign_files_change_nothing(recommended):
    operator, app = recommended.operator, recommended.grant("kept", "--write", "/kept/")
    operator.witan("init", "other.secret", "--seeds", "other.test")
    (operator.folder / "kept.pem").write_text("a key of another tool")
    for file, complaint in (("other.secret", "another cluster"), ("kept.context", "another kind of file"),
                            ("cluster.secret", "no certificate of this grant")):
        assert complaint in operator.witan("grant", "kept", "--renew", "--certificate", file, code=1)
    app.witan("put", "/kept/a", "1")
    own = operator.folder / "kept.context"
    (operator.folder / "cut.context").touch(0o600)
    (operator.folder / "cut.context").write_text(re.sub("(BEGIN CERTIFICATE-----\n).*\n", r"\1", own.read_text()))
    operator.witan("context", "add", "cut", "cut.context", code=1)
    own.write_text(own.read_text().replace(recommended.seed, "former.test"))
    operator.witan("grant", "kept", "--renew")


@pytest.mark.long
def test_java_client_logs_in_with_the_shown_settings(recommended):
    app = recommended.grant("java", "--write", "/java/")
    app.witan("put", "/java/a", "the-value")
    (app.folder / "jaas").write_text(app.witan("context", "show", "--jaas"))
    flags = [f"-D{line}" for line in app.witan("context", "show", "--java").splitlines()]
    done = app.execute("java", "-XX:TieredStopAtLevel=1", *flags, "-Djava.security.auth.login.config=jaas", "-cp",
                       "/usr/share/java/zookeeper.jar" + NETTY,
                       "org.apache.zookeeper.ZooKeeperMain", "-server", app.field("zookeeper"), "get", "/java/a")
    assert "the-value" in done.stdout


@pytest.mark.long
def test_grant_through_an_upgrade_a_full_quota_and_a_restore(make_recommended):
    cluster = make_recommended(start=False)
    cluster.start("--max-feature-level 13")
    operator, (member,) = cluster.operator, cluster.members
    assert "needs feature level 14" in operator.witan("grant", "app", "--sessions", code=1)
    assert "app" not in operator.witan("auth", "role", "list")
    old = cluster.grant("app", "--write", "/app/")
    member.restart()
    operator.retry("witan grant app --certificate cluster.secret")
    old.witan("put", "/app/a", "kept")

    root = operator.etcd()
    root.call("Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    saved = cluster.grant("app", "--renew", *CERTIFIED, host="saved")
    root.call("Alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
    operator.witan("backup", "copy.db")
    lost = cluster.grant("app", "--renew", *CERTIFIED, host="lost")
    member.wipe()
    shutil.copy(operator.folder / "copy.db", member.folder)
    cluster.start("--restore-from copy.db --hold-writes 100ms")
    for login in ZOOKEEPER_LOGINS:
        assert zookeeper(saved, login).get("/app/a")[0] == b"kept"
    operator.witan("grant", "app", "--renew")  # reaches the revision of the lost renewal again
    assert "has newer credentials" in lost.witan("get", "/app/a", *by_certificate(lost), code=1)
