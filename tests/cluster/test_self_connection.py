"""A socket that calls a free port of its own machine may get that port as its source, and then connects to itself."""

import contextlib
import http.client
import json
import pathlib
import socket

import pytest

import consul_server
from clients.commands import run_witan
from clusters import sites
from waiting import eventually

DEAD_PORT = 20000  # below the usual source ports, so that no server of the test has it
DEAD = f"127.0.0.1:{DEAD_PORT}"


@pytest.fixture(autouse=True)
def own_network():
    with sites.alone():
        yield


def make_dead_port_the_first_source():
    """Changes only the test's own network. connect() prefers the even port, and bind() the odd one."""
    pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").write_text(f"{DEAD_PORT} {DEAD_PORT + 1}")


def test_the_kernel_connects_a_socket_to_itself():
    """Without this, the other tests would prove nothing."""
    make_dead_port_the_first_source()
    with socket.create_connection(("127.0.0.1", DEAD_PORT)) as connection:
        assert connection.getsockname() == connection.getpeername()


def test_check_of_a_dead_server_is_critical(tmp_path):
    with consul_server.cluster(1, tmp_path) as members:
        # One connection serves all requests, because no source port is left for further ones.
        with contextlib.closing(http.client.HTTPConnection(members[0].consul_listen, timeout=30)) as api:

            def call(method, path, body=None):
                api.request(method, path, body and json.dumps(body))
                return json.loads(api.getresponse().read() or "null")

            def results():
                return [one for one in call("GET", "/v1/health/state/any") if one["CheckID"] == "db" and one["Output"]]

            api.connect()
            make_dead_port_the_first_source()
            call("PUT", "/v1/agent/check/register", {"Name": "db", "Interval": "1h", "TCP": DEAD})
            [check] = eventually(results)
        assert (check["Status"], check["Output"]) == ("critical", f"dial tcp {DEAD}: connect: connection refused")
        socket.create_server(("127.0.0.1", DEAD_PORT)).close()  # the server can return


def test_client_is_refused_and_leaves_the_port_to_the_server():
    make_dead_port_the_first_source()
    assert "refused" in run_witan("get", "key", "--timeout=1s", endpoints=DEAD).stderr
    socket.create_server(("127.0.0.1", DEAD_PORT)).close()
