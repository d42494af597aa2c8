"""Switches with a value, in the commands with Go's flags. src/program/main/switches_test.cc has the other commands."""

import http.server
import json
import pathlib
import re
import subprocess
import threading

import pytest

import harness
from clients.commands import run_witan, witan

SOURCES = pathlib.Path(__file__).parents[2] / "src"
ID = "00000000-0000-0000-0000-00000000000a"
# One object serves as entry, node, member, token, policy and so on.
RECORD = {"ID": ID, "AccessorID": ID, "Name": "a", "Description": "d", "Key": "k", "Value": "dg==", "Node": "n",
          "Status": 1, "CreateIndex": 1}
LINKS = {"Policies": [{"ID": ID}], "Roles": [{"ID": ID}], "ServiceIdentities": [{"ServiceName": "s"}],
         "NodeIdentities": [{"NodeName": "n"}]}
# The words with which a command reaches its switches. The first matching pattern counts.
WORDS = {
    "acl token update": f"-id={ID} -policy-id={ID} -role-id={ID} -service-identity=a -node-identity=a:dc1",
    "acl .* list": "", "acl token create": "-policy-name=a", "acl role create": "-name=a -policy-name=a",
    "acl binding-rule create": "", "acl (auth-method .*|policy create)": "-name=a", "acl .*": f"-id={ID}",
    "config delete": "-kind=k -name=a", "config write": "-", "connect ca set-config": "-config-file=-",
    "connect proxy": "-service=a", "force-leave|intention match|kv (get|delete)": "k", "intention create": "a b",
    "kv put": "k dg==", "lock": "k true", ".*": "",
}
# One short run cannot show the effect of these switches, or `true` is also their default.
ALIKE = ("lock .*|watch -shell|connect proxy -log-json|intention (create -allow|match -destination)|tls ca create .*"
         "|(.* create|acl token update) -no-merge|.* -keep-trying")


@pytest.fixture
def recorder():
    """A mock of Consul's API, with the list `requests`."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self):
            server.requests.append((self.command, self.path, self.rfile.read(int(self.headers["Content-Length"] or 0))))
            path = self.path.partition("?")[0]
            record = RECORD | LINKS if path.startswith(("/v1/acl/token", "/v1/acl/role")) else RECORD
            body = [record] if path.endswith(("s", "/kv/k")) else record
            text = json.dumps({"web": ["tag"]} if path.endswith("/services") else body).encode()
            self.send_response(403 if "/session/" in path else 200)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        do_GET = do_PUT = do_POST = do_DELETE = answer

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests = []
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


def switches_of(command):
    return re.findall(r"^  (-[a-z0-9-]+)$", witan("consul", *command.split(), "-help"), re.MULTILINE)


def test_false_is_like_no_switch_in_every_command_of_consul(recorder, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    env = {"CONSUL_HTTP_ADDR": f"127.0.0.1:{recorder.server_port}", "HOME": str(tmp_path)}

    def effect(command, *flags):
        words = next(words for pattern, words in WORDS.items() if re.fullmatch(pattern, command))
        recorder.requests = []
        done = run_witan("consul", *command.split(), *flags, *words.split(), env=env, stdin="{}")
        for file in tmp_path.glob("*.pem"):
            file.unlink()
        return done.returncode, done.stdout, re.sub("witan: warning: .*\n", "", done.stderr), recorder.requests

    commands = set(re.findall(r"^  ([a-z -]+?) +[A-Z]", witan("consul", "-help"), re.MULTILINE)) - {"agent", "validate"}
    assert len(commands) > 60
    unseen = []
    for command in sorted(commands):
        switches = switches_of(command)
        own = [switch for switch in switches if switch != "-stale" or command == "kv get"]  # one function reads -stale
        if not own:
            continue
        plain = effect(command)
        off = [f"{switch}=false" for switch in switches if switch != "-allow"]  # that one alone is rejected
        assert effect(command, *off) == plain, command
        unseen += [(command, switch) for switch in own
                   if not re.fullmatch(ALIKE, f"{command} {switch}") and effect(command, f"{switch}=true") == plain]
    assert not unseen, f"the comparison would not notice if these switches were on: {unseen}"
    code, _, errors, requests = effect("kv delete", "-recurse=")
    assert (code, requests) == (1, []) and "invalid value" in errors


def test_false_is_like_no_switch_in_an_agent_of_consul(tmp_path):
    def verdict(*flags):
        done = run_witan("check", "consul", f"-data-dir={tmp_path}", "-bind=127.0.0.1", *flags)
        return done.returncode, done.stdout, done.stderr

    assert verdict(*(f"{switch}=false" for switch in switches_of("agent"))) == verdict()
    assert verdict("-server=true", "-bootstrap=true") != verdict()


def test_commands_read_only_arguments_that_their_folder_declares():
    """cli::Arguments returns the fallback for a misspelt name. The sources also show the rarely used paths."""
    name = r'"(-*\w[\w-]*)"'
    reading = r"\b(?:arguments_?|in)\.(?:has|text|all|number|duration)\(" + name
    count = 0
    for folder in [*SOURCES.glob("program/cli/**/"), *SOURCES.glob("recipes/*/commands")]:
        text = "".join(file.read_text() for file in [*folder.glob("*.cc"), *folder.glob("*.h")])
        declared = set(re.findall(name + ",", re.sub(reading, "", text)))
        read = set(re.findall(reading, text))
        assert not read - declared, folder
        count += len(read)
    assert count > 150


def test_an_idle_flag_gets_a_warning_and_the_command_runs(recorder):
    done = run_witan("consul", "kv", "get", f"-http-addr=127.0.0.1:{recorder.server_port}", "-separator=:", "k", code=0)
    assert (done.stdout, done.stderr) == ("v\n", "witan: warning: -separator has no effect without -keys\n")


@pytest.mark.parametrize("line, reason", [
    ("kv put -modify-index=5 k v", "-modify-index needs -cas"),
    ("kv put -cas -modify-index=5 -acquire -session=s k v", "-acquire does not go with -cas"),
    ("acl policy delete -id=a -name=b", "-name does not go with -id"),
    ("intention create -allow=false a b", "use -deny"),
])
def test_a_flag_whose_loss_would_do_harm_is_rejected(recorder, line, reason):
    env = {"CONSUL_HTTP_ADDR": f"127.0.0.1:{recorder.server_port}"}
    assert reason in run_witan("consul", *line.split(), env=env, code=1).stderr


@pytest.mark.parametrize("command", ["version", "completion bash", "key", "consul keygen"])
def test_a_full_disk_behind_the_output_is_an_error(command):
    with open("/dev/full", "w") as full:
        done = subprocess.run([harness.require_witan(), *command.split()], stdout=full, stderr=subprocess.PIPE,
                              check=False)
    assert done.returncode == 1 and b"output" in done.stderr
