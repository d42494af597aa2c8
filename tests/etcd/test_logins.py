"""A login holds on all threads and members of its cluster, and in no other cluster."""

import contextlib
import time

import grpc
import pytest

import harness
import zk_client as zk
from clients import gateway
from clients.commands import witan
from consul_server import leader_of
from earlier import releases
from scenes import access
from waiting import eventually

TTL_S = 4


def read_with(token, server):
    """Returns the outcome of a read on a new connection. The read needs no leader."""
    with gateway.Client(server.endpoint, token=token) as fresh:
        return access.outcome(lambda: fresh.call("Range", key=b"/app/a", serializable=True))


@pytest.mark.threads
def test_token_in_use_holds_on_all_threads_and_after_a_failover_and_a_restart(tmp_path):
    with access.secured(tmp_path, f"--auth-token-ttl={TTL_S}", "--api-threads=3", size=3) as callers:
        first, second, third = callers.cluster.servers
        used, idle = callers.new("app", b"/app/").token, callers.new("idle", b"/app/").token

        def use_until(server, condition):
            def step():
                assert read_with(used, server) == "OK"
                return condition()

            eventually(step, 60)

        # The end of a token is rounded up to a second.
        expiry = time.time() + TTL_S + 1
        use_until(first, lambda: time.time() > expiry)
        first.kill()
        assert [read_with(used, server) for server in (second, third) * 3] == ["OK"] * 6
        first.start()
        use_until(second, lambda: first.ready_line in first.output.text())
        assert read_with(used, first) == "OK"
        assert [read_with(idle, server) for server in callers.cluster.servers] == [access.BAD_TOKEN] * 3


def test_lagging_member_accepts_a_fresh_login(make_consul):
    cluster = make_consul(3, "--bcrypt-cost=4")
    leader = leader_of(cluster)
    lagging = next(server for server in cluster.servers if server is not leader)

    def statuses_at_lagging(log_in):
        """The requests wait in their sockets while the member misses the change."""
        with contextlib.ExitStack() as links:
            clients = [links.enter_context(gateway.Client(lagging.endpoint)) for _ in range(4)]
            by_grpc = links.enter_context(access.Caller(lagging))
            grpc.channel_ready_future(by_grpc.channel).result(30)
            lagging.pause()
            token = by_grpc.token = log_in()
            path, request, _ = access.METHODS["Range"]
            read = by_grpc.channel.unary_unary(path).future(request(key=b"a").SerializeToString(), timeout=30)
            as_page = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
            clients[0].channel.request("POST", "/ui/api/visitor", b"{}", as_page)
            for one in clients[1:]:
                one.channel.request("POST", "/v3/kv/range", b'{"key":"YQ=="}', {"Authorization": token})
            lagging.resume()
            assert read.result()
            return {one.channel.getresponse().status for one in clients}

    with access.Caller(leader, "root") as root, access.Caller(leader, "app") as app:

        def switch_on():
            root.add_user("root")
            root.call("AuthEnable")
            return root.log_in().token

        def add_user():
            root.add_user("app", b"a")
            return app.log_in().token

        def change_password():
            root.call("UserChangePassword", name="app", password="new")
            return app.log_in("new").token

        def add_consul_token():
            return root.consul("PUT", "acl/token", {"Roles": [{"Name": "app"}]}).json["SecretID"]

        for step in (switch_on, add_user, change_password, add_consul_token):
            assert statuses_at_lagging(step) == {200}, step.__name__


@pytest.mark.parametrize("kind", ["simple", "jwt"])
def test_logins_do_not_pass_between_a_cluster_and_its_restored_copy(tmp_path, kind):
    (tmp_path / "key").write_text("the secret of both clusters")
    tokens = kind if kind == "simple" else f"jwt,sign-method=HS256,priv-key={tmp_path}/key"
    with access.secured(tmp_path, f"--auth-token={tokens}") as callers:
        server = callers.server
        callers.root.add_user("app", b"/app/")
        witan("backup", tmp_path / "backup", "--endpoints", server.endpoint, "--token", callers.root.token)
        # The copy has the same name, addresses and cluster token.
        witan("restore", tmp_path / "backup", "--data-dir", tmp_path / "copy", "--name", server.name,
              "--initial-cluster", server.initial_cluster, "--initial-cluster-token", server.options.token,
              "--peer-advertise", server.peer_port.address, "--end-sessions=false")

        def log_in():
            app = callers.of("app")
            with app.zookeeper() as session:
                return app.token, {"session": session.session, "password": session.password}

        def accepts(token, session):
            with zk.connect(server.zookeeper_listen, **session) as attached:
                at_consul = callers.with_token(token).consul("GET", "catalog/nodes")
                return {read_with(token, server) == "OK", at_consul.status == 200, attached.session != 0}

        def run(data_dir):
            server.stop()
            server.data_dir = data_dir
            server.start().wait_ready()

        original, at_original = server.data_dir, log_in()
        run(tmp_path / "copy")
        at_copy = log_in()
        assert (accepts(*at_original), accepts(*at_copy)) == ({False}, {True})
        run(original)
        assert (accepts(*at_original), accepts(*at_copy)) == ({True}, {False})


@pytest.mark.accept
@pytest.mark.released
def test_logins_survive_a_rolling_upgrade(tmp_path):
    with releases.members(3, tmp_path, "--bcrypt-cost=4") as cluster:
        for member in cluster.servers:
            member.run(releases.PREVIOUS)
        for member in cluster.servers:
            member.wait_ready()
        with access.Callers(cluster[0]) as callers:
            tokens = [callers.new("app", b"/app/").token]
            for member in cluster.servers:
                member.run(None).wait_ready()
                tokens.append(callers.of("app", member).token)
                assert {read_with(token, server) for token in tokens for server in cluster.servers} == {"OK"}


def test_password_files_may_end_in_blank_lines(tmp_path):
    file = tmp_path / "password"
    with access.secured(tmp_path) as callers:
        app = callers.new("app")
        change = ("auth", "user", "passwd", "app", "--password-file", file,
                  "--endpoints", callers.server.endpoint, "--token", callers.root.token)
        for number, end in enumerate(["", "\n\n", "\r\n\r\n", "\r\r", "\n \t\n"]):
            file.write_bytes(f"\ufeff word {number} {end}".encode())
            witan(*change)
            assert app.log_in(f" word {number} ").token
        file.write_text("first\n\nsecond\n")
        assert "single line" in access.run(harness.require_witan(), *change).stderr
