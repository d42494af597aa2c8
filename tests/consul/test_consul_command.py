"""Runs the program under the name `consul`: the agent as test harnesses start it, and the client commands."""

import json
import os
import signal
import subprocess

import pytest

import harness
from clients.consul_commands import Agent, Granted
from consul_server import call
from waiting import eventually


@pytest.fixture(scope="module")
def agent(tmp_path_factory):
    with Agent(tmp_path_factory.mktemp("consul")) as running:
        running.start("-dev", "-node", "one").wait()
        yield running


@pytest.fixture(scope="module")
def app(recommended):
    return Granted(recommended.grant("app", "--write=/consul/k*", "--write=/consul/limit*", "--sessions",
                                     "--register=web", "--register=db", "--discover=*"))


def test_dev_agent_of_py_consul_registers_its_services_and_removes_its_data(tmp_path):
    config = {"ports": {"serf_lan": 1, "serf_wan": 2, "server": 3, "grpc": -1}, "performance": {"raft_multiplier": 1},
              "enable_script_checks": True, "service": {"name": "own", "check": {"ttl": "1m"}}}
    (tmp_path / "config.json").write_text(json.dumps(config))
    with Agent(tmp_path) as agent:
        agent.start("-dev", "-bind=127.0.0.1", f"-config-dir={tmp_path}", f"-pid-file={tmp_path}/pid")
        assert agent.wait() == "127.0.0.1:3"
        assert any("without effect here: performance" in line for line in agent.server.lines)
        assert (tmp_path / "pid").read_text() == str(agent.server.process.pid)
        agent.server.process.send_signal(signal.SIGHUP)
        eventually(lambda: agent.get("health/service/own").json)
        assert agent.get("catalog/services").text.startswith('{\n    "')
        assert list(tmp_path.glob("witan-dev-*"))
        assert agent.server.interrupt() == 0
    assert os.listdir(tmp_path) == ["config.json"]


def test_agent_meets_the_conditions_of_the_go_harness(tmp_path):
    with Agent(tmp_path) as agent:
        config = {"node_name": "node-1", "node_id": "0b1f4a1e-0000-4000-8000-000000000001", "bootstrap": True,
                  "server": True, "data_dir": f"{tmp_path}/data", "segments": None, "disable_update_check": True,
                  "log_level": "debug", "bind_addr": "127.0.0.1", "addresses": {}, "acl": {"tokens": {}},
                  "ports": {"https": 1, "serf_lan": 2, "serf_wan": 3, "server": 4, "grpc": 5, "grpc_tls": 6},
                  "connect": {"enabled": True}, "peering": {"enabled": True}, "skip_leave_on_interrupt": True,
                  "version": json.loads(agent.run("version", "-format=json"))["Version"]}
        (tmp_path / "config.json").write_text(json.dumps(config))
        agent.start("-config-file", tmp_path / "config.json").wait()
        eventually(lambda: agent.get("catalog/nodes").index >= 2)
        assert agent.get("health/node/node-1").json[0]["CheckID"] == "serfHealth"
        assert agent.get("agent/connect/ca/roots").json["ActiveRootID"]
        assert agent.server.interrupt() == 0
        # The data of a single server must not start as a cluster of its own when more servers are expected.
        assert "token" in agent.run("agent", "-config-file", tmp_path / "config.json", "-bootstrap=false",
                                    "-bootstrap-expect=2", f"-retry-join={agent.serf.address}", code=1)


def test_listed_servers_form_one_cluster(tmp_path):
    with Agent(tmp_path) as a, Agent(tmp_path) as b, Agent(tmp_path) as c:
        def start(name, one):
            return one.start("-server", "-bootstrap-expect=3", f"-node={name}", f"-data-dir={tmp_path / name}",
                             "-bind=127.0.0.1", f"-serf-lan-port={one.serf.number}",
                             *(f"-retry-join={other.serf.address}" for other in (a, b, c)))

        for one in list(map(start, "abc", (a, b, c))):
            one.wait()
        a.run("kv", "put", "shared", "1")
        assert c.server.interrupt() == 0
        start("c", c).wait()
        assert c.run("kv", "get", "shared") == "1\n"
        eventually(lambda: [line.split()[0] for line in b.run("members").splitlines()] == ["Node", "a", "b", "c"])


def test_usage_errors_have_the_exit_codes_of_consul(agent):
    assert "Usage" in agent.run("nonsense", code=127)
    assert agent.run("kv", "get", "-x", code=1).startswith("flag provided but not defined: -x\n")
    assert "Error querying" in agent.run("kv", "get", "-http-addr", agent.serf.address, "a", code=1)
    assert "Unix sockets" in agent.run("members", "-http-addr=unix:///nowhere", code=1)
    assert subprocess.check_output([harness.require_witan(), "consul", "version"]).startswith(b"Consul v1.")


def test_kv_commands(app):
    assert app.run("kv", "put", "-flags=7", "k/a b?", "1") == "Success! Data written to: k/a b?\n"
    app.run("kv", "put", "k/d/e", "-", stdin="x\0y")
    assert app.run("kv", "get", "/k/a b?") == "1\n"
    assert "\nFlags            7\n" in app.run("kv", "get", "-detailed", "k/a b?")
    assert app.run("kv", "get", "-keys", "k/") == "k/a b?\nk/d/\n"
    stale = ("-cas", "-modify-index=1", "k/d/e")
    assert app.run("kv", "put", *stale, code=1) == "Error! Did not write to k/d/e: CAS failed\n"
    assert app.run("kv", "delete", *stale, code=1) == "Error! Did not delete key k/d/e: CAS failed\n"
    exported = app.run("kv", "export", "k")
    entries = [{"key": "k/a b?", "flags": 7, "value": "MQ=="}, {"key": "k/d/e", "flags": 0, "value": "eAB5"}]
    assert exported == json.dumps(entries, indent="\t") + "\n"
    assert app.run("kv", "delete", "-recurse", "k") == "Success! Deleted keys with prefix: k\n"
    assert app.run("kv", "get", "k/d/e", code=1) == "Error! No key exists at: k/d/e\n"
    assert app.run("kv", "import", "-", stdin=exported) == "Imported: k/a b?\nImported: k/d/e\n"
    assert app.run("kv", "get", "-recurse", "k") == "k/a b?:1\nk/d/e:x\0y\n"


def test_catalog_and_services_commands(app, tmp_path):
    file = tmp_path / "db.json"
    file.write_text('{"service": {"name": "db", "id": "db1", "enable_tag_override": true}}')
    assert app.run("services", "register", file) == "Registered service: db\n"
    app.run("services", "register", "-name=web", "-port=80", "-tag=b", "-tag=a", "-meta=k=v")
    assert app.get("agent/services").json["web"]["Meta"] == {"k": "v"}
    assert app.run("catalog", "services", "-tags") == "consul      \ndb          \nweb         a,b\n"
    assert app.run("catalog", "nodes", "-service=web").split() == [
        "Node", "ID", "Address", "DC", app.machine.address, app.machine.address, "dc1"]
    assert app.run("services", "deregister", file) == "Deregistered service: db1\n"
    app.run("services", "deregister", "-id=web")
    assert app.run("catalog", "services", "-node=n1") == "consul\n"
    assert app.run("catalog", "datacenters") == "dc1\n"
    app.run("members", "-status=failed", code=2)


@pytest.mark.parametrize("limit, flags", [(1, 0x2DDCCBC058A50C18), (2, 0xE0F69A2BAA414DE0)])
def test_lock_admits_no_more_holders_than_its_limit(app, limit, flags):
    words = (f"-n={limit}", f"limit{limit}")
    holders = [app.hold(*words) for _ in range(limit)]
    assert app.get(f"kv/limit{limit}/.lock").json[0]["Flags"] == flags
    waiter = app.spawn("lock", *words, "echo next; exit 5")
    assert "timeout during lock acquisition" in app.run("lock", "-timeout=200ms", *words, "true", code=1)
    assert "Lock acquisition failed" in app.run("lock", "-n=3", words[1], "true", code=1)
    assert waiter.process.poll() is None
    for holder in holders:
        holder.send("\n")
        assert holder.wait() == 0
        assert waiter.wait() == 0
    assert waiter.line() == "next"
    app.run("lock", "-child-exit-code", "-shell=false", *words, "false", code=2)
    assert app.get(f"kv/limit{limit}/?recurse").status == 404
    assert app.get("session/list").json == []


@pytest.mark.parametrize("limit", [1, 2])
def test_lost_lock_stops_the_program(agent, limit):
    holder = agent.hold(f"-n={limit}", f"lost{limit}")
    session = agent.get(f"kv/lost{limit}/?recurse").json[-1]["Session"]
    call(agent.http.address, "PUT", f"/v1/session/destroy/{session}")
    # A renewal can meet the destroyed session.
    lines = (line for line in iter(holder.line, None) if not line.startswith("Error renewing the session: "))
    assert [next(lines), next(lines)] == ["Lock lost, killing child", "stopped"]
    assert holder.wait() == 0


def test_commands_try_each_address_of_a_list(agent):
    closed = harness.Port()
    addresses = f"-http-addr={closed.address},{agent.http.address}"
    agent.run("kv", "put", addresses, "listed", "1")
    assert agent.run("kv", "get", addresses, "listed") == "1\n"
    assert "is not used" in agent.run("kv", "get", addresses.replace(",", ",https://"), "listed", code=1)
    closed.release()


def test_program_and_its_children_die_with_the_command(agent):
    holder = agent.spawn("lock", "killed", "sleep 60 & echo held; wait")
    assert holder.line(30) == "held"
    holder.process.kill()
    assert holder.line(5) is None  # No process has the output open any more.


@pytest.mark.long
def test_program_stops_before_its_session_can_expire(agent, tmp_path):
    renewed = agent.hold("renewed")
    with Agent(tmp_path) as silent:
        silent.start("-dev").wait()
        holder = silent.hold("silent")
        harness.pause(silent.server.process)
        assert holder.line(15).startswith("Error renewing the session: ")
        assert holder.read(2, timeout_s=15) == ["Lock lost, killing child", "stopped"]
    assert renewed.interrupt() == 0
    assert renewed.read(2) == ["stopped", None]
