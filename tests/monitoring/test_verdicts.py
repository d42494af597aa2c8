"""The verdicts at spares and learners, the clients of a spare, and the return of a replaced server."""

import dataclasses
import json

import pytest

import client
import consul_server
import harness
import zk_client as zk
from clients import consul_agents, metrics_page
from clients.commands import run_witan, witan
from clients.console_calls import ask
from waiting import eventually


def start_member(cluster, name, *flags):
    server = cluster.new_member(name)
    if "--join" in flags:
        server.initial_state = "new"
    else:
        witan("member", "add", name, "--learner", "--peer-urls", server.peer_port.address,
              endpoints=cluster[0].endpoint)
    server.options = dataclasses.replace(server.options, extra=flags)
    return server.start().wait_ready()


def start_spare(cluster, *flags):
    return start_member(cluster, "spare", "--join", cluster[0].peer_port.address, "--spare", *flags)


def test_spare_serves_all_apis_and_plain_learner_refuses(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster:
        spare, learner = start_spare(cluster), start_member(cluster, "learner")
        witan("put", "/a", "1", endpoints=spare.endpoint)
        witan("lock", "/l", "--", "true", endpoints=spare.endpoint)
        with zk.connect(spare.zookeeper_listen) as zookeeper:
            zookeeper.value(zk.set_data("/a"))
        spare.put("/v1/kv/b", "2")
        assert witan("get", "/consul/b", endpoints=spare.endpoint) == "2"
        assert [metrics_page.ask(one.endpoint, "/readyz")[0] for one in (spare, learner)] == [200, 503]
        with client.Client(learner.endpoint) as etcd:
            for method in ("Put", "MemberList"):
                with pytest.raises(Exception, match="not supported for learner"):
                    etcd.call(method)

        for asked in (spare, learner):
            assert len(json.loads(witan("status", "--json", endpoints=asked.endpoint))["members"]) == 3
            assert witan("member", "can-stop", "spare", endpoints=asked.endpoint) == "spare can stop\n"


@pytest.mark.long
def test_spare_reports_the_death_of_the_voters(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster:
        spare = start_spare(cluster)
        cluster[0].kill()
        eventually(lambda: spare.get("/v1/status/leader").json == "")
        assert "NOT SERVING" in witan("status", endpoints=spare.endpoint, code=1)
        assert ask(spare.endpoint, "cluster").json["status"]["verdict"] == "not serving"


def test_status_names_zones_and_a_full_prefix(tmp_path):
    with consul_server.cluster(1, tmp_path, "--zone=east") as cluster:
        at = cluster[0].endpoint
        witan("quota", "set", '/a"} b/', "--keys", "1", endpoints=at)
        witan("put", '/a"} b/k', "v", endpoints=at)
        start_spare(cluster, "--zone=west").kill()
        text = witan("status", endpoints=at, code=3)
        assert "zone east: n1\nzone west: spare\n" in text
        for seen in (text, " ".join(ask(at, "cluster").json["status"]["warnings"])):
            assert "the zone east holds 1 of 1 voters" in seen and 'the prefix /a"} b/ is full' in seen


def test_verdicts_at_a_learner_need_a_user(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster:
        learner = start_member(cluster, "learner")
        for words in ("user add root:secret", "role add root", "user grant-role root root", "auth enable"):
            assert harness.etcdctl(cluster[0].endpoint, *words.split()).code == 0
        eventually(lambda: run_witan("status", endpoints=learner.endpoint).returncode == 1)
        for words in (["status"], ["member", "can-stop", "learner"]):
            assert "needs a user" in witan(*words, endpoints=learner.endpoint, code=1)
            witan(*words, "--user=root:secret", endpoints=learner.endpoint)


@pytest.mark.long
def test_replaced_consul_server_loses_its_node_and_returns_as_a_spare(tmp_path):
    def voters():
        answer = spare.get("/v1/operator/raft/configuration")
        return answer.status == 200 and {server["Node"]: server["Voter"] for server in answer.json["Servers"]}

    with consul_agents.Datacenter(consul_agents.witan_as_consul(), tmp_path, 3) as old:
        spare = old.own(consul_agents.Agent(old.program, "spare", tmp_path, server=True, retry_join=old.joins))
        spare.options = harness.Options(env={"WITAN_SPARE": "true", "WITAN_REPLACE_AFTER": "4s"})
        spare.start().wait_ready()
        dead = old.servers[1]
        dead.put("/v1/kv/job?acquire=" + dead.put("/v1/session/create").json["ID"], "x")
        dead.put("/v1/agent/service/register", {"Name": "web"})
        assert "Session" in spare.get("/v1/kv/job?consistent").json[0]
        dead.kill()
        eventually(lambda: spare.get("/v1/health/service/web?stale").json == [], 60)
        eventually(lambda: "Session" not in spare.get("/v1/kv/job?stale").json[0])

        dead.start().wait_exit(30)
        etcd = harness.Port()
        dead.options = harness.Options(env={"WITAN_ETCD_LISTEN": etcd.address})
        for _ in range(2):
            dead.start().wait_ready()
            assert "\nwitan_member_is_spare 1" in consul_server.call(etcd.address, "GET", "/metrics").text
            eventually(lambda: voters() == {"s1": True, "s2": False, "s3": True, "spare": True})
            assert "has joined as a spare" in dead.output.text()
            dead.stop()
        etcd.release()
