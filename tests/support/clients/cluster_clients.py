"""Clients of etcd for all members of a cluster."""


import grpc

import client
from waiting import eventually


class Members:
    """A cluster with one client for each member."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.clients = {}
        for server in cluster.servers:
            self.connect(server)

    def connect(self, server):
        self.clients[server] = client.Client(server.endpoint)

    def close(self):
        for c in self.clients.values():
            c.close()

    def status(self, server):
        return self.clients[server].call("Status")

    def leader(self, timeout_s=10, among=None):
        """Returns the running server that a majority of the members names as leader."""
        servers = [s for s in (among or self.cluster.servers) if s.running()]

        def find():
            statuses = {s: self.status(s) for s in servers}
            named = [st.leader for st in statuses.values()]
            for s, st in statuses.items():
                if st.header.member_id == st.leader and named.count(st.leader) * 2 > len(named):
                    return s
            return None

        return retried(find, timeout_s, "the members name no leader")

    def followers(self):
        leader = self.leader()
        return [s for s in self.cluster.servers if s is not leader]


def retried(attempt, timeout_s, complaint):
    """Repeats `attempt` also after errors of gRPC, which are normal while members fail."""
    return eventually(attempt, timeout_s, complaint, ignoring=grpc.RpcError)
