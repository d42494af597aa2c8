"""Uses the parts of a bundle that a build may lack: libcrypt, and the legacy provider of OpenSSL."""

import harness
from clients import certificates


def old_key_store(authority, folder):
    """Returns the flags of a server whose certificate and key are in a file with obsolete ciphers."""
    keys = folder / "old.p12"
    certificates.openssl("pkcs12", "-export", "-legacy", "-in", authority.cert("n1"), "-inkey", authority.key("n1"),
                         "-passout", "pass:", "-out", keys)
    return "--cert-file", keys, "--key-file", keys


def write_with_a_password(cluster, authority):
    for words in ("user add root:secret", "user grant-role root root", "auth enable", "--user root:secret put a b"):
        done = harness.etcdctl(f"https://{cluster.endpoints}", *authority.client_flags(), *words.split())
        assert done.code == 0, done
