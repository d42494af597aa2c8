"""A fork at any moment leaves no lock held in the child."""

import signal
import sys
import textwrap

import pytest

from clusters import machines
from clusters.recommended import Recommended
from helpers import ends_quietly, with_package

# A child leaves by the exit() of C, which needs the lock of atexit().
PRELUDE = """
import ctypes, os, select, signal, socket, sys, threading, time, traceback, witan
leave = ctypes.PyDLL(None).exit

def fork(work):
    if child := os.fork():
        return child
    try:
        work()
        leave(0)
    except BaseException:
        traceback.print_exc()
        os._exit(1)

def pidfd_open(child):
    'The Pythons of conda-forge lack os.pidfd_open(). The call has the number 434 on amd64 and on arm64.'
    descriptor = ctypes.PyDLL(None).syscall(434, child, 0)
    assert descriptor >= 0
    return descriptor

def join(children, seconds=60):
    end = time.monotonic() + seconds
    for child in children:
        if not select.select([descriptor := pidfd_open(child)], [], [], max(end - time.monotonic(), 0))[0]:
            os.kill(child, signal.SIGKILL)
        os.close(descriptor)
    codes = [os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) for child in children]
    if any(codes):
        print('the children have ended with', codes, file=sys.stderr, flush=True)
        os._exit(1)

def read(client):
    while True:
        try:
            return client.get('/app/k')
        except (witan.TimeoutError, witan.UnavailableError):
            pass
"""
# Each round is a new process, because OpenSSL and the resolver take most locks at their first use.
ROUNDS = """
def one_round(number):
    client, children = witan.Client.from_context(), []
    session = client.session()
    witan.Client.from_context().session().close()  # its threads end during the forks

    def fork_five():
        time.sleep(number % 10 / 4000)
        children.extend([fork(lambda: read(client)) for _ in range(5)])

    other = threading.Thread(target=fork_five)
    other.start(), fork_five(), other.join()
    join(children)
    print(len(children), flush=True)

for number in range(int(sys.argv[1]) // 10):
    join([fork(lambda: one_round(number))], 120)
"""


@pytest.fixture(scope="module")
def app(tmp_path_factory):
    with machines.network_in(tmp_path_factory.mktemp("forks")) as network:
        yield with_package(Recommended(network).grant("app", "--write", "/app/"))


def run(app, text, *arguments):
    return app.execute(sys.executable, "-c", PRELUDE + textwrap.dedent(text), *arguments, timeout_s=1200).stdout


@pytest.mark.parametrize("forks", [30, pytest.param(2000, marks=pytest.mark.accept)])
def test_children_that_are_forked_during_handshakes_all_end(app, forks):
    assert sum(map(int, run(app, ROUNDS, str(forks)).split())) == forks


def test_silent_dns_server_delays_forks_only_briefly(app):
    settings, dns = app.network.folder / "resolv.conf", app.network.operator.process
    usual = settings.read_text()
    settings.write_text(usual.replace("timeout:1", "timeout:30"))
    dns.send_signal(signal.SIGSTOP)
    try:
        seconds = run(app, """
            session = witan.Client.from_context().session()
            while ':0035 ' not in open('/proc/net/udp').read():
                time.sleep(0.001)
            began = time.monotonic()
            join([fork(lambda: socket.getaddrinfo('localhost', 80)) for _ in range(3)])
            print(time.monotonic() - began, flush=True)
            os._exit(0)
        """)
    finally:
        dns.send_signal(signal.SIGCONT)
        settings.write_text(usual)
    assert float(seconds) < 5


def test_handlers_of_a_messenger_fork_at_the_same_time(app):
    assert run(app, """
        from concurrent.futures import ThreadPoolExecutor
        client = witan.Client.from_context()
        node = client.session().messenger('/app/group', id='a')
        node.handler('fork')(lambda request: join([fork(lambda: read(client))]))
        node.start()
        print(len(list(ThreadPoolExecutor(4).map(lambda _: node.call('fork', timeout=120), range(8)))))
    """) == "8\n"


@pytest.mark.accept
def test_endless_forks_of_several_threads_leave_the_lease_alive(app):
    assert run(app, """
        lock, end = witan.Client.from_context().session(ttl=4).lock('/app/lock'), time.monotonic() + 8
        def storm():
            while time.monotonic() < end:
                if (child := ctypes.CDLL(None).fork()) == 0:
                    signal.pause()
                os.kill(child, signal.SIGKILL), os.waitpid(child, 0)
        threads = [threading.Thread(target=storm) for _ in range(4)]  # CDLL releases the GIL, so the forks overlap
        [thread.start() for thread in threads], [thread.join() for thread in threads]
        print(lock.stop.is_set())
    """) == "False\n"


def test_fork_waits_for_a_line_that_a_thread_of_the_package_logs(script):
    ends_quietly(script(PRELUDE + textwrap.dedent("""
        import io, logging
        is_writing = threading.Event()
        class SlowFile(io.FileIO):
            def write(self, data):
                is_writing.set(), time.sleep(0.1)
                return len(data)
        file = io.TextIOWrapper(io.BufferedWriter(SlowFile(os.devnull, 'w')))
        logging.basicConfig(stream=file)
        wrong = witan.Client('no address')
        is_writing.wait()
        join([fork(file.flush)], 30)
        file.close()
    """)))
