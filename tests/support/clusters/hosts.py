"""Runs programs in the same way on a machine of the recommended cluster, and beside a plain server."""

import functools
import os
import subprocess

import harness


class Host:
    connection = ()  # the flags with which a command of `witan` reaches the cluster

    def popen(self, words, env=None, **options):
        """Starts a program without a shell. `env` has further variables."""
        raise NotImplementedError

    def exports(self):
        """The variables for the clients of the originals."""
        raise NotImplementedError

    def execute(self, *words, code=0, stdin="", env=None, timeout_s=60):
        """Returns the completed process, with separate outputs. They are bytes if `stdin` is bytes."""
        process = self.popen(words, env, text=isinstance(stdin, str), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE)
        try:
            outputs = process.communicate(stdin, timeout_s)
        finally:
            process.kill()
        done = subprocess.CompletedProcess(words, process.returncode, *outputs)
        assert code in (None, done.returncode), done
        return done

    def running(self, *words, env=None, interactive=True, **options):
        """Starts a program, for whose lines a test can wait."""
        return harness.RunningProcess(words, interactive, env, functools.partial(self.popen, **options))

    @functools.cached_property
    def _etcdctl_variables(self):
        return self.exports()

    def etcdctl(self, *words, **options):
        """Returns the standard output. All calls use the credentials that the first call has found."""
        return self.execute("etcdctl", *words, env=self._etcdctl_variables, **options).stdout


class Local(Host):
    """The test's own machine, as the client of a plain server."""

    def __init__(self, endpoints):
        self.endpoints, self.connection = endpoints, ("--endpoints", endpoints)

    def popen(self, words, env=None, **options):
        return subprocess.Popen([str(word) for word in words], env=os.environ | (env or {}), **options)

    def exports(self):
        return {"ETCDCTL_ENDPOINTS": self.endpoints}


def host_of(target):
    """`target` is a Host, or the endpoints of a plain server."""
    return Local(target) if isinstance(target, str) else target
