"""Reads the metrics of a member."""

import http.client
import re


def ask(endpoint, path, method="GET", body=None):
    connection = http.client.HTTPConnection(endpoint, timeout=15)
    try:
        connection.request(method, path, body=body)
        response = connection.getresponse()
        return response.status, response.getheader("Content-Type"), response.read().decode()
    finally:
        connection.close()


def metrics(endpoint):
    """Returns all values of the page by name with labels. Checks that the page is well formed."""
    status, content_type, page = ask(endpoint, "/metrics")
    assert (status, content_type) == (200, "text/plain; version=0.0.4; charset=utf-8")
    out, described = {}, {}
    for line in page.splitlines():
        if line.startswith("# "):
            _, word, name, text = line.split(" ", 3)
            described.setdefault(name, {})[word] = text
            continue
        name, value = re.fullmatch(r"([a-z_]+(?:\{.*\})?) (\S+)", line).groups()
        assert name not in out, line
        out[name] = float(value)
    for name in out:
        family = name.split("{")[0]
        base = re.sub(r"_(bucket|sum|count)$", "", family)
        about = described.get(family) or described[base]
        assert set(about) == {"HELP", "TYPE"}, name
    return out
