"""The client agent with real members: their deaths, their outages, and its own restarts."""

import concurrent.futures
import json
import signal
import subprocess
import time

import pytest

import harness
from client_agents import Agent, ConsulAgent
from dns_queries import dig
from waiting import eventually

# The lease of an agent, and the time in which it may report again.
FAILS_AFTER_S = 8 + 4


@pytest.fixture
def run():
    """Starts a process, waits for it, and ends it after the test."""
    started = []

    def start(server):
        started.append(server)
        return server.start().wait_ready()

    yield start
    for server in started:
        server.dispose()


def passing(server, service):
    return [one["Node"]["Node"] for one in server.get(f"/v1/health/service/{service}?passing").json]


def hold_lock(agent):
    session = agent.put("/v1/session/create", {"LockDelay": "1ms"}).json["ID"]
    assert agent.put(f"/v1/kv/leader?acquire={session}", "me").json is True
    return session


def holder(server):
    response = eventually(lambda: (answer := server.get("/v1/kv/leader")).status == 200 and answer)
    return response.json[0].get("Session")


def test_agent_outlasts_the_death_of_each_member(make_consul, run, tmp_path):
    members = make_consul(3)
    agent = run(Agent("a1", tmp_path / "a1", members[0].endpoint))
    agent.put("/v1/agent/service/register", {"Name": "web", "Check": {"TCP": agent.consul_listen, "Interval": "1s"}})
    eventually(lambda: passing(members[1], "web") == ["a1"])
    session = hold_lock(agent)
    agent.put("/v1/kv/news", "old")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        blocked = pool.submit(agent.get, f"/v1/kv/news?raw&index={agent.get('/v1/kv/news').index}")
        for member in members.servers:
            member.kill()
            assert dig(agent.dns_port, "web.service.consul").data == ["A 127.0.0.9"]
            eventually(lambda member=member: agent.call("PUT", "/v1/kv/alive", member.name).status == 200)
            member.start().wait_ready()
        agent.put("/v1/kv/news", "new")
        assert blocked.result().text == "new"
    assert holder(agent) == session


@pytest.mark.parametrize("size,how", [(3, "killed"), (1, "frozen")])
def test_outage_of_the_members_ends_no_session(make_consul, run, tmp_path, size, how):
    members = make_consul(size)
    agent = run(Agent("a1", tmp_path / "a1", members.endpoints))
    agent.put("/v1/agent/service/register", {"Name": "web", "Check": {"TTL": "5m", "Status": "passing"}})
    session = hold_lock(agent)
    before = agent.get("/v1/health/service/web?cached").json
    assert dig(agent.dns_port, "web.service.consul").data == ["A 127.0.0.9"]

    for member in members.servers:
        member.kill() if how == "killed" else member.pause()
    outage_ends = time.monotonic() + FAILS_AFTER_S + 1
    agent.stop()
    agent.start().wait_ready()
    assert dig(agent.dns_port, "web.service.consul").data == ["A 127.0.0.9"]
    assert agent.get("/v1/health/service/web?cached").json == before
    agent.put("/v1/agent/service/register", {"Name": "db"})
    assert agent.get("/v1/kv/leader").text.startswith("No known Consul servers")

    time.sleep(max(outage_ends - time.monotonic(), 0))  # the length of the outage is the subject
    for member in members.servers:
        member.start() if how == "killed" else member.resume()
    assert holder(agent) == session
    eventually(lambda: passing(agent, "db") == ["a1"])
    index = agent.get("/v1/kv/leader").index
    assert agent.get(f"/v1/kv/leader?index={index}&wait=5s").json[0]["Session"] == session
    assert agent.get("/v1/health/service/web").json == before


def test_dead_agent_fails_its_node_and_frees_its_lock(make_consul, run, tmp_path):
    [member] = make_consul().servers
    agent = run(Agent("a1", tmp_path / "a1", member.endpoint))
    agent.put("/v1/agent/service/register", {"Name": "web"})
    hold_lock(agent)
    agent.kill()
    eventually(lambda: holder(member) is None, FAILS_AFTER_S + 20)
    assert dig(member.dns_port, "web.service.consul").status == "NXDOMAIN"
    agent.start().wait_ready()
    eventually(lambda: passing(member, "web") == ["a1"])


def test_reload_makes_the_catalog_equal_to_the_files(make_consul, run, tmp_path):
    [member] = make_consul().servers
    agent = Agent("a1", tmp_path / "a1", member.endpoint)
    (agent.conf / "web.hcl").write_text('service {\n  name = "old"\n}\n')
    run(agent)
    eventually(lambda: passing(member, "old"))
    (agent.conf / "web.hcl").write_text('service {\n  name = "new"\n  prot = 80\n}\n')
    refused = agent.call("PUT", "/v1/agent/reload")
    assert refused.status == 500 and "web.hcl, line 3" in refused.text
    assert passing(member, "old")
    (agent.conf / "web.hcl").write_text('service {\n  name = "new"\n}\nnode_meta {\n  rack = "r1"\n}\n')
    agent.process.send_signal(signal.SIGHUP)
    eventually(lambda: passing(member, "new") and not passing(member, "old"))
    eventually(lambda: member.get("/v1/catalog/nodes?node-meta=rack:r1").json)


def test_client_agent_needs_the_cluster_key_and_leaves_at_sigterm(run, tmp_path):
    subprocess.run([harness.require_witan(), "key", tmp_path / "key"], check=True)
    keyed = harness.Options(env={"WITAN_CLUSTER_KEY_FILE": str(tmp_path / "key")})
    server = run(ConsulAgent("s1", tmp_path / "s1", keyed))
    stranger = run(ConsulAgent("stranger", tmp_path / "c0", join=server.peer_port.address))
    agent = run(ConsulAgent("c1", tmp_path / "c1", keyed, join=server.peer_port.address))

    large = json.dumps(list(range(60_000)))
    for key in "abcdefgh":
        agent.put(f"/v1/kv/{key}", large)
    assert agent.get("/v1/kv/?recurse").json == server.get("/v1/kv/?recurse").json
    assert stranger.output.wait_for("cluster key", 20)

    def nodes():
        return [node["Node"] for node in server.get("/v1/catalog/nodes").json]

    assert nodes() == ["c1", "s1"]
    agent.stop()
    assert agent.process.returncode == 0
    assert nodes() == ["s1"]


def test_second_agent_on_a_data_directory_is_refused(make_consul, run, tmp_path):
    agent = run(Agent("a1", tmp_path / "a1", make_consul().endpoints))
    second = subprocess.run(agent.argv(), capture_output=True, text=True, timeout=30, check=False)
    assert second.returncode == 1 and str(agent.data_dir) in second.stderr
