"""The commands of `consul` for operators, and the `watches` of a configuration, on real processes."""

import http.server
import io
import json
import pathlib
import queue
import random
import tarfile
import threading
from hashlib import sha256

import pytest

from clients.consul_commands import Agent, Granted
from waiting import eventually


@pytest.fixture(scope="module")
def agent(tmp_path_factory):
    with Agent(tmp_path_factory.mktemp("operators")) as running:
        running.start("-dev", "-node", "one").wait()
        yield running


@pytest.fixture
def operator(recommended):
    return Granted(recommended.operator)


@pytest.fixture
def receiver():
    """An HTTP server whose `requests` are (method, headers, JSON)."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            self.server.requests.put((self.command, self.headers, json.loads(body)))
            self.send_response(204)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests = queue.Queue()
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


def lines_of(path, count):
    """Waits until the file has `count` lines, and returns all its lines."""
    return eventually(lambda: path.exists() and (text := path.read_text()).count("\n") >= count and text.splitlines())


def has_ended(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(") ")[-1][0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_info_and_list_peers_describe_the_server(operator):
    info = operator.run("info")
    assert info.startswith("agent:\n\tcheck_monitors = 0\n") and "\tstate = Leader\n" in info
    head, row = operator.run("operator", "raft", "list-peers").splitlines()
    assert head.split()[:6] == ["Node", "ID", "Address", "State", "Voter", "RaftProtocol"]
    assert row.split()[0] == "n1" and row.split()[3:6] == ["leader", "true", "3"]
    assert "CleanupDeadServers = " in operator.run("operator", "autopilot", "get-config")
    assert "Error removing peer" in operator.run("operator", "raft", "remove-peer", "-id=x", code=1)
    assert "Error force leaving" in operator.run("force-leave", "nobody", code=1)


def test_metrics_have_the_figures_of_the_process(agent):
    def requests():
        counters = agent.get("agent/metrics").json["Counters"]
        return next(one["Sum"] for one in counters if one["Name"] == "witan_consul_requests_total")

    assert requests() < requests()
    assert "\nconsul_server_isLeader 1\n" in agent.get("agent/metrics?format=prometheus").text


def test_maint_begins_shows_and_ends_maintenance(agent):
    agent.run("services", "register", "-name=web")
    assert agent.run("maint", "-enable", "-reason=disk") == "Node maintenance is now enabled\n"
    assert agent.run("maint", "-enable", "-service=web", "-reason=b").endswith('is now enabled for "web"\n')
    assert agent.run("maint") == "Node:\n  Name:   one\n  Reason: disk\n\nService:\n  ID:     web\n  Reason: b\n\n"
    agent.run("maint", "-disable")
    agent.run("maint", "-disable", "-service=web")
    assert agent.run("maint") == ""
    assert "Only one of" in agent.run("maint", "-enable", "-disable", code=1)


def test_watch_prints_once_or_runs_its_program_after_each_change(operator):
    assert operator.run("watch", "-type=key", "-key=watched") == "null\n"
    watch = operator.spawn("watch", "-type=key", "-key=watched", "echo $CONSUL_INDEX; cat")
    assert watch.read(2, 30)[1] == "null"
    operator.run("kv", "put", "watched", "x")
    index, text = watch.read(2, 30)
    assert (json.loads(text)["ModifyIndex"], json.loads(text)["Value"]) == (int(index), "eA==")
    assert watch.interrupt() == 0
    assert "exit status 3" in operator.run("watch", "-type=nodes", "exit 3", code=1)
    assert "single key" in operator.run("watch", "-type=key", code=1)


def test_watch_gets_each_event_for_its_node_once(agent):
    watch = agent.spawn("watch", "-type=event", "-name=deploy", "-shell=false", "cat")
    assert watch.line(30) == "[]"
    for _ in range(2):
        agent.run("event", "-name=deploy", "-node=two")
        fired = agent.run("event", "-name=deploy", "-node=^o", "v2")
        assert [f"Event ID: {event['ID']}\n" for event in json.loads(watch.line(30))] == [fired]


def test_snapshot_above_the_usual_body_limit_is_restored_on_a_new_server(operator, tmp_path):
    values = {f"big/{number}": random.Random(number).randbytes(500_000) for number in range(6)}
    for key, value in values.items():
        assert operator.machine.consul("PUT", f"/v1/kv/{key}", value).json
    file = tmp_path / "backup.snap"
    assert operator.run("snapshot", "save", file).startswith("Saved and verified snapshot to index ")
    assert file.stat().st_mode & 0o777 == 0o600
    with tarfile.open(file) as archive:
        digest = sha256(archive.extractfile("state.bin").read()).hexdigest()
        assert f"{digest}  state.bin\n" in archive.extractfile("SHA256SUMS").read().decode()
    assert " KVS " in operator.run("snapshot", "inspect", file)
    operator.run("kv", "delete", "big/0")
    operator.run("snapshot", "restore", file)
    assert operator.get("kv/big/0?raw").body == values["big/0"]
    with Agent(tmp_path) as other:
        other.start("-dev").wait()
        other.run("kv", "put", "later", "x")
        assert other.run("snapshot", "restore", file) == "Restored snapshot\n"
        assert {key: other.get(f"kv/{key}?raw").body for key in values} == values
        assert other.get("kv/later").status == 404


def test_snapshot_of_consul_is_refused_with_advice(agent, tmp_path):
    files = {"meta.json": b'{"Version":1,"Size":2}', "state.bin": b"\x81\xa9"}
    files["SHA256SUMS"] = "".join(f"{sha256(data).hexdigest()}  {name}\n" for name, data in files.items()).encode()
    with tarfile.open(tmp_path / "consul.snap", "w:gz", format=tarfile.USTAR_FORMAT) as archive:
        for name, data in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    error = agent.run("snapshot", "restore", tmp_path / "consul.snap", code=1)
    assert "nothing was restored" in error and "consul kv export" in error


def test_configured_watches_follow_a_reload(tmp_path, receiver):
    def key_watch(name):
        return {"type": "key", "key": "k", "handler": f"cat >> {tmp_path}/{name}"}

    def configure(*watches):
        (tmp_path / "config.json").write_text(json.dumps({"watches": watches}))

    configure(key_watch("kept"), key_watch("removed"))
    with Agent(tmp_path) as agent:
        agent.start("-dev", f"-config-dir={tmp_path}").wait()
        assert lines_of(tmp_path / "kept", 1) == lines_of(tmp_path / "removed", 1) == ["null"]
        agent.run("event", "-name=before")
        handler = {"path": f"http://127.0.0.1:{receiver.server_port}/", "header": {"x-team": ["a"]}}
        configure(key_watch("kept"), {"type": "event", "handler_type": "http", "http_handler_config": handler})
        assert agent.run("reload") == "Configuration reload triggered\n"
        assert receiver.requests.get(timeout=30)[2] == []
        agent.run("kv", "put", "k", "x")
        agent.run("event", "-name=after")
        _, headers, [event] = receiver.requests.get(timeout=30)
        assert (event["Name"], headers["x-team"], headers["X-Consul-Index"]) == ("after", "a", str(event["LTime"]))
        assert json.loads(lines_of(tmp_path / "kept", 2)[1])["Value"] == "eA=="
        assert lines_of(tmp_path / "removed", 1) == ["null"]


@pytest.mark.parametrize("end", ["terminate", "kill"])
def test_handler_ends_with_its_agent(tmp_path, end):
    script = f"trap '' TERM; sleep 600 & echo $! > {tmp_path}/pid; wait"
    (tmp_path / "config.json").write_text(json.dumps({"watches": [{"type": "nodes", "args": ["sh", "-c", script]}]}))
    with Agent(tmp_path) as agent:
        agent.start("-dev", f"-config-dir={tmp_path}").wait()
        [pid] = lines_of(tmp_path / "pid", 1)
        getattr(agent.server.process, end)()
        agent.server.wait(30)
        eventually(lambda: has_ended(pid))


def test_commands_work_through_a_client_agent_until_it_leaves(tmp_path):
    (tmp_path / "web.hcl").write_text('service {\n  name = "web"\n  port = 80\n}\n')
    with Agent(tmp_path) as server, Agent(tmp_path) as client:
        server.start("-server", "-bootstrap", "-node=s", "-bind=127.0.0.1", f"-serf-lan-port={server.serf.number}",
                     f"-data-dir={tmp_path}/s").wait()
        client.start("-node=c", "-bind=127.0.0.1", f"-retry-join={server.serf.address}", f"-data-dir={tmp_path}/c")

        def members():
            return [(row[0], row[2], row[3]) for row in map(str.split, server.run("members").splitlines()[1:])]

        eventually(lambda: members() == [("s", "alive", "server"), ("c", "alive", "client")])
        assert "\tserver = false\n" in client.run("info")
        assert client.run("services", "register", tmp_path / "web.hcl") == "Registered service: web\n"
        eventually(lambda: server.get("catalog/service/web").json)
        server.run("event", "-name=deploy", "-service=web")
        assert (len(client.get("event/list").json), len(server.get("event/list").json)) == (1, 0)
        client.run("snapshot", "save", tmp_path / "backup.snap")
        client.run("snapshot", "restore", tmp_path / "backup.snap")
        assert client.run("leave") == "Graceful leave complete\n"
        assert client.server.wait(30) == 0
        assert members() == [("s", "alive", "server")]
