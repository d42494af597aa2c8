"""Each recipe works with exactly the rights of its row in security.md, and these rights reach no neighbour."""

import contextlib
import json
import re

import kazoo.client
import pytest

import client
import harness
import library_package
import protos
from clients.dns_queries import dig
from scenes import access
from waiting import eventually, wait_for

TABLE = (harness.REPOSITORY / "docs/operate/security.md").read_text().split("### Recipes")[1].split("\n#")[0]
NEIGHBOURS = ("other", ".other/key", "-2/key", ".~w/key", ".übung/key", "0")


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    with access.secured(tmp_path_factory.mktemp("recipes")) as secured:
        yield secured


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    directory = tmp_path_factory.mktemp("recipe-library")
    library_package.install(directory)
    library_package.compile_program(directory, library_package.PROGRAMS / "rights.cc", directory / "rights")
    return str(directory / "rights")


class Team(contextlib.ExitStack):
    """A user with the rights of the first row that mentions `recipe`."""

    def __init__(self, callers, recipe, name):
        super().__init__()
        self.callers, self.name = callers, name
        self.user = recipe + name.replace("/", "-")
        self.caller = callers.new(self.user)
        self.login = f"{self.user}:{access.password_of(self.user)}"
        row = next(row for row in TABLE.splitlines() if recipe in row)
        for kind, pattern, is_prefix in re.findall(r"`(read|readwrite) (\S+)( --prefix)?`", row):
            key = pattern.replace("NAME", name).encode()
            end = client.prefix_end(key) if is_prefix else b""
            callers.root.grant(self.user, access.READ if kind == "read" else access.READWRITE, key, end)
        stem = name if name.startswith("/") else f"/witan/services/{name}"
        for key in ((stem + neighbour).encode() for neighbour in NEIGHBOURS):
            callers.root.put(key, b"foreign")
            assert self.caller.refusal("Range", key=key) == self.caller.refusal("Put", key=key) == access.DENIED, key

    def argv(self, command, words):
        flags = ["--endpoints", self.callers.server.endpoint, "--user", self.login]
        return [str(harness.require_witan()), *command.split(), *flags, self.name, *map(str, words)]

    def run(self, command, *words):
        done = access.run(*self.argv(command, words))
        assert done.returncode == 0, done.stderr
        return done.stdout

    def start(self, command, *words):
        return self.enter_context(harness.RunningProcess(self.argv(command, words)))

    def library(self, program, recipe, *words):
        argv = [program, self.callers.server.endpoint, self.login, recipe, self.name, *words]
        return self.enter_context(harness.RunningProcess(argv))


def ask(process, line):
    process.send(line + "\n")
    return process.line(40)


@pytest.mark.parametrize("recipe", ["lock", "group", "semaphore", "barrier", "counter", "cache"])
def test_recipe_of_the_library(callers, program, recipe):
    with Team(callers, recipe, f"/library/{recipe}") as team:
        assert team.library(program, recipe).line(40) == "done"


@pytest.mark.parametrize("command", ["lock", "elect"])
def test_lock_and_election(callers, command):
    assert Team(callers, command, f"/{command}").run(command, "--", "echo", "held") == "held\n"


def test_task_queue(callers):
    with Team(callers, "task", "/tasks") as team:
        team.start("task work", "--", "cat")
        team.run("task submit", "work", "--id", "one")
        assert "work" in team.run("task wait", "one")


def test_configuration(callers, tmp_path):
    source, copy = tmp_path / "source", tmp_path / "copy"
    with Team(callers, "configuration", "/configuration") as team:
        team.start("config follow", copy)
        for text in ("first", "second"):
            source.write_text(text)
            team.run("config push", "--create", source)
            eventually(lambda text=text: copy.exists() and copy.read_text() == text)


def test_placement(callers):
    with Team(callers, "placement", "/placement") as team:
        team.run("placement create", "--partitions", 2, "--replicas", 1)
        team.start("placement join", "--id", "first", "--", "true")
        assert "first" in team.run("placement show", "--wait", "30s", "--ready")


def test_messages(callers):
    with Team(callers, "messages", "/messages") as team:
        member = team.start("group join", "--id", "a", "--", "cat")
        wait_for(member, " is a member of ")
        assert team.run("group call", "method", "body") == "body"
        team.run("group broadcast", "topic", "to all")
        wait_for(member, "to all")


def test_recipes_of_zookeeper(callers):
    team = Team(callers, "Curator", "/zk/recipe")
    zookeeper = kazoo.client.KazooClient(callers.server.zookeeper_listen, auth_data=[("digest", team.login)])
    zookeeper.start(30)
    try:
        counter = zookeeper.Counter(team.name)
        with zookeeper.Lock(team.name):
            counter += 2
        assert counter.value == 2
        zookeeper.delete(team.name)
    finally:
        zookeeper.stop()
        zookeeper.close()


def test_service_is_registered_and_discovered(callers, program):
    with Team(callers, "register", "web") as owner, Team(callers, "discover", "web") as reader:
        assert "the node must begin with web@" in owner.library(program, "register", "host").line(40)
        follower = reader.library(program, "discover", "db")
        eventually(lambda: "denied" in ask(follower, "db"))
        instance = owner.library(program, "register", "web@host")
        assert instance.line(40) == "done"
        eventually(lambda: ask(follower, "web") == "instances: web@host")
        assert json.loads(reader.run("services", "--json"))["node"] == "web@host"
        callers.root.consul("PUT", "agent/token/dns", {"Token": callers.root.token})
        (record,) = dig(callers.server.dns_port, "web.service.consul SRV").data
        assert "@" not in record
        assert ask(instance, "drain") == "done"
        eventually(lambda: ask(follower, "web") == "instances: web@host critical")
        instance.process.stdin.close()
        eventually(lambda: ask(follower, "web") == "instances:")


def test_discovery_follows_the_right_on_each_service(callers, program):
    right = {"key": b"/witan/services/pay/", "range_end": b"/witan/services/pay0"}
    with Team(callers, "discover", "shop") as reader:
        follower = reader.library(program, "discover", "pay")
        for node in "ab":
            eventually(lambda: "denied" in ask(follower, "pay"))
            for service in ("shop", "pay"):
                callers.root.put(f"/witan/services/{service}/{node}/{service}".encode(), b"{}")
            eventually(lambda node=node: ask(follower, "shop").endswith(" " + node))
            callers.root.grant(reader.user, access.READ, *right.values())
            eventually(lambda node=node: ask(follower, "pay").endswith(" " + node))
            callers.root.call("RoleRevokePermission", role=reader.user, **right)
        callers.root.call("RoleRevokePermission", role=reader.user, key=b"/witan/nodes/", range_end=b"/witan/nodes0")
        eventually(lambda: "denied" in ask(follower, "shop"))


def test_keys_of_a_service_do_not_affect_others(callers):
    root, team = callers.root, Team(callers, "register", "own").caller
    for key in ("checks/host/serfhealth", "nodes/host", "services/own/host/id", "writers/1/db/host/id", "settings"):
        assert team.refusal("Put", key=f"/witan/{key}".encode()) == access.DENIED
    instance = {"node_address": "127.0.0.1", "mesh_proxy": {"destination": "foreign"}}
    team.put(b"/witan/services/own/own@host/id", json.dumps(instance).encode())
    assert root.consul("GET", "health/connect/foreign").json == []
    session = root.consul("PUT", "session/create").json["ID"]
    assert root.consul("GET", f"session/info/{session}").json[0]["Node"] == callers.server.name


def watch_prefixes(caller, start, *prefixes):
    """Returns the responses to a watch of the range /w/ that names prefixes."""
    request = protos.rpc.WatchRequest(create_request={"key": b"/w/", "range_end": b"/w0", "start_revision": start})
    for prefix in prefixes:
        request.create_request.MergeFromString(b"\xc2\x3e" + bytes([len(prefix)]) + prefix)  # field 1000
    path, _, response = access.METHODS["Watch"]
    stub = caller.channel.stream_stream(path, lambda message: message.SerializeToString(), response.FromString)
    return stub(iter([request]), timeout=30)


def test_watch_of_prefixes_has_no_other_keys(callers):
    def write_all():
        puts = [{"request_put": {"key": key}} for key in (b"/w/a/1", b"/w/b/1", b"/w/c/1")]
        return callers.root.call("Txn", success=puts).header.revision

    def keys(response):
        return [event.kv.key for event in response.events]

    user = callers.new("watcher", b"/w/a/", b"/w/c/", b"/x/")
    for prefixes in ([], [b""], [b"/x/"], [b"/w/a/", b"/w/b/"], [b"/w/a/"] * 257):
        assert next(watch_prefixes(user, 0, *prefixes)).canceled, prefixes
    responses = watch_prefixes(user, write_all(), b"/w/a/", b"/w/c/")
    assert not next(responses).canceled
    assert keys(next(responses)) == [b"/w/a/1", b"/w/c/1"]
    callers.root.grant("watcher", access.READ, b"/w/", b"/w0")
    callers.root.call("RoleRevokePermission", role="watcher", key=b"/w/", range_end=b"/w0")
    write_all()
    assert keys(next(responses)) == [b"/w/a/1", b"/w/c/1"]
    callers.root.call("RoleRevokePermission", role="watcher", key=b"/w/c/", range_end=b"/w/c0")
    assert "permission denied" in next(responses).cancel_reason
