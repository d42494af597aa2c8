"""Relays connections between the test's loopback and a machine, for grpc and for servers that tests share."""

import contextlib
import socket
import threading


def _copy(source, target):
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def _relay(near, address):
    with contextlib.suppress(OSError), near, socket.create_connection(address, 10) as far:
        far.settimeout(None)
        back = threading.Thread(target=_copy, args=(far, near), daemon=True)
        back.start()
        _copy(near, far)
        back.join()


def _accept(listener, address):
    with contextlib.suppress(OSError):
        while True:
            threading.Thread(target=_relay, args=(listener.accept()[0], address), daemon=True).start()


def _open(stack, entrance, outlet, address):
    with entrance:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    stack.callback(listener.shutdown, socket.SHUT_RDWR)
    with outlet:
        threading.Thread(target=_accept, args=(listener, address), daemon=True).start()
    return f"127.0.0.1:{listener.getsockname()[1]}"


def tunnel(machine, host, port):
    """Returns an address on the test's loopback whose connections go from the machine to host:port."""
    return _open(machine.network.stack, contextlib.nullcontext(), machine.inside(), (host, port))


def tunnel_from(machine, address):
    """Returns an address on the machine's loopback that leads to an address on the test's loopback."""
    return _open(machine.network.stack, machine.site, contextlib.nullcontext(), tuple(address.split(":")))
