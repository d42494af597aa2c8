"""Clients of etcd's JSON gateway with the interface of client.Client: unary calls over HTTP/1, watches over HTTP/2."""

import http.client
import json
import queue
import re
import socket
import struct
import threading

import grpc
from google.protobuf import json_format

import client
import h2raw
import harness
from scenes import access

ROUTES = re.findall(r'\{"([a-z/-]+)", "(/[\w./]+)"\}',
                    (harness.REPOSITORY / "src/api/etcd/gateway/routes.cc").read_text())
PATHS = {name: f"/v3/{path}" for path, rpc in reversed(ROUTES) for name, method in access.METHODS.items()
         if method.path == rpc}


class Refused(grpc.RpcError):
    def __init__(self, error):
        super().__init__(str(error))
        self._error = error

    def code(self):
        return next(code for code in grpc.StatusCode if code.value[0] == self._error["code"])

    def details(self):
        return self._error["message"]


def json_of(message):
    return json.dumps(json_format.MessageToDict(message, preserving_proto_field_name=True)).encode()


def message_of_line(line, method):
    fields = json.loads(line)
    if "error" in fields:
        raise Refused(fields["error"])
    return json_format.ParseDict(fields["result"], access.METHODS[method].response())


class Client(client.Client):
    def __init__(self, endpoint, timeout_s=15, token=None):
        self.endpoint, self.timeout_s, self.token = endpoint, timeout_s, token
        self.channel = http.client.HTTPConnection(endpoint, timeout=timeout_s)

    def post(self, path, body=b"", **headers):
        """Returns the response, which must be read before the next call."""
        self.channel.request("POST", path, body, headers | ({"Authorization": self.token} if self.token else {}))
        return self.channel.getresponse()

    def send(self, method, request, timeout_s=None):
        response = self.post(PATHS[method], json_of(request))
        fields = json.load(response)
        if response.status != 200:
            raise Refused(fields)
        return json_format.ParseDict(fields, access.METHODS[method].response())

    def call(self, method, timeout_s=None, **fields):
        return self.send(method, access.METHODS[method].request(**fields))

    def stream(self, method, *requests):
        response = self.post(PATHS[method], b"".join(map(json_of, requests)))
        return (message_of_line(line, method) for line in response)

    def keep_alive(self, *ids, timeout_s=None):
        return list(self.stream("LeaseKeepAlive", *(client.rpc.LeaseKeepAliveRequest(ID=i) for i in ids)))

    def watch(self):
        return WatchStream(self.endpoint)


def post_over_http2(connection, stream, path):
    fields = [(b":method", b"POST"), (b":scheme", b"http"), (b":path", path.encode()), (b":authority", b"localhost")]
    connection.send(h2raw.frame(h2raw.HEADERS, h2raw.END_HEADERS, stream, h2raw.hpack(fields)))


class WatchStream(client.WatchStream):
    """Sends requests while it receives responses, which HTTP/1 does not allow."""

    def __init__(self, endpoint):
        window = 1 << 30
        self._connection = h2raw.Connection(endpoint, settings=struct.pack(">HI", 4, window))
        self._connection.socket.settimeout(None)
        self._connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._connection.send(h2raw.frame(h2raw.WINDOW_UPDATE, 0, 0, struct.pack(">I", window)))
        post_over_http2(self._connection, 1, "/v3/watch")
        self._requests, self._responses = self, queue.Queue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def put(self, request):
        body = json_of(request) if request else b""
        self._connection.send(h2raw.frame(h2raw.DATA, 0 if request else h2raw.END_STREAM, 1, body))

    def _read(self):
        rest, error = b"", None
        try:
            while (frame := self._connection.read_frame()) is not None:
                *lines, rest = (rest + (frame[3] if frame[0] == h2raw.DATA else b"")).split(b"\n")
                for line in lines:
                    self._responses.put(message_of_line(line, "Watch"))
        except Refused as refused:
            error = refused
        self._responses.put(client.StreamEnded(error))

    def close(self):
        self._connection.socket.shutdown(socket.SHUT_RDWR)
        self._reader.join()
        self._connection.socket.close()
