"""serve_queries.py CONFIG PORT: runs the body of each POST as a query of chDB, as ClickHouse's server would."""

import http.server
import sys

import chdb

config, port = sys.argv[1:]
connection = chdb.connect(f"data{port}?config-file={config}")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        query = self.rfile.read(int(self.headers["Content-Length"])).decode()
        try:
            status, answer = 200, connection.query(query, "TabSeparated").bytes()
        except RuntimeError as error:
            status, answer = 500, str(error).encode()
        self.log_message("%s: %s", query, answer)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(answer)


http.server.HTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
