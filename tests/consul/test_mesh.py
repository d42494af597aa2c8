"""The authority, the intentions and the config entries of the mesh: commands, rights, keys, backups and agents."""

import contextlib
import json
import subprocess
import sys

import pytest

import harness
from clients import consul_agents, mesh
from clients.mesh import answer_at, consul, run
from consul_server import call, restart
from earlier import releases
from foreign import access_consul
from scenes import access
from waiting import eventually

MANAGER = "11111111-2222-3333-4444-555555555555"
LEAF = "/v1/agent/connect/ca/leaf/"


@pytest.fixture
def scene(tmp_path):
    with mesh.Scene(tmp_path) as made:
        yield made


def verifies(own, roots):
    command = ["openssl", "verify", "-x509_strict", "-CAfile", roots, "-untrusted", own, own]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def test_intention_and_config_commands(recommended):
    def command(line, code=0):
        return recommended.operator.run("witan consul " + line, code)

    assert "no intentions" in command("intention list", 2)
    assert command("intention create -meta team=a web db") == "Created: web => db (allow)\n"
    assert "duplicate" in command("intention create -deny web db", 1)
    command("intention create -deny '*' db")
    command("intention create api '*'")
    assert command("intention match db") == "web => db (allow)\n* => db (deny)\napi => * (allow)\n"
    assert command("intention check web db") == "Allowed\n"
    assert command("intention check api db", 1) == "Denied\n"
    assert "Meta[team]:" in command("intention get web db")
    listed = json.loads(command("intention list -format=json"))
    assert [one["Precedence"] for one in listed] == [9, 8, 6]
    assert "not found" in command("intention delete wbe db", 1)
    command("intention delete " + listed[0]["ID"])
    recommended.members[0].restart()
    entry = command("config read -kind=service-intentions -name=db")
    assert [(one["Name"], one["Action"]) for one in json.loads(entry)["Sources"]] == [("*", "deny")]
    recommended.operator.witan("consul", "config", "write", "-", stdin='Kind = "service-defaults"\nName = "db"')
    assert command("config list -kind=service-defaults") == "db\n"
    for name in ("db", "'*'"):
        command(f"config delete -kind=service-intentions -name={name}")
    command("intention list", 2)


def test_sidecars_of_the_page_work_with_their_grants_until_a_revocation(recommended):
    operator = recommended.operator
    operator.run(mesh.script_of_page("mesh.md", "as the operator"))
    db, web = (recommended.application(name, name) for name in ("db", "web"))
    (db.folder / "index.html").write_text("from db")
    db.spawn(f"{sys.executable} -m http.server -b 127.0.0.1 8080", "http.log")
    for machine in (db, web):
        mesh.start_from_page(machine, "mesh.md", f"on the machine of {machine.name}")
    assert web.retry("curl -sf 127.0.0.1:9191") == "from db"

    (operator.folder / "ca.json").write_text('{"Provider": "consul", "Config": {"LeafCertTTL": "24h"}}')
    operator.run("witan consul connect ca set-config -config-file ca.json")
    assert "24h" in operator.run("witan consul connect ca get-config")
    assert web.consul("GET", LEAF + "db").status == 403
    operator.run("witan consul intention delete web db")
    eventually(lambda: web.run("curl -sf 127.0.0.1:9191", None) == "")
    operator.run("witan grant web --revoke")
    eventually(lambda: ":9191" not in web.run("ss -ltn"))


def test_intentions_from_files_are_all_checked_before_the_first_is_created(make_consul, tmp_path):
    def file(source, action):
        text = json.dumps({"SourceName": source, "DestinationName": "db", "Action": action}, indent=1)
        (tmp_path / source).write_text(text, encoding="utf-8-sig", newline="\r\n")
        return tmp_path / source

    def create(*words, code=0):
        return consul(server, "intention create", "-file", *words, code=code)

    server = make_consul()[0]
    assert str(tmp_path / "b") in create(file("a", "allow"), file("b", "maybe"), code=1)
    assert "excludes" in create("-deny", file("a", "allow"), code=1)
    assert server.get("/v1/connect/intentions").json == []
    assert create(*(file(name, "allow") for name in "abc")).count("Created") == 3
    assert create("-replace", file("b", "deny")) == "Updated: b => db (deny)\n"
    assert consul(server, "intention match", "db") == "a => db (allow)\nb => db (deny)\nc => db (allow)\n"


def test_config_entries_of_the_files_are_created_when_missing_and_never_changed(tmp_path):
    def intention(name, **fields):
        return {"kind": "service-intentions", "name": name, "sources": [{"name": "*", "action": "deny"}], **fields}

    def listed():
        return sorted((one["DestinationName"], one["Action"]) for one in server.get("/v1/connect/intentions").json)

    too_large = intention("large", sources=[{"name": f"s{i}", "action": "deny"} for i in range(4000)])
    entries = [intention("a"), {"kind": "service-router", "name": "a"}, too_large, intention("b")]
    program = consul_agents.witan_as_consul()
    with consul_agents.Datacenter(program, tmp_path, 3, config_entries={"bootstrap": entries}) as datacenter:
        server = datacenter.servers[0]
        eventually(lambda: listed() == [("a", "deny"), ("b", "deny")])
        for one in datacenter.servers:
            assert one.output.wait_for("service-intentions/large: the config entry would exceed", 30)
            assert any("service-router" in line and "is ignored" in line for line in one.output.text().splitlines())
        for one in datacenter.servers[1:]:  # so that only the first server can create the deleted entry again
            one.stop()
            del one.settings["config_entries"]
            one.start().wait_ready()
        consul(server, "intention create", "-replace", "*", "a")
        server.stop()
        consul(datacenter.servers[1].wait_ready(), "intention delete", "*", "b")
        assert server.start().output.wait_for("created the config entry service-intentions/b", 30)
        assert listed() == [("a", "allow"), ("b", "deny")]
        differing = [line for line in server.output.text().splitlines() if "exists with other contents" in line]
        assert len(differing) == 1 and "service-intentions/a " in differing[0]


def test_new_server_with_acls_creates_its_config_entries_without_a_token(tmp_path):
    settings = {"acl": {"enabled": True, "default_policy": "deny", "tokens": {"master": MANAGER}}}
    settings["config_entries"] = {"bootstrap": [{"kind": "service-defaults", "name": "db", "protocol": "http"}]}
    program = consul_agents.witan_as_consul()
    with contextlib.ExitStack() as stack:
        server = consul_agents.Agent(program, "s1", tmp_path, server=True, bootstrap_expect=1, **settings)
        stack.callback(server.dispose)
        assert server.start().output.wait_for("created the config entry service-defaults/db", 30)
        path = f"/v1/config/service-defaults/db?token={MANAGER}"
        eventually(lambda: server.get(path).status == 200)
        assert server.get(path).json["Protocol"] == "http"


def test_config_write_reads_hcl_and_json_with_any_line_ends(make_consul, tmp_path):
    server, path = make_consul()[0], tmp_path / "entry"
    hcl = 'Kind = "service-intentions"\nName = "db"\nSources = [\n  {\n    Name = "web"\n    Action = "deny"\n  },\n]\n'
    entry = json.dumps({"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "web", "Action": "deny"}]})
    for text in (hcl, hcl.lower(), "\ufeff" + hcl.replace("\n", "\r\n"), entry, "\ufeff" + entry):
        path.write_bytes(text.encode())
        assert consul(server, "config write", path) == "Config entry written: service-intentions/db\n"
        consul(server, "intention check", "web", "db", code=1)
        consul(server, "config delete", "-kind=service-intentions", "-name=db")
    for text, reason in [('Kind = "service-router"\nName = "a"', "invalid config entry kind"), ("Kind = [", "line 1")]:
        assert reason in consul(server, "config write", "-", stdin=text, code=1).replace(":1:", " line 1")
    assert consul(server, "config list", "-kind=service-intentions") == ""


@pytest.mark.long
def test_consuls_commands_and_answers_agree_with_ours(make_consul, real_consul_program, tmp_path):
    def transcript(server):
        def command(*words):
            argv = [real_consul_program, *words[:2], f"-http-addr={server.consul_listen}", *words[2:]]
            done = subprocess.run(argv, capture_output=True, text=True, timeout=30, check=False)
            return done.returncode, done.stdout

        for words in (("web", "db"), ("-deny", "*", "db"), ("api", "*"), ("-deny", "*", "*")):
            yield command("intention", "create", *words)
        yield command("intention", "create", "web", "db")
        yield command("intention", "create", "-replace", "-deny", "api", "*")
        for source, destination in (("web", "db"), ("api", "db"), ("api", "web"), ("a", "b")):
            yield command("intention", "check", source, destination)
            body = {"Target": destination, "ClientCertURI": f"spiffe://a.consul/ns/default/dc/dc1/svc/{source}"}
            yield server.call("POST", "/v1/agent/connect/authorize", body).json["Authorized"]
        yield command("intention", "match", "db")
        yield command("intention", "match", "-source", "api")
        yield command("intention", "delete", "web", "db")
        yield [(one["SourceName"], one["Precedence"]) for one in server.get("/v1/connect/intentions").json]
        upstreams = [{"DestinationName": "db", "LocalBindPort": 9191}]
        connect = {"SidecarService": {"Proxy": {"Upstreams": upstreams}}}
        server.put("/v1/agent/service/register", {"Name": "web", "Port": 80, "Tags": ["a"], "Connect": connect})
        server.put("/v1/agent/service/register", {"Name": "web", "ID": "w2", "Connect": {"Native": True}})
        eventually(lambda: len(server.get("/v1/health/connect/web").json) == 2)
        for one in sorted(server.get("/v1/health/connect/web").json, key=lambda one: one["Service"]["ID"]):
            service, proxy = one["Service"], one["Service"].get("Proxy") or {}
            yield [service.get(name) for name in ("ID", "Service", "Kind", "Port", "Tags", "Connect")]
            yield [proxy.get(name) for name in ("DestinationServiceID", "LocalServicePort")]
            yield [(each["DestinationType"], each["LocalBindPort"]) for each in proxy.get("Upstreams") or []]
        server.put("/v1/agent/service/deregister/web")
        yield sorted(server.get("/v1/agent/services").json)
        query = {"Name": "geo-", "Template": {"Type": "name_prefix_match", "Regexp": "^geo-(.*)$"}}
        assert server.call("POST", "/v1/query", query | {"Service": {"Service": "${match(1)}"}}).status == 200
        found = server.get("/v1/query/geo-web/execute").json
        yield [found[name] for name in ("Service", "Datacenter", "Failovers")], len(found["Nodes"])
        yield server.get("/v1/query/none/execute").status, server.get("/v1/kv/a?dc=none").text

    with consul_agents.Datacenter(real_consul_program, tmp_path, connect={"enabled": True}) as theirs:
        assert list(transcript(make_consul()[0])) == list(transcript(theirs.servers[0]))


def test_rotation_keeps_old_and_new_certificates_valid_for_old_and_new_roots(scene, make_consul):
    server = make_consul()[0]
    old = scene.identity(server, "web")
    consul(server, "connect ca rotate")
    new = scene.identity(server, "web")
    assert old[0].read_text() != new[0].read_text()
    assert [verifies(own, roots) for own in (old[0], new[0]) for roots in (old[1], new[1])] == [True] * 4
    consul(server, "connect ca rotate", "-drop-old-roots")
    alone = scene.identity(server, "web")
    assert (verifies(*alone), verifies(new[0], alone[1]), verifies(alone[0], new[1])) == (True, False, False)


def test_key_of_the_authority_leaves_only_in_a_backup_and_needs_the_key_file(scene, make_consul, tmp_path):
    first, second = tmp_path / "first.key", tmp_path / "second.key"
    for path in (first, second):
        missing = run("serve", "--data-dir", tmp_path / "unused", "--ca-key-file", path, code=1)
        assert f"--ca-key-file: the key file {path} cannot be read" in missing
        run("key", path)
    server = make_consul()[0]
    roots = scene.identity(server, "web")[1]
    everything = harness.etcdctl(server.endpoint, "get", "--prefix", "").out
    assert "BEGIN CERTIFICATE" in everything
    assert "PRIVATE KEY" not in everything + consul(server, "connect ca get-config")

    restart(server, "--ca-key-file", str(first)).output.wait_for("now encrypted", 20)
    run("backup", tmp_path / "backup", "--endpoints", server.endpoint)
    assert b"PRIVATE KEY" not in (tmp_path / "backup").read_bytes()
    server.stop()
    server.data_dir = tmp_path / "restored"
    place = ("--data-dir", server.data_dir, "--peer-listen", server.peer_port.address)
    run("restore", tmp_path / "backup", "--hold-writes=1ms", *place, "--initial-cluster-token", server.options.token)
    for flags in ((), ("--ca-key-file", str(second))):
        assert restart(server, *flags).output.wait_for("this member cannot sign", 20)
        assert mesh.metric(call(server.endpoint, "GET", "/metrics").text, "witan_mesh_can_sign") == 0
        refusal = server.get(LEAF + "web")
        assert (refusal.status, "--ca-key-file" in refusal.text) == (500, True)

    both = tmp_path / "both.key"
    both.touch(0o600)
    both.write_text(second.read_text() + first.read_text())
    assert restart(server, "--ca-key-file", str(both)).output.wait_for("now encrypted", 20)
    assert verifies(scene.identity(restart(server, "--ca-key-file", str(second)), "web")[0], roots)
    consul(restart(server), "connect ca rotate", "-force-without-cross-signing")  # the key file is lost
    assert verifies(*scene.identity(server, "web"))


@pytest.mark.accept
@pytest.mark.released
def test_root_has_no_key_until_the_feature_level_rises(scene, make_consul):
    with releases.previous_program():
        server = make_consul(1, "--max-feature-level=4")[0]
    before = server.get("/v1/connect/ca/roots").json
    assert "needs feature level 6" in server.get(LEAF + "web").text
    restart(server)
    eventually(lambda: server.get(LEAF + "web").status == 200)
    after = server.get("/v1/connect/ca/roots").json
    assert (after["TrustDomain"], len(after["Roots"])) == (before["TrustDomain"], 1)
    assert after["ActiveRootID"] != before["ActiveRootID"]
    assert verifies(*scene.identity(server, "web"))
    assert harness.etcdctl(server.endpoint, "get", "/witan/ca-root").out == ""


def test_sidecar_in_a_configuration_file_may_have_one_or_several_blocks(make_consul, tmp_path):
    server, path = make_consul()[0], tmp_path / "web.hcl"
    upstream = '{ destination_name = "db%d"\n local_bind_port = 919%d }'
    one, two = upstream % (1, 1), upstream % (2, 2)
    for blocks, count in [(f"= [{one}]", 1), (one, 1), (f"= [{one}, {two}]", 2), (f"{one}\n upstreams {two}", 2)]:
        sidecar = f'checks = [{{ ttl = "1m" }}]\n proxy {{ upstreams {blocks} }}'
        path.write_text(f'service {{ name = "web"\n port = 80\n connect {{ sidecar_service {{ {sidecar} }} }} }}')
        consul(server, "services register", path)
        assert len(server.get("/v1/agent/service/web-sidecar-proxy").json["Proxy"]["Upstreams"]) == count
        assert [check["Type"] for check in server.get("/v1/health/checks/web-sidecar-proxy").json] == ["ttl"]


def test_consul_snapshot_has_intentions_and_queries(make_consul, tmp_path):
    source, target = make_consul()[0], make_consul()[0]
    consul(source, "intention create", "-deny", "web", "db")
    assert source.call("POST", "/v1/query", {"Name": "q", "Service": {"Service": "db"}}).status == 200
    consul(target, "intention create", "other", "cache")
    consul(source, "snapshot save", tmp_path / "snapshot")
    consul(target, "snapshot restore", tmp_path / "snapshot")
    assert [one["SourceName"] for one in target.get("/v1/connect/intentions").json] == ["web"]
    assert target.get("/v1/query/q/execute").json["Service"] == "db"


def test_tokens_decide_about_certificates_intentions_and_proxies(scene, tmp_path):
    with access_consul.running(consul_agents.witan_as_consul(), tmp_path, MANAGER) as server:

        def status(secret, method, path, body=None):
            return access_consul.ask(server, secret, method, path, body).status

        def token(**links):
            return access_consul.ask(server, MANAGER, "PUT", "acl/token", links).json["SecretID"]

        web, db = (token(ServiceIdentities=[{"ServiceName": name}]) for name in ("web", "db"))
        rules = 'service "db" { policy = "read"\n intentions = "write" }'
        assert status(MANAGER, "PUT", "acl/policy", {"Name": "owner", "Rules": rules}) == 200
        owner = token(Policies=[{"Name": "owner"}])
        impostor = {"Kind": "connect-proxy", "Name": "web", "Port": 1, "Proxy": {"DestinationServiceName": "db"}}
        for request in [
            (None, "GET", "agent/connect/ca/leaf/web"),
            (web, "GET", "agent/connect/ca/leaf/db"),
            (web, "PUT", "agent/service/register", impostor),
            (web, "PUT", "connect/ca/rotate"),
            (web, "GET", "connect/ca/configuration"),
            (web, "POST", "query", {"Name": "q", "Service": {"Service": "db"}}),
            (db, "PUT", "connect/intentions/exact?source=web&destination=db", {"Action": "allow"}),
            (owner, "PUT", "connect/intentions/exact?source=web&destination=*", {"Action": "allow"}),
            (owner, "PUT", "config", {"Kind": "proxy-defaults", "Name": "global"}),
        ]:
            assert status(*request) == 403, request
        assert "403" in consul(server, "connect proxy", f"-token={web}", "-service=db", "-upstream=a:1", code=1)
        flags = ("-service=db", f"-listen=127.0.0.1:{scene.port()}", "-service-addr=:1", "-register")
        assert "Error registering the proxy" in consul(server, "connect proxy", f"-token={db}", *flags, code=1)

        scene.register(server, "db", scene.enter_context(mesh.Echo("db")).port, headers={"X-Consul-Token": db})
        sidecar = scene.proxy([server], "-sidecar-for", "db", f"-token={db}").says("taking")
        (tmp_path / "token").write_bytes(f"\ufeff{web}\r\n".encode())
        _, port = scene.upstream([server], "web", "db", f"-token-file={tmp_path}/token")
        assert answer_at(port) == ""
        sidecar.says("`consul intention create web db` allows it")
        consul(server, "intention create", f"-token={owner}", "web", "db")
        eventually(lambda: answer_at(port) == "db")
        assert access_consul.ask(server, None, "GET", "connect/intentions").json == []


def test_query_has_the_rights_of_its_token_and_keeps_the_token_secret(tmp_path):
    with access.secured(tmp_path) as callers:
        root, nobody = callers.root, callers.nobody
        reader = callers.consul_token("reader", 'service_prefix "" { policy = "read" } node "a" { policy = "read" }')
        for node in "ab":
            instance = {"Node": node, "Address": "10.0.0.1", "Service": {"Service": "db"}}
            assert root.consul("PUT", "catalog/register", instance).json
        query = {"Name": "q", "Service": {"Service": "db"}}
        path = "query/" + root.consul("POST", "query", query).json["ID"]
        assert nobody.consul("GET", "query/q/execute").json["Nodes"] == []
        assert root.consul("PUT", path, query | {"Token": reader.token}).status == 200
        assert [one["Node"]["Node"] for one in nobody.consul("GET", "query/q/execute").json["Nodes"]] == ["a"]
        (shown,) = root.consul("GET", path).json
        assert shown["Token"] == "<hidden>"
        assert "send its Token again" in root.consul("PUT", path, shown | {"Service": {"Service": "vault"}}).text
        assert root.consul("DELETE", "acl/token/" + reader.accessor).json
        assert nobody.consul("GET", "query/q/execute").status == 403


def test_setting_of_a_proxy_that_is_no_number_is_refused(make_consul):
    server = make_consul()[0]
    for value, status in ((10, 200), ("10", 200), ("ten", 400), (-1, 400), ([1], 400), (1 << 32, 400)):
        limits, timeout = {"max_inbound_connections": value, "other": "x"}, {"connect_timeout_ms": value}
        answers = [server.call("PUT", "/v1/config", {"Kind": "proxy-defaults", "Name": "global", "Config": limits})]
        upstream = {"DestinationName": "db", "LocalBindPort": 1, "Config": timeout}
        for proxy in ({"Config": limits}, {"Upstreams": [upstream]}, {"Config": {"bind_port": value}}):
            service = {"Name": "web", "Connect": {"SidecarService": {"Proxy": proxy, "Check": {"TTL": "1m"}}}}
            answers.append(server.call("PUT", "/v1/agent/service/register", service))
        assert {(one.status, "whole number" in one.text) for one in answers} == {(status, status == 400)}, value


def test_proxies_on_a_client_agent_restart_while_no_member_answers(scene, tmp_path):
    with consul_agents.Datacenter(consul_agents.witan_as_consul(), tmp_path) as datacenter:
        server, agent = datacenter.servers[0], datacenter.client("a1")
        sidecar, _ = scene.service([agent], "db")
        eventually(lambda: server.get("/v1/health/connect/db").json)
        proxy, port = scene.upstream([agent], "web", "db")
        eventually(lambda: answer_at(port) == "db")
        assert consul_agents.dig(agent, "db.connect.consul", "A")["status"] == "NOERROR"
        with mesh.Load(port):
            consul(agent, "connect ca rotate")
            eventually(lambda: sidecar.output.text().count("using a certificate") == 2)
            eventually(lambda: proxy.output.text().count("using a certificate") == 2)
            server.kill()
        for one in (sidecar, proxy):
            one.stop()
            one.start()
        eventually(lambda: answer_at(port) == "db")
