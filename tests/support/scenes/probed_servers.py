"""A web server for health checks to probe, and the requests that register checks and read their results."""

import contextlib
import http.server
import ssl
import threading

from waiting import eventually

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
# Path -> the first bytes, and bytes that are repeated without an end.
RESPONSES = {
    "/chunked": (CHUNKED + b"2\r\nab\r\n1\r\nc\r\n0\r\n\r\n", b""),
    "/untidy": (OK + b"Build Number: 7\r\nServer : a\r\nContent-Length: 2\r\n\r\nok", b""),
    "/binary": (OK + b"\r\n\xff\x00", b""),
    "/moved": (b"HTTP/1.1 302 Found\r\nLocation: /200\r\n\r\n", b""),
    "/circle": (b"HTTP/1.1 302 Found\r\nLocation: /circle\r\n\r\n", b""),
    "/closed": (b"", b""),
    "/endless-body": (OK + b"Content-Length: 900000000000\r\n\r\n", b"x"),
    "/endless-chunk-header": (CHUNKED + b"1;", b"x"),
    "/endless-header": (OK, b"A: b\r\n"),
    "/endless-interim": (b"", b"HTTP/1.1 100 Continue\r\n\r\n"),
}


class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            if self.rfile.peek(3).startswith(b"PRI"):
                self.send(b"\0\0\0\4\0\0\0\0\0", b"\0\1\0\x77\0\0\0\0\0" + bytes(256))  # unknown frames of HTTP/2
            super().handle()

    def send(self, first, repeated):
        self.wfile.write(first)
        while repeated:
            self.wfile.write(repeated * 4096)

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self.path)
        if self.path in RESPONSES:
            return self.send(*RESPONSES[self.path])
        if self.path == "/echo":
            seen = f"{self.command} {self.headers['Host']} {self.headers.get_all('A')} {self.headers['User-Agent']} "
            return self.send(OK + b"\r\n" + seen.encode() + body, b"")
        status = int(self.path[1:] or self.server.status())
        self.send(b"HTTP/1.1 %d Text\r\nContent-Length: 4\r\n\r\nbody" % status, b"")

    do_POST = do_GET

    def log_message(self, *arguments):
        pass


@contextlib.contextmanager
def web_server(host="127.0.0.1", certificate=None):
    with http.server.ThreadingHTTPServer((host, 0), Handler) as web:
        web.socket.listen(128)
        web.requests, web.status, web.address = [], lambda: 200, f"{host}:{web.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate.path, certificate.key)
            web.socket = context.wrap_socket(web.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=web.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield web
        finally:
            web.shutdown()


def checks(server):
    return {check["CheckID"]: check for check in server.get("/v1/health/state/any").json}


def register(server, name, source="127.0.0.1", **fields):
    server.put("/v1/agent/check/register", {"Name": name, "Interval": "1h"} | fields, source=source)


def result(server, name):
    """Waits for the first result of a check."""
    check = eventually(lambda: (found := checks(server).get(name)) and found["Output"] and found)
    return check["Status"], check["Output"]
