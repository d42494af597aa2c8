"""Agents, proxies, the library and secondary datacenters while tokens and roles end, return and are copied."""

import shutil

import pytest

import consul_server
import harness
import library_package
from clients import consul_agents, mesh
from clients.mesh import answer_at, exchange, run
from foreign import access_consul
from foreign.access_consul import ask
from scenes import access
from scenes.wan_servers import MANAGER, wan_server
from waiting import eventually

SECRET = "99999999-2222-3333-4444-555555555555"
ALL_RIGHTS = [{"Name": "global-management"}]


@pytest.fixture
def scene(tmp_path):
    with mesh.Scene(tmp_path) as made:
        yield made


@pytest.fixture
def server(tmp_path):
    with access_consul.running(consul_agents.witan_as_consul(), tmp_path, MANAGER) as started:
        yield started


def manage(server, method, path, body=None):
    return ask(server, MANAGER, method, path, body).json


def may_read(server, secret):
    return ask(server, secret, "GET", "kv/missing").status == 404


def start(process):
    assert process.start().output.wait_for(harness.WitanServer.ready_line, 30), process.log_tail()
    return process


def client_agent(scene, server, folder, **settings):
    joins = [server.peer_port.address]
    agent = consul_agents.Agent(server.program, "a1", scene.directory / folder, retry_join=joins, **settings)
    scene.callback(agent.dispose)
    return agent


def linked_servers(scene):
    """A primary and a secondary datacenter, and the replication token, whose secret is SECRET."""
    acl = {"enabled": True, "default_policy": "deny"}
    one, seed = wan_server(scene, "dc1", acl=acl | {"tokens": {"master": MANAGER}})
    token = manage(one, "PUT", "acl/token", {"SecretID": SECRET, "Policies": ALL_RIGHTS})
    two, _ = wan_server(scene, "dc2", acl=acl | {"tokens": {"replication": SECRET}}, retry_join_wan=seed)
    assert two.output.wait_for("replicating from the datacenter dc1", 30)
    return one, two, token


def test_proxies_carry_nothing_while_their_rights_are_gone(scene, server):
    def set_rules(name, rules):
        manage(server, "PUT", "acl/policy/" + policies[name]["ID"], {"Name": name, "Rules": rules})

    policies, tokens = {}, {}
    for name in ("db", "web"):
        policies[name] = manage(server, "PUT", "acl/policy", {"Name": name})
        links = {"ServiceIdentities": [{"ServiceName": name}], "Policies": [{"Name": name}]}
        tokens[name] = manage(server, "PUT", "acl/token", links)
    manage(server, "POST", "connect/intentions", {"SourceName": "web", "DestinationName": "db", "Action": "allow"})
    scene.register(server, "db", scene.enter_context(mesh.Echo("db")).port, headers={"X-Consul-Token": MANAGER})
    # A proxy with -register registers when its start is over, after which a refusal no longer ends the process.
    db = scene.proxy([server], "-token", tokens["db"]["SecretID"], "-sidecar-for", "db").says("taking the connections")
    set_rules("web", 'service "web-proxy" { policy = "write" }')
    public = ("-listen", f"127.0.0.1:{scene.port()}", "-service-addr", f"127.0.0.1:{scene.port()}", "-register")
    web, port = scene.upstream([server], "web", "db", "-token", tokens["web"]["SecretID"], *public)
    eventually(lambda: manage(server, "GET", "catalog/service/web-proxy"))

    def check_interruption(revoke, restore):
        with mesh.connect(port) as lasting:
            assert exchange(lasting) == "db"
            revoke()
            eventually(lambda: exchange(lasting) == "")
        assert answer_at(port) == ""
        restore()
        eventually(lambda: answer_at(port) == "db")

    without_intentions = 'service "db" { policy = "write" intentions = "deny" }'
    check_interruption(lambda: set_rules("db", without_intentions), lambda: set_rules("db", ""))
    db.says("may no longer read the intentions")
    check_interruption(lambda: set_rules("web", 'service "web" { policy = "deny" }'), lambda: set_rules("web", ""))
    web.says("may no longer act as web")
    again = {field: tokens["db"][field] for field in ("SecretID", "ServiceIdentities")}
    check_interruption(
        lambda: manage(server, "DELETE", "acl/token/" + tokens["db"]["AccessorID"]),
        lambda: manage(server, "PUT", "acl/token", again),
    )


@pytest.mark.parametrize("kind", ["member", "agent"])
def test_token_of_a_process_survives_a_crash_only_with_persistence(scene, server, kind):
    process = server if kind == "member" else start(client_agent(scene, server, "a", acl={"enabled": True}))

    def restart(persistence):
        process.kill()
        process.settings["acl"]["enable_token_persistence"] = persistence
        start(process)
        eventually(lambda: may_read(process, MANAGER))

    restart(True)
    assert ask(process, MANAGER, "PUT", "agent/token/acl_token", {"Token": MANAGER}).status == 200
    restart(False)
    assert not may_read(process, None)
    restart(True)
    assert may_read(process, None)
    assert ask(process, MANAGER, "PUT", "agent/token/default", {"Token": ""}).status == 200
    restart(True)
    assert not may_read(process, None)
    process.kill()
    [saved] = process.data_dir.rglob("agent-tokens")
    assert saved.stat().st_mode & 0o077 == 0
    saved.write_bytes(saved.read_bytes()[:-1])
    assert process.start().output.wait_for("delete the file, and set the tokens again", 30)


def test_copy_of_an_agent_gets_the_node_only_after_the_original_is_silent(scene, server):
    def address():
        return manage(server, "GET", "catalog/node/a1")["Node"]["Address"]

    original = start(client_agent(scene, server, "original"))
    eventually(lambda: ask(original, MANAGER, "PUT", "session/create").status == 200)
    assert ask(original, MANAGER, "PUT", "agent/service/register", {"Name": "web"}).status == 200
    clone = client_agent(scene, server, "clone", bind_addr="127.0.0.2")
    [state] = original.data_dir.rglob("agent-state")
    copy = clone.data_dir / state.relative_to(original.data_dir)
    copy.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(state, copy)
    assert clone.start().output.wait_for('stays at "127.0.0.1"', 30)
    clone.stop()
    assert address() == "127.0.0.1"
    start(clone)
    original.kill()
    eventually(lambda: address() == "127.0.0.2")
    assert len(manage(server, "GET", "session/list")) == 1


def test_local_token_follows_its_role_and_not_the_name(scene):
    one, two, _ = linked_servers(scene)
    role = manage(one, "PUT", "acl/role", {"Name": "team", "Policies": ALL_RIGHTS})
    manage(one, "PUT", "acl/role", {"Name": "empty"})
    eventually(lambda: len(manage(two, "GET", "acl/roles")) == 2)
    local = manage(two, "PUT", "acl/token", {"Local": True, "Roles": [{"Name": "team"}]})["SecretID"]
    manage(one, "PUT", "acl/role/" + role["ID"], {"Name": "team"})
    eventually(lambda: not may_read(two, local))
    manage(one, "PUT", "acl/role/" + role["ID"], {"Name": "crew", "Policies": ALL_RIGHTS})
    eventually(lambda: may_read(two, local))
    two.stop()
    manage(one, "DELETE", "acl/role/" + role["ID"])
    manage(one, "PUT", "acl/role", {"Name": "crew", "Policies": ALL_RIGHTS})
    assert two.start().output.wait_for("replicating from the datacenter dc1", 30)
    assert not may_read(two, local)


def test_global_tokens_end_with_the_replication_token_but_not_with_the_data_of_the_primary(scene):
    one, two, token = linked_servers(scene)
    local = manage(two, "PUT", "acl/token", {"Local": True, "Policies": ALL_RIGHTS})["SecretID"]
    manage(one, "DELETE", "acl/token/" + token["AccessorID"])
    assert two.output.wait_for("global tokens are invalid here", 30)
    assert [may_read(two, secret) for secret in (MANAGER, SECRET, local)] == [False, False, True]
    assert ask(two, local, "PUT", "agent/token/replication", {"Token": MANAGER}).status == 200
    eventually(lambda: may_read(two, MANAGER))
    two.stop()
    one.stop()
    one.data_dir = scene.directory / "empty"
    start(one)
    assert two.start().output.wait_for("the members need a replication token", 30)
    assert may_read(two, MANAGER)


def test_secondary_has_secrets_and_a_signer_only_under_access_control(scene):
    clusters = {name: consul_server.cluster(1, scene.directory / name) for name in ("dc1", "dc2")}
    links = [f"--federate={name}={cluster.endpoints}" for name, cluster in clusters.items()]
    for name, cluster in clusters.items():
        names = (f"--consul-datacenter={name}", "--primary-datacenter=dc1")
        cluster.options.extra = (*names, *links, f"--replication-token={MANAGER}")

    def auth(member, *words):
        run("auth", *words, "--endpoints", member.endpoint, "--user", "root:pw")

    def secure(member):
        consul_server.call(member.endpoint, "POST", "/v3/auth/user/add", {"name": "root", "password": "pw"})
        consul_server.call(member.endpoint, "POST", "/v3/auth/user/grant", {"user": "root", "role": "root"})
        auth(member, "enable")

    def backup_has_secret():
        path = scene.directory / "backup"
        path.unlink(missing_ok=True)
        run("backup", path, "--endpoints", two.endpoint, "--user", "root:pw")
        return MANAGER.encode() in path.read_bytes()

    one = scene.enter_context(clusters["dc1"])[0]
    secure(one)
    login = consul_server.call(one.endpoint, "POST", "/v3/auth/authenticate", {"name": "root", "password": "pw"})
    assert ask(one, login.json["token"], "PUT", "acl/token", {"SecretID": MANAGER, "Policies": ALL_RIGHTS}).json
    two = scene.enter_context(clusters["dc2"])[0]
    assert two.output.wait_for("replicating from the datacenter dc1", 30)
    assert not backup_has_secret()
    assert "only after access control is on" in two.get("/v1/agent/connect/ca/leaf/web").text
    secure(two)
    assert may_read(two, MANAGER)
    eventually(lambda: ask(two, MANAGER, "GET", "agent/connect/ca/leaf/web").status == 200)
    eventually(lambda: manage(two, "GET", "acl/token/self")["SecretID"] == MANAGER)
    assert backup_has_secret()
    one.kill()
    auth(two, "disable")
    eventually(lambda: not backup_has_secret())
    auth(two, "enable")
    assert may_read(two, MANAGER)


def test_library_gives_no_kept_values_while_its_rights_are_gone(scene, tmp_path):
    library_package.install(tmp_path)
    library_package.compile_program(tmp_path, library_package.PROGRAMS / "kept_values.cc", tmp_path / "kept")
    callers = scene.enter_context(access.secured(tmp_path / "cluster"))
    root = callers.root
    root.add_user("app", b"/kept/", b"/witan/", kind=access.READ)
    root.put(b"/kept/key", b"value")
    assert root.consul("PUT", "catalog/register", {"Node": "n", "Address": "host", "Service": {"Service": "kept"}}).json
    argv = [str(tmp_path / "kept"), callers.server.endpoint, "app:" + access.password_of("app")]
    program = scene.enter_context(harness.RunningProcess(argv))

    def state():
        program.send("\n")
        return program.line(30)

    eventually(lambda: state() == "value, host")
    root.revoke("app")
    eventually(lambda: state().count("permission denied") == 2)
    root.call("UserGrantRole", user="app", role="app")
    eventually(lambda: state() == "value, host")
    root.call("UserDelete", name="app")
    eventually(lambda: state().count("authentication failed") == 2)
