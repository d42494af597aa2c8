"""jetcd, the Java client of etcd, while its token expires and access control is switched."""

import time

import pytest

import harness
from foreign import maven
from scenes import access
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.etcd, pytest.mark.timeout(900)]

SOURCES = harness.REPOSITORY / "tests/etcd/jetcd"
TOKEN_TTL_S = 3


@pytest.fixture(scope="module")
def class_path(tmp_path_factory):
    return maven.compiled(SOURCES, tmp_path_factory.mktemp("jetcd"))


def expect_event_and_renewal(holder, writer, value):
    revision = writer.put(b"/app/key", value.encode()).header.revision
    wanted = {f"event {value}", f"renewed at {revision}"}

    def has_both():
        print(holder.line(60))
        return wanted <= set(holder.lines)

    eventually(has_both, 60)


@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_jetcd_keeps_its_watch_and_its_lease(make_cluster, class_path, kind):
    server = make_cluster(kind=kind, extra=("--bcrypt-cost=4", f"--auth-token-ttl={TOKEN_TTL_S}"))[0]
    argv = ["java", "-cp", class_path, "Holder", server.endpoint, "app", access.password_of("app")]
    with access.Callers(server) as callers:
        callers.new("app", b"/app/")
        holder = callers.enter_context(harness.RunningProcess(argv))
        eventually(lambda: callers.root.log_in().value(b"/app/held"), 120)
        expect_event_and_renewal(holder, callers.of("root"), "first")

        time.sleep(TOKEN_TTL_S + 2)
        server.stop()
        server.start().wait_ready()
        expect_event_and_renewal(holder, callers.of("root"), "after the expiry")
        if kind == "etcd":
            return  # etcd 3.4.23 refuses the token while access control is off, and jetcd then loses its watch

        # jetcd cannot log in while access control is off, so it opens such streams only with an earlier token.
        callers.of("root").call("AuthDisable")
        server.stop()
        server.start().wait_ready()
        nobody = callers.with_token(None)
        expect_event_and_renewal(holder, nobody, "without access control")
        nobody.call("AuthEnable")
        expect_event_and_renewal(holder, callers.of("root"), "with access control")
        assert callers.of("root").value(b"/app/held") == b"held"
