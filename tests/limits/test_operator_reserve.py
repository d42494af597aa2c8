"""Probes, metrics and `witan status` answer while clients hold all other descriptors of a member."""

import contextlib
import socket

import pytest

FILES = 256


@pytest.mark.parametrize("flags", ["", pytest.param("--allow-plain-clients", marks=pytest.mark.long)])
def test_operator_is_served_while_an_application_leaks_connections(make_recommended, flags):
    cluster = make_recommended(1)
    (member,), operator = cluster.members, cluster.operator
    app = cluster.grant("app", "--write", "/app/")
    member.launcher = f"prlimit --nofile={FILES}:{FILES}"
    member.restart(flags)
    connected = app.etcd()
    connected.call("Put", key=b"/app/a")
    with contextlib.ExitStack() as leaked, app.inside():
        def leak(port, first_bytes):
            link = leaked.enter_context(socket.create_connection((member.address, port), 10))
            link.sendall(first_bytes)
            with contextlib.suppress(ConnectionResetError):
                return first_bytes and link.recv(1 << 16)

        # The port of the probes has no TLS, so its connections are the cheapest.
        served = [leak(2381, b"GET /version HTTP/1.1\r\nHost: witan\r\n\r\n") for _ in range(FILES)]
        assert served[0] and not served[-1]
        for _ in range(40):
            assert leak(2381, b"GET /livez HTTP/1.1\r\nHost: witan\r\n\r\n")
            leak(2379, b"")

        assert [operator.metrics(path=path).status for path in ("/livez", "/readyz", "/metrics")] == [200] * 3
        verdict, warning = operator.witan("status").splitlines()[-2:]
        assert verdict == "healthy" and "file descriptors" in warning
        if flags:
            login = f"app:{app.field('password')}"
            operator.witan("status", "--endpoints", f"{member.address}:2379", "--user", login)
        app.witan("get", "/app/a", "--timeout", "300ms", code=1)
        connected.call("Put", key=b"/app/a")
