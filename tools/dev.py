"""The commands of ./dev. Run this file through ./dev, which first installs the packages that a command needs."""

import argparse
import os
import shutil
import subprocess
import sys

import accept
import cluster
import demo
import fuzz
import install
import lint
import manual_site
import project
import python_package
import sim
import stages
import tidy
from project import ROOT, Failed, say
from virtual_environments import python_of_tests

USAGE = """\
examples:
  ./dev run                       one durable server on 127.0.0.1:2379, data in ./witan-data
  ./dev run --log-level debug     the same, with any flag of `witan serve`
  ./dev cluster 3                 three members on this machine, until Ctrl-C
  ./dev demo                      an application on three members, whose leaders are killed
  ./dev install ~/witan           the server, the command line, completions and the C++ client library
  ./dev package                   Debian packages, an archive, an image and the Python wheel, in build/packages
  ./dev docs                      the manual as a site with search, in build/manual
  ./dev test                      all tests that must pass before a commit
  ./dev test raft                 the unit tests of the module raft
  ./dev test Lease                every test whose name contains "Lease"
  ./dev test --all                everything: lint, sanitizers, fuzzers, deliberate bugs, long tests
  ./dev test --ci                 the part of --all that CI runs
  ./dev accept --resume           all long checks that have not passed on these files yet
  ./dev accept code               the rest of --all: the analyser, g++, ThreadSanitizer, more worlds, deliberate bugs
  ./dev accept variants           further seeds and variants of the tests of CI, such as all recipes on etcd
  ./dev accept upgrade            build the previous release, then upgrade and roll back its clusters under load
  ./dev accept agent              Patroni behind client agents while members are killed; more seeds against Consul
  ./dev accept moving             logins through a real KDC, and a job of Nomad with its workload identity
  ./dev accept programs kafka     one of the foreign programs through failovers, new addresses and a new CA
  ./dev accept stores             backup, archiver and restore on Ceph, MinIO and rclone
  ./dev accept release            the archive on glibc 2.34 and Debian 13, the image, and the wheel
  ./dev accept kubernetes         the image and the chart on a real kubelet in a virtual machine
  ./dev sim                       random simulated worlds for one minute
  ./dev sim 42                    repeat the world of seed 42
  ./dev bench deployed            measure the recommended cluster, with TLS and aged data
  ./dev bench etcd                compare speed and memory with etcd, ZooKeeper and Consul
  ./dev bench proxy               compare the proxy with that of Consul and with haproxy
  ./dev bench access              measure the cost of access control and of TLS
"""

ARGUMENTS_ARE_RIGHT = 10  # the exit code of --only-check, for ./dev; the help ends with 0
PRESETS = ("release", "gcc", "debug", "planted", "asan", "asan-quick", "tsan")

# The targets that a script of bench/ runs, besides the server.
BENCH_PROGRAMS = {
    "builds": ("zookeeper_load",),
    "crowd": ("crowd_load",),
    "failover": ("lasting_load",),
    "recovery": ("crowd_load",),
    "etcd": ("floor_server", "zookeeper_load"),
    "library": ("library_load", "configuration_load", "messaging_load", "registry_load", "tasks_load", "grpc_echo"),
    "registry": ("agents_load",),
    "placement": ("placement_load", "planner_load"),
}


def run(options, extra):
    project.build("release", "witan", tests=False)
    command = [str(project.witan()), "serve"]
    if not any(argument.split("=")[0] == "--data-dir" for argument in extra):
        command += ["--data-dir", "./witan-data"]
    os.execv(command[0], command + extra)


def build(options):
    project.build(options.preset)
    problems = tidy.problems()
    if problems:
        print("\n".join(problems), flush=True)
        say(f"built; tidy found {len(problems)} problems, so ./dev test will fail")


def fmt(options):
    files = lint.sources(".cc", ".h")
    mode = ["--dry-run", "--Werror"] if options.check else ["-i"]
    if files and subprocess.run(["clang-format-22", *mode, *files], cwd=ROOT).returncode != 0:
        raise Failed("not formatted; run ./dev fmt" if options.check else "clang-format failed")
    if not shutil.which("micromamba"):
        return project.say("web/ was left out, because its formatter needs micromamba")
    if not lint.passes([lint.biome(), "format", *([] if options.check else ["--write"]), "web"]):
        raise Failed("not formatted; run ./dev fmt" if options.check else "Biome failed")


def tidy_command(options):
    tidy.require_clean()
    if options.full and not lint.clang_tidy(lint.sources(".cc", ".h", under=options.paths), lint.DEEP_ANALYSIS):
        raise Failed("clang-tidy found problems")


def bench(options, extra):
    script = ROOT / "bench" / f"{options.name}.py"
    if script.exists():
        project.build("release", "witan", *BENCH_PROGRAMS.get(options.name, ()))
        command = [python_of_tests(), str(script), *extra]
    else:
        project.build("release", options.name)
        command = [str(project.build_dir("release") / "bench" / options.name), *extra]
    environment = os.environ | {"WITAN_BIN": str(project.witan())}
    if options.name == "python":
        environment |= python_package.install()
    sys.exit(subprocess.run(command, cwd=ROOT, env=environment).returncode)


def benchmarks():
    """Names of the benchmarks: scripts bench/NAME.py and programs bench/NAME.cc."""
    scripts = {path.stem for path in (ROOT / "bench").glob("*.py") if not path.stem.startswith("_")}
    return sorted(scripts | {path.stem for path in (ROOT / "bench").glob("*_bench.cc")})


def parser():
    top = argparse.ArgumentParser(
        prog="./dev", description="Builds, runs, tests and measures Witan.", epilog=USAGE,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    commands = top.add_subparsers(title="commands", dest="command", metavar="COMMAND", required=True)

    def command(name, action, text, *, passes_on=False):
        made = commands.add_parser(
            name, help=text, description=text[0].upper() + text[1:] + ".", allow_abbrev=False
        )
        made.set_defaults(action=action, passes_on=passes_on)
        return made

    command("run", run, "build release and run one server; other arguments are passed to `witan serve`", passes_on=True)
    made = command("build", build, "build a preset (default release), then run tidy")
    made.add_argument("preset", nargs="?", default="release", choices=PRESETS)
    made = command("demo", demo.command, "run an example application on three members, and kill the leaders")
    made.add_argument("--stay", action="store_true", help="kill nothing, and run until Ctrl-C, to show the console")
    made.add_argument("--python", action="store_true", help="run examples/shop.py in place of examples/shop.cc")
    made = command("install", install.install, "build release and install the program and the library in a directory")
    made.add_argument("directory", help="such as /usr/local, or ~/witan")
    install.add_package_arguments(command("package", install.package, "replace the release's files in build/packages"))
    command("docs", manual_site.command, "build the manual as a site with navigation and search, in build/manual")
    made = command("test", stages.command, "build and run unit tests, a short simulation and short black-box tests")
    made.add_argument("name", nargs="?", help="a module of src/, to run its unit tests; or a part of test names")
    made.add_argument("--all", action="store_true", help="also run sanitizers, fuzzers, deliberate bugs, long tests")
    made.add_argument("--ci", action="store_true", help="run the part of --all that fits into the time of CI")
    command("prepare", stages.prepare, "build the sanitized programs of `test --ci` ahead, in idle time only")
    accept.add_arguments(command("accept", accept.command, "run the long checks that CI leaves out"))
    made = command("fmt", fmt, "format every source file")
    made.add_argument("--check", action="store_true", help="change no file; fail if a file is not formatted")
    made = command("tidy", tidy_command, "check the rules of STYLE.md and the dependency table of ARCHITECTURE.md")
    made.add_argument("--full", action="store_true", help="also run clang-tidy, even on the files that lint leaves out")
    made.add_argument("paths", nargs="*", help="with --full: check only files under these paths")
    made = command("lint", lint.command, "check the format; run clang-tidy, ruff and mypy on files that are not exempt")
    made.add_argument("paths", nargs="*", help="check only these files and folders")
    made = command("fuzz", fuzz.command, "run one fuzzer; new inputs are kept in build/asan/fuzz-found")
    made.add_argument("name", nargs="?", help="name of the fuzzer; without it, list all fuzzers")
    made.add_argument("seconds_too", nargs="?", type=int, metavar="seconds", help="same as --seconds")
    made.add_argument("--seconds", type=int, default=60, help="duration (default 60)")
    made = command("sim", sim.command, "simulate whole clusters with faults on virtual time, each from one seed")
    sim.add_arguments(made)
    made = command("bench", bench, "build release, run one benchmark; other arguments are passed to it", passes_on=True)
    made.add_argument("name", choices=benchmarks(), metavar="name", help="one of %(choices)s")
    made = command("cluster", cluster.command, "run members on this machine until Ctrl-C", passes_on=True)
    cluster.add_arguments(made)
    command("packages", lambda options: None, "install the Debian packages for all commands")
    return top


def main():
    only_checks = sys.argv[1:2] == ["--only-check"]
    options, extra = parser().parse_known_args(sys.argv[2 if only_checks else 1 :])
    if extra and extra[0] == "--":
        extra = extra[1:]
    if extra and not options.passes_on:
        parser().error(f"unknown arguments: {' '.join(extra)}")
    if only_checks:
        sys.exit(ARGUMENTS_ARE_RIGHT)
    try:
        options.action(options, extra) if options.passes_on else options.action(options)
    except Failed as failure:
        say(str(failure))
        sys.exit(1)
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
