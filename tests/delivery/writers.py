"""Unmodified clients of the three APIs, with the credentials of a context.

  writers.py write CONTEXT HOST   writes until it is killed, and notes each acknowledged write in the file API.written
  writers.py check CONTEXT HOST   prints how many of those writes are lost
"""

import contextlib
import http.client
import json
import pathlib
import re
import ssl
import sys
import threading
import time

import grpc
import kazoo.client

import client

TIMEOUT_S = 30
LIFETIME_S = 4 * 3600


def field(context, name):
    return re.search(rf'^{name} = "(.*)"', context.read_text(), re.MULTILINE)[1]


class Etcd(client.Client):
    def __init__(self, context, host):
        super().__init__(f"{host}:2379", TIMEOUT_S)
        self.channel.close()
        token = grpc.metadata_call_credentials(lambda _, done: done([("token", field(context, "token"))], None))
        credentials = grpc.composite_channel_credentials(grpc.ssl_channel_credentials(context.read_bytes()), token)
        self.channel = grpc.secure_channel(f"{host}:2379", credentials, [("grpc.use_local_subchannel_pool", 1)])

    def write(self, name):
        self.put(f"/shop/etcd/{name}".encode())

    def names(self):
        return [one.key.decode().rpartition("/")[2] for one in self.prefix(b"/shop/etcd/").kvs]


class ZooKeeper:
    def __init__(self, context, host):
        login = [("digest", f"{field(context, 'user')}:{field(context, 'password')}")]
        self.kazoo = kazoo.client.KazooClient(f"{host}:2181", TIMEOUT_S, auth_data=login, use_ssl=True, ca=context)
        self.kazoo.start(TIMEOUT_S)

    def write(self, name):
        self.kazoo.create_async(f"/shop/zookeeper/{name}").get(timeout=TIMEOUT_S)

    def names(self):
        self.kazoo.sync("/shop/zookeeper")
        return self.kazoo.get_children("/shop/zookeeper")

    def close(self):
        self.kazoo.stop()
        self.kazoo.close()


class Consul(http.client.HTTPSConnection):
    def __init__(self, context, host):
        super().__init__(host, 8500, timeout=TIMEOUT_S, context=ssl.create_default_context(cafile=context))
        self.token = field(context, "token")

    def call(self, method, path):
        self.request(method, f"/v1/kv/shop/{path}", headers={"X-Consul-Token": self.token})
        answer = self.getresponse()
        assert answer.status == 200, answer.read()
        return json.load(answer)

    def write(self, name):
        assert self.call("PUT", name) is True

    def names(self):
        return [key.rpartition("/")[2] for key in self.call("GET", "?keys&consistent")]


def write(api, context, host):
    end = time.monotonic() + LIFETIME_S
    while time.monotonic() < end:
        try:
            with contextlib.closing(api(context, host)) as link, open(f"{api.__name__}.written", "a") as notes:
                while time.monotonic() < end:
                    name = str(time.time_ns())
                    link.write(name)
                    print(name, file=notes, flush=True)
                    time.sleep(0.5)
        except Exception as error:  # each client has its own errors for a member that restarts
            print(time.strftime("%X"), api.__name__, " ".join(repr(error).split())[:300], flush=True)
            time.sleep(2)


def check(api, context, host):
    written = set(pathlib.Path(f"{api.__name__}.written").read_text().split())
    with contextlib.closing(api(context, host)) as link:
        print(f"{api.__name__}: {len(written)} written, {len(written - set(link.names()))} lost")


if __name__ == "__main__":
    for kind in (Etcd, ZooKeeper, Consul):
        arguments = (kind, pathlib.Path(sys.argv[2]), sys.argv[3])
        if sys.argv[1] == "write":
            threading.Thread(target=write, args=arguments).start()
        else:
            check(*arguments)
