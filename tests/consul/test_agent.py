"""The client agent with real members: their deaths, their outages, and its own restarts."""

import json
import signal
import subprocess
import time

import pytest

import harness
from clients.client_agents import Agent, ConsulAgent
from clients.dns_queries import dig
from clusters.machines import READY
from consul_server import call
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


def start_agent(cluster, name):
    """Returns a machine whose agent has only its context. Consul's commands there use the agent."""
    worker = cluster.grant(name, "--agent", "--register=web", "--write=/consul/", "--sessions")
    worker.site.run("ip link add containers type bridge", "ip address add 172.30.0.1/16 dev containers",
                    "ip link set containers up")  # the agent must not publish this address
    (worker.folder / "web.hcl").write_text('service { name = "web" check { tcp = "127.0.0.1:8500" interval = "1s" } }')
    worker.start("witan agent --consul-definitions web.hcl")
    worker.variables |= {"CONSUL_HTTP_ADDR": "127.0.0.1:8500", "CONSUL_HTTP_TOKEN": worker.field("token")}
    worker.logs(READY)
    eventually(lambda: resolves(worker, "web"), 60)
    return worker


def resolves(worker, service):
    return worker.address in worker.run(f"dig @127.0.0.1 -p 8600 +short {service}.service.consul").split()


def test_agent_outlasts_the_death_of_each_member(recommended_three):
    worker = start_agent(recommended_three, "a1")

    def ask(method, path, body=None):
        with worker.site:
            return call("127.0.0.1:8500", method, path, body, {"X-Consul-Token": worker.field("token")})

    assert "denied" in worker.witan("consul", "kv", "put", "a", "b", env={"CONSUL_HTTP_TOKEN": ""}, code=1)
    session = ask("PUT", "/v1/session/create").json["ID"]
    assert ask("PUT", f"/v1/kv/leader?acquire={session}").json and ask("PUT", "/v1/kv/news", "old").json
    blocked = worker.running("curl", "-s", "-H", f"X-Consul-Token: {worker.field('token')}",
                             f"127.0.0.1:8500/v1/kv/news?raw&index={ask('GET', '/v1/kv/news').index}")
    for member in recommended_three.members:
        member.kill()
        assert resolves(worker, "web")
        worker.retry(f"witan consul kv put alive {member.name}")
        member.serve()
        member.logs(READY)
    assert ask("PUT", "/v1/kv/news", "new").json
    assert blocked.line(30) == "new"
    assert ask("GET", "/v1/kv/leader").json[0]["Session"] == session


def test_commands_operate_an_agent_until_it_leaves(recommended_three):
    operator, worker = recommended_three.operator, start_agent(recommended_three, "a2")
    admin = recommended_three.grant("admin", "--admin")

    def at_agent(*words, code=0):
        return worker.witan("consul", *words, code=code, env={"CONSUL_HTTP_TOKEN": admin.field("token")})

    worker.witan("consul", "maint", "-enable")
    eventually(lambda: not resolves(worker, "web"))
    worker.witan("consul", "maint", "-disable")
    (worker.folder / "web.hcl").write_text('service { name = "web" tags = ["new"] }')
    at_agent("reload")
    eventually(lambda: resolves(worker, "new.web"))
    at_agent("acl", "set-agent-token", "dns", recommended_three.grant("blind").field("token"))
    eventually(lambda: not resolves(worker, "web"))
    assert "blocked by agent configuration" in at_agent("join", recommended_three.seed, code=1)
    event = operator.witan("consul", "event", "-name=deploy", "-node=a2").split()[-1]
    assert event in at_agent("watch", "-type=event")
    assert "\na2 " in operator.witan("consul", "members")
    at_agent("leave")
    assert worker.process.wait(30) == 0 and "\na2 " not in operator.witan("consul", "members")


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


def test_dead_agent_fails_its_node_and_frees_its_lock(recommended_three):
    operator, (worker, gone) = recommended_three.operator, (start_agent(recommended_three, one) for one in ("a3", "a4"))
    session = worker.consul("PUT", "/v1/session/create", {"Node": "a3"}).json["ID"]
    worker.witan("consul", "kv", "put", "-acquire", f"-session={session}", "held")
    gone.kill()
    worker.kill()
    eventually(lambda: "Session" not in operator.consul("GET", "/v1/kv/held").json[0], FAILS_AFTER_S + 20)
    assert "a3" not in [one["Node"]["Node"] for one in operator.consul("GET", "/v1/health/service/web?passing").json]
    eventually(lambda: "\na4 " in operator.witan("consul", "members", "-status=failed"))
    operator.witan("consul", "force-leave", "a4")
    assert "\na4 " not in operator.witan("consul", "members")
    worker.start("witan agent --consul-definitions web.hcl")
    worker.logs(READY)
    eventually(lambda: resolves(worker, "web"))
    assert gone.address not in worker.run("dig @127.0.0.1 -p 8600 +short web.service.consul").split()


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
