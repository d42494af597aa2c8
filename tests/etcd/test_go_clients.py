"""Releases of etcd's Go client, from the Go module proxy. Kubernetes 1.22 and 1.23 have the client 3.5.0."""

import os
import pathlib
import shutil
import subprocess

import pytest

pytestmark = [pytest.mark.accept, pytest.mark.etcd]


@pytest.mark.parametrize("version", ["v3.5.0", "latest"])
def test_go_client_gets_equal_results_with_each_form_of_endpoint(make_cluster, tmp_path, version):
    shutil.copy(pathlib.Path(__file__).with_name("tour.go"), tmp_path)
    for words in ("mod init tour", f"get go.etcd.io/etcd/client/v3@{version}", "build -mod=mod"):
        subprocess.run(["go", *words.split()], cwd=tmp_path, env=os.environ | {"CGO_ENABLED": "0"}, check=True)
    outputs = []
    for kind in ("etcd", "witan"):
        (server,) = make_cluster(kind=kind)
        forms = ([server.endpoint], [f"http://{server.endpoint}", f"http://localhost:{server.client_port.number}"])
        outputs.append([subprocess.check_output([tmp_path / "tour", *form], text=True) for form in forms])
    assert outputs[0] == outputs[1] and "lock <nil>" in outputs[1][0]
