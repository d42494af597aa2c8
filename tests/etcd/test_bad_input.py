"""Invalid starts, damaged disks and hostile clients. Each must end in a defined way."""

import os
import pathlib
import random
import re
import socket
import struct
import subprocess

import grpc
import pytest

import client
import h2raw
import harness
import protos

rpc = protos.rpc

only_witan = pytest.mark.skipif(
    harness.subject_kind() != "witan", reason="checks texts and files of witan")


# ---------------------------------------------------------------- invalid starts


# Log lines of a normal start: a time, then the level.
ORDINARY = re.compile(r"[\d:.TZ-]+ (INFO|DEBUG) ")


def _must_refuse(server, *words):
    """The server must end by itself with a positive exit status, and print one error line that contains all `words`."""
    server.start()
    try:
        status = server.wait_exit(20)
    except subprocess.TimeoutExpired:
        pytest.fail(f"the server did not end; its log:\n{server.log_tail()}", pytrace=False)
    output = server.output.text()
    assert status != 0, f"the server ended with status 0:\n{output}"
    assert status > 0, f"the server was ended by signal {-status}:\n{output}"
    lines = [x for x in output.splitlines() if x.strip() and not ORDINARY.match(x)]
    assert len(lines) == 1, f"expected one error line, got {len(lines)}:\n{output}"
    missing = [w for w in words if w.lower() not in lines[0].lower()]
    assert not missing, f"the error line does not contain {missing}: {lines[0]}"
    return lines[0]


@pytest.fixture
def one(tmp_path):
    """make(name, **options) creates single servers that are not started. They are deleted after the test."""
    servers = []

    def make(name="n1", directory=None, **options):
        kind = harness.KINDS[harness.subject_kind()]
        server = kind(name, directory or tmp_path / f"s{len(servers)}", harness.Options(**options))
        servers.append(server)
        return server

    yield make
    for s in servers:
        s.dispose()


@only_witan
@pytest.mark.parametrize("extra, words", [
    (("--frobnicate",), ["--frobnicate"]),
    (("--heartbeat-ms", "abc"), ["heartbeat-ms", "abc"]),
    (("--heartbeat-ms", "0"), ["heartbeat-ms"]),
    (("--election-ms", "50"), ["election-ms", "heartbeat"]),
    (("--election-ms", "-1"), ["election-ms"]),
    (("--etcd-listen", "nonsense"), ["etcd-listen", "nonsense"]),
    (("--etcd-listen", "127.0.0.1:99999"), ["etcd-listen", "99999"]),
    (("--peer-listen", "127.0.0.1:"), ["peer-listen"]),
    (("--initial-cluster-state", "maybe"), ["initial-cluster-state", "maybe"]),
    (("--initial-cluster", "n1"), ["initial-cluster"]),
    (("--log-level", "loud"), ["log-level", "loud"]),
    (("--log-format", "xml"), ["log-format", "xml"]),
    (("--snapshot-entries", "0"), ["snapshot-entries"]),
    (("--max-request-bytes", "-5"), ["max-request-bytes"]),
    (("--auto-compaction", "soon"), ["auto-compaction", "soon"]),
    (("--api-threads", "100000"), ["api-threads"]),
    (("--config", "/nonexistent/witan.toml"), ["/nonexistent/witan.toml"]),
    (("surplus",), ["surplus"]),
])
def test_bad_flags(one, extra, words):
    server = one(extra=extra)
    # A flag that is given twice is refused for that reason, so remove the valid one.
    argv = server.argv()
    if extra[0] in argv[:-len(extra)]:
        at = argv.index(extra[0])
        argv = argv[:at] + argv[at + 2:]
    server.argv = lambda: argv
    _must_refuse(server, *words)


@only_witan
def test_bad_environment(one):
    _must_refuse(one(env={"WITAN_API_THREADS": "many"}), "api", "many")


@only_witan
@pytest.mark.parametrize("text, words", [
    ("api-threads = \"many\"\n", ["api-threads"]),
    ("frobnicate = 1\n", ["frobnicate"]),
    ("api-threads = = 2\n", ["witan.toml"]),
])
def test_bad_configuration_file(one, tmp_path, text, words):
    path = tmp_path / "witan.toml"
    path.write_text(text)
    _must_refuse(one(extra=("--config", str(path))), *words)


@only_witan
def test_wildcard_listen_address_needs_an_advertised_address(one):
    server = one()
    argv = server.argv()
    argv[argv.index("--etcd-listen") + 1] = f"0.0.0.0:{server.client_port.number}"
    at = argv.index("--etcd-advertise")
    server.argv = lambda: argv[:at] + argv[at + 2:]
    _must_refuse(server, "0.0.0.0", "advertise")


@only_witan
def test_initial_cluster_without_own_name(one):
    server = one()
    server.initial_cluster = "other=127.0.0.1:1"
    _must_refuse(server, "n1", "initial-cluster")


@only_witan
def test_initial_cluster_with_wrong_own_address(one):
    server = one()
    server.initial_cluster = "n1=127.0.0.1:1"
    _must_refuse(server, "127.0.0.1:1", server.peer_port.address)


@only_witan
@pytest.mark.parametrize("which", ["client_port", "peer_port"])
def test_port_in_use(one, which):
    server = one()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        port = getattr(server, which)
        server.initial_cluster = server.initial_cluster.replace(port.address, address)
        port.address = address
        _must_refuse(server, address, "in use")


@only_witan
def test_second_process_on_the_same_data_directory(one):
    first = one().start().wait_ready()
    second = one()
    second.data_dir = first.data_dir
    _must_refuse(second, str(first.data_dir))
    with client.Client(first.endpoint) as c:
        c.put(b"a", b"1")


@only_witan
def test_data_directory_of_another_member(one):
    first = one().start().wait_ready()
    first.stop()
    other = one("n2")
    other.data_dir = first.data_dir
    _must_refuse(other, "n1", "n2", str(first.data_dir))


@only_witan
def test_data_directory_of_another_cluster(make_cluster):
    """A member is started with the data of a member of another cluster that has the same name."""
    ours, theirs = make_cluster(3, token="ours"), make_cluster(3, token="theirs")
    ours[2].stop()
    theirs[2].stop()
    stranger = ours[2]
    stranger.data_dir = theirs[2].data_dir
    stranger.initial_cluster = ours[0].initial_cluster
    _must_refuse(stranger, "cluster")
    with client.Client(ours[0].endpoint) as c:
        c.put(b"a", b"1")


@only_witan
def test_unusable_data_directory(one, tmp_path):
    blocked = tmp_path / "file"
    blocked.write_text("")
    server = one()
    server.data_dir = blocked
    _must_refuse(server, str(blocked))
    server = one()
    server.data_dir = blocked / "below"
    _must_refuse(server, str(blocked))


@only_witan
def test_help_and_version():
    binary = harness.require_witan()
    told = subprocess.run([binary, "--help"], capture_output=True, text=True, timeout=10)
    assert told.returncode == 0 and "serve" in told.stdout and "version" in told.stdout
    told = subprocess.run([binary, "serve", "--help"], capture_output=True, text=True, timeout=10)
    assert told.returncode == 0
    for flag in ("--name", "--data-dir", "--etcd-listen", "--peer-advertise", "--initial-cluster-token",
                 "--snapshot-bytes", "--history-bytes", "--log-format", "--config"):
        assert flag in told.stdout, flag
    told = subprocess.run([binary, "version"], capture_output=True, text=True, timeout=10)
    assert told.returncode == 0 and re.search(r"\d+\.\d+", told.stdout)


@only_witan
def test_flag_overrides_environment_and_file(one, tmp_path):
    """A flag overrides the environment, and the environment overrides the file."""
    path = tmp_path / "witan.toml"
    path.write_text('max-request-bytes = 1000\nname = "from-file"\n')
    for env, extra, limit in (({}, (), 1000),
                              ({"WITAN_MAX_REQUEST_BYTES": "2000"}, (), 2000),
                              ({"WITAN_MAX_REQUEST_BYTES": "2000"}, ("--max-request-bytes", "3000"), 3000)):
        server = one(env=env, extra=("--config", str(path), *extra)).start().wait_ready()
        with client.Client(server.endpoint) as c:
            assert c.call("MemberList").members[0].name == "n1"
            c.put(b"k", b"x" * (limit - 200))
            assert c.refusal("Put", key=b"k", value=b"x" * limit)[0] == "INVALID_ARGUMENT"
        server.stop()
        assert server.process.returncode == 0


# ---------------------------------------------------------------- damaged disks


def _find(directory, needle):
    """Returns the first (file, offset) at which `needle` is on disk."""
    for path in sorted(p for p in pathlib.Path(directory).rglob("*") if p.is_file()):
        at = path.read_bytes().find(needle)
        if at >= 0:
            return path, at
    raise AssertionError(f"{needle} is not in {directory}")


def _written(server, count, size=100):
    """Returns a server that stored `count` recognisable values and was then killed."""
    server.start().wait_ready()
    with client.Client(server.endpoint) as c:
        for i in range(count):
            c.put(b"k%03d" % i, b"<value %03d>" % i + b"." * size)
    server.kill()


@only_witan
def test_flipped_byte_in_the_log_is_damage(one):
    """The server refuses to start. It must not truncate the log, because valid records follow the damage."""
    server = one()
    _written(server, 200)
    path, at = _find(server.data_dir, b"<value 020>")
    with open(path, "r+b") as f:
        f.seek(at + 3)
        f.write(b"#")
    _must_refuse(server, str(path), "offset")
    with open(path, "r+b") as f:  # repair the flipped byte; the rest of the file must be unchanged
        f.seek(at + 3)
        f.write(b"l")
    server.start().wait_ready()
    with client.Client(server.endpoint) as c:
        assert c.prefix(b"k").count == 200


def test_torn_last_record_is_recovered(one):
    """Simulates a crash during a write that was never synced: its beginning is on disk, then zeros."""
    server = one()
    _written(server, 50)
    if server.kind == "etcd":
        needle_dir = server.data_dir / "member" / "wal"
    else:
        needle_dir = server.data_dir
    path, at = _find(needle_dir, b"<value 049>")
    size = path.stat().st_size
    with open(path, "r+b") as f:
        f.seek(at + 5)
        f.write(b"\0" * (size - at - 5))
    if server.kind == "etcd":
        return  # etcd's database file already contains the value, so only the search is tested here
    server.start().wait_ready()
    with client.Client(server.endpoint) as c:
        assert c.prefix(b"k").count == 49
        assert c.value(b"k048").startswith(b"<value 048>")
        c.put(b"k049", b"again")
    server.kill()
    server.start().wait_ready()
    with client.Client(server.endpoint) as c:
        assert c.value(b"k049") == b"again"


@only_witan
def test_missing_log_file_is_damage(one):
    server = one()
    _written(server, 50)
    path, _ = _find(server.data_dir, b"<value 020>")
    path.rename(path.with_suffix(".gone"))
    _must_refuse(server, str(server.data_dir))


def test_full_disk(one, small_disk):
    """The server ends with an error. After the disk has space again, all acknowledged writes are there."""
    path, remount = small_disk
    server = one()
    server.data_dir = path / "data"
    server.start().wait_ready()
    acknowledged = []
    with client.Client(server.endpoint, timeout_s=5) as c:
        for i in range(400):
            try:
                c.put(b"k%03d" % i, b"%03d" % i + os.urandom(1_000_000))
            except grpc.RpcError:
                break
            acknowledged.append(i)
        else:
            pytest.fail("400 MB fit on a disk of 200 MB")
    status = server.wait_exit(20)
    assert status != 0
    if server.kind == "witan":
        assert status > 0, f"the server was ended by signal {-status}"
        lines = [x for x in server.output.text().splitlines() if "No space left" in x and " INFO " not in x]
        assert len(lines) == 1, server.log_tail()
    remount(1000)
    server.start().wait_ready()
    with client.Client(server.endpoint) as c:
        for i in acknowledged:
            assert c.value(b"k%03d" % i)[:3] == b"%03d" % i
        c.put(b"more", b"room")


# ---------------------------------------------------------------- hostile clients


@pytest.fixture(scope="module")
def target(subject):
    return subject[0]


@pytest.fixture(autouse=True)
def _still_serves(request):
    """Checks after each test that the shared server still runs, serves other clients, and uses little more memory."""
    if "target" not in request.fixturenames:
        yield
        return
    server = request.getfixturevalue("target")
    pid = server.pid
    before = _resident(pid)
    yield
    assert server.running() and server.pid == pid, "the server ended"
    with client.Client(server.endpoint) as c:
        c.put(b"alive", b"yes")
        assert c.value(b"alive") == b"yes"
    grown = _resident(pid) - before
    if server.kind == "witan":  # etcd grows by 400 MB for ten clients that do not read 20 MB each
        assert grown < 300 << 20, f"the server's memory grew by {grown >> 20} MiB"


def _resident(pid):
    """Returns the resident memory of a process in bytes."""
    text = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+) kB", text).group(1)) * 1024


def test_random_bytes(target):
    rng = random.Random(7)
    for size in (1, 9, 24, 100, 5000, 200_000):
        with h2raw.Connection(target.endpoint, greet=False) as c:
            c.send(rng.randbytes(size))
            c.finish()
    for size in (9, 100, 5000, 200_000):
        with h2raw.Connection(target.endpoint) as c:
            c.send(rng.randbytes(size))
            c.finish()


def test_http1_request(target):
    """The server must send a response or close the connection."""
    with h2raw.Connection(target.endpoint, greet=False) as c:
        c.send(b"GET /nothing HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        answer = b""
        while data := c.socket.recv(65536):
            answer += data
        assert not answer or answer.startswith(b"HTTP/1.1 "), answer[:100]


PUT_A = h2raw.message(rpc.PutRequest(key=b"a", value=b"1").SerializeToString())
PUT = b"/etcdserverpb.KV/Put"

# Data of one connection after the preface. The server must close the connection.
FATAL_FRAMES = {
    "frame of 16 MiB": h2raw.frame(h2raw.DATA, 0, 1, b"x" * 100, length=(1 << 24) - 1),
    "headers on stream 0": h2raw.frame(h2raw.HEADERS, 5, 0, h2raw.grpc_headers(PUT)),
    "data on an idle stream": h2raw.frame(h2raw.DATA, 0, 5, b"abc"),
    "even stream": h2raw.frame(h2raw.HEADERS, 5, 2, h2raw.grpc_headers(PUT)),
    "settings of odd size": h2raw.frame(h2raw.SETTINGS, 0, 0, b"12345"),
    "broken compression": h2raw.frame(h2raw.HEADERS, 5, 1, b"\xff\xff\xff\xff\xff\xff\xff\xff"),
    "push promise from a client": h2raw.frame(h2raw.PUSH, 4, 1, b"\0\0\0\2" + h2raw.grpc_headers(PUT)),
    "continuation without headers": h2raw.frame(h2raw.CONTINUATION, 4, 1, b"abc"),
    "window beyond 2^31": h2raw.frame(h2raw.WINDOW_UPDATE, 0, 0, struct.pack(">I", 0x7FFFFFFF)) * 2,
    "ping of odd size": h2raw.frame(h2raw.PING, 0, 0, b"123"),
}


@pytest.mark.parametrize("name", FATAL_FRAMES)
def test_bad_frame_closes_the_connection(target, name):
    with h2raw.Connection(target.endpoint) as c:
        c.send(FATAL_FRAMES[name])
        c.finish()


# Data of one stream. The server must end the stream, and a valid call on the same connection must succeed.
BAD_STREAMS = {
    "message cut off": [(PUT_A[:7], True)],
    "message longer than said": [(PUT_A + b"\0\0", True)],
    "message shorter than said": [(h2raw.message(b"abc", length=50), True)],
    "no message": [(b"", True)],
    "two messages in a unary call": [(PUT_A + PUT_A, True)],
    "message of 4 GiB": [(h2raw.message(b"abc", length=0xFFFFFFFF), False)],
    "compressed without saying how": [(h2raw.message(b"abc", compressed=1), True)],
    "unknown flag": [(h2raw.message(b"abc", compressed=77), True)],
    "malformed protobuf": [(h2raw.message(b"\x0a\xff\xff\xff\xff\x0f"), True)],
    "deeply nested transaction": [(None, True)],
}


def _varint(value):
    out = bytearray()
    while value >= 128:
        out.append(value % 128 + 128)
        value //= 128
    out.append(value)
    return bytes(out)


def _nested(depth):
    """Encodes transactions that are nested `depth` times. Libraries refuse to build such a message."""
    data = b""
    for _ in range(depth):
        op = b"\x22" + _varint(len(data)) + data      # RequestOp.request_txn
        data = b"\x12" + _varint(len(op)) + op        # TxnRequest.success
    return data


@pytest.mark.parametrize("name", BAD_STREAMS)
def test_bad_stream_does_not_close_the_connection(target, name):
    with h2raw.Connection(target.endpoint) as c:
        for body, end in BAD_STREAMS[name]:
            path = PUT
            if body is None:
                path, body = b"/etcdserverpb.KV/Txn", h2raw.message(_nested(3000))
            c.call(1, path, body, end)
            frames = c.until_end_of(1)
        kinds = [f[0] for f in frames]
        assert h2raw.GOAWAY not in kinds and frames, f"the server closed the whole connection: {kinds}"
        c.call(3, PUT, PUT_A)
        frames = c.until_end_of(3)
        assert any(f[0] == h2raw.DATA and f[2] == 3 and f[3] for f in frames), "no response on the next stream"


def test_wrong_content_type_and_method(target):
    for fields in ([(b":method", b"GET"), (b":scheme", b"http"), (b":path", PUT), (b":authority", b"x")],
                   [(b":method", b"POST"), (b":scheme", b"http"), (b":path", PUT), (b":authority", b"x"),
                    (b"content-type", b"text/plain")],
                   [(b":method", b"POST"), (b":scheme", b"http"), (b":path", b"nonsense"), (b":authority", b"x"),
                    (b"content-type", b"application/grpc")]):
        with h2raw.Connection(target.endpoint) as c:
            c.send(h2raw.frame(h2raw.HEADERS, 4, 1, h2raw.hpack(fields)) + h2raw.frame(h2raw.DATA, 1, 1, PUT_A))
            assert c.until_end_of(1)


@only_witan  # because Debian's etcd accepts all of them
def test_endless_headers(target):
    """Endless CONTINUATION frames (as in CVE-2024-24549): the server closes the connection and does not store them."""
    with h2raw.Connection(target.endpoint) as c:
        c.send(h2raw.frame(h2raw.HEADERS, 0, 1, h2raw.grpc_headers(PUT)))
        block = h2raw.hpack([(b"x-%d" % i, b"y" * 1000) for i in range(15)])
        for _ in range(4000):
            if not c.send(h2raw.frame(h2raw.CONTINUATION, 0, 1, block)):
                break
        else:
            pytest.fail("60 MB of headers were taken")


def test_rapid_resets(target):
    """Many pairs of HEADERS and RST_STREAM (CVE-2023-44487)."""
    with h2raw.Connection(target.endpoint) as c:
        for stream in range(1, 40_001, 2):
            sent = c.send(h2raw.frame(h2raw.HEADERS, 4, stream, h2raw.grpc_headers(PUT))
                          + h2raw.frame(h2raw.RST_STREAM, 0, stream, struct.pack(">I", 8)))
            if not sent:
                break


def test_floods_of_pings_and_settings(target):
    """The server must not store an unbounded number of responses that the client does not read."""
    for flood in (h2raw.frame(h2raw.PING, 0, 0, b"12345678"), h2raw.frame(h2raw.SETTINGS, 0, 0, b"")):
        with h2raw.Connection(target.endpoint) as c:
            c.socket.settimeout(3)
            try:
                for _ in range(300):
                    if not c.send(flood * 1000):
                        break
            except TimeoutError:
                pass  # the server stopped reading from this client, which is also correct


def test_idle_connections(target):
    connections = [h2raw.Connection(target.endpoint, greet=i % 2 == 0) for i in range(300)]
    for c in connections[::2]:
        c.send(h2raw.frame(h2raw.HEADERS, 4, 1, h2raw.grpc_headers(PUT)) + h2raw.frame(h2raw.DATA, 0, 1, b"\0\0"))
    with client.Client(target.endpoint) as c:
        c.put(b"a", b"1")
    for c in connections:
        c.socket.close()


def test_many_streams(target):
    """Two hundred watches, each on its own stream of one connection, all receive the event of one put."""
    with client.Client(target.endpoint) as c:
        watches = [c.watch() for _ in range(200)]
        for w in watches:
            w.create(b"many")
        for w in watches:
            assert w.receive(30).created
        c.put(b"many", b"1")
        for w in watches:
            assert w.events(1, 30)[0].kv.key == b"many"
        for w in watches:
            w.close()


def test_many_watches_on_one_stream(target):
    with client.Client(target.endpoint) as c, c.watch() as watch:
        for _ in range(2000):
            watch.create(b"many")
        ids = {watch.receive(30).watch_id for _ in range(2000)}
        assert ids == set(range(2000))
        c.put(b"many", b"1")
        assert {watch.receive(30).watch_id for _ in range(2000)} == ids


class SlowReader:
    """A watch over a raw connection that reads only on request."""

    def __init__(self, endpoint, key):
        self.connection = h2raw.Connection(endpoint)
        request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key))
        self.connection.call(1, b"/etcdserverpb.Watch/Watch", h2raw.message(request.SerializeToString()), end=False)
        self._data = bytearray()
        assert self.next_response().created

    def next_response(self):
        """Returns the next message. Opens flow control windows for the data that it has read."""
        while True:
            if len(self._data) >= 5:
                size = int.from_bytes(self._data[1:5], "big")
                if len(self._data) >= 5 + size:
                    body = bytes(self._data[5:5 + size])
                    del self._data[:5 + size]
                    return rpc.WatchResponse.FromString(body)
            got = self.connection.read_frame()
            assert got is not None, "the server closed the connection of a slow client"
            kind, _, stream, payload = got
            if kind == h2raw.DATA and payload:
                self._data += payload
                grow = struct.pack(">I", len(payload))
                self.connection.send(h2raw.frame(h2raw.WINDOW_UPDATE, 0, 0, grow)
                                     + h2raw.frame(h2raw.WINDOW_UPDATE, 0, stream, grow))


def test_slow_readers_of_a_watch(make_cluster):
    """Twenty watchers stop reading during 60 MB of events. The server must not store all events for each of them, and
    each watcher still receives every event when it reads again."""
    server = make_cluster(1)[0]
    readers = [SlowReader(server.endpoint, b"slow") for _ in range(20)]
    before = _resident(server.pid)
    with client.Client(server.endpoint) as c:
        for i in range(600):
            c.put(b"slow", b"%04d" % i + b"x" * 100_000)
        grown = _resident(server.pid) - before
        assert grown < 500 << 20, f"the server's memory grew by {grown >> 20} MiB for 60 MB of events"
        for reader in (readers[0], readers[-1]):
            seen = []
            while len(seen) < 600:
                seen.extend(e.kv.version for e in reader.next_response().events)
            assert seen == list(range(1, 601))
        c.put(b"a", b"1")
    for reader in readers:
        reader.connection.socket.close()


def test_client_that_does_not_read_a_large_range(target):
    """The memory for unread responses is bounded, and other clients are served."""
    with client.Client(target.endpoint) as c:
        for i in range(20):
            c.put(b"wide/%d" % i, b"x" * 1_000_000)
        lazy = [h2raw.Connection(target.endpoint) for _ in range(10)]
        request = rpc.RangeRequest(key=b"wide/", range_end=b"wide0").SerializeToString()
        for connection in lazy:
            connection.call(1, b"/etcdserverpb.KV/Range", h2raw.message(request))
        for i in range(50):
            c.put(b"a", b"%d" % i)
        for connection in lazy:
            connection.socket.close()
        c.delete(b"wide/", range_end=b"wide0")
