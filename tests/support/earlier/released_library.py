"""The parts of the library that released programs depend on: its symbols, the layout of its classes, and its keys."""

import base64
import json
import re

from earlier import released_state as state
from library_package import run


def symbols(prefix):
    """The exported functions of an installed library, without the inline ones, which a program has itself."""
    (library,) = prefix.rglob("libwitan.so")
    rows = (line.split() for line in run("nm", "--dynamic", "--defined-only", library).splitlines())
    return {name for _, kind, name in rows if kind == "T"}


def layouts(include):
    """The size of each class of the headers in `include`, and the offset, type and name of each of its fields."""
    program = "".join(f"#include <witan/{header.name}>\n" for header in sorted(include.glob("witan/*.h")))
    dump = run("clang++-22", "-std=c++20", "-fsyntax-only", f"-I{include}", "-Xclang", "-fdump-record-layouts-complete",
               "-xc++", "-", input=program)
    dump = re.sub(r" at /.*?:\d+:\d+\)", ")", dump)  # clang names an anonymous union by its file and line
    records = re.findall(r"Record Layout\n +0 \| (?:struct|class) (witan::[\w:]+)\n(.*?)\]\n\n", dump, re.DOTALL)
    return dict(records)


def key_forms(server):
    """Describes all keys that were ever written: without their numbers, and with the names of their fields of JSON."""
    last = state.ctl(server, "put", "last", "")["header"]["revision"]
    forms = set()
    for event in state.history(server, 1, last):
        key = base64.b64decode(event["kv"]["key"]).decode()
        if not key.startswith("/released-recipes/") or event.get("type"):
            continue
        form = re.sub(r"\b[0-9a-f]*[0-9][0-9a-f]*\b", "N", key) + (" leased" if "lease" in event["kv"] else "")
        forms.add(form)
        value = base64.b64decode(event["kv"].get("value", ""))
        if value.startswith(b"{"):
            fields, _ = json.JSONDecoder().raw_decode(value.decode(errors="replace"))
            fields.pop("busy", None)  # a quick parser of a configuration may finish before this report is written
            forms.update(f"{form} {name}" for name in fields)
    return forms
