"""Other users of a machine find no secret in its files and in its list of processes."""

import pathlib

import pytest

from waiting import eventually

CHMOD = "can be read or changed by other users"


@pytest.fixture(scope="module")
def app(recommended):
    return recommended.grant("app", "--write", "/app/", "--dns")


def test_context_with_secrets_must_be_private_unless_it_is_a_mounted_secret(app):
    write = "witan put /app/a 1 --context {}.context"
    for mode, code in (("644", 2), ("660", 2), ("640", 0)):
        output = app.run(f"install -m {mode} app.context copy.context; {write.format('copy')}", code)
        assert (CHMOD in output) == (code != 0)
    mounted = "mount -t tmpfs none secret; install -m 644 app.context secret; mount -o remount,{} secret; "
    for option, code in (("rw", 2), ("ro", 0)):
        app.run(f"mkdir -p secret; unshare --mount sh -ec '{mounted.format(option)}{write.format('secret/app')}'", code)


def test_tokens_come_from_private_files(recommended, app):
    (member,), token = recommended.members, app.field("token")
    member.run(f"echo {token} > token; echo 'dns-token = \"{token}\"' > secret.toml; chmod 644 token secret.toml")
    for command in ("serve --config secret.toml", "agent --config secret.toml", "serve --dns-token-file token",
                    "serve --replication-token-file token", "serve --consul-default-token-file token",
                    "agent --agent-token-file token", "get a --token-file token"):
        assert CHMOD in member.run(f"witan {command}", 2, timeout_s=10), command
    member.run("chmod 600 token")
    recommended.operator.run("witan consul services register -name=db -address=10.9.0.77 -port=1")
    member.restart("--dns-token-file token")
    member.retry("dig +short -p 8600 @127.0.0.1 db.service.consul | grep 10.9.0.77")
    as_app = f"--token-file {member.folder}/token"
    recommended.operator.run(f"witan put /app/b 1 {as_app} && ! witan put /other 1 {as_app}")


@pytest.mark.parametrize("flags", ["--token {token}", "--user=app:{password}"])
def test_secret_in_a_flag_works_and_leaves_the_list_of_processes(app, flags):
    secrets = {name: app.field(name) for name in ("token", "password")}
    process = app.spawn(f"witan watch /app/c {flags.format(**secrets)}", "events")
    eventually(lambda: app.run("witan put /app/c 1; grep /app/c events", None))
    shown = pathlib.Path(f"/proc/{process.pid}/cmdline").read_text()
    process.terminate()
    process.wait()
    assert "watch" in shown and not any(secret in shown for secret in secrets.values())


def test_followed_file_is_private_unless_it_has_a_mode(app):
    app.run("echo password | witan config push --create /app/config -")
    app.run("touch kept changed; chmod 644 kept changed")
    for name, flags, mode in (("new", "", 0o600), ("shared", "--mode 664", 0o664), ("kept", "", 0o644),
                              ("changed", "--mode 640", 0o640)):
        follower = app.spawn(f"witan config follow /app/config {name} {flags}", "follower")
        app.retry("grep 'has version' follower")
        follower.terminate()
        follower.wait()
        assert (app.folder / name).stat().st_mode & 0o777 == mode, name
    assert "octal" in app.run("witan config follow /app/config new --mode rw", 1)
