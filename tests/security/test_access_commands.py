"""`witan auth`, `consul acl`, and the other commands with credentials."""

import json
import os
import re
import subprocess
import termios

import pytest

import harness
from clients import consul_agents
from clients.commands import witan
from foreign import access_consul
from scenes import access
from waiting import eventually

ROOT = "--user=root:" + access.password_of("root")


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    with access.secured(tmp_path_factory.mktemp("commands")) as made:
        yield made


def at(server, *words, code=0, stdin="", **variables):
    """Runs a command of `witan` at the server."""
    return witan(*words, code=code, endpoints=server.endpoint, stdin=stdin, env=access.clean_environment(**variables))


def consul(server, token, *words, code=0, program=None, **named):
    done = access.run(program or consul_agents.witan_as_consul(), *words, CONSUL_HTTP_ADDR=server.consul_listen,
                      CONSUL_HTTP_TOKEN=token, **named)
    assert done.returncode == code, (words, done.stdout, done.stderr)
    return done.stdout if code == 0 else done.stderr


def test_first_steps_are_explained_by_the_errors(make_consul):
    server = make_consul(1, "--bcrypt-cost=4")[0]
    assert at(server, "auth", "status") == "access control is off\n"
    assert "witan auth user add root" in at(server, "auth", "enable", code=1)
    assert "--password-file" in at(server, "auth", "user", "add", "root", code=1)
    assert at(server, "auth", "user", "add", "root", stdin="r\n") == "user root: added\n"
    assert "witan auth enable" in at(server, "auth", "login", "root", stdin="r", code=1)
    assert at(server, "auth", "enable") == "access control is on\n"
    assert json.loads(at(server, "auth", "status", "--json"))["enabled"] is True
    for words in (["get", "/a"], ["auth", "user", "list"]):
        assert "--user NAME:PASSWORD" in at(server, *words, code=1)
    assert "authentication failed" in at(server, "auth", "disable", "--user=root:wrong", code=1)
    assert "witan auth login" in at(server, "get", "/a", WITAN_TOKEN="old", code=1)
    token = at(server, "auth", "login", "root", stdin="r").strip()
    assert consul(server, token, "kv", "put", "a", "1") == "Success! Data written to: a\n"
    assert at(server, "auth", "disable", WITAN_TOKEN=token) == "access control is off\n"
    assert at(server, "get", "/consul/a") == "1"


def test_users_and_roles_are_managed(recommended, tmp_path):
    run = recommended.operator.witan

    def auth(line, *more, **named):
        return run("auth", *line.split(), *more, **named)

    (tmp_path / "password").write_text("first\n")
    assert "role list" in auth("user add web --role site", stdin="p", code=4)
    assert "web" not in auth("user list")
    assert auth("role grant site readwrite /site/ --prefix") == "role site: added, and right granted\n"
    auth("role grant site read /a --end /c")
    auth("role grant site write", "/one\x1b")
    auth("role add all")
    auth("role grant all read --prefix", "")
    auth(f"user add web --role site --password-file {tmp_path}/password")
    auth("user add machine --no-password")
    assert "no password user" in run("get", "/site/x", "--user=machine:new", code=1)
    auth("user passwd machine", stdin="\ufeffnew\r\n")
    assert "permission denied" in run("get", "/site/x", "--user=machine:new", code=1)
    auth("user add --no-password", "e\x1b[31m")
    assert "\x1b" not in auth("check", "e\x1b[31m", "read", "/x", code=1)
    auth("user delete", "e\x1b[31m")
    auth("user add anonymous --no-password --role all")
    assert auth("check anonymous read /b", code=1).startswith("denied: ")
    auth("user delete anonymous")
    assert auth("role show all") == "all\tread\tall keys\n"
    assert auth("user show web") == ("site\tread\tfrom /a before /c\nsite\twrite\tkey /one\\x1b\n"
                                     "site\treadwrite\tprefix /site/\n")
    assert json.loads(auth("user show web --json")) == {"user": "web", "roles": ["site"]}
    assert json.loads(auth("role show all --json")) == {"role": "all", "right": "read", "key": "", "prefix": True}
    assert auth("check web write /site/x") == 'allowed: the role site may write the prefix "/site/"\n'
    assert auth("check web write /b", code=1).startswith("denied: ")
    assert json.loads(auth("check anonymous read /b --json", code=1))["allowed"] is False
    run("put", "/site/x", "1", "--user=web:first")
    auth("user passwd web", stdin="second")
    auth("role revoke site /site/ --prefix")
    assert "permission denied" in run("get", "/site/x", "--user=web:second", code=1)
    auth("user grant web all")
    assert run("get", "/site/x", "--user=web:second") == "1"
    assert "role root" in run("auth", "user", "list", "--user=web:second", code=1)
    auth("user revoke web all")
    auth("role revoke all --prefix", "")
    auth("role delete site")
    assert auth("user show web") == "" and "site" not in auth("role list")
    auth("user delete web")
    assert "user list" in auth("user show web", code=4)
    assert "must exist" in auth("user delete root", code=1)


def test_operator_switches_access_control_off_tries_it_and_switches_it_on(make_recommended):
    cluster = make_recommended()
    operator, shop = cluster.operator, cluster.grant("shop", "--write", "/shop/")
    assert "--insecure-clients" in operator.witan("auth", "disable", code=1)
    cluster.members[0].restart("--insecure-clients")
    operator.witan("auth", "disable")
    operator.witan("auth", "trial", "start")
    shop.witan("put", "/other", "1")
    assert "user shop" in operator.witan("auth", "trial", "report", "--clear", code=1)
    operator.retry("witan auth trial report")
    operator.witan("auth", "trial", "stop")
    operator.witan("auth", "enable")
    assert operator.witan("auth", "status") == "access control is on\n"
    token = shop.witan("auth", "login").strip()
    operator.witan("put", "/shop/a", "1", "--token", token)
    assert "permission denied" in operator.witan("put", "/other", "2", "--token", token, code=1)


def test_usage_errors_name_the_whole_command(callers):
    assert "witan auth user add --help" in at(callers.server, "auth", "user", "add", "a", "b", code=2)
    assert "read|write" in at(callers.server, "auth", "check", "a", "list", "/k", code=2)
    assert "add, list" in access.run(harness.require_witan(), "auth", "role").stderr
    assert "Usage: witan auth role grant" in at(callers.server, "auth", "role", "grant", "--help")


@pytest.mark.parametrize("typed, code", [(b"hidden\nhidden\n", 0), (b"hidden\nother\n", 1), (b"hid\x03", -2)])
def test_prompt_hides_the_password_and_restores_the_echo(callers, typed, code):
    screen, terminal = os.openpty()
    words = [harness.require_witan(), "auth", "user", "add", f"typed{code}", ROOT, "--endpoints",
             callers.server.endpoint]
    shown = b""
    with subprocess.Popen(words, stdin=terminal, stdout=terminal, stderr=terminal) as process:
        for prompt, line in zip((b"New password: ", b"Repeat it: "), typed.splitlines(True), strict=False):
            while prompt not in shown:
                shown += os.read(screen, 1000)
            os.write(screen, line)
        assert process.wait(30) == code
    assert b"hid" not in shown + os.read(screen, 1000)
    assert termios.tcgetattr(terminal)[3] & termios.ECHO
    os.close(screen)
    os.close(terminal)
    login = access.outcome(lambda: callers.nobody.call("Authenticate", name=f"typed{code}", password="hidden"))
    assert (login == "OK") == (code == 0)


@pytest.mark.parametrize("by_token", [False, True])
def test_commands_need_only_the_prefix_of_their_name(callers, by_token):
    name = f"app{by_token}"
    user = callers.new(name, f"/{name}/".encode())
    login = f"--token={user.token}" if by_token else f"--user={name}:{access.password_of(name)}"
    for line in ("put @/a 1", "get @/a", "get @/ --prefix", "delete @/a", "lock @/lock -- true",
                 "elect @/leader -- true", "config push --create @/config -", "config get @/config",
                 "task submit @/tasks x", "task list @/tasks", "group members @/group"):
        before, _, program = line.replace("@", f"/{name}").partition(" -- ")
        at(callers.server, *before.split(), login, *(["--", program] if program else []), stdin="1")
    words = [harness.require_witan(), "watch", f"/{name}/a", "--from=1", login, "--endpoints", callers.server.endpoint]
    with harness.RunningProcess(words, env=access.clean_environment()) as watch:
        assert watch.line() == f"put\t/{name}/a\t1"
        assert watch.line() == f"delete\t/{name}/a"
        callers.root.revoke(name)
        callers.root.put(f"/{name}/a".encode(), b"hidden")
        assert "permission denied" in watch.line(30)
    assert "permission denied" in at(callers.server, "lock", f"/{name}/lock", login, "--", "true", code=1)


def test_consul_commands_send_the_token_of_each_source(callers, tmp_path):
    server, secret = callers.server, callers.root.token
    (tmp_path / "token").write_text(secret + "\n")
    assert "403" in consul(server, "", "kv", "put", "a", "1", code=1)
    consul(server, "wrong", "kv", "put", f"-token={secret}", "a", "1", CONSUL_HTTP_TOKEN_FILE=str(tmp_path / "none"))
    consul(server, "wrong", "kv", "get", f"-token-file={tmp_path}/token", "a")
    consul(server, "wrong", "kv", "get", "a", CONSUL_HTTP_TOKEN_FILE=str(tmp_path / "token"))
    assert json.loads(consul(server, secret, "watch", "-type=key", "-key=a"))["Value"] == "MQ=="
    for line in ("lock locks/a true", "services register -name=web", "services deregister -id=web", "info", "members",
                 "event -name=e", "operator raft list-peers", f"snapshot save {tmp_path}/snapshot"):
        consul(server, secret, *line.split())


def test_configured_watch_uses_its_token(tmp_path):
    secret = "12345678-1234-4234-8234-123456789012"
    watch = {"type": "key", "key": "a", "token": secret, "args": ["sh", "-c", f"cat >> {tmp_path}/seen"]}
    with access_consul.running(consul_agents.witan_as_consul(), tmp_path, secret, watches=[watch]) as agent:
        consul(agent, secret, "kv", "put", "a", "1")
        eventually(lambda: (tmp_path / "seen").exists() and "MQ==" in (tmp_path / "seen").read_text())


def test_bootstrap_works_once(tmp_path):
    with access_consul.running(consul_agents.witan_as_consul(), tmp_path, None) as agent:
        assert "Unknown format" in consul(agent, "", "acl", "bootstrap", "-format=xml", code=1)
        secret = json.loads(consul(agent, "", "acl", "bootstrap", "-format=json"))["SecretID"]
        assert "global-management" in consul(agent, secret, "acl", "token", "read", "-self")
        assert "no longer allowed" in consul(agent, "", "acl", "bootstrap", code=1)
        consul(agent, secret, "acl", "set-agent-token", "default", "-", stdin=secret)
        consul(agent, "", "kv", "put", "a", "1")


def test_reset_file_allows_one_more_bootstrap(recommended):
    def bootstrap(code=0):
        return recommended.operator.witan("consul", "acl", "bootstrap", "-format=json", code=code)

    file = recommended.members[0].folder / "witan-data/acl-bootstrap-reset"
    for _ in range(2):
        index = int(re.search(r"reset index: (\d+)", bootstrap(1))[1])
        file.write_text(f"{index + 1}\n")
        bootstrap(1)
        file.write_text(f"{index}\n")
        recommended.operator.witan("consul", "acl", "token", "list", "-token", json.loads(bootstrap())["SecretID"])
        assert "no longer allowed" in bootstrap(1)


ACL_COMMANDS = """
policy create -name=p -description=d -rules=- -meta
policy create -name=q -valid-datacenter=dc1 -valid-datacenter=dc2
policy update -name=p -description=e
policy read -name=p
policy read -name=none
policy update -name=q -no-merge -rules=-
role create -name=r -policy-name=p -service-identity=web:dc1 -meta
role update -id=$role -description=more -policy-name=q -service-identity=web
role list
role update -id=$role -name=r -no-merge -policy-name=q
role read -name=r
token create -accessor=11111111-1111-4111-8111-111111111111 -policy-name=p -role-name=r -expires-ttl=1h -meta
token update -id=11111111 -description=x -service-identity=db -merge-policies -merge-roles
token clone -id=11111111 -description=copy
token read -id=11111111-1111-4111-8111-111111111111
token delete -id=11111111
token read
role delete -name=r
policy delete -name=p
set-agent-token odd x
"""


@pytest.mark.long
def test_acl_commands_print_what_consuls_print(real_consul_program, tmp_path):
    secret = "12345678-1234-4234-8234-123456789012"

    def transcript(program, directory):
        lines, role = [], ""
        with access_consul.running(program, directory, secret) as agent:
            for line in ACL_COMMANDS.strip().splitlines():
                done = access.run(program, "acl", *line.replace("$role", role).split(), CONSUL_HTTP_TOKEN=secret,
                                  stdin='key "a" { policy = "read" }', CONSUL_HTTP_ADDR=agent.consul_listen)
                role = done.stdout.split()[1] if line.startswith("role create") else role
                text = re.sub(r"(Time|Hash|Index):( +)\S.*", r"\1:\2", done.stdout + done.stderr)
                text = re.sub(r"witan: warning: .*\n", "", text)
                text = re.sub(r"\w{8}(-\w{4}){3}-\w{12}", "ID", text)
                lines.append((line, done.returncode, sorted(text.splitlines())))  # Consul lists links in any order
            assert "copy" in consul(agent, secret, "acl", "token", "list", program=program)
            assert "q:\n   ID:  " in consul(agent, secret, "acl", "policy", "list", program=program)
        return lines

    ours = transcript(consul_agents.witan_as_consul(), tmp_path / "witan")
    assert ours == transcript(real_consul_program, tmp_path / "consul")
