"""Commands and routes for a member that runs on the secured data of a release. Passwords and tokens are made up."""

import contextlib
import json
import subprocess
import uuid

import harness
from earlier import released_state as state
from scenes import access

PARTS = ("snap", "log")  # each thing exists twice: once in a snapshot, and once only in the log


def token_of(owner):
    return str(uuid.uuid5(uuid.NAMESPACE_OID, f"fixture {owner}"))


class Installation(contextlib.ExitStack):
    """The commands and routes of a member. The programs of start() end with the context."""

    def __init__(self, member):
        super().__init__()
        self.member = member

    def argv(self, words, user="root:fixture"):
        credentials = ["--user", user] if user else []
        return [harness.require_witan(), *words.split(), "--endpoints", self.member.endpoint, *credentials]

    def is_refused(self, words, user="root:fixture"):
        return access.run(*self.argv(words, user)).returncode == 1

    def output(self, words, *flags, stdin="", **caller):
        done = access.run(*self.argv(words, **caller), *flags, "--timeout=30s", stdin=stdin)
        assert done.returncode == 0, done
        return done.stdout

    def rows(self, words):
        return [json.loads(line) for line in self.output(f"{words} --json").splitlines()]

    def start(self, words, program, *flags):
        process = self.enter_context(subprocess.Popen([*self.argv(words), *flags, "--", program]))
        self.callback(process.kill)

    def consul(self, path, owner="root", method="GET"):
        return self.member.call(method, f"/v1/{path}", headers={"X-Consul-Token": token_of(owner)} if owner else {})

    def check_shows(self, dump):
        """`dump` maps commands and routes to the answers of the release. Today's answers may have more fields."""
        for request, expected in dump.items():
            is_command = " " in request
            shown = self.rows(request) if is_command else self.consul(request).json
            assert state.without_new_fields(shown, expected) == expected, request

    def check_opens_with(self, dump):
        """Starts the member twice, because the second start reads what this program has written."""
        for _ in range(2):
            self.member.kill()
            self.member.run(None, "--snapshot-entries=20").wait_ready()
            self.check_shows(dump)
