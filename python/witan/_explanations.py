"""Adds the key and advice to the errors of servers, whose texts are etcd's."""

import reprlib

from witan import errors
from witan._codec import Data, text

_SERVER_MARK = "etcdserver: "
_NAMES_KEY = " lacks the right to "  # the library has added the denied key
_ADVICE = {
    "permission denied": "an operator adds rights with `witan grant`",
    "authentication failed": "after `witan grant --renew`, the program needs the new context",
    "user name is empty": "the cluster needs credentials, so use from_context() or pass a user",
    "database space exceeded": "a quota is full, so delete keys or ask an operator to raise the quota",
    "request is too large": "store a smaller value, or split the transaction",
    "too many operations": "split the transaction",
    "has been compacted": "read the keys again, and continue from their revision",
}
_short = reprlib.Repr()
_short.maxstring = 200
Subject = Data | list[str] | None  # the key, prefix or name of a call, or the keys of a transaction


def name_of(key: Data) -> str:
    return key if isinstance(key, str) else text(bytes(key))


def explain(error: errors.Error, subject: Subject) -> None:
    """Leaves out the error of a handler, which is about another call."""
    message = str(error.args[0])
    if _SERVER_MARK not in message or error.ran:
        return
    parts = [advice for words, advice in _ADVICE.items() if words in message]
    if subject is not None and _NAMES_KEY not in message:
        parts.insert(0, "for " + _short.repr(subject if isinstance(subject, list) else name_of(subject)))
    if parts:
        error._explanation = f" ({': '.join(parts)})"
