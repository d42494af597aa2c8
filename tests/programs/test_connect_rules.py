"""The rules of docs/operate/connect.md for any program, on the recommended cluster."""

import re
import socket
import ssl

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError, NoNodeError

import connect_page
import zk_client as zk
from clusters.machines import READY, SEED
from clusters.recommended import CONSUL_PORT, ETCD_PORT, ZOOKEEPER_PORT, Recommended
from waiting import eventually


def lines_of_page(beginning, app, name):
    (block,) = (one for one in connect_page.blocks("Rules for any program") if one.startswith(beginning))
    return block.replace(connect_page.CREDENTIALS, str(app.folder)).replace("NAME", name)


def test_log_names_the_user_the_address_and_the_key_of_each_denial(recommended):
    app, (member,) = recommended.grant("narrow", "--write", "/narrow/"), recommended.members
    app.witan("put", "/wide/a", "the-value", code=1)
    app.witan("get", "/wide/", "--prefix", code=1)
    for call in (lambda client: client.get("/config"), lambda client: client.create("/other", b"the-value")):
        with pytest.raises(NoAuthError):
            call(app.kazoo())
    assert app.consul("PUT", "/v1/kv/wide", "the-value").status == 403
    for request in ("etcd Put /wide/a", "etcd Range /wide/*", "zookeeper read /config", "zookeeper create /other"):
        member.logs(f"denied user narrow at {app.address}: {request}\n")
    member.logs(f"at {app.address}: consul PUT /v1/kv/ wide (Permission denied")
    assert "`witan grant narrow`" in member.log() and "the-value" not in member.log()


def test_log_tells_missing_from_wrong_credentials_and_keeps_them_secret(recommended):
    app, (member,) = recommended.grant("wrong", "--write", "/wrong/"), recommended.members
    app.https(ETCD_PORT, "POST", "/v3/kv/put", {"key": "L2E="})
    app.https(ETCD_PORT, "POST", "/v3/auth/authenticate", {"name": "wrong", "password": "the-secret"})
    app.https(CONSUL_PORT, "GET", "/v1/kv/a", headers={"X-Consul-Token": "the-secret"})
    link = app.zookeeper()
    link.send(zk.auth("digest", b"wrong:the-secret"))
    for text in (f"denied anonymous at {app.address}: etcd Put /a\n", "etcd Authenticate wrong (", "(ACL not found",
                 f"{app.address}: zookeeper auth wrong\n"):
        member.logs(text)
    assert "the-secret" not in member.log()


def test_log_names_a_client_without_tls_and_one_without_trust(recommended):
    app, (member,) = recommended.grant("untrusting", "--write", "/untrusting/"), recommended.members
    with app.inside():
        with socket.create_connection((member.address, ZOOKEEPER_PORT)) as plain:
            plain.sendall(bytes(48))
            member.logs("it speaks without TLS")
        with socket.create_connection((member.address, CONSUL_PORT)) as link, pytest.raises(ssl.SSLError):
            ssl.create_default_context().wrap_socket(link, server_hostname=SEED)
    eventually(lambda: re.search(rf"refused a connection of {app.address} .*unknown ca", member.log()))


def test_only_the_probes_of_clickhouse_get_no_node_without_a_right(recommended):
    client = recommended.grant("clickhouse", "--write", "/clickhouse/").kazoo()
    recommended.operator.witan("put", "/keeper/api_version", "secret")
    for path, error in (("feature_flags", NoNodeError), ("api_version", NoNodeError), ("other", NoAuthError)):
        with pytest.raises(error):
            client.get(f"/keeper/{path}")


def test_tunnel_of_the_page_serves_a_client_without_tls_and_credentials(make_recommended):
    cluster = make_recommended(3)
    app = cluster.grant("legacy", "--write", "/legacy/", "--certificate", "cluster.secret")
    cluster.publish_own_names()
    (app.folder / "haproxy.cfg").write_text(lines_of_page("listen", app, "legacy") + "\n")
    app.start("haproxy -db -f haproxy.cfg")
    client = KazooClient("127.0.0.1:2181")
    with app.inside():
        client.start(30)
    try:
        client.create("/legacy/a", b"1", makepath=True)
    finally:
        client.stop()
    assert cluster.operator.witan("get", "/legacy/a") == "1"


def test_trust_store_of_the_page_has_both_authorities_of_a_rotation(make_recommended):
    operator = make_recommended(start=False).operator
    operator.run(f"witan cluster rotate cluster.secret add && cp {operator.context} app.context && "
                 "witan cluster trust cluster.secret app.context && sed -i '/BEGIN.*KEY/,/END.*KEY/d' app.context")
    certificates = (operator.folder / "app.context").read_text().count("BEGIN CERTIFICATE")
    operator.run(lines_of_page("sed", operator, "app"))
    assert operator.run("keytool -list -keystore trust.p12 -storepass public").count("trustedCert") == certificates > 1


def test_member_list_keeps_a_client_with_tls_on_tls(make_recommended):
    cluster = make_recommended(1, "--allow-plain-clients")
    app = cluster.grant("patroni", "--write", "/service/")
    urls = app.etcd().call("MemberList").members[0].clientURLs
    assert urls and all(url.startswith("https://") for url in urls)
    cluster.operator.witan("auth", "role", "grant", "anonymous", "read", "/public")
    plain = app.run(f"curl -sf -d '{{}}' http://{SEED}:{ETCD_PORT}/v3/cluster/member/list")
    assert '"clientURLs":["http://' in plain


def test_seed_with_a_final_dot_is_certified_in_both_forms(machine_network):
    cluster = Recommended(machine_network, start=False)
    operator, (member,) = cluster.operator, cluster.members
    operator.run(f"rm -r cluster.secret .config && witan init cluster.secret --seeds {SEED}. --founders n1")
    (operator.context,) = operator.folder.glob(".config/witan/**/*.context")
    member.serve("--heartbeat-ms 10 --election-ms 100")
    member.logs(READY)
    operator.retry("witan put /a 1")
    with operator.inside(), socket.create_connection((member.address, CONSUL_PORT)) as link:
        operator.tls().wrap_socket(link, server_hostname=SEED).close()


def test_grant_takes_a_service_with_dots_and_warns_of_the_whole_tree(recommended):
    app = recommended.grant("dotted", "--register", "com.example.shop")
    for name, status in (("com.example.shop", 200), ("com.example", 403)):
        assert app.consul("PUT", "/v1/agent/service/register", {"Name": name}).status == status
    assert "includes the registry" in recommended.operator.run("witan grant whole --write /")
    assert "warning" not in recommended.operator.run("witan grant reader --read / --write /reader/")
