"""Fixtures that start servers: the reference (Debian's etcd or ZooKeeper) and the subject (witan)."""

import contextlib
import os
import subprocess
import tempfile

# These settings must be made before grpc is loaded, because tests start child processes while grpc's threads run.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
os.environ.setdefault("GRPC_VERBOSITY", "ERROR")
# No command of a test may reach the cluster of the developer's own context.
SETTINGS_HOME = tempfile.TemporaryDirectory(prefix="witan-settings-", ignore_cleanup_errors=True)
os.environ["XDG_CONFIG_HOME"] = SETTINGS_HOME.name
os.environ.pop("WITAN_CONTEXT", None)
os.environ.pop("WITAN_ENDPOINTS", None)

import pytest

pytest.register_assert_rewrite("command_coverage")  # recommended.py imports this plugin before pytest does

import consul_server
import harness
import zookeeper_server
from clusters import hosts, machines
from clusters.recommended import Recommended
from foreign import real_consul

pytest_plugins = ["command_coverage", "progress_lines", "temporary_files"]

# Tests that fail because of a known bug of the server, with the reason. Add a test only together with an open issue.
# Remove a test when it is reported as XPASS, because it passes again.
KNOWN_GAPS = {}


def pytest_collection_modifyitems(items):
    if harness.subject_kind() != "witan":
        return
    for item in items:
        for name, reason in KNOWN_GAPS.items():
            if name in item.nodeid:
                item.add_marker(pytest.mark.xfail(reason=reason, strict=False))


def pytest_runtest_setup():
    """Keeps the servers of earlier tests out of this test's report."""
    harness.started_servers[:] = [server for server in harness.started_servers if not server.disposed]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Adds the last log lines of all servers of a failed test to its report."""
    report = (yield).get_result()
    if report.failed:
        for server in harness.started_servers:
            state = "running" if server.running() else f"ended, status {server.process.returncode}"
            title = f"log of {server.kind} {server.name} ({state})"
            report.sections.append((title, server.log_tail()))
        for network in machines.open_networks:
            logging = (machine for machine in network.machines if (machine.folder / "log").exists())
            report.sections += [(f"log of {machine.name}", machine.log()[-3000:]) for machine in logging]


def _module_cluster(kind, request, tmp_path_factory):
    directory = tmp_path_factory.mktemp(f"{kind}-{request.module.__name__}")
    return harness.Cluster(kind, 1, directory)


@pytest.fixture(scope="module")
def reference(request, tmp_path_factory):
    """One etcd that all tests of a file share."""
    with _module_cluster("etcd", request, tmp_path_factory) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def subject(request, tmp_path_factory):
    """One server under test that all tests of a file share."""
    with _module_cluster(harness.subject_kind(), request, tmp_path_factory) as cluster:
        yield cluster


@pytest.fixture
def make_cluster(tmp_path):
    """make_cluster(size, kind=..., **options) starts a cluster that is deleted after the test."""
    yield from _maker(harness, tmp_path, "c")


@pytest.fixture
def make_zookeeper(tmp_path):
    """make_zookeeper(size=1, kind=..., **options) does the same with servers for ZooKeeper clients."""
    yield from _maker(zookeeper_server, tmp_path, "z")


@pytest.fixture
def make_consul(tmp_path):
    """make_consul(size=1, *flags) does the same with members that serve Consul's clients."""
    clusters = []

    def make(size=1, *flags):
        clusters.append(consul_server.cluster(size, tmp_path / f"r{len(clusters)}", *flags))
        return clusters[-1].start()

    yield make
    for cluster in clusters:
        cluster.dispose()


@pytest.fixture(scope="session")
def real_consul_program():
    """The path of the real Consul. Skips the test on a machine that cannot get the program."""
    try:
        return real_consul.program()
    except real_consul.Missing as missing:
        pytest.skip(str(missing))


def _maker(servers, tmp_path, prefix):
    """Yields a function that starts clusters of the Python module `servers`, and ends them afterwards."""
    clusters = []

    def make(size=1, kind=None, start=True, **options):
        kind = kind or servers.subject_kind()
        directory = tmp_path / f"{prefix}{len(clusters)}"
        cluster = servers.Cluster(kind, size, directory, servers.Options(**options))
        clusters.append(cluster)
        return cluster.start() if start else cluster

    yield make
    for cluster in clusters:
        cluster.dispose()


@pytest.fixture
def stack():
    """Ends what a test has started."""
    with contextlib.ExitStack() as exits:
        yield exits


@pytest.fixture
def small_disk(tmp_path):
    """Mounts a small file system. remount(megabytes) changes its size."""
    path = tmp_path / "disk"
    path.mkdir()

    def mount(megabytes, *more):
        subprocess.run(["mount", "-t", "tmpfs", "-o", ",".join([f"size={megabytes}m", *more]), "tmpfs", path],
                       check=True)

    mount(200)
    yield path, lambda megabytes: mount(megabytes, "remount")
    subprocess.run(["umount", "-l", path], check=True)


@pytest.fixture
def machine_network(tmp_path):
    with machines.network_in(tmp_path) as network:
        yield network


@pytest.fixture
def make_recommended(machine_network):
    """make_recommended(size=1, flags="", ...) starts a recommended cluster for one test. All share one network."""
    return lambda *arguments, **named: Recommended(machine_network, *arguments, **named)


@pytest.fixture(scope="module")
def recommended(tmp_path_factory, files_of_module):
    """A recommended cluster of one member that all tests of a file share."""
    with machines.network_in(tmp_path_factory.mktemp("one")) as network:
        yield Recommended(network)


@pytest.fixture(scope="module")
def recommended_three(tmp_path_factory, files_of_module):
    """The same with three members."""
    with machines.network_in(tmp_path_factory.mktemp("three")) as network:
        yield Recommended(network, 3)


@pytest.fixture(scope="module")
def shop(recommended):
    """The machine of an application that may use the keys below /shop/."""
    return recommended.grant("shop", "--write", "/shop/")


@pytest.fixture(params=["shop", *harness.in_variants_run("reference")])
def recipe_host(request):
    """Runs a test of a recipe as `shop`, and again on etcd."""
    found = request.getfixturevalue(request.param)
    return found if request.param == "shop" else hosts.Local(found.endpoints)
