"""A single server from lines of a zoo.cfg, as Witan or as Debian's ZooKeeper."""

import contextlib

import harness
import zookeeper_server

NETTY = "".join(f":/usr/share/java/netty-{name}.jar" for name in ("codec", "resolver", "transport-native-unix-common"))


class Server(zookeeper_server.RealZooKeeper):
    is_witan = True

    def argv(self):
        *java, config = super().argv()
        java[-2] += NETTY
        return [harness.require_witan(), "zookeeper", config, *self.options.extra] if self.is_witan else [*java, config]


@contextlib.contextmanager
def started(directory, *settings, is_witan=True):
    """A setting is a line of the file, or a property that begins with -D."""
    properties = [word for word in settings if word.startswith("-D")]
    lines = [word for word in settings if word not in properties]
    server = Server("n1", directory, zookeeper_server.Options(extra=properties, properties=lines))
    server.is_witan = is_witan
    try:
        yield server.start().wait_ready()
    finally:
        server.dispose()
