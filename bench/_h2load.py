"""Runs h2load with one repeated gRPC request, and reads its log of latencies."""

import re
import subprocess


class Failed(Exception):
    """The run did not measure the intended work."""


def run(endpoint, method, body, connections, streams, requests, log, *, scheme="http", token=None, rate=None):
    """Makes `requests` calls of /etcdserverpb.KV/`method` with the message in the file `body`.

    With a `rate`, each connection starts that many calls per second, whether or not earlier calls are answered.

    Returns (seconds, sorted latencies in µs, number of received bytes). h2load does not know gRPC, so the caller must
    check that the calls succeeded.
    """
    log.unlink(missing_ok=True)
    credentials = [] if token is None else ["-H", f"token: {token}"]
    pace = [] if rate is None else [f"--rps={rate}"]
    done = subprocess.run(
        ["h2load", "-n", str(requests), "-c", str(connections), "-m", str(streams), "-d", str(body),
         "-H", "content-type: application/grpc", "-H", "te: trailers", *credentials, *pace, f"--log-file={log}",
         f"{scheme}://{endpoint}/etcdserverpb.KV/{method}"],
        capture_output=True, text=True, timeout=600)
    finished = re.search(r"finished in ([\d.]+)(us|ms|s|m),", done.stdout)
    counts = re.search(r"(\d+) succeeded, (\d+) failed, (\d+) errored", done.stdout)
    data = re.search(r"\((\d+)\) data", done.stdout)
    if done.returncode != 0 or not finished or not counts or int(counts.group(1)) != requests:
        raise Failed(f"h2load: {done.stdout[-2000:]}{done.stderr[-1000:]}")
    unit = {"us": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0}[finished.group(2)]
    latencies = sorted(int(line.split("\t")[2]) for line in log.read_text().splitlines())
    return float(finished.group(1)) * unit, latencies, int(data.group(1))
