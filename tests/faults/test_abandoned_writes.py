"""Writes whose clients give up while the cluster has no leader (core P6)."""

import base64
import contextlib
import json
import socket
import time

import pytest

from clients import consul_agents
from consul_server import call
from earlier import releases
from scenes import access
from waiting import eventually

PATIENCE_S = 0.3  # above the time in which the end of the input counts as a half-close


def send(address, line, body="", token=None):
    """Returns the socket of a request."""
    host, port = address.split(":")
    connection = socket.create_connection((host, int(port)), 30)
    headers = f"Host: {address}\r\nContent-Length: {len(body)}\r\n"
    headers += f"Authorization: Bearer {token}\r\n" if token else ""
    connection.sendall(f"{line} HTTP/1.1\r\n{headers}\r\n{body}".encode())
    return connection


def give_up(requests, token=None):
    """Sends each request twice: one client leaves at once, and the other after a wait."""
    with contextlib.ExitStack() as waiting:
        for request in requests:
            send(*request, token).close()
            waiting.enter_context(send(*request, token))
        time.sleep(PATIENCE_S)


def assert_served_after_half_close(requests, token=None):
    for request in requests:
        with send(*request, token) as connection:
            connection.shutdown(socket.SHUT_WR)
            assert connection.recv(4096).startswith(b"HTTP/1.1 200"), request


def has_metric(member, line):
    return line in call(member.endpoint, "GET", "/metrics").text


def http_writes(member):
    put = {"key": base64.b64encode(b"/consul/late").decode(), "value": ""}
    return [
        (member.endpoint, "POST /v3/kv/put", json.dumps(put)),
        (member.endpoint, "POST /ui/api/write", json.dumps({"changes": [put]})),
        (member.consul_listen, "POST /ui/api/write", json.dumps({"changes": [put]})),
        (member.consul_listen, "PUT /v1/kv/late", "v"),
        (member.consul_listen, "PUT /v1/txn", '[{"KV": {"Verb": "set", "Key": "late"}}]'),
        (member.consul_listen, "PUT /v1/session/create", '{"TTL": "60s"}'),
        (member.consul_listen, "PUT /v1/agent/service/register", '{"Name": "late"}'),
        (member.consul_listen, "POST /v1/query", '{"Service": {"Service": "late"}}'),
    ]


def state_of(caller):
    keys = [item.key for item in caller.call("Range", key=b"\0", range_end=b"\0").kvs]
    return keys, len(caller.call("LeaseLeases").leases), caller.call("AuthStatus").authRevision


@pytest.mark.parametrize("secured", [False, True])
def test_writes_that_wait_for_a_leader_end_with_their_clients(make_consul, secured):
    member, other = make_consul(2, "--bcrypt-cost=4", "--api-threads=7").servers
    eventually(lambda: has_metric(member, f"\nwitan_feature_level {releases.NEWEST_LEVEL}"))
    with contextlib.ExitStack() as stack:
        caller = stack.enter_context(access.Caller(member))
        requests = http_writes(member)
        if secured:
            caller = stack.enter_context(access.Callers(member)).root
            requests.append((member.consul_listen, "PUT /v1/acl/policy", '{"Name": "late"}'))
        lease = caller.call("LeaseGrant", TTL=600).ID
        lock = caller.call("Lock", name=b"lock", lease=lease).key
        before = state_of(caller)

        other.pause()
        eventually(lambda: has_metric(member, "etcd_server_has_leader 0"))
        calls = {"Unlock": {"key": lock}, "LeaseRevoke": {"ID": lease}, "Campaign": {"name": b"election"},
                 "UserAdd": {"name": "late", "password": "p"}}
        for method, fields in calls.items():
            assert caller.refusal(method, timeout_s=0.1, **fields)[0] == "DEADLINE_EXCEEDED"
        give_up(requests, caller.token)
        other.resume()

        # This write passes through the same queues as the abandoned ones.
        eventually(lambda: caller.consul("DELETE", "kv/none").status == 200)
        assert state_of(caller) == before
        assert_served_after_half_close(requests, caller.token)


def test_forwarded_writes_end_with_their_clients(make_consul, tmp_path):
    member, other = make_consul(2).servers
    remote = make_consul(1, "--consul-datacenter=dc2", f"--federate=dc1={member.endpoint}")[0]
    agent = consul_agents.WitanAgent("a1", tmp_path, member.endpoint)
    with contextlib.ExitStack() as stack:
        stack.callback(agent.dispose)
        agent.start().wait_ready()
        eventually(lambda: remote.call("PUT", "/v1/kv/first?dc=dc1").status == 200)
        requests = [(agent.consul_listen, "PUT /v1/kv/agent", "v"), (remote.consul_listen, "PUT /v1/kv/dc?dc=dc1", "v")]

        other.kill()
        give_up(requests)
        time.sleep(1.5)  # a client that has left at once looks half-closed for a second (core P6b)
        other.start().wait_ready()

        eventually(lambda: agent.call("PUT", "/v1/kv/last").status == 200)
        assert member.get("/v1/kv/?keys").json == ["first", "last"]
        assert_served_after_half_close(requests)
