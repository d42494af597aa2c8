"""The calls of the console's pages, without a browser."""

import base64
import re

import consul_server


def b64(data):
    return base64.b64encode(data).decode()


def ask(address, name, body=None, token=None, **headers):
    headers |= {"Authorization": f"Bearer {token}"} if token else {}
    return consul_server.call(address, "POST", f"/ui/api/{name}", body or {}, headers)


def put(key, value=b""):
    return {"changes": [{"key": b64(key), "value": b64(value)}]}


def decoded(answer):
    """The body, and the bytes of all texts in it that may be base64."""
    texts = re.findall(r'"((?:[\w+/]{4})*[\w+/]{2}[\w+/=]{2})"', answer.text, re.ASCII)
    return answer.body + b" ".join(base64.b64decode(text + "==") for text in texts if "_" not in text)
