#!/usr/bin/env python3
"""Measures the C++ client library against one member of witan, and compares its puts with Go's clientv3.

  latency   a lock and an unlock cost one request each, so their times are compared with that of a put
  puts      the processor time of the client, with 100 puts outstanding, compared with Go's client (if there is Go)
  sessions  10,000 sessions take one lock over one connection, first come, first served
  cache     100,000 keys of 64 bytes with values of 256 bytes: the time until the cache is ready, and its memory
  messaging      calls between two programs, compared with Debian's grpc++
  tasks          the rate of empty tasks, compared with that of puts, also with 100,000 waiting tasks
  configuration  the time until a push is active at 1,000 followers
  registry       the cost of a change and of pick() at 100,000 instances, compared with 1,000
"""

import argparse
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.request

import _configuration
import _messaging
import _registry
import _servers
import _tasks

import harness
import library_package

RECIPES = {"messaging": _messaging, "tasks": _tasks, "configuration": _configuration, "registry": _registry}
PARTS = ("latency", "puts", "sessions", "cache", *RECIPES)


def arguments():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--parts", default=",".join(PARTS), help="comma separated (default %(default)s)")
    p.add_argument("--rounds", type=int, default=5, help="rounds of the parts but sessions; the median counts")
    p.add_argument("--server", choices=sorted(harness.KINDS), default="witan", help="server to use (default witan)")
    p.add_argument("--json", action="store_true")
    return p.parse_args()


def measure(program, *words):
    done = subprocess.run([str(word) for word in (program, *words)], capture_output=True, text=True, timeout=600)
    if done.returncode != 0:
        raise RuntimeError(f"{program} {' '.join(map(str, words))}: {done.stderr[-1000:]}")
    return json.loads(done.stdout)


def requests_so_far(server):
    """The number of calls that the server has received."""
    with urllib.request.urlopen(f"http://{server.endpoint}/metrics", timeout=10) as page:
        rows = re.findall(r"^grpc_server_started_total{.*} ([\d.e+]+)$", page.read().decode(), re.MULTILINE)
    return sum(map(float, rows))


def medians(rounds):
    return {name: _servers.median_of(rounds, name) for name in rounds[0]}


def latency(load, server, options):
    found = medians([measure(load, "latency", server.endpoint, 2000) for _ in range(options.rounds)])
    return found | {f"{what}_ratio": found[f"{what}_us"] / found["put_us"] for what in ("lock", "unlock")}


def puts(load, server, options, folder):
    try:
        go = library_package.build_go("puts", folder)
    except BaseException as absent:  # pytest's Skipped is not an Exception
        if type(absent).__name__ != "Skipped":
            raise
        go = None
    rounds = {"c++": [], "go": []}
    for _ in range(options.rounds):
        rounds["c++"].append(measure(load, "puts", server.endpoint, 50_000, 100))
        if go:
            rounds["go"].append(measure(go, server.endpoint, 50_000, 100))
    found = {name: {"puts_per_second": 50_000 / figures["seconds"], "client_cpu_us": figures["cpu_seconds"] * 20}
             for name, figures in ((name, medians(r)) for name, r in rounds.items() if r)}
    if go:
        found["cpu_ratio"] = found["c++"]["client_cpu_us"] / found["go"]["client_cpu_us"]
    return found


def sessions(load, server, count=10_000):
    before = requests_so_far(server)
    found = measure(load, "sessions", server.endpoint, count)
    return found | {"requests_per_session": (requests_so_far(server) - before) / count}


def cache(load, server, options, count=100_000):
    measure(load, "fill", server.endpoint, count)
    return medians([measure(load, "cache", server.endpoint) for _ in range(options.rounds)])


def show(found):
    if "latency" in found:
        f = found["latency"]
        print(f"put {f['put_us']:.0f} µs, lock {f['lock_us']:.0f} µs ({f['lock_ratio']:.2f} of a put),"
              f" unlock {f['unlock_us']:.0f} µs ({f['unlock_ratio']:.2f})")
    if "puts" in found:
        for name, f in found["puts"].items():
            if name != "cpu_ratio":
                print(f"100 puts outstanding, {name}: {f['puts_per_second']:,.0f} per second,"
                      f" {f['client_cpu_us']:.1f} µs of client CPU each")
        if "cpu_ratio" in found["puts"]:
            print(f"client CPU, C++ / Go: {found['puts']['cpu_ratio']:.2f}")
    if "sessions" in found:
        f = found["sessions"]
        print(f"10,000 sessions took one lock in {f['seconds']:.1f} s, {f['out_of_order']} out of order,"
              f" {f['requests_per_session']:.2f} calls each")
    if "cache" in found:
        f = found["cache"]
        print(f"cache of {f['keys']:,.0f} keys: ready in {f['seconds']:.2f} s, {f['megabytes']:.0f} MB more memory")
    for part, recipe in RECIPES.items():
        if part in found:
            recipe.show(found[part])


def main():
    options = arguments()
    load = harness.witan_binary().parent / "bench" / "library_load"
    found = {}
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir="/var/tmp") as name:
        for part in options.parts.split(","):
            _servers.progress(part)
            if part in RECIPES:
                found[part] = RECIPES[part].run(options)
                continue
            with tempfile.TemporaryDirectory(dir=name) as directory, \
                    harness.Cluster(options.server, 1, directory) as cluster:
                if part == "latency":
                    found[part] = latency(load, cluster[0], options)
                elif part == "puts":
                    found[part] = puts(load, cluster[0], options, pathlib.Path(name))
                elif part == "sessions":
                    found[part] = sessions(load, cluster[0])
                elif part == "cache":
                    found[part] = cache(load, cluster[0], options)
                else:
                    sys.exit(f"bench library: there is no part {part}; choose from {', '.join(PARTS)}")
    _servers.progress("")
    if options.json:
        print(json.dumps({"machine": _servers.machine(), "results": found}, indent=1))
    else:
        show(found)


if __name__ == "__main__":
    main()
