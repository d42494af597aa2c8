#!/usr/bin/env python3
"""Compares Witan with the servers that it replaces, in turns, on this machine. performance.md has the method.

  requests   puts and ranges, alone and 100 at a time, beside Debian's etcd and the floor of the machine
  zookeeper  setData with a light client, beside Debian's ZooKeeper
  consul     the CPU time of a KV read on three members, beside the real Consul
  tail       p99.9 of puts at a fixed rate, during snapshots and compaction
  idle       the CPU share of three members without clients
  size       memory and restart with a million and ten million keys; needs 6 GB of memory and 10 GB of disk
"""

import argparse
import dataclasses
import json
import pathlib
import sys
import tempfile

import _figures
import _h2load
import _other_apis
import _requests
import _servers
import _steadiness

from foreign import real_consul

PARTS = {
    "requests": _requests.run,
    "zookeeper": _other_apis.zookeeper,
    "consul": _other_apis.consul,
    "tail": _steadiness.tail,
    "idle": _steadiness.idle,
    "size": _steadiness.size,
}


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--parts", default=",".join(PARTS), help="comma separated (default %(default)s)")
    p.add_argument("--rounds", type=int, default=5, help="rounds of each server (default 5)")
    p.add_argument("--seconds", type=float, default=1, help="approximate duration of a round (default 1)")
    p.add_argument("--value-bytes", type=int, default=256)
    p.add_argument("--newest-etcd", metavar="PROGRAM", type=_requests.etcd_program, help="a second etcd to measure")
    p.add_argument("--chart", metavar="FILE", type=pathlib.Path, help="also write the rates as a chart in SVG")
    p.add_argument("--dir", default="/var/tmp", help="the data goes to a temporary folder in it (default %(default)s)")
    p.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = p.parse_args()
    options.parts = options.parts.split(",")
    if unknown := set(options.parts) - set(PARTS):
        p.error(f"there is no part {unknown.pop()}; choose from {', '.join(PARTS)}")
    if options.rounds < 1 or options.seconds <= 0:
        p.error("--rounds and --seconds must be above 0")
    return options


def main() -> None:
    options = arguments()
    figures: list[_figures.Figure] = []
    problem = None
    with tempfile.TemporaryDirectory(prefix="witan-bench-", dir=options.dir) as name:
        options.folder = pathlib.Path(name)
        try:
            for part in options.parts:
                figures.extend(PARTS[part](options))
        except (_h2load.Failed, real_consul.Missing, RuntimeError) as error:
            problem = f"bench etcd: {error}\nThe figures above are incomplete. --parts can leave a part out."
    _servers.progress("")
    if options.chart:
        options.chart.write_text(_figures.chart(figures))
    if options.json:
        rows = [dataclasses.asdict(figure) | {"ratio": figure.ratio()} for figure in figures]
        print(json.dumps({"machine": _servers.machine(), "rows": rows}, indent=1))
    else:
        print(f"{_servers.machine()}; medians of {options.rounds} rounds in turns\n\n{_figures.table(figures)}")
    sys.exit(problem)


if __name__ == "__main__":
    main()
