"""The calls of a group on the recommended cluster, without any option."""

import grpc
import pytest
from test_messaging import PATH, api

from clusters.tunnel import tunnel

GROUP = "/groups/search"


def call(channel):
    with channel:
        request = api.Request(group=GROUP, to="s1", method="m", body=b"cats").SerializeToString()
        return api.Reply.FromString(channel.unary_unary(PATH)(request, timeout=10)).body


def test_only_a_reader_of_the_group_can_call_its_member(recommended):
    app = recommended.grant("search", "--group", GROUP)
    app.start(f"witan group join {GROUP} --id s1 -- tr a-z A-Z")
    app.logs(" is a member of ")
    host, port = app.log().partition(" is a member of ")[2].splitlines()[0].split()[-1].split(":")
    assert host == app.address and "--listen" not in app.log()
    address = tunnel(recommended.operator, host, int(port))
    options = [("grpc.enable_http_proxy", 0), ("grpc.ssl_target_name_override", "witan-member")]

    pem = app.witan("get", f"{GROUP}.~v1/id/s1").partition("\n")[2].encode()
    assert call(grpc.secure_channel(address, grpc.ssl_channel_credentials(pem, pem, pem), options)) == b"CATS"
    with pytest.raises(grpc.RpcError):
        call(grpc.secure_channel(address, grpc.ssl_channel_credentials(pem), options))
    with pytest.raises(grpc.RpcError):
        call(grpc.insecure_channel(address, options))

    rival = recommended.application("search", "rival")
    rival.start(f"witan group join {GROUP} --id s1 -- cat")
    rival.logs("another program has the id s1")

    # The rival has started, so a full quota only delays its join.
    root = recommended.operator.etcd()
    root.call("Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    app.stop()
    rival.logs("database space exceeded")
    root.call("Alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
    rival.logs(" is a member of ")


def test_openssl_without_providers_is_an_error(recommended):
    operator = recommended.operator
    (operator.folder / "openssl.cnf").write_text(
        "openssl_conf = init\n[init]\nproviders = providers\n[providers]\nnull = null\n[null]\nactivate = 1\n")
    assert "OPENSSL_CONF" in operator.run("OPENSSL_CONF=openssl.cnf witan get /key", 1)
