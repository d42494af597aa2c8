"""Kiwi's Java client, which refuses an answer that lacks a field, reads the same from Consul and from Witan."""

import subprocess

import pytest

import harness
from foreign import maven
from scenes.secured_consul import start_server

pytestmark = [pytest.mark.accept, pytest.mark.agent]


def test_strict_client_reads_equal_answers(stack, tmp_path, real_consul_program):
    class_path = maven.compiled(harness.REPOSITORY / "tests/consul/kiwi", tmp_path / "classes")
    outputs = []
    for name, program in (("original", real_consul_program), ("witan", None)):
        server = start_server(stack, tmp_path / name, program=program, acl={})
        server.ask("PUT", "catalog/register", {"Node": "far", "Address": "192.0.2.1", "Service": {"Service": "db"}})
        outputs.append(subprocess.check_output(["java", "-cp", class_path, "Tour", server.consul_listen], text=True))
    print(*outputs, sep="\n")
    # The one known difference: the missing metadata of a node is empty, and not null.
    theirs, ours = (output.replace(", nodeMeta={}", "").splitlines() for output in outputs)
    assert "FAILED" not in outputs[1] and ours == theirs
