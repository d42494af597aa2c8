"""The commands of switching-on.md switch access control on, and no client with credentials loses its lock."""

import re
import time

import harness
from clients.consul_agents import dig
from scenes import access
from scenes.access_trial import SHORTEST_OBSERVATION_S, TOKEN, Site
from waiting import eventually

PAGE = (harness.REPOSITORY / "docs/operate/switching-on.md").read_text()
PREPARE, REPORT, SWITCH = re.findall(r"```sh\n(.*?)```", PAGE, re.S)
APP = f"app:{access.password_of('app')}"
TTL_S = 6


def test_no_client_loses_its_lock(tmp_path):
    with Site(tmp_path, 3) as site:
        first, second, third = site.cluster.servers
        consul = site.caller(token=TOKEN, server=third)
        assert consul.consul("PUT", "agent/service/register", {"Name": "app", "Port": 1}).status == 200
        processes = {}

        def start(name, command):
            processes[name] = site.start(name, command)
            eventually(lambda: "/app/" in (tmp_path / name).read_text())

        start("library", f"witan lock /app/witan --ttl {TTL_S}s --user {APP} --endpoints {second.endpoint}")
        start("consul", f"witan consul lock -token {TOKEN} -pass-stdin app/lock 'echo /app/consul; cat'")
        zookeeper, states = site.kazoo(second, APP), []
        zookeeper.add_listener(states.append)
        lock = zookeeper.Lock("/app/zookeeper", "holder")
        assert lock.acquire(timeout=10)
        zookeeper.create("/app/watched", b"before")
        start("watch", f"witan watch /app/watched --from 1 --user {APP} --endpoints {third.endpoint}")

        def holders():
            session = consul.consul("GET", "kv/app/lock/.lock").json[0]["Session"]
            assert consul.consul("PUT", f"session/renew/{session}").status == 200
            assert "ANSWER SRV" in dig(first, "app.service.consul", "SRV")
            assert [name for name, process in processes.items() if process.poll() is not None] == []
            return session, [zookeeper.get_children(f"/app/{name}") for name in ("witan", "etcdctl", "zookeeper")]

        def assert_held_for(seconds):
            end = time.monotonic() + seconds
            eventually(lambda: holders() != before or time.monotonic() > end, 3 * seconds)
            assert holders() == before

        site.run(PREPARE)
        # The client of etcd 3.4 logs in only at its start, so the page starts it during the trial.
        start("etcdctl", f"etcdctl lock /app/etcdctl --ttl {TTL_S} --user {APP} --endpoints {third.endpoint}")
        before = holders()
        assert all(before[1])
        site.run(REPORT, code=None)  # has the findings from before the grants
        assert_held_for(SHORTEST_OBSERVATION_S)
        assert site.run(REPORT).startswith("no request would have been denied in the last ")
        site.run(SWITCH)
        assert site.caller().consul("PUT", "kv/app/a").status == 403
        assert_held_for(TTL_S + 2)
        zookeeper.set("/app/watched", b"after")
        eventually(lambda: "after" in (tmp_path / "watch").read_text())
        assert states == []  # recipes give up a lock when their connection is suspended
        assert lock.release()
