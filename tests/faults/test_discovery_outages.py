"""Guards, agents, proxies and `witan register` on the recommended cluster, in the outages that they are meant for."""

import json
import shutil
import socket
import sys

import pytest

from clients import mesh
from clusters.machines import READY
from waiting import eventually

DIG = "dig @127.0.0.1 -p 8600 +short +tries=1"
PROXY_OF_DB = "witan proxy -service db -listen :8443 -register"
LISTENER = f"{sys.executable} -c 'import signal, socket; s = socket.create_server((\"\", 80)); signal.pause()'"


@pytest.fixture
def cluster(make_recommended):
    return make_recommended()


def listed(machine):
    """The address of each instance in the followed file, and whether the guard keeps the instance."""
    file = machine.folder / "web.json"
    instances = json.loads(file.read_text())["instances"] if file.exists() else []
    return [(one["address"], "kept_until_ms" in one) for one in instances]


def restore(cluster, hold):
    (member,) = cluster.members
    member.wipe()
    shutil.copy(cluster.operator.folder / "old.db", member.folder)
    member.serve(f"--restore-from old.db --hold-writes {hold}")
    member.logs(READY)


def start_echo(machine):
    with machine.inside():
        return machine.network.stack.enter_context(mesh.Echo("db")).port


def await_answer(machine, name, port=9191):
    with machine.inside():
        eventually(lambda: mesh.answer_at(port) == name, 60, ignoring=TimeoutError)


def at_agent(user):
    return f"-http-addr 127.0.0.1:8500 -token {user.field('token')}"


def start_agent(machine, flags=""):
    machine.start(f"witan agent --context {machine.context} {flags}")
    machine.logs("using the member")


def test_guards_keep_a_probed_instance_that_is_unreachable_but_not_one_that_refuses(cluster):
    web = cluster.grant("web", "--register", "web")
    caller = cluster.grant("caller", "--agent", "--discover", "web")
    (member,) = cluster.members
    with web.inside():
        server = web.network.stack.enter_context(socket.create_server(("", 80)))
    web.start("witan register web --port 80 --no-wait --probe tcp --interval 1s --ttl 1m -- sleep 1000")
    start_agent(caller, "--guard-services web")
    caller.spawn("witan services web --follow web.json --guard", "follower")

    def found():
        return caller.run(f"{DIG} web.service.consul").split(), listed(caller)

    eventually(lambda: found() == ([web.address], [(web.address, False)]))
    member.site.run(f"ip route add unreachable {web.address}")
    eventually(lambda: listed(caller) == [(web.address, True)])
    assert found()[0] == [web.address]
    server.close()
    member.site.run(f"ip route del unreachable {web.address}")
    eventually(lambda: found() == ([], []))


@pytest.mark.long
def test_guards_and_proxies_continue_after_a_backup_from_before_their_instances_and_roots(cluster):
    operator = cluster.operator
    db = cluster.grant("db", "--sidecar", "db", "--register", "web")
    front = cluster.grant("front", "--agent", "--sidecar", "front", "--discover", "web")
    operator.witan("consul", "intention", "create", "front", "db")
    operator.witan("backup", "old.db")
    operator.witan("grant", "front", "--register", "unrelated")
    db.start(f"{PROXY_OF_DB} -service-addr :{start_echo(db)}")
    db.spawn(f"witan register web --port 80 --probe tcp --ttl 3s -- {LISTENER}", "register")
    start_agent(front, "--guard-services web")
    front.spawn("witan services web --follow web.json --guard", "follower")
    front.spawn(f"env -u WITAN_CONTEXT witan proxy {at_agent(front)} -service front -upstream db:9191", "proxy")
    await_answer(front, "db")
    eventually(lambda: front.run(f"{DIG} web.service.consul") and listed(front))

    restore(cluster, "5s")
    eventually(lambda: listed(front) == [(db.address, True)])
    assert front.run(f"{DIG} web.service.consul").split() == [db.address]
    eventually(lambda: listed(front) == [(db.address, False)], 60)
    for log in (db.folder / "log", front.folder / "proxy"):
        eventually(lambda log=log: log.read_text().count("using a certificate") == 2, 60)
    eventually(lambda: db.log().count("registered the instance") == 2)
    await_answer(front, "db")


@pytest.mark.long
@pytest.mark.soak
def test_agent_and_proxies_start_in_a_hold_and_outlast_a_full_quota_and_a_withdrawn_right(cluster):
    operator = cluster.operator
    db = cluster.grant("db", "--sidecar", "db")
    front = cluster.grant("front", "--agent", "--sidecar", "front")
    operator.witan("consul", "intention", "create", "front", "db")
    db.start(f"{PROXY_OF_DB.replace('8443', '8444')} -service-addr :1")
    db.logs("registered the instance")
    operator.witan("backup", "old.db")  # has the instance of this predecessor
    db.stop()
    (front.folder / "front.hcl").write_text('''service { name = "front" connect { sidecar_service {
        proxy { upstreams = [{ destination_name = "db", local_bind_port = 9191 }] } } } }''')
    sidecar = f"env -u WITAN_CONTEXT witan proxy {at_agent(front)} -sidecar-for front"
    proxy = f"{PROXY_OF_DB} -service-addr :{start_echo(db)}"

    restore(cluster, "10s")
    db.start(proxy)
    front.spawn(sidecar, "proxy")
    start_agent(front, "--consul-definitions front.hcl")
    db.logs("cannot register the proxy")
    await_answer(front, "db")
    restore(cluster, "1s")
    eventually(lambda: db.log().count("registered the instance") == 2, 60)
    await_answer(front, "db")

    db.stop()
    root = operator.etcd()
    root.call("Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    assert "quota" in db.run(proxy, code=1)
    db.start(f"{proxy} -keep-trying")
    db.logs("quota")
    root.call("Alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
    await_answer(front, "db")

    policies = [operator.consul("GET", f"/v1/acl/policy/{link['ID']}").json
                for user in (db, front) for link in user.consul("GET", "/v1/acl/token/self").json["Policies"]]
    for policy in policies:
        assert operator.consul("PUT", f"/v1/acl/policy/{policy['ID']}", policy | {"Rules": ""}).status == 200
    await_answer(front, "")
    front.logs("the node fails unless")
    db.kill()
    assert "403" in db.run(proxy, code=1)
    db.start(f"{proxy} -keep-trying")
    db.logs("403")
    for policy in policies:
        operator.consul("PUT", f"/v1/acl/policy/{policy['ID']}", policy)
    await_answer(front, "db")
    eventually(lambda: front.run(f"{DIG} front.service.consul").split() == [front.address], 60)


@pytest.mark.long
@pytest.mark.soak
def test_registered_program_and_proxy_follow_the_address_of_their_machine(cluster):
    operator = cluster.operator
    db = cluster.grant("db", "--agent", "--sidecar", "db", "--register", "web")
    # With agent:read, the check of a proxy names the address of its node.
    reader = cluster.grant("admin", "--admin")
    start_agent(db)
    db.spawn(f"witan register web --port 80 --probe tcp -- {LISTENER}", "register")
    db.spawn(f"env -u WITAN_CONTEXT {PROXY_OF_DB} -service-addr :80 {at_agent(reader)}", "at-agent")
    db.spawn(f"{PROXY_OF_DB.replace('8443', '8444')} -service-addr :80 -register-id direct", "at-member")

    def healthy():
        rows = map(json.loads, operator.witan("services", "--json").splitlines())
        return sorted((row["address"], row["port"]) for row in rows if row["health"] == "passing")

    eventually(lambda: healthy() == [(db.address, port) for port in (80, 8443, 8444)])
    db.move(77)
    eventually(lambda: (db.folder / "at-agent").read_text().count("registered the instance") > 1, 60)
    eventually(lambda: healthy() == [(db.address, port) for port in (80, 8443, 8444)], 90)


@pytest.mark.threads
def test_server_forwards_dns_while_it_waits_for_its_cluster(make_recommended):
    cluster = make_recommended(2, "--dns-recursors 10.9.0.200 --heartbeat-ms 20 --election-ms 200", start=False)
    first, second = cluster.members
    first.serve()
    for transport in ("+notcp", "+tcp"):
        first.retry(f"{DIG} {transport} {cluster.seed} | grep -x {second.address}")
    assert "SERVFAIL" in first.run(f"{DIG} +noshort +comments n1.node.consul")
    second.serve()
    first.logs(READY)
    first.retry(f"{DIG} +noshort +comments n1.node.consul | grep 'status: N'")  # the catalog has taken over
    assert second.address in first.run(f"{DIG} {cluster.seed}")
    first.stop()


def test_register_that_keeps_trying_waits_for_its_route(recommended):
    web = recommended.grant("web", "--register", "web")
    route = f"unreachable {recommended.members[0].address}"
    web.site.run(f"ip route add {route}")
    assert "no route" in web.run("witan register web --port 80 -- true", code=2)
    web.start("witan register web --port 80 --no-wait --drain 0s --keep-trying -- sleep 600")
    web.logs("no route")
    web.site.run(f"ip route del {route}")
    recommended.operator.retry(f"witan services web | grep {web.address}")
    web.kill()
