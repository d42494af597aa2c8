"""The objects that a forked child inherits."""

import pytest

import harness
import witan
from helpers import ends_quietly
from waiting import eventually

VIEWS = """
    client.put('/k', 'old'), client.config_admin('/c').push('1')
    config, cache, web = session.config('/c', int, fallback='0'), client.cache('/k'), client.service('web')
    group, queue = client.join_group('/g'), session.queue('/q')
    group.views().next()
    if os.fork():
        sys.exit(os.wait()[1] != 0)
    print(), input()
"""


def go_on(process):
    process.stdin.write("\n")
    process.stdin.flush()


def test_views_follow_again_and_queues_work(script, client, session):
    process = script(f"""{VIEWS}
    from concurrent.futures import ThreadPoolExecutor
    assert set(ThreadPoolExecutor(8).map(lambda _: config.value, range(8))) == {{2}}
    assert (cache.get('/k').value, web.pick().port, group.view.index, len(group.view.members)) == (b'new', 80, None, 1)
    with queue.worker()(lambda task: 'done'):
        assert queue.wait(queue.submit(), 30).result == b'done'
    assert len(client.config_admin('/c').push('3').followers) == 2 and config.value == 3
    """)
    process.stdout.readline()
    client.put("/k", "new"), client.config_admin("/c").push("2")
    with session.register("web", witan.Instance("127.0.0.1", 80)):
        go_on(process)
        ends_quietly(process)
    eventually(lambda: client.config_admin("/c").status().followers == [])


def test_views_are_not_silently_old_in_an_outage(script, client, witan_server):
    process = script(f"""{VIEWS}
    for read in (lambda: config.value, lambda: cache.get('/k'), lambda: web.instances):
        try:
            print(read(), end=' ')
        except witan.UnavailableError:
            print(end='error ')
    print()
    while config.value != 2:
        time.sleep(0.05)
    """)
    process.stdout.readline()
    witan_server.kill()
    go_on(process)
    assert process.stdout.readline() == "1 error error \n"
    witan_server.restart()
    client.config_admin("/c").push("2")
    assert "from before the fork" in process.communicate(timeout=60)[1] and process.returncode == 0


@pytest.mark.parametrize("follows", [True, False])
def test_on_change_goes_on_or_warns(script, client, follows):
    process = script(f"""
    config, parent = session.config('/c', int, fallback='0', follow_in_children={follows}), os.getpid()
    config.on_change(lambda value, version: os.getpid() == parent or print(value))
    os.wait() if os.fork() else sys.stdin.read()
    """)
    if follows:
        assert process.stdout.readline() == "0\n"
        client.config_admin("/c").push("5")
        assert process.stdout.readline() == "5\n"
    assert ("pauses" in process.communicate(timeout=60)[1]) != follows


def test_a_child_keeps_only_the_sockets_of_the_program(script, session):
    port = harness.Port()
    process = script(f"""
    import socket, stat
    node = session.messenger('/m', id='a', listen={port.address!r})
    node.handler('m')(lambda request: ''), node.start(), node.call('m')
    with witan.Client(ENDPOINT) as closed:
        closed.get('/k')
    time.sleep(0.5)
    own = {{socket.socket().detach() for _ in range(20)}}  # one gets the number of the closed client's socket
    if os.fork() == 0:
        numbers = [n for n in range(200) if os.path.exists(f'/proc/self/fd/{{n}}')]
        print({{n for n in numbers if stat.S_ISSOCK(os.fstat(n).st_mode)}} == own)
    sys.stdin.read()
    """)
    assert process.stdout.readline() == "True\n"
    process.kill(), process.wait()
    assert session.messenger("/m", id="b", listen=port.address).start(30)
    process.stdin.close()


def test_blocks_that_end_in_a_child_release_nothing(script):
    process = script("""
    with client, session, session.lock('/l') as lock, session.double_barrier('/d', 1):
        with client.queue('/q').worker()(print):
            if os.fork() == 0:
                sys.exit(client.get(lock.key) is None)
            assert os.wait()[1] == 0 and client.get(lock.key) and client.queue('/q').list().workers
    """)
    ends_quietly(process)


@pytest.mark.parametrize("method", ["fork", "forkserver"])
def test_a_child_that_connects_before_multiprocessing_has_set_it_up_ends_its_sessions(script, client, method):
    process = script(f"""
    config = session.config('/c', int, fallback='0', follow_in_children=True)
    os.register_at_fork(after_in_child=lambda: time.sleep(0.3))
    def work():
        global lock
        lock = client.session(600).lock('/l', 30)
    if __name__ == '__main__':
        multiprocessing.get_context({method!r}).Process(target=work).start()
    """)
    ends_quietly(process)
    assert client.list("/l/") == []
