"""Stored names and values reach a terminal without control characters, and a pipe unchanged."""

import contextlib
import json
import os
import re
import subprocess
import tty

import pytest

import consul_server
import harness
from waiting import eventually

NAME = "grün\x1b[31m\x9b1m\x7f\r\t\nend"
ESCAPED = r"grün\x1b[31m\xc2\x9b1m\x7f\x0d\x09\nend"
VALUE = b"one\ttwo\n\x1b[2J\x9b\xc2\x9b\xc2\xa0\xc2"


def check(text):
    assert not re.search(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]|\nend", text), text
    assert "grün" in text
    return text


def on_terminal(*words, env=None):
    screen, terminal = os.openpty()
    tty.setraw(terminal)
    shown = b""
    with subprocess.Popen([harness.require_witan(), *words], stdout=terminal, stderr=terminal, env=env):
        os.close(terminal)
        with contextlib.suppress(OSError):  # EIO is the end of the output
            while piece := os.read(screen, 65536):
                shown += piece
    os.close(screen)
    return shown.decode()


def member_with_name(directory, *flags):
    return consul_server.ConsulServer(NAME, directory, harness.Options(extra=flags)).start().wait_ready()


@pytest.fixture(scope="module")
def member(tmp_path_factory):
    server = member_with_name(tmp_path_factory.mktemp("terminal"))
    service = {"Service": NAME, "Tags": [NAME]}
    server.put("/v1/catalog/register", {"Node": NAME + "2", "Address": "127.0.0.2", "Service": service})
    server.put("/v1/kv/value", VALUE)
    assert harness.etcdctl(server.endpoint, "put", "/consul/" + NAME, "1").code == 0
    eventually(lambda: len(server.get("/v1/catalog/nodes").json) == 2)
    yield server
    server.dispose()


@pytest.mark.parametrize(
    "line",
    [
        "catalog services -tags",
        "catalog nodes -detailed",
        "members",
        "kv get -keys",
        "kv get -recurse",
        "kv get -recurse -detailed",
        "kv export",
        "services deregister -id " + NAME,
    ],
)
def test_consul_commands_escape_names(member, line):
    check(on_terminal("consul", *line.split(" "), env={"CONSUL_HTTP_ADDR": member.consul_listen}))


@pytest.mark.parametrize("line", ["services", "status", "get --prefix /consul/gr"])
def test_witan_commands_escape_names_and_json_keeps_them(member, line):
    words = [*line.split(), "--endpoints", member.endpoint]
    check(on_terminal(*words))
    objects = [json.loads(one) for one in check(on_terminal(*words, "--json")).splitlines()]
    assert json.dumps(NAME)[1:] in json.dumps(objects)


def test_values_keep_their_lines_on_a_terminal_and_all_bytes_in_a_pipe(member):
    for words, end in (
        (["get", "/consul/value", "--endpoints", member.endpoint], b""),
        (["consul", "kv", "get", "-http-addr", member.consul_listen, "value"], b"\n"),
    ):
        assert on_terminal(*words) == "one\ttwo\n\\u001b[2J\\x9b\\u009b\xa0\\xc2\n"
        assert subprocess.check_output([harness.require_witan(), *words]) == VALUE + end


def test_logs_and_the_report_of_recover_escape_names(member, tmp_path):
    assert ESCAPED in check(member.output.text())
    server = member_with_name(tmp_path, "--log-format=json")
    server.dispose()
    assert NAME in json.loads(check(server.output.text()).splitlines()[0])["message"]
    words = ["recover", "--data-dir", server.data_dir]
    assert json.loads(check(on_terminal(*words, "--dry-run", "--json")))["name"] == NAME
    assert ESCAPED in check(on_terminal(*words, "--yes"))


def test_errors_escape_names(tmp_path):
    (tmp_path / "w.toml").write_text(json.dumps(NAME) + " = 1")
    check(on_terminal("serve", "--config", tmp_path / "w.toml"))
    check(on_terminal("consul", "agent", "-config-file", tmp_path / NAME))
    check(on_terminal("import", "zookeeper", "--dry-run", tmp_path / NAME))
