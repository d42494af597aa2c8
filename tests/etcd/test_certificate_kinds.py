"""Witan admits the certificates that etcd admits, and no others. Each row runs on both programs."""

import ssl

import pytest
from cryptography import x509

import harness
from clients.certificates import openssl
from clients.commands import run_witan
from foreign import security_probes

CA = "basicConstraints=critical,CA:TRUE"
LEAF = "basicConstraints=CA:FALSE\nsubjectAltName=IP:127.0.0.1,DNS:a.test"
NO_HINT = "authorityKeyIdentifier=none"


class Kinds:
    """Makes certificates beside those of an authority. Each file also has the intermediate certificates."""

    def __init__(self, authority):
        self.authority, self.trusted = authority, ["ca"]
        self.admitted, self.refused = [], []

    def make(self, name, issuer, *extensions, subject=None, key=None, rsa=False, more=()):
        files = self.authority
        new_key = ("-newkey", "rsa:2048") if rsa else ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
        request, settings = files.directory / "request", files.directory / "extensions"
        openssl("req", "-new", *(("-key", files.key(key)) if key else new_key), "-nodes", "-keyout", files.key(name),
                "-subj", f"/CN={subject or name}", "-out", request)
        settings.write_text("\n".join(extensions))
        signer = ("-CA", files.cert(issuer), "-CAkey", files.key(issuer)) if issuer else ("-key", files.key(name))
        openssl("x509", "-req", "-in", request, *signer, "-extfile", settings, *more, "-out", files.cert(name))
        if issuer and issuer not in self.trusted:
            (files.directory / f"{name}.pem").write_text(self.text(name) + self.text(issuer))
        return name

    def root(self, name, *extensions, **options):
        self.trusted.append(self.make(name, None, *extensions, **options))
        return name

    def text(self, name):
        return (self.authority.directory / f"{name}.pem").read_text()


@pytest.fixture(scope="module")
def kinds(tmp_path_factory):
    made = Kinds(security_probes.make_authority(tmp_path_factory.mktemp("kinds")))
    make, root = made.make, made.root
    own = root("own", CA)
    root("twin1", CA, subject="twin")
    root("twin2", CA, subject="twin")
    earlier = make("earlier", None, CA, "subjectKeyIdentifier=01:02", subject=own, key=own)
    firm = root("firm", CA, "nameConstraints=permitted;DNS:a.test,permitted;email:a.test,excluded;URI:lab.test")
    made.admitted = [
        make("only-encipherment", own, LEAF, "keyUsage=keyEncipherment", rsa=True),
        make("any-usage", own, LEAF, "extendedKeyUsage=anyExtendedKeyUsage"),
        make("netscape", own, LEAF, "nsCertType=server"),
        make("namesake", own, LEAF, NO_HINT, subject=own),
        make("of-reissued", earlier, LEAF, "authorityKeyIdentifier=keyid,issuer:always"),
        *(make(f"of-{twin}", twin, LEAF, NO_HINT) for twin in ("twin1", "twin2")),
        make("below-any", make("any-ca", own, CA, "extendedKeyUsage=anyExtendedKeyUsage"), LEAF),
        root("pinned", LEAF),
        make("first.last", firm, "extendedKeyUsage=clientAuth"),
        make("mail-below", firm, "subjectAltName=email:x@eu.a.test,URI:spiffe://slab.test/x"),
    ]
    made.authority.expired("expired")
    made.refused = [
        "expired",
        make("only-server", own, LEAF, "extendedKeyUsage=serverAuth"),
        make("below-servers", make("server-ca", own, CA, "extendedKeyUsage=serverAuth"), LEAF),
        make("mimic", None, LEAF, subject=own),
        make("of-mimic", make("mimic-ca", None, CA, subject=own), LEAF, NO_HINT),
        make("of-leaf", make("leaf", own, LEAF), LEAF),
        make("of-pinned", "pinned", LEAF),
        make("of-no-signer", make("no-signer", own, CA, "keyUsage=digitalSignature"), LEAF),
        make("too-deep", make("deep-ca", root("flat", f"{CA},pathlen:0"), CA), LEAF),
        make("outside", root("narrow", CA, "nameConstraints=critical,permitted;DNS:b.test"), LEAF),
        make("mail-beside", firm, "subjectAltName=email:x@aa.test"),
        make("uri-below", firm, "subjectAltName=URI:spiffe://x@one.LAB.test:1/y"),
        make("uri-of-address", firm, "subjectAltName=URI:spiffe://192.0.2.1/y"),
        make("critical", own, LEAF, "1.2.3.4=critical,ASN1:NULL"),
        make("sha1", own, LEAF, more=("-sha1",)),
    ]
    (made.authority.directory / "all.pem").write_text("".join(map(made.text, made.trusted)))
    return made


def is_admitted(server, name):
    context = ssl.create_default_context(cafile=server.authority.ca)
    context.check_hostname = False
    context.set_ciphers("DEFAULT@SECLEVEL=0")
    context.load_cert_chain(server.authority.cert(name), server.authority.key(name))
    return server.answers(server.secure_port, context, server.request)


@pytest.mark.parametrize("is_witan", [True, False], ids=["witan", "original"])
def test_clients_are_judged_by_the_rules_of_go(kinds, is_witan, tmp_path):
    server = security_probes.Etcd(tmp_path)
    server.configure(kinds.authority, ["--trusted-ca-file=@all.pem"], is_witan)
    try:
        server.start().prepare()
        assert [name for name in kinds.admitted + kinds.refused if is_admitted(server, name)] == kinds.admitted
    finally:
        server.dispose()


def test_a_chain_of_go_still_needs_the_host_of_its_server(kinds, tmp_path):
    options = harness.Options(extra=kinds.authority.server_flags("namesake", client_certificates=False))
    with harness.Cluster("witan", 1, tmp_path, options) as cluster:
        for host, code in (("127.0.0.1", 0), ("localhost", 1)):
            run_witan("status", "--cacert", kinds.authority.cert("all"), code=code,
                      endpoints=f"https://{host}:{cluster[0].client_port.number}")


@pytest.mark.parametrize("is_witan", [True, False], ids=["witan", "original"])
def test_revoked_serial_counts_for_each_issuer_but_not_for_a_trusted_root(is_witan, tmp_path, stack):
    files = security_probes.make_authority(tmp_path / "files")
    files.run("client", "former")
    files.run("revoke", "former")
    openssl("crl", "-in", files.crl, "-outform", "der", "-out", files.directory / "list.der")
    made = Kinds(files)
    same_serial = ("-set_serial", x509.load_pem_x509_certificate(made.text("former").encode()).serial_number)
    other = made.root("other", CA, more=same_serial)
    names = [made.make("present", other, LEAF), made.make("twin", other, LEAF, more=same_serial)]
    server = security_probes.Etcd(tmp_path)
    server.configure(files, ["--trusted-ca-file=@other.pem", "--client-crl-file=@list.der"], is_witan)
    stack.callback(server.dispose)
    server.start().prepare()
    assert [name for name in names if is_admitted(server, name)] == ["present"]
