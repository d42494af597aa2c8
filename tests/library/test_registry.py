"""All clients share one registry: each way to register an instance works with each way to find the instance."""

import contextlib
import http.client
import json
import socket
import subprocess
import types

import pytest

import consul_server
import harness
import library_package
from foreign.curator_programs import JARS, JAVA, JAVAC, QUICK_START, QUICK_TOOL
from library_package import PROGRAMS, TESTS, run
from waiting import eventually


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with consul_server.cluster(1, tmp_path_factory.mktemp("registry")) as members:
        ctl(members[0], "put", "/witan/settings", '{"curator": ["/discovery/"], "endpoints": ["grpc/"]}')
        yield members[0]


@pytest.fixture(scope="module")
def program(server, tmp_path_factory):
    """The command line of tests/library/programs/services.cc, up to the name of the service."""
    directory = tmp_path_factory.mktemp("registry-library")
    library_package.install(directory)
    library_package.compile_program(directory, PROGRAMS / "services.cc", directory / "services")
    return [str(directory / "services"), server.endpoint]


def ctl(server, *arguments):
    done = harness.etcdctl(server.endpoint, *arguments)
    assert done.code == 0, done.err
    return done.out


def services(server, *arguments):
    return subprocess.run([harness.require_witan(), "services", "--endpoints", server.endpoint, *arguments],
                          capture_output=True, text=True, timeout=30)


@contextlib.contextmanager
def running(*argv):
    with harness.RunningProcess([str(word) for word in argv]) as process:
        yield
        process.process.stdin.close()
        assert process.wait(60) == 0


@contextlib.contextmanager
def leased(server, key, value):
    lease = ctl(server, "lease", "grant", "600").split()[1]
    ctl(server, "put", "--lease", lease, key, json.dumps(value))
    yield
    ctl(server, "lease", "revoke", lease)


# Each writer returns a context manager that keeps the instance registered.
def by_curator(case):
    jars = ":".join(map(str, JARS))
    run(JAVAC, *QUICK_TOOL, "-proc:none", "-d", case.directory, "-cp", jars,
        TESTS / "zookeeper/curator/Register.java")
    return running(JAVA, *QUICK_START, "-cp", f"{case.directory}:{jars}", "Register",
                   case.server.zookeeper_listen, case.name, case.port)


def by_etcdctl(case):
    return leased(case.server, f"{case.prefix}n1/i1", {"address": "127.0.0.1", "port": case.port})


def by_endpoints(case):
    return leased(case.server, case.prefix + case.endpoint, {"Op": 0, "Addr": case.endpoint, "Metadata": None})


def by_library(case):
    return running(*case.program, case.name, case.port)


@contextlib.contextmanager
def by_http(case):
    case.server.put("/v1/agent/service/register", {"Name": case.name, "Port": case.port})
    yield
    case.server.put(f"/v1/agent/service/deregister/{case.name}")


WRITERS = {
    "curator": (by_curator, "/discovery/", 8001),
    "etcdctl": (by_etcdctl, "/witan/services/", 8002),
    "endpoints": (by_endpoints, "grpc/", 8003),
    "library": (by_library, "/witan/services/", 8004),
    "http": (by_http, "/witan/services/", 8005),
}


def endpoints_in(health):
    return [f"{one['Service']['Address'] or one['Node']['Address']}:{one['Service']['Port']}" for one in health]


# Each reader returns the endpoints of the service.
def over_http(case):
    return endpoints_in(case.server.get(case.path).json)


def over_blocking_query(case):
    return endpoints_in(case.woken_with)


def over_dns(case):
    def dig(kind, name):
        return run("dig", "@127.0.0.1", "-p", case.server.dns_listen.split(":")[1], "+short", kind, name).strip()

    records = map(str.split, dig("SRV", f"{case.name}.service.consul").splitlines())
    return [f"{dig('A', target)}:{port}" for _, _, port, target in records]


def over_watch(case):
    event, _, text = case.watch.read(3, 30)
    assert event == "PUT"
    value = json.loads(text)
    return [value.get("Addr") or f"{value.get('address') or value['node_address']}:{value['port']}"]


def over_library(case):
    return run(*case.program, case.name).split()


def over_command(case):
    return [line.split()[3] for line in services(case.server, case.name).stdout.splitlines()[1:]]


@pytest.fixture(scope="module", params=WRITERS)
def case(request, server, program, tmp_path_factory):
    """A registered instance. The watch and the blocking query start before the registration."""
    name = request.param
    register, root, port = WRITERS[name]
    case = types.SimpleNamespace(server=server, program=program, directory=tmp_path_factory.mktemp(name), name=name,
                                 port=port, endpoint=f"127.0.0.1:{port}", prefix=f"{root}{name}/",
                                 path=f"/v1/health/service/{name}?passing")
    assert over_library(case) == []
    index = server.get(case.path).index
    with (contextlib.closing(http.client.HTTPConnection(server.consul_listen, timeout=90)) as query,
          harness.RunningCtl(server.endpoint, "watch", "--prefix", case.prefix, f"--rev={index}") as case.watch):
        query.request("GET", f"{case.path}&index={index}")
        with register(case):
            case.woken_with = json.load(query.getresponse())
            yield case
    eventually(lambda: over_http(case) == over_library(case) == [])


@pytest.mark.parametrize("find", [over_http, over_blocking_query, over_dns, over_watch, over_library, over_command])
def test_instance_of_each_client_is_found_in_each_way(case, find):
    assert find(case) == [case.endpoint]


def test_probe_of_the_cluster_decides_what_the_library_picks(server, program, stack):
    reserved = harness.Port()  # so that nothing else answers after the listener's end
    stack.callback(reserved.release)
    with socket.create_server(("127.0.0.1", reserved.number)) as listener:
        port = reserved.number
        with running(*program, "probed", port, "probe"):
            assert eventually(lambda: run(*program, "probed")) == f"127.0.0.1:{port}\n"
            eventually(lambda: f"passing (tcp by {server.name})" in services(server, "probed").stdout)
            listener.close()
            eventually(lambda: run(*program, "probed") == "")


def test_services_shows_health_and_checker(server, program):
    with running(*program, "sick", 1, "probe"):
        eventually(lambda: f"critical (tcp by {server.name}), passing (set by a client)" in services(server).stdout)
        instance = json.loads(services(server, "SICK", "--json").stdout)
        assert (instance["id"], instance["health"]) == ("sick-1", "critical")
        assert [check.get("checker") for check in instance["checks"]] == [server.name, None]
    assert services(server, "unknown").returncode == 4


def test_services_lists_unreadable_keys(server):
    key = "/witan/services/bad/n/i"
    assert services(server, "--problems").returncode == 0
    with leased(server, key, {"port": "eighty"}):
        listed = services(server, "--problems")
        assert (listed.returncode, listed.stdout.split("\t")[0]) == (3, key)
        assert "port" in json.loads(services(server, "--problems", "--json").stdout)["problem"]
        assert "--problems" in services(server).stderr
    assert services(server, "bad", "--problems").returncode == 2
