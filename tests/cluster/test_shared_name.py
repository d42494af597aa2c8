"""One DNS name stands for all members: our clients pass a useless member, and members publish addresses that last."""

import concurrent.futures
import contextlib
import json
import signal

import pytest

from waiting import eventually

AT_AGENT = "-http-addr=127.0.0.1:8500"
WRITES = 5


@contextlib.contextmanager
def apart(cluster, member):
    """The member reaches its clients, but no other member. Both directions are cut, so no late heartbeat arrives."""
    others = [one for one in cluster.members if one is not member]

    def change_routes(verb):
        member.site.run(*(f"ip route {verb} blackhole {one.address}" for one in others))
        for one in others:
            one.site.run(f"ip route {verb} blackhole {member.address}")

    change_routes("add")
    try:
        yield
    finally:
        change_routes("del")


@contextlib.contextmanager
def without_leader(cluster, member):
    with apart(cluster, member):
        eventually(lambda: cluster.operator.consul("GET", "/v1/status/leader", member=member).json == "", 60)
        yield


@contextlib.contextmanager
def hanging(_cluster, member):
    member.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        member.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def first_member_is(fault, cluster):
    """Each process begins at a random address of a name, so one in three meets this member first."""
    first, *others = cluster.members
    cluster.settles()
    with fault(cluster, first):
        for member in others:
            eventually(lambda at=member: cluster.operator.consul("PUT", "/v1/kv/a", "b", at).status == 200, 60)
        yield first


@pytest.fixture(scope="module", name="app")
def app_fixture(recommended_three):
    return recommended_three.grant("app", "--write", "/app/", "--write", "/consul/app/", "--register", "web")


def test_members_publish_addresses_that_outlast_a_move(recommended_three, app):
    listed = app.etcd().call("MemberList").members
    assert {one.name: list(one.clientURLs) for one in listed} == {
        one.name: [f"https://{one.address}:2379", f"https://{recommended_three.seed}:2379"]
        for one in recommended_three.members}
    operator = recommended_three.operator  # etcdctl 3.4 sends no password when it lists the members
    operator.run("witan cluster trust cluster.secret > ca.pem")
    files = f"--cacert ca.pem --cert {operator.context} --key {operator.context}"
    table = operator.run(f"etcdctl --endpoints {operator.field('endpoints')} {files} endpoint status --cluster")
    assert all(f"{one.ID:x}" in table for one in listed)
    zookeeper = app.kazoo()
    *servers, _version = zookeeper.get("/zookeeper/config")[0].decode().splitlines()
    zookeeper.stop()
    assert [line.rsplit(":", 1)[1] for line in servers] == ["participant"] * 3


def test_status_lists_each_member_with_its_own_address(recommended_three):
    members = json.loads(recommended_three.operator.witan("status", "--json"))["members"]
    assert {one["name"]: one["address"] for one in members} == {
        one.name: f"{one.address}:2379" for one in recommended_three.members}


def test_granted_service_registers_a_reachable_address_without_further_flags(recommended_three, app):
    program = app.spawn("witan register web --port 8080 --no-wait --drain 0s -- sleep 600", "web.log")
    (instance,) = eventually(lambda: recommended_three.operator.consul("GET", "/v1/catalog/service/web").json, 30)
    program.terminate()
    program.wait(30)
    assert instance["ServiceAddress"] == app.address and instance["Node"].startswith("web@")
    assert (app.folder / "web.log").read_text() == ""
    assert "denied" in app.run("witan register db --port 8080 --no-wait -- true", code=None)


def test_messenger_with_several_addresses_publishes_the_one_towards_the_cluster(recommended_three, app):
    host = recommended_three.application("app", "two-addresses")
    host.site.run("ip address add 10.8.0.1/24 dev eth0")
    host.start("witan group join /app/group --id a --listen 0.0.0.0:0 -- cat")
    host.logs(f"at {host.address}:")
    assert app.witan("group", "call", "/app/group", "echo", "hello").strip() == "hello"
    host.stop()


@pytest.mark.parametrize("fault", [without_leader, pytest.param(hanging, marks=pytest.mark.long)])
def test_commands_and_agents_pass_a_useless_member(recommended_three, app, fault):
    operator, name = recommended_three.operator, fault.__name__.replace("_", "-")
    with first_member_is(fault, recommended_three) as useless:
        worker = recommended_three.grant(name, "--agent")
        worker.start(f"witan agent --context {worker.context} --data-dir data")
        for number in range(WRITES):
            app.witan("put", f"/app/{name}", number)
            app.witan("consul", "kv", "put", f"app/{name}", number)
        operator.witan("backup", f"{name}.db")
        operator.witan("member", "can-stop", useless.name)
        status = json.loads(app.witan("status", "--json", code=None))
        assert [one["name"] for one in status["members"] if one.get("role") == "leader"] not in ([], [useless.name])
        worker.retry(f"witan consul catalog nodes {AT_AGENT} -token {worker.field('token')} | grep {name}")
        worker.stop()
        etcd = app.etcd(next(one for one in recommended_three.members if one is not useless))
        for key in (f"/app/{name}", f"/consul/app/{name}"):
            assert etcd.call("Range", key=key.encode()).kvs[0].version == WRITES


@pytest.mark.long
def test_grant_passes_a_member_that_has_not_noticed_its_partition_yet(recommended_three):
    recommended_three.settles()
    with apart(recommended_three, recommended_three.members[0]):
        recommended_three.operator.witan("grant", "early", "--agent", "--timeout", "12s")


@pytest.mark.long
def test_proxies_stay_away_from_a_member_without_a_leader(recommended_three):
    web, db = (recommended_three.grant(name, "--sidecar", name) for name in ("front", "db"))
    with first_member_is(without_leader, recommended_three) as useless:
        web.start("witan proxy -service front -upstream db:9191")
        db.start(f"witan proxy -service db -listen :8443 -service-addr {useless.address}:2381 -register")
        request = "curl --silent --fail --max-time 5 http://127.0.0.1:9191/livez"
        recommended_three.operator.witan("consul", "intention", "create", "-allow", "front", "db")
        web.retry(request)
        for _ in range(2):  # a query at the useless member would miss a change for ten seconds
            for verdict, is_allowed in (("-deny", False), ("-allow", True)):
                recommended_three.operator.witan("consul", "intention", "create", "-replace", verdict, "front", "db")
                eventually(lambda is_allowed=is_allowed: bool(web.run(request, code=None)) == is_allowed, 8)
        web.stop()
        db.stop()


@pytest.mark.long
def test_link_passes_useless_members_and_follows_a_move(make_recommended):
    east, west = make_recommended(3, name="east", start=False), make_recommended(name="west", start=False)
    for near, far in ((east, west), (west, east)):
        for member in near.members:
            (member.folder / "far.pem").write_text(far.operator.witan("cluster", "trust", "cluster.secret"))
    east.flags = "--consul-datacenter east --link-ca-file far.pem"
    east.start()
    token = {"X-Consul-Token": east.grant("app", "--write", "/consul/").field("token")}
    west.start(f"--consul-datacenter west --link-ca-file far.pem --federate east=https://{east.seed}:2379")

    def writes():
        return west.operator.https(8500, "PUT", "/v1/kv/a?dc=east", "1", token).status == 200

    def linked_member():
        listed = west.operator.consul("GET", "/v1/agent/members?wan=1").json
        return next(one for one in east.members if f"{one.name}.east" in [server["Name"] for server in listed])

    eventually(writes, 30)
    for fault in (without_leader, hanging):
        east.settles()
        useless = linked_member()
        with fault(east, useless):
            eventually(lambda useless=useless: linked_member() is not useless and writes(), 30)
            with concurrent.futures.ThreadPoolExecutor(6) as threads:  # each needs a connection of the link
                assert all(threads.map(lambda _: writes(), range(12)))
    for number, member in enumerate(east.members, 101):
        member.kill()
        member.move(number)
    east.publish()
    east.start()
    eventually(writes, 30)
