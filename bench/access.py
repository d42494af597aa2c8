#!/usr/bin/env python3
"""Measures the cost of access control and of TLS: the rates of puts and ranges, divided by those of a plain member.

Each variant has one member. The members take turns, and each ratio is the median of the ratios of the rounds, so that
a change of the machine's speed affects all variants alike. h2load keeps 100 requests outstanding. After each run the
benchmark checks the effect, because h2load also counts refused gRPC calls.
"""

import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
from typing import Any

import _h2load
import _servers
import grpc  # type: ignore[import-untyped]

import client
import h2raw
import harness
import protos

rpc = protos.rpc
KEY = b"benchmark/0500/key"
VALUE = b"v" * 256
CONNECTIONS, STREAMS = 4, 25
GRANTS = 1000
GOALS = {"plain": 1.0, "access": 0.9, "tls": 0.75}
OPERATIONS = {"Put": rpc.PutRequest(key=KEY, value=VALUE), "Range": rpc.RangeRequest(key=KEY)}

Rates = dict[str, dict[str, list[float]]]  # by operation and variant, one for each round


def make_certificate(folder: pathlib.Path) -> tuple[pathlib.Path, pathlib.Path]:
    certificate, key = folder / "cert.pem", folder / "key.pem"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=benchmark"
    names = ["-addext", "subjectAltName=IP:127.0.0.1", "-out", str(certificate), "-keyout", str(key)]
    subprocess.run([*command.split(), *names], check=True, capture_output=True)
    return certificate, key


class Member:
    """The member of one variant, and a client of it. `stack` ends both."""

    def __init__(self, variant: str, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.folder = folder
        self.scheme = "https" if variant == "tls" else "http"
        self.token: str | None = None
        options = harness.Options()
        if variant == "tls":
            certificate, key = make_certificate(folder)
            options.extra = ("--cert-file", str(certificate), "--key-file", str(key))
        self.endpoint = stack.enter_context(harness.Cluster("witan", 1, folder / variant, options))[0].endpoint
        if variant == "tls":
            trusted = grpc.ssl_channel_credentials(certificate.read_bytes())
            self.channel = grpc.secure_channel(self.endpoint, trusted, options=client.CHANNEL_OPTIONS)
        else:
            self.channel = grpc.insecure_channel(self.endpoint, options=client.CHANNEL_OPTIONS)
        stack.callback(self.channel.close)
        if variant == "access":
            self.enable_access()

    def call(self, method: str, request: Any) -> bytes:
        metadata = [] if self.token is None else [("token", self.token)]
        stub = self.channel.unary_unary(f"/etcdserverpb.{method}")
        return bytes(stub(request.SerializeToString(), metadata=metadata, timeout=15))

    def enable_access(self) -> None:
        """The grants have gaps between them, so that the member cannot merge them."""
        self.call("Auth/RoleAdd", rpc.AuthRoleAddRequest(name="worker"))
        for name in ("root", "worker"):
            self.call("Auth/UserAdd", rpc.AuthUserAddRequest(name=name, password=name))
            self.call("Auth/UserGrantRole", rpc.AuthUserGrantRoleRequest(user=name, role=name))
        for number in range(GRANTS):
            prefix = b"benchmark/%04d/" % number
            grant = {"permType": "READWRITE", "key": prefix, "range_end": client.prefix_end(prefix)}
            self.call("Auth/RoleGrantPermission", rpc.AuthRoleGrantPermissionRequest(name="worker", perm=grant))
        self.call("Auth/AuthEnable", rpc.AuthEnableRequest())
        self.log_in()

    def log_in(self) -> None:
        answer = self.call("Auth/Authenticate", rpc.AuthenticateRequest(name="worker", password="worker"))
        self.token = rpc.AuthenticateResponse.FromString(answer).token

    def version(self) -> int:
        kvs = rpc.RangeResponse.FromString(self.call("KV/Range", OPERATIONS["Range"])).kvs
        return int(kvs[0].version) if kvs else 0

    def rate(self, operation: str, requests: int) -> float:
        """Makes one run, and returns its requests per second."""
        if self.token is not None:
            self.log_in()
        body, log = self.folder / "body", self.folder / "h2load.log"
        body.write_bytes(h2raw.message(OPERATIONS[operation].SerializeToString()))
        before = self.version()
        seconds, _, received = _h2load.run(
            self.endpoint, operation, body, CONNECTIONS, STREAMS, requests, log, scheme=self.scheme, token=self.token
        )
        written = self.version() - before
        if written != (requests if operation == "Put" else 0):
            raise _h2load.Failed(f"{requests} requests of {operation} made {written} writes")
        if operation == "Range" and received < requests * len(VALUE):
            raise _h2load.Failed(f"{requests} ranges returned {received} bytes, so some responses lack the value")
        return float(requests / seconds)


def collect(options: argparse.Namespace, folder: pathlib.Path) -> Rates:
    variants = list(dict.fromkeys(["plain", *options.variants]))
    rates: Rates = {operation: {variant: [] for variant in variants} for operation in OPERATIONS}
    with contextlib.ExitStack() as stack:
        members = {variant: Member(variant, folder, stack) for variant in variants}
        for number in range(options.rounds):
            first = number % len(variants)
            for operation in OPERATIONS:
                for variant in variants[first:] + variants[:first]:
                    _servers.progress(f"round {number + 1} of {options.rounds}: {operation}, {variant}")
                    rates[operation][variant].append(members[variant].rate(operation, options.requests))
    _servers.progress("")
    return rates


def rows_of(rates: Rates) -> list[dict[str, Any]]:
    rows = []
    for operation, of_variant in rates.items():
        for variant, rounds in of_variant.items():
            ratios = [rate / plain for rate, plain in zip(rounds, of_variant["plain"], strict=True)]
            medians = {"per_second": statistics.median(rounds), "ratio": statistics.median(ratios)}
            rows.append({"operation": operation, "variant": variant, **medians, "ratios": ratios})
    return rows


def print_table(rows: list[dict[str, Any]], rounds: int) -> None:
    print(f"{_servers.machine()}; {rounds} rounds in turns, medians; client on the same machine")
    for row in rows:
        line = f"{row['operation']:6}{row['variant']:7}{row['per_second']:>10,.0f} requests/s"
        if row["variant"] != "plain":
            goal = GOALS[row["variant"]]
            line += f"  {row['ratio']:.2f}x ({min(row['ratios']):.2f} to {max(row['ratios']):.2f})"
            line += f"  goal {goal:.2f}x: {'met' if row['ratio'] >= goal else 'MISSED'}"
        print(line)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=9, help="rounds of each variant (default 9)")
    parser.add_argument("--requests", type=int, default=40_000, help="requests per run (default 40000)")
    parser.add_argument("--variants", nargs="+", choices=GOALS, default=list(GOALS), help="default: all")
    parser.add_argument("--dir", default="/var/tmp", help="folder for the data (default /var/tmp)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir=options.dir) as name:
        try:
            rows = rows_of(collect(options, pathlib.Path(name)))
        except (_h2load.Failed, RuntimeError, grpc.RpcError) as problem:
            sys.exit(f"bench access: {problem}")
    if options.json:
        print(json.dumps({"machine": _servers.machine(), "rows": rows}, indent=1))
    else:
        print_table(rows, options.rounds)


if __name__ == "__main__":
    main()
