"""Members that join by themselves, spares, the preferred leader, and the verdict on a disk that hangs."""

import dataclasses
import json
import shutil
import subprocess

import pytest

import consul_server
import harness
from clients import consul_agents, metrics_page
from clients.commands import run_witan, witan
from clients.console_calls import ask
from clusters.machines import READY
from waiting import eventually

HANGING_SYNC = """
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int file) {
  while (access(getenv("HANG_WHILE"), F_OK) == 0) usleep(20000);
  return syscall(SYS_fdatasync, file);
}
"""


def status(cluster):
    return json.loads(run_witan("status", "--json", endpoints=cluster.endpoints).stdout)


def join(cluster, name, *flags, through=0):
    server = cluster.new_member(name)
    server.initial_state = "new"
    extra = ("--join", cluster[through].peer_port.address, *flags)
    server.options = dataclasses.replace(server.options, extra=extra)
    return server.start()


@pytest.mark.long
def test_spare_of_the_same_zone_replaces_a_dead_member(make_recommended):
    cluster = make_recommended()
    shop = cluster.grant("shop", "--write", "/shop/")
    shop.witan("put", "/shop/k", "v")

    def roles():
        found = json.loads(cluster.operator.witan("status", "--json", code=None))["members"]
        return {each["name"]: each["role"].replace("leader", "follower") for each in found if each["name"]}

    second, third = cluster.add_members("n2", "n3")
    second.serve("--zone=b")
    third.serve("--leader-priority=1")
    cluster.settles()
    for spare, zone in zip(cluster.add_members("far", "near"), "ab", strict=True):
        spare.serve(f"--spare --zone={zone} --replace-after=8s")
        spare.logs(READY)
    eventually(lambda: cluster.leader() is third, 60)
    voters = dict.fromkeys(("n1", "n2", "n3"), "follower")
    assert roles() == voters | {"far": "spare", "near": "spare"}

    second.kill()
    voters["near"] = voters.pop("n2")
    eventually(lambda: roles() == voters | {"far": "spare"}, 60)
    second.serve()
    second.logs("removed")
    third.kill()
    assert shop.witan("get", "/shop/k", "--timeout", "20s") == "v"


@pytest.mark.long
def test_members_with_the_key_join_through_any_member(tmp_path):
    witan("key", tmp_path / "key")
    key = f"--cluster-key-file={tmp_path}/key"
    with harness.Cluster("witan", 1, tmp_path, harness.Options(extra=(key,))) as cluster:
        stranger = join(cluster, "stranger")
        join(cluster, "n2", key).wait_ready()
        join(cluster, "n3", key, through=2)
        eventually(lambda: status(cluster)["voters"] == 3, 60)
        assert stranger.wait_exit(60) == 1


@pytest.mark.long
def test_a_server_of_consul_agent_can_be_a_spare(tmp_path):
    def voters():
        answer = spare.get("/v1/operator/raft/configuration")
        return answer.status == 200 and {server["Node"]: server["Voter"] for server in answer.json["Servers"]}

    with consul_agents.Datacenter(consul_agents.witan_as_consul(), tmp_path, 3) as old:
        spare = old.own(consul_agents.Agent(old.program, "spare", tmp_path, server=True, retry_join=old.joins))
        spare.options = harness.Options(env={"WITAN_SPARE": "true", "WITAN_REPLACE_AFTER": "8s"})
        spare.start().wait_ready()
        assert voters() == {"s1": True, "s2": True, "s3": True, "spare": False}
        old.servers[1].kill()
        eventually(lambda: voters() == {"s1": True, "s3": True, "spare": True}, 60)


def test_a_member_without_its_data_does_not_join_as_itself(tmp_path):
    with harness.Cluster("witan", 1, tmp_path) as cluster:
        spare = join(cluster, "s", "--spare").wait_ready()
        address = cluster.new_member("manual").peer_port.address
        witan("member", "add", "manual", "--learner", "--peer-urls", address, endpoints=cluster[0].endpoint)
        assert witan("member", "can-stop", "s", endpoints=cluster[0].endpoint) == "s can stop\n"
        assert "0 would be left" in witan("member", "can-stop", "n1", endpoints=cluster[0].endpoint, code=3)
        witan("member", "can-stop", "nobody", endpoints=cluster[0].endpoint, code=4)
        spare.stop()
        spare.start().wait_ready().stop()
        shutil.rmtree(spare.data_dir)
        assert spare.start().wait_exit() == 1 and "witan member remove s" in spare.log_tail()
    assert "--join" in witan("serve", "--spare", "--data-dir", tmp_path / "unused", code=2)


@pytest.mark.long
def test_a_member_whose_disk_hangs_counts_in_no_verdict(tmp_path):
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "hang.so", "-xc", "-"], input=HANGING_SYNC, text=True,
                   check=True)
    cluster = consul_server.cluster(3, tmp_path)
    for server in cluster.servers:
        variables = {"LD_PRELOAD": str(tmp_path / "hang.so"), "HANG_WHILE": str(tmp_path / server.name)}
        server.options = dataclasses.replace(server.options, env=variables)
    with cluster:
        leader = consul_server.leader_of(cluster)
        sick, other = (each for each in cluster.servers if each is not leader)

        def can_stop(server):
            return run_witan("member", "can-stop", server.name, endpoints=leader.endpoint).returncode

        eventually(lambda: can_stop(other) == 0)
        (tmp_path / sick.name).touch()
        assert (can_stop(other), can_stop(sick)) == (3, 0)
        eventually(lambda: f"the disk of {sick.name} hangs" in str(status(cluster)["conditions"]))
        assert status(cluster)["failures_survived"] == 0
        eventually(lambda: "hangs" in ask(leader.endpoint, "cluster").text)
        eventually(lambda: leader.get("/v1/operator/autopilot/health").status == 429)
        probes = ("/health", "/readyz", "/livez")
        assert [metrics_page.ask(sick.endpoint, path)[0] for path in probes] == [503, 503, 200]

        (tmp_path / other.name).touch()
        assert can_stop(leader) == 3
        eventually(lambda: status(cluster)["verdict"] == "not serving")
        for server in (sick, other):
            (tmp_path / server.name).unlink()
        eventually(lambda: status(cluster)["verdict"] == "healthy")
