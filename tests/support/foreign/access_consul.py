"""One server of the real Consul or of Witan, with ACLs that deny by default."""

import contextlib

from clients import consul_agents
from waiting import eventually


def ask(agent, secret, method, path, body=None):
    return agent.call(method, "/v1/" + path, body, {"X-Consul-Token": secret} if secret else {})


@contextlib.contextmanager
def running(program, directory, secret, **settings):
    """`secret` is that of the management token; None leaves the ACLs without a bootstrap."""
    acl = {"enabled": True, "default_policy": "deny", "tokens": {"master": secret, "agent": secret} if secret else {}}
    agent = consul_agents.Agent(program, "s1", directory, server=True, bootstrap_expect=1, acl=acl, **settings)

    def is_ready():
        assert agent.running(), agent.log_tail()
        with contextlib.suppress(OSError):
            if not secret:
                return ask(agent, None, "GET", "kv/a").status == 403 and agent.get("/v1/status/leader").text != '""'
            tokens = ask(agent, secret, "GET", "acl/tokens")
            return tokens.status == 200 and '"passing"' in ask(agent, secret, "GET", "health/node/s1").text
        return False

    try:
        agent.start()
        eventually(is_ready, 60)
        yield agent
    finally:
        agent.dispose()
