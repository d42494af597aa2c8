"""etcd's JSON gateway. test_differential.py also sends random requests through it."""

import base64
import contextlib
import hashlib
import json
import pathlib
import re
import socket
import subprocess

import consul_server
import h2raw
import pytest
from clients import gateway
from clients.certificates import Authority
from foreign import originals
from scenes import access
from waiting import eventually

import client

rpc = client.rpc


@pytest.fixture
def json_client(subject):
    with gateway.Client(subject[0].endpoint) as made:
        yield made


def connect(server):
    return socket.create_connection(("127.0.0.1", server.client_port.number), 20)


def request(path, body, version="1.1", headers=""):
    return f"POST {path} HTTP/{version}\r\nHost: h\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def read_until(connection, end):
    received = b""
    while end not in received:
        part = connection.recv(1 << 16)
        assert part, received
        received += part
    return received


def watchers(server):
    metrics = consul_server.call(server.endpoint, "GET", "/metrics").text
    return int(re.search(r"^etcd_debugging_mvcc_watcher_total (\d+)", metrics, re.MULTILINE)[1])


# Bodies as people and their programs write them. "YQ==" is the key "a".
SCRIPT = [
    ("/v3/kv/put", '{"key": "YQ==", "value": "/+8=", "retry": null}'),
    ("/v3beta/kv/put", '{"key": "YQ==", "prevKv": true}'),
    ("/v3/kv/put", ""),
    ("/v3/kv/range", r'{"key": "YQ\r\n==\n", "other": "\\n"}'),
    ("/v3/kv/range", '{"key": "YQ==", "revision": 2, "sort_order": 2, "sort_target": "MOD"} trailing'),
    ("/v3/kv/range", '{"key": "YQ==", "revision": "99"}'),
    ("/v3/kv/txn", '{"compare": [{"key": "YQ==", "target": "CREATE", "create_revision": 0}], "failure":'
                   ' [{"request_range": {"key": "YQ=="}}, {"requestDeleteRange": {"key": "Yg=="}}]}'),
    ("/v3/lease/grant", '{"ID": 9223372036854775807, "TTL": 600}'),
    ("/v3/lease/keepalive", '{"ID": "9223372036854775807"}\n{"ID": 5}'),
    ("/v3/lease/keepalive", ""),
    ("/v3/kv/lease/leases", "{}"),
    ("/v3/lock/lock", '{"name": "bA==", "lease": "9223372036854775807"}'),
    ("/v3/election/leader", '{"name": "bA=="}'),
    ("/v3/election/leader", '{"name": "ZQ=="}'),
    ("/v3/lease/revoke", '{"ID": 5}'),
    ("/v3/kv/compaction", '{"revision": 2}'),
    ("/v3/auth/role/add", '{"name": "r\\u00e4"}'),
    ("/v3/auth/role/grant", '{"name": "r\\u00e4", "perm": {"permType": "READWRITE", "key": "YQ=="}}'),
    ("/v3/auth/role/add", r'{"name": "r\u00e4\n"}'),
    ("/v3/auth/role/get", '{"role": "r\\u00e4"}'),
]


def test_answers_equal_those_of_etcds_gateway(make_cluster):
    originals.require_etcd_34()

    def without_ids(fields):
        return {name: value for name, value in fields.items() if name not in ("cluster_id", "member_id", "raft_term")}

    def transcript(kind):
        with gateway.Client(make_cluster(1, kind)[0].endpoint) as caller:
            for path, body in SCRIPT:
                response = caller.post(path, body.encode())
                lines = [json.loads(line, object_hook=without_ids) for line in response.read().splitlines()]
                yield path, response.status, response.headers["Content-Type"], json.dumps(lines, sort_keys=True)

    assert list(transcript("witan")) == list(transcript("etcd"))


@pytest.mark.parametrize("body, status, text", [
    (b"{", 400, "unexpected EOF"), (b"[]", 400, "expected a JSON object"), (b'{"key": "a!"}', 400, "key"),
    (b'{"lease": 1.5}', 400, "lease"), (b'{"a":' * 1000, 400, "64 levels"), (b'{"key": "\xff"}', 400, "UTF-8"),
    (b'{"value": "%s"}' % (b"A" * 2_900_000), 429, "larger than max"),
], ids=lambda value: str(value)[:20])
def test_bad_body_gets_an_error_and_keeps_the_connection(json_client, body, status, text):
    response = json_client.post("/v3/kv/put", body)
    error = json.load(response)
    assert (response.status, error["error"]) == (status, error["message"]) and text in error["message"]
    assert len(error["message"]) < 400
    connection = json_client.channel.sock
    assert json_client.put(b"after").header.revision and json_client.channel.sock is connection


def test_other_methods_paths_and_web_pages_are_refused(subject, json_client):
    assert consul_server.call(subject[0].endpoint, "GET", "/v3/kv/range").status == 405
    assert json.load(json_client.post("/v3/kv/none"))["code"] == 5
    page = json_client.post("/v3/kv/put", b'{"key": "cGFnZQ=="}', Origin="http://page.test")
    assert (page.status, json.load(page)["code"]) == (403, 7) and json_client.value(b"page") is None


def test_gateway_can_be_switched_off(make_cluster):
    server = make_cluster(1, "witan", extra=("--etcd-gateway=false",))[0]
    assert consul_server.call(server.endpoint, "POST", "/v3/kv/range", {"key": "YQ=="}).status == 404


def test_watch_streams_lines_until_its_client_leaves(subject, json_client):
    first = json_client.put(b"watched", b"1").header.revision
    with gateway.Client(subject[0].endpoint) as watcher:
        lines = watcher.stream("Watch", rpc.WatchRequest(create_request={"key": b"watched", "start_revision": first}))
        assert next(lines).created and next(lines).events[0].kv.value == b"1"
        json_client.put(b"watched", b"2")
        assert next(lines).events[0].kv.value == b"2" and watchers(subject[0]) == 1
        lines.close()
    eventually(lambda: watchers(subject[0]) == 0)


def test_stream_ends_with_its_error(make_cluster):
    server = make_cluster(1, "witan")[0]
    create = b'{"create_request": {"key": "YQ=="}}'
    with gateway.Client(server.endpoint) as caller:
        last = json.loads(list(caller.post("/v3/watch", create, **{"Grpc-Timeout": "100m"}))[-1])
        assert last == {"error": {"grpc_code": 4, "http_code": 504, "code": 4, "message": "context deadline exceeded"}}
        assert json.loads(list(caller.post("/v3/watch", create + b"nonsense"))[-1])["error"]["code"] == 3
        stream = caller.post("/v3/watch", create)
        assert "created" in json.loads(stream.readline())["result"]
        server.stop()
        assert json.loads(stream.read())["error"]["message"] == "etcdserver: server stopped"


def test_client_that_leaves_gives_up_its_place_for_a_lock(subject, json_client):
    holder = json_client.call("Lock", name=b"l", lease=json_client.call("LeaseGrant", TTL=600).ID)
    lease = json_client.call("LeaseGrant", TTL=600).ID
    with connect(subject[0]) as waiter:
        waiter.sendall(request("/v3/lock/lock", f'{{"name": "bA==", "lease": {lease}}}'))
        eventually(lambda: json_client.prefix(b"l/").count == 2)
    eventually(lambda: [kv.key for kv in json_client.prefix(b"l/").kvs] == [holder.key])


def test_pipelining_http_1_0_and_expectations(subject):
    renew = request("/v3/lease/keepalive", '{"ID": 5}' * 1000)
    with connect(subject[0]) as connection:
        connection.sendall(renew + request("/v3/kv/put", "{}") + request("/v3/lease/keepalive", "{}", "1.0"))
        answers = connection.makefile("rb").read().split(b"HTTP/1.1 ")[1:]
    assert [(answer[:3], answer.count(b'{"result"')) for answer in answers] == [
        (b"200", 1000),
        (b"400", 0),
        (b"200", 1),
    ]
    assert answers[0].endswith(b"\r\n0\r\n\r\n") and answers[2].endswith(b"}\n")
    with connect(subject[0]) as connection:
        head, body = request("/v3/kv/range", '{"key": "YQ=="}', headers="Expect: 100-continue\r\n").split(b"\r\n\r\n")
        connection.sendall(head + b"\r\n\r\n")
        assert read_until(connection, b"\r\n\r\n") == b"HTTP/1.1 100 Continue\r\n\r\n"
        connection.sendall(body)
        assert read_until(connection, b"}").startswith(b"HTTP/1.1 200")


def test_large_answers_and_a_backup_arrive_whole(make_cluster):
    server = make_cluster(1, "witan")[0]
    with client.Client(server.endpoint) as binary, gateway.Client(server.endpoint) as text:
        for number in range(12):
            text.put(b"big%d" % number, bytes([number]) * 1_000_000)
            binary.put(b"big%d-small" % number, b"v")
        everything = {"key": b"big", "range_end": b"bih"}
        assert text.call("Range", **everything) == binary.call("Range", **everything)
        nested = {"success": [{"request_txn": {"success": [{"request_range": everything}]}}]}
        assert text.call("Txn", **nested) == binary.call("Txn", **nested)
        parts = text.stream("RangeStream", rpc.RangeRequest(**everything))
        assert sum(len(part.range_response.kvs) for part in parts) == 24
        backup = b"".join(part.blob for part in text.stream("Snapshot"))
        assert len(backup) > 12_000_000 and hashlib.sha256(backup[:-32]).digest() == backup[-32:]


def test_clients_that_do_not_read_cost_little_memory_and_lose_nothing(make_cluster):
    server = make_cluster(1, "witan")[0]

    def resident_mib():
        return int(re.search(r"VmRSS:\s+(\d+)", pathlib.Path(f"/proc/{server.pid}/status").read_text())[1]) // 1024

    with contextlib.ExitStack() as stack:
        binary, watcher = stack.enter_context(client.Client(server.endpoint)), gateway.Client(server.endpoint)
        lines = stack.enter_context(watcher).stream("Watch", rpc.WatchRequest(create_request={"key": b"a"}))
        assert next(lines).created
        revisions = [binary.put(b"a", b"v" * 1_000_000).header.revision for _ in range(30)]
        before = resident_mib()
        deaf = stack.enter_context(h2raw.Connection(server.endpoint))
        for stream in range(1, 1000, 2):
            gateway.post_over_http2(deaf, stream, "/v3/kv/range")
            deaf.send(h2raw.frame(h2raw.DATA, h2raw.END_STREAM, stream, b'{"key": "YQ=="}'))
        gateway.post_over_http2(deaf, 1001, "/v3/kv/put")
        deaf.send(h2raw.frame(h2raw.DATA, h2raw.END_STREAM, 1001, b'{"key": "Yg=="}'))
        eventually(lambda: binary.value(b"b") is not None)
        binary.put(b"c")
        assert resident_mib() - before < 200  # the 500 answers have 640 MiB
        received = []
        while len(received) < len(revisions):
            received += [event.kv.mod_revision for event in next(lines).events]
        assert received == revisions


def test_tokens_have_the_rights_of_their_users_on_every_route(tmp_path):
    with access.secured(tmp_path) as callers, gateway.Client(callers.server.endpoint) as caller:
        callers.root.add_user("app", b"/app/")
        callers.root.put(b"secret", b"value")
        body = json.dumps({"key": base64.b64encode(b"secret").decode(), "name": "c2VjcmV0", "TTL": 60})
        for method, path in gateway.PATHS.items():
            if method not in ("AuthStatus", "Authenticate", "Watch", "Txn", "LeaseKeepAlive", "LeaseRevoke", "Proclaim",
                              "Resign"):  # these are open, or need other fields for a denial
                assert access.NO_USER[1].encode() in caller.post(path, body).read(), path
        caller.token = caller.call("Authenticate", name="app", password=access.password_of("app")).token
        caller.put(b"/app/a", b"1")
        assert caller.refusal("Range", key=b"secret") == caller.refusal("UserList") == access.DENIED
        assert caller.refusal("Txn", compare=[{"key": b"secret"}]) == access.DENIED
        token, caller.token = caller.token, None
        assert json.load(caller.post("/v3/kv/range", '{"key": "L2FwcC9h"}', **{"Grpc-Metadata-Token": token}))["kvs"]
        caller.token = "wrong"
        assert caller.refusal("Range", key=b"/app/a") == access.BAD_TOKEN
        caller.token = token
        lines = caller.stream("Watch", rpc.WatchRequest(create_request={"key": b"/app/a"}))
        assert next(lines).created
        callers.root.revoke("app")
        assert next(lines).canceled


@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
def test_curl_with_a_certificate_and_a_large_body(make_cluster, tmp_path, version):
    authority = Authority(tmp_path / "certs")
    server = make_cluster(1, "witan", extra=authority.server_flags())[0]
    value = base64.b64encode(bytes(range(256)) * 5000).decode()

    def curl(path, fields):
        command = ["curl", "-qsS", "--fail", "--noproxy", "*", version, *authority.client_flags("root"), "-d", "@-",
                   f"https://{server.endpoint}/v3/{path}"]
        return json.loads(subprocess.run(command, input=json.dumps(fields), capture_output=True, text=True, timeout=60,
                                         check=True).stdout)

    curl("kv/put", {"key": "YQ==", "value": value})
    assert curl("kv/range", {"key": "YQ=="})["kvs"][0]["value"] == value
    assert curl("lease/keepalive", {"ID": 5})["result"]["ID"] == "5"
