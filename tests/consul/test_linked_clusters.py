"""Two recommended clusters that are linked by the commands of docs/operate/datacenters.md."""

import concurrent.futures
import contextlib
import re
import shutil
import socket
import ssl

import pytest

from clients import mesh
from clusters import machines
from clusters.recommended import CONSUL_PORT, ETCD_PORT, Recommended
from waiting import eventually

PAGE = "datacenters.md"
LINK_PREFACE = b"\xffwitan-registry/1\r\n\r\n"


def restart_linked(cluster):
    (member,) = cluster.members
    member.stop()
    shutil.copy(cluster.operator.folder / "cluster.secret", member.folder)
    mesh.start_from_page(member, PAGE, f"on each member of {cluster.datacenter}")
    member.logs(machines.READY)


def status(cluster, token, method, path, body=None):
    """The token replaces the identity of the operator, from whose machine the request comes."""
    return cluster.operator.https(CONSUL_PORT, method, f"/v1/{path}", body, {"X-Consul-Token": token}).status


def wait_for_link(one, two):
    for near, far in ((one, two), (two, one)):
        path = f"/v1/status/leader?dc={far.datacenter}"
        eventually(lambda near=near, path=path: near.operator.consul("GET", path).status == 200, 60)


def wait_for_copy(secondary, token):
    eventually(lambda: status(secondary, token, "GET", "acl/token/self") == 200, 60)


def accept_loss_of_own_records(secondary, token):
    """The secondary keeps its own `token` until its operator runs the command of the log."""
    (member,) = secondary.members
    member.logs("the copy would delete")
    assert status(secondary, token, "GET", "acl/token/self") == 200
    secondary.operator.run(re.search("`(witan put /witan/primary .+)`", member.log())[1])


@contextlib.contextmanager
def linked_clusters(folder):
    """Yields the primary, which has the machine `admin`, and the secondary, whose grant `early` precedes the link."""
    with machines.network_in(folder) as network:
        one, two = (Recommended(network, name=name) for name in ("dc1", "dc2"))
        one.datacenter, two.datacenter = "dc1", "dc2"
        one.admin = one.grant("admin", "--admin")
        two.early = two.grant("early", "--write", "/early/", "--register", "early")
        for cluster in (one, two):
            cluster.operator.run(mesh.script_of_page(PAGE, f"as the operator of {cluster.datacenter}"))
        for source, name, target in [(one, "dc1.pem", two), (two, "dc2.pem", one), (one, "dns.context", one),
                                     (one, "dns.context", two), (one, "replication.context", two)]:
            shutil.copy(source.operator.folder / name, target.members[0].folder)
        for cluster in (one, two):
            restart_linked(cluster)
        wait_for_link(one, two)
        accept_loss_of_own_records(two, two.early.field("token"))
        two.members[0].logs("replicating from the datacenter dc1")
        yield one, two


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with linked_clusters(tmp_path_factory.mktemp("linked")) as clusters:
        yield clusters


def dig(machine, question):
    return machine.run(f"dig @127.0.0.1 -p 8600 +short {question}").split()


def register(machine, name, **fields):
    return machine.consul("PUT", "/v1/agent/service/register", {"Name": name, "Port": 80} | fields).status


def test_requests_names_and_queries_reach_the_other_datacenter(pair):
    one, two = pair
    (member,) = one.members
    reader, web = one.grant("reader", "--discover", "web"), two.grant("web", "--register", "web")
    assert two.operator.run("witan consul catalog datacenters") == "dc2\ndc1\n"
    assert "dc21.dc2" in one.operator.run("witan consul members -wan")
    one.admin.run("witan consul kv put -datacenter=dc2 a 1")
    assert [cluster.operator.consul("GET", "/v1/kv/a").status for cluster in pair] == [404, 200]
    one.admin.consul("PUT", "/v1/catalog/register", {"Datacenter": "dc2", "Node": "far", "Address": "10.0.0.9"})
    assert (dig(member, "far.node.dc2.consul"), dig(member, "far.node.consul")) == (["10.0.0.9"], [])
    wait_for_copy(two, reader.field("token"))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        index = reader.consul("GET", "/v1/health/service/web?dc=dc2").index
        waiting = pool.submit(reader.consul, "GET", f"/v1/health/service/web?dc=dc2&index={index}&wait=25s")
        eventually(lambda: mesh.metric(two.operator.metrics().text, "witan_consul_queries") == 1)
        assert register(web, "web", Tags=["new"]) == 200
        assert waiting.result().json[0]["Node"]["Datacenter"] == "dc2"
    one.admin.run(mesh.script_of_page(PAGE, "as an administrator of dc1"))
    for name in ("web.service.dc2.consul", "new.web.service.dc2.consul", "web.query.consul"):
        assert dig(member, name) == [web.address]
    assert dig(member, "web.service.dc2.consul SRV") == dig(two.members[0], "web.service.consul SRV")
    for name in ("web.service.consul", "old.web.service.dc2.consul", "web.service.dc3.consul"):
        assert "NXDOMAIN" in member.run(f"dig @127.0.0.1 -p 8600 {name}")


def test_operator_is_told_that_it_is_anonymous_in_another_datacenter(pair):
    one, two = pair
    for command in ("catalog services", "kv export"):
        refusal = one.operator.run(f"witan consul {command} -datacenter dc2", 1)
        assert "you are anonymous in the datacenter dc2" in refusal
    for machine in (one.admin, two.operator):
        assert "anonymous" not in machine.run("witan consul catalog services -datacenter dc2")
    assert "use a context of dc1, or a global token" in two.operator.run("witan consul intention create a b", 1)


def answer_with_certificate(cluster, file, path, port=ETCD_PORT, preface=LINK_PREFACE):
    """Returns the answer to a GET; "" if the member ends the connection."""
    tls = ssl.create_default_context(cafile=cluster.operator.context)
    tls.load_cert_chain(file)
    with (cluster.operator.inside(), socket.create_connection((cluster.seed, port), 30) as plain,
          contextlib.suppress(ssl.SSLError, ConnectionError),
          tls.wrap_socket(plain, server_hostname=cluster.seed) as connection):
        connection.sendall(preface + f"GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n".encode())
        return connection.makefile().read()
    return ""


def test_authority_of_a_link_names_no_user_and_opens_no_client_api(pair):
    one, two = pair
    two.operator.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=root -CA dc2.pem "
                     "-CAkey cluster.secret -addext extendedKeyUsage=serverAuth,clientAuth -keyout key -out root.pem "
                     "&& cat key >> root.pem")
    server_named_root, replica = two.operator.folder / "root.pem", "/v1/internal/datacenter/replica"
    assert "200 OK" in answer_with_certificate(two, server_named_root, "/v1/acl/tokens", CONSUL_PORT, b"")
    assert "anonymous token lacks" in answer_with_certificate(one, server_named_root, replica)
    for port in (ETCD_PORT, CONSUL_PORT):
        assert answer_with_certificate(one, server_named_root, "/version", port, b"") == ""
    assert answer_with_certificate(one, two.operator.context, replica) == ""
    application = one.grant("certified", "--certificate", "cluster.secret")
    assert "a link from another machine" in answer_with_certificate(one, application.folder / "certified.pem", replica)


def test_grants_of_one_name_in_two_datacenters_are_independent(pair):
    def rights(cluster, token):
        requests = [("kv/first/a", "1"), ("kv/second/a", "1")]
        requests += [("agent/service/register", {"Name": name}) for name in ("first", "second", "third")]
        return [status(cluster, token, "PUT", *request) == 200 for request in requests]

    one, two = pair
    first = one.grant("shop", "--write", "/consul/first/", "--register", "first").field("token")
    wait_for_copy(two, first)
    second = two.grant("shop", "--write", "/consul/second/", "--register", "second", host="shop2").field("token")
    assert rights(two, first) == [False, False, True, False, False]
    assert (rights(two, second), any(rights(one, second))) == ([False, True, False, True, False], False)
    two.operator.run("witan grant shop --register third")
    assert rights(two, second) == [False, True, False, True, True]
    two.operator.run("witan grant shop --renew")
    renewed = two.application("shop", "shop3").field("token")
    assert (rights(two, renewed), any(rights(two, second))) == ([False, True, False, True, True], False)
    assert "a global token of another grant shop" in two.operator.run("witan grant shop --revoke")
    assert (rights(one, first), any(rights(two, renewed))) == ([True, False, True, False, False], False)

    again = two.grant("shop", "--register", "third", host="shop4").field("token")
    one.operator.run("witan grant shop --revoke")
    eventually(lambda: not any(rights(two, first)))
    assert rights(two, again) == [False, False, False, False, True]


def test_deleted_namesake_in_a_secondary_leaves_the_copied_token_alone(pair):
    one, two = pair
    token = one.grant("namesake", "--sessions").field("token")
    wait_for_copy(two, token)
    two.operator.run("witan auth role grant namesake read /a && "
                     "witan auth user add namesake --no-password --role namesake")
    one.members[0].stop()
    two.operator.run("witan auth user delete namesake")
    remaining = status(two, token, "GET", "acl/token/self")
    mesh.start_from_page(one.members[0], PAGE, "on each member of dc1")
    one.members[0].logs(machines.READY)
    wait_for_link(one, two)
    assert remaining == 200


def test_grant_from_before_the_link_keeps_its_keys_and_is_told_the_way_to_a_token(pair):
    _, two = pair
    two.early.run("witan put /early/a 1")
    assert "use --revoke, and then grant" in two.operator.run("witan grant early --register early")
    two.operator.run("witan grant early --revoke")
    assert register(two.grant("early", "--register", "early", host="later"), "early") == 200


def test_agent_learns_its_datacenter_and_keeps_it_through_a_restart_in_an_outage(pair):
    _, two = pair
    worker = two.grant("worker", "--agent", "--register", "job")
    worker.start("witan agent --consul-datacenter dc1")
    worker.logs("give both the same datacenter")
    worker.stop()
    worker.start("witan agent")
    worker.logs("the members are in the datacenter dc2")
    token = worker.field("token")
    worker.retry(f"witan consul services register -http-addr 127.0.0.1:8500 -token {token} -name job -port 80")
    assert '"Datacenter":"dc2"' in worker.run(f"curl -s 127.0.0.1:8500/v1/agent/service/job?token={token}")
    eventually(lambda: "worker.node.dc2.consul." in dig(worker, "job.service.consul SRV"))
    worker.stop()
    two.network.cut(worker)
    worker.start("witan agent")
    worker.logs(machines.READY)
    assert "worker.node.dc2.consul." in dig(worker, "job.service.dc2.consul SRV")
    worker.stop()


def answer_on(machine):
    with machine.inside():
        return mesh.answer_at(9191)


def test_proxy_reaches_another_datacenter_under_the_intentions_and_roots_of_the_primary(pair):
    one, two = pair
    front, db = one.grant("front", "--sidecar", "front"), two.grant("db", "--sidecar", "db")
    for source in ("front", "api"):
        one.operator.run(f"witan consul intention create {source} db")
    with db.inside():
        echo = one.network.stack.enter_context(mesh.Echo("db"))
    db.start(f"witan proxy -service db -listen :8443 -service-addr :{echo.port} -register")
    front.start("witan consul connect proxy -service front -upstream db@dc2:9191")
    eventually(lambda: answer_on(front) == "db", 60)
    with front.inside(), mesh.Load(9191):
        two.operator.witan("consul", "connect", "ca", "rotate", "-token", one.admin.field("token"))
        eventually(lambda: db.log().count("using a certificate") == 2)
    assert len({cluster.operator.consul("GET", "/v1/connect/ca/roots").json["ActiveRootID"] for cluster in pair}) == 1
    one.operator.run("witan consul intention delete front db")
    eventually(lambda: answer_on(front) == "")

    one.members[0].stop()  # dc2 grants and signs without dc1
    try:
        api = two.grant("api", "--sidecar", "api")
        api.start("witan proxy -service api -upstream db:9191")
        eventually(lambda: answer_on(api) == "db")
    finally:
        restart_linked(one)
        wait_for_link(one, two)
    for machine in (front, db, api):
        machine.stop()


@pytest.mark.long
def test_link_survives_a_rotation_and_a_local_grant_survives_a_promotion(tmp_path):
    def hand_over(text):
        reloads = member.log().count("reloaded the certificates for links")
        (member.folder / "new.pem").write_text(text)
        (member.folder / "new.pem").rename(member.folder / "dc1.pem")
        eventually(lambda: member.log().count("reloaded the certificates for links") > reloads)

    with linked_clusters(tmp_path) as (one, two):
        (member,) = two.members
        old = (member.folder / "dc1.pem").read_text()
        (member.folder / "dc1.pem").write_text(old[:200])
        member.logs("the old certificates for links stay in use")
        for step in ("add", "switch", "drop"):
            one.operator.run(f"witan cluster rotate cluster.secret {step}")
            restart_linked(one)
            wait_for_link(one, two)
            wait_for_copy(two, one.grant(step).field("token"))
            if step != "switch":
                hand_over(one.operator.witan("cluster", "trust", "cluster.secret"))

        hand_over(old)  # as if the operator had forgotten the link
        restart_linked(one)
        one.members[0].logs("to the --link-ca-file of the other one")
        member.logs("dc1.pem'")
        hand_over(one.operator.witan("cluster", "trust", "cluster.secret"))
        wait_for_link(one, two)

        namesake = one.grant("shop").field("token")
        wait_for_copy(two, namesake)
        two.operator.run("witan grant shop --register shop")
        member.restart("--consul-datacenter dc2")
        two.operator.run("witan grant shop --renew")
        assert register(two.application("shop", "shop2"), "shop") == 200
        assert status(two, namesake, "GET", "acl/token/self") == 200


@pytest.mark.long
def test_replication_token_that_is_mistyped_or_taken_back_revokes_no_other_token(tmp_path):
    def is_valid(token):
        return status(two, token, "GET", "acl/token/self") == 200

    def replicate_with(token):
        assert two.operator.consul("PUT", "/v1/agent/token/replication", {"Token": token}).status == 200

    def rotate(name):
        replicate_with(one.grant(name, "--admin").field("token"))
        for probe in (f"{name}1", f"{name}2"):  # the request that is open has the former token
            token = one.grant(probe).field("token")
            wait_for_copy(two, token)
        return token

    def loses_only(token):
        eventually(lambda: not is_valid(token), 60)
        assert is_valid(shop)
        eventually(lambda: "replication from the primary datacenter fails" in two.operator.run("witan status"))

    with linked_clusters(tmp_path) as (one, two):
        shop, leaver = (one.grant(name, "--discover", "db").field("token") for name in ("shop", "leaver"))
        wait_for_copy(two, leaver)
        replicate_with("mistyped")
        one.grant("wakeup")
        two.members[0].logs("the members need a replication token")
        one.operator.run("witan grant leaver --revoke")
        loses_only(leaver)

        one.operator.run("witan consul snapshot save nightly.snap")
        newer = rotate("second")
        one.operator.run("witan consul snapshot restore nightly.snap")
        loses_only(newer)

        rotate("third")
        one.operator.run("witan grant third --revoke")
        eventually(lambda: not is_valid(shop), 60)


@pytest.mark.long
def test_old_primary_is_reported_after_a_promotion_and_its_grants_end_in_the_new_primary(tmp_path):
    def restart(cluster, far, flags):
        cluster.members[0].restart(f"--consul-datacenter {cluster.datacenter} --link-ca-file {far.datacenter}.pem "
                                   f"--federate {far.datacenter}=https://{far.seed}:2379 {flags}")

    with linked_clusters(tmp_path) as (one, two):
        token, warning = one.admin.field("token"), "has another primary datacenter"
        wait_for_copy(two, token)
        assert warning not in one.operator.witan("status") + two.operator.witan("status")
        restart(two, one, "--primary-datacenter dc2")
        eventually(lambda: all(warning in each.operator.witan("status") for each in (one, two)))
        assert "has a token but no user" in two.operator.run("witan grant dns --dns", 1)
        two.operator.run("witan grant dns --dns --renew")

        replication = two.grant("back", "--admin").field("token")
        restart(one, two, f"--primary-datacenter dc2 --replication-token {replication}")
        accept_loss_of_own_records(one, token)
        wait_for_copy(one, replication)
        eventually(lambda: all(warning not in each.operator.witan("status") for each in (one, two)))
        assert "repeat the command in the datacenter dc2" in one.operator.run("witan grant admin --revoke", 1)
        assert "deleted the token" in two.operator.run("witan grant admin --revoke")
        eventually(lambda: status(one, token, "GET", "acl/token/self") == 403)
