"""The client's side of DIGEST-MD5."""

import hashlib

REALM = "zk-sasl-md5"


def _hash(data):
    return hashlib.md5(data).digest()


def _hex(data):
    return _hash(data).hex().encode()


def _latin(text):
    try:
        return text.encode("latin-1")
    except UnicodeEncodeError:
        return text.encode()


def response(user, password, nonce, method=b"AUTHENTICATE", uri="zookeeper/" + REALM, realm=REALM, cnonce="mine",
             nc="00000001", qop="auth", authzid=None):
    a1 = _hash(b":".join((_latin(user), realm.encode(), _latin(password)))) + b":" + nonce + b":" + cnonce.encode()
    if authzid is not None:
        a1 += b":" + authzid.encode()
    parts = (_hex(a1), nonce, nc.encode(), cnonce.encode(), qop.encode(), _hex(method + b":" + uri.encode()))
    return _hex(b":".join(parts))


def token(user, password, nonce, told=(), without=(), **fields):
    """Returns a response to a challenge. Fields in `told` replace those that the response was computed with."""
    def quoted(text):
        return b'"%b"' % text.encode()

    said = {
        "charset": b"utf-8", "username": quoted(user), "realm": quoted(fields.get("realm", REALM)),
        "nonce": b'"%b"' % nonce, "nc": fields.get("nc", "00000001").encode(),
        "cnonce": quoted(fields.get("cnonce", "mine")), "digest-uri": quoted(fields.get("uri", "zookeeper/" + REALM)),
        "maxbuf": b"65536", "response": response(user, password, nonce, **fields),
        "qop": fields.get("qop", "auth").encode(),
    }
    if "authzid" in fields:
        said["authzid"] = quoted(fields["authzid"])
    said.update(told)
    return b",".join(b"%b=%b" % (name.encode(), value) for name, value in said.items() if name not in without)
