"""Runs tables of HTTP requests with their expected answers. The tables are in test_consul_api.py."""

import dataclasses
import gzip
import json
import re
import time


class Has(dict):
    """Matches an object that has at least these fields. A plain dict must list all fields."""


@dataclasses.dataclass
class Save:
    """Matches any present value. Later rows refer to the value as `$name`."""

    name: str


def starts(text):
    return re.compile(re.escape(text) + ".*", re.S)


@dataclasses.dataclass
class Row:
    """`answer` is the plain text of an error, or bytes, or else a pattern for JSON: see matches()."""

    request: str  # method and target
    status: int = 200
    answer: object = ...
    body: object = None
    headers: dict = dataclasses.field(default_factory=dict)  # of the answer; None: the header is absent
    send: dict = dataclasses.field(default_factory=dict)  # headers of the request
    source: str = "127.0.0.1"
    lasts_s: float = 0  # at least
    repeat: bool = False  # until the answer matches, because the row waits for a timer of the server


def expand(text, saved):
    """Replaces `$name` by a saved value, and the JSON string "#name" by a saved number."""
    return re.sub(r'\$(\w+)|"#(\w+)"', lambda found: str(saved[found[1] or found[2]]), text)


def matches(wanted, got, saved):
    """`...` matches everything, a type matches its values, and a regular expression matches a whole text."""
    if isinstance(wanted, Save):
        saved[wanted.name] = got
        return got is not None
    if isinstance(wanted, type):
        return type(got) is wanted
    if isinstance(wanted, re.Pattern):
        return isinstance(got, str) and bool(wanted.fullmatch(got))
    if isinstance(wanted, dict):
        if not isinstance(got, dict) or not (isinstance(wanted, Has) or got.keys() == wanted.keys()):
            return False
        return all([name in got and matches(value, got[name], saved) for name, value in wanted.items()])
    if isinstance(wanted, list):
        same_size = isinstance(got, list) and len(got) == len(wanted)
        return same_size and all(matches(*pair, saved) for pair in zip(wanted, got))
    if isinstance(wanted, str):
        wanted = json.loads(expand(json.dumps(wanted), saved))
    return wanted is ... or (type(wanted) is type(got) and wanted == got)


def mismatch(call, row, saved):
    """Sends the request of a row. Returns a description of a wrong answer, or None."""
    body = expand(json.dumps(row.body), saved) if isinstance(row.body, (list, dict)) else row.body
    start = time.monotonic()
    response = call(*expand(row.request, saved).split(" "), body, row.send, source=row.source)
    elapsed_s = time.monotonic() - start
    answer = gzip.decompress(response.body) if response.headers["Content-Encoding"] == "gzip" else response.body
    content_type = response.headers.get("Content-Type", "")
    if answer and not isinstance(row.answer, bytes):
        if content_type == "application/json":
            answer = json.loads(answer)
        elif content_type.startswith("text/plain"):
            answer = answer.decode()
    headers = {name: response.headers[name] for name in row.headers}
    checks = [matches(row.answer, answer, saved), matches(row.headers, headers, saved)]
    if all(checks) and response.status == row.status and elapsed_s >= row.lasts_s:
        return None
    return (f"{row.request:.100} {body!s:.150}\n  wanted {row.status} {row.headers} {row.answer!r:.800}\n"
            f"  got    {response.status} {headers} {answer!r:.800} after {elapsed_s:.2f} s")


def mismatches(call, rows):
    """Runs the rows in order, and yields a description of each wrong answer."""
    saved = {}
    for row in rows:
        deadline = time.monotonic() + (20 if row.repeat else 0)
        while (wrong := mismatch(call, row, saved)) and time.monotonic() < deadline:
            time.sleep(0.02)
        if wrong:
            yield wrong
