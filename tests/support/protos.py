"""Python classes for the messages of the etcd API, compiled from the server's own .proto files.

The first import compiles them into a temporary directory that is deleted when the process ends. WITAN_PROTO_DIR selects
another directory with .proto files.
"""

import importlib
import os
import pathlib
import subprocess
import sys
import tempfile

from grpc_tools import protoc

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
FILES = ("kv", "rpc", "lock", "election", "health")


def _load():
    folder = pathlib.Path(os.environ.get("WITAN_PROTO_DIR", REPOSITORY / "src/foundation/proto/etcd")).resolve()
    if not (folder / "rpc.proto").exists():
        raise RuntimeError(f"there are no .proto files in {folder}; set WITAN_PROTO_DIR to their directory")
    out = tempfile.TemporaryDirectory(prefix="witan-protos-")
    sources = [path.name for path in sorted(folder.glob("*.proto"))]
    if protoc.main(["protoc", f"-I{folder}", f"--python_out={out.name}", *sources]) != 0:
        raise RuntimeError(f"protoc cannot compile the .proto files of {folder}")
    sys.path.insert(0, out.name)
    return out, {name: importlib.import_module(f"{name}_pb2") for name in FILES}


def compile_file(path):
    """Returns the module of a further .proto file, which may have optional fields: grpc_tools rejects them."""
    subprocess.run(["protoc", f"-I{path.parent}", f"--python_out={_directory.name}", path.name], check=True)
    importlib.invalidate_caches()
    return importlib.import_module(f"{path.stem}_pb2")


_directory, _modules = _load()
kv = _modules["kv"]
rpc = _modules["rpc"]
lock = _modules["lock"]
election = _modules["election"]
health = _modules["health"]
