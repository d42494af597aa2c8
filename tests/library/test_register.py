"""`witan register` and `witan services --follow`."""

import json
import signal
import sys

import pytest

import harness
from clients.commands import run_witan, witan
from waiting import eventually, wait_for

# Listens after a line of input, and ends with the code 7 at SIGTERM.
SERVER = """import signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
print("started", flush=True)
input()
with socket.create_server((sys.argv[1], 80)):
    signal.pause()"""


@pytest.fixture
def member(make_cluster):
    return make_cluster(1)[0]


@pytest.fixture
def start(member, stack):
    return lambda command, *words: stack.enter_context(harness.RunningProcess(
        [harness.require_witan(), command, "--endpoints", member.endpoint, *map(str, words)]))


def listed(file):
    return json.loads(file.read_text())["instances"] if file.exists() else None


def test_program_is_usable_while_it_listens_and_leaves_before_its_signal(recommended, tmp_path):
    web, caller = recommended.grant("web", "--register", "web"), recommended.grant("caller", "--discover", "web")
    file = tmp_path / "web.json"
    caller.running("witan", "services", "web", "--follow", file, "--guard", "--reload",
                   f'cp "$WITAN_SERVICE_FILE" {tmp_path}/seen')
    web.witan("register", "web", "--port", 80, "--", "true")
    server = web.running("witan", "register", "web", "--port", 80, "--weight", 3, "--meta", "a=b=c", "--drain", "1h",
                         "--", sys.executable, "-c", SERVER, web.address)
    wait_for(server, "started")
    assert "critical" in caller.witan("services", "web")
    server.send("\n")
    [instance] = eventually(lambda: listed(tmp_path / "seen"), ignoring=ValueError)
    assert (instance["port"], instance["weight"], instance["meta"]) == (80, 3, {"a": "b=c"})
    assert instance["address"] == web.address
    assert "in use" in web.witan("register", "web", "--port", 80, "--", "true", code=1)
    file.unlink()
    eventually(lambda: listed(file))

    server.process.terminate()
    eventually(lambda: listed(file) == [])
    assert server.process.poll() is None
    # A signal that is repeated at once counts only once.
    assert eventually(lambda: server.process.terminate() or server.process.poll(), pause_s=1) == 7


def test_end_of_a_program_acts_at_once_and_an_expiry_is_kept_across_restarts(member, start, tmp_path):
    file = tmp_path / "web.json"
    follower = start("services", "web", "--follow", file, "--guard")
    words = ("register", "web", "--port", 1, "--no-wait", "--ttl", "2s", "--", "head", "-1")
    server = start(*words)
    eventually(lambda: listed(file))
    server.send("\n")
    assert server.wait() == 0
    eventually(lambda: listed(file) == [])

    server = start(*words)
    eventually(lambda: listed(file))
    server.process.send_signal(signal.SIGKILL)
    wait_for(follower, "of which the guard keeps 1")
    assert follower.interrupt() == 0
    assert "another service" in witan("services", "db", "--follow", file, endpoints=member.endpoint, code=1)
    # As if the follower had been down for 100 s.
    end = listed(file)[0]["kept_until_ms"] - 100_000
    file.write_text(file.read_text().replace(str(end + 100_000), str(end)))
    wait_for(start("services", "web", "--follow", file, "--guard"), "of which the guard keeps 1")
    assert abs(listed(file)[0]["kept_until_ms"] - end) < 10_000


def test_program_and_follower_start_without_the_cluster(member, start, tmp_path):
    member.kill()
    file = tmp_path / "web.json"
    file.write_text("damaged")
    wait_for(start("services", "web", "--follow", file), "was not used")
    wait_for(start("register", "web", "--port", 1, "--no-wait", "--", "sh", "-c", "echo started; cat"), "started")
    assert file.read_text() == "damaged"
    member.start().wait_ready()
    eventually(lambda: listed(file), ignoring=ValueError)


def test_address_that_is_no_host_is_registered_with_a_warning(member):
    wrong = ["10.0.0.1:80", "http://web", "two words", "10.0.0.256", "a..b"]
    for address in [*wrong, "10.0.0.1", "fe80::1%eth0", "shop_web-1.example."]:
        done = run_witan("register", "web", "--port", "1", "--no-wait", "--node", "n", "--address", address,
                         "--endpoints", member.endpoint, "--", "true")
        assert ("nor a host name" in done.stderr) == (address in wrong), address


@pytest.mark.parametrize(("words", "code"), [
    ("register web --port 1", 2), ("register web --port 0 -- true", 2), ("register web --port 1 -- /missing", 127),
    ("register web --port 1 --probe udp -- true", 2), ("services --follow x", 2), ("services web --guard", 2),
    ("services web --follow x --guard-limit 0s", 2), ("services web --follow /missing/x", 1)])
def test_wrong_arguments_fail_at_once(subject, words, code):
    assert run_witan(*words.split(), endpoints=subject.endpoints, code=code).stderr
