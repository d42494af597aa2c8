"""The keys that the library's recipes store, which later releases must still write and read."""

import base64
import json
import re

from earlier import released_state as state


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
