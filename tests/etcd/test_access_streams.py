"""Streams of etcd's API while their token expires or access control is switched on."""

import time

import pytest

import client
import consul_server
import harness
from earlier import releases
from scenes import access
from waiting import eventually

TOKEN_TTL_S = 2
SHORT_TOKENS = ("--bcrypt-cost=4", f"--auth-token-ttl={TOKEN_TTL_S}")


def let_tokens_expire():
    """Cannot poll, because each use extends a token. Both servers round the end up to a second."""
    time.sleep(TOKEN_TTL_S + 1.5)


def refusal_of_watch(caller, key):
    with caller.watch() as stream:
        stream.create(key)
        response = stream.receive()
    assert (response.created, response.canceled, response.watch_id) == (True, True, -1)
    return response.cancel_reason


@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_expired_token_costs_no_stream_and_no_lease(make_cluster, kind):
    with access.Callers(make_cluster(kind=kind, extra=SHORT_TOKENS)[0]) as callers:
        app = callers.new("app", b"/app/")
        lease = app.call("LeaseGrant", TTL=600).ID
        leader = app.call("Campaign", name=b"/app/election", lease=lease, value=b"1").leader
        observer = app.stream("Observe", name=b"/app/election")
        assert next(observer).kv.value == b"1"
        watch = callers.enter_context(callers.new("watcher", b"/app/").watch())
        watch.create(leader.key)
        assert watch.receive().created
        let_tokens_expire()

        assert refusal_of_watch(app, b"/app/a") == f"rpc error: code = Unauthenticated desc = {access.BAD_TOKEN[1]}"
        assert app.keep_alive(lease)[0].TTL == 600
        callers.of("app").put(leader.key, b"2", lease=lease)
        assert watch.events(1)[0].kv.value == next(observer).kv.value == b"2"


def test_open_watch_keeps_its_token_for_the_next_stream(tmp_path):
    with access.secured(tmp_path, SHORT_TOKENS[1]) as callers:
        app = callers.new("app", b"/app/")
        for _ in range(2):
            with app.watch() as watch:
                watch.create(b"/app/a")
                assert not watch.receive().canceled
                let_tokens_expire()
        let_tokens_expire()
        assert refusal_of_watch(app, b"/app/a").endswith(access.BAD_TOKEN[1])


def test_expired_token_gives_no_right_but_renewals(tmp_path):
    with access.secured(tmp_path, SHORT_TOKENS[1]) as callers:
        app, root = callers.new("app", b"/app/"), callers.root
        own, foreign = (caller.call("LeaseGrant", TTL=600).ID for caller in (app, root))
        root.put(b"/secret", lease=foreign)
        root.call("RoleAdd", name="anonymous")
        root.grant("anonymous", access.READ, b"/public")
        let_tokens_expire()

        assert app.keep_alive(own)[0].TTL == 600
        assert app.refusal("Range", key=b"/app/a") == app.refusal("LeaseRevoke", ID=own) == access.BAD_TOKEN
        assert refusal_of_watch(app, b"/public").endswith(access.BAD_TOKEN[1])
        assert access.outcome(lambda: app.keep_alive(foreign)) == access.DENIED
        assert access.outcome(lambda: callers.with_token(app.token[:-4]).keep_alive(own)) == access.BAD_TOKEN
        root.log_in().call("UserChangePassword", name="app", password="new")
        assert access.outcome(lambda: app.keep_alive(own)) == access.BAD_TOKEN


def test_auth_enable_makes_clients_resume_their_watches(make_consul):
    server = make_consul(1, "--bcrypt-cost=4")[0]
    with access.Caller(server) as early, early.watch() as watch:
        watch.create(b"k")
        assert watch.receive().created
        with access.Callers(server) as callers:
            callers.root.put(b"k")
        with pytest.raises(client.StreamEnded) as ended:
            watch.receive()
        assert client.code_and_text(ended.value.error)[0] == "UNAVAILABLE"
        assert refusal_of_watch(early, b"k").endswith(access.NO_USER[1])


@pytest.mark.accept
@pytest.mark.released
@pytest.mark.parametrize("release", [releases.PREVIOUS])
def test_released_command_keeps_its_watch(make_consul, release):
    server = make_consul(1, *SHORT_TOKENS)[0]
    argv = [releases.program(release), "watch", "k", "--endpoints", server.endpoint,
            "--user", f"root:{access.password_of('root')}"]
    with harness.RunningProcess(argv) as command:
        metric = "\netcd_debugging_mvcc_watcher_total 1"
        eventually(lambda: metric in consul_server.call(server.endpoint, "GET", "/metrics").text)
        with access.Callers(server) as callers:
            callers.root.put(b"k", b"enabled")
            eventually(lambda: "enabled" in command.line(30))
            let_tokens_expire()
            server.stop()
            server.start().wait_ready()
            callers.of("root").put(b"k", b"expired")
            eventually(lambda: "expired" in command.line(30))
