"""The import accepts a ZooKeeper without transactions, and its report keeps the fields of all releases."""

import base64
import gzip
import json
import subprocess

import harness
import pytest
from clients.commands import run_witan, witan

# The only file of a ZooKeeper 3.8.0 that was started and stopped.
UNUSED_SNAPSHOT = (
    "H4sIAAAAAAACA4vyDvZjYGBg+g8FDBDAiETDMGt5flFOCpDBlphXmZ+XClXCgKaVXMClX5Wfn52aWpBaREVTBRGm6ifn56VlpiNJMhJrCg6H"
    "CCAZXliaX5JIRYcz6oPIHYusPeEcKGBCVjZ1p20kWAEAptg85ckBAAA="
)


@pytest.fixture
def run_import(tmp_path):
    (tmp_path / "snapshot.0").write_bytes(gzip.decompress(base64.b64decode(UNUSED_SNAPSHOT)))
    words = [harness.require_witan(), "import", "zookeeper", tmp_path, "--data-log-dir", tmp_path]
    return lambda *flags: subprocess.check_output([*words, *flags])


def test_unused_zookeeper_is_imported_and_served(run_import, make_cluster):
    member = make_cluster(1, start=False)[0]
    run_import("--data-dir", member.data_dir, "--peer-listen", member.peer_port.address, "--initial-cluster-token=t1",
               "--end-sessions=false")
    member.start().wait_ready()
    assert harness.etcdctl(member.endpoint, "put", "/a", "1").out == "OK\n"


@pytest.mark.usefixtures("run_import")
def test_import_that_may_lose_znodes_fails(tmp_path):
    words = ["import", "zookeeper", tmp_path, "--data-dir", tmp_path / "new"]
    logs = ["--data-log-dir", tmp_path / "logs"]
    (tmp_path / "logs").mkdir()
    assert "name dataLogDir" in witan(*words, code=1)
    assert "nodes: 4" in run_witan(*words[:3], "--dry-run", code=1).stdout
    assert "has no transaction log" in witan(*words, *logs, code=1)
    (tmp_path / "logs/version-2").mkdir()
    (tmp_path / "snapshot.5").write_bytes(b"ZKSN")
    assert "snapshot.5 is damaged" in witan(*words, *logs, code=1)
    assert not (tmp_path / "new").exists()
    (tmp_path / "snapshot.5").unlink()
    witan(*words, *logs)


def test_snapshot_has_its_size_under_both_names(run_import):
    snapshot = json.loads(run_import("--dry-run", "--json"))["snapshot"]
    assert snapshot["nodes"] == snapshot["znodes"] == 4


def test_notes_escape_the_names_of_files(run_import, tmp_path):
    (tmp_path / "log.\x1b[2J").touch()
    assert rb"log.\x1b[2J was ignored" in run_import("--dry-run")
