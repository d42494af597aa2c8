"""A node of Debian's Patroni with PostgreSQL, in a temporary directory."""

import contextlib
import glob
import json
import os
import pathlib
import shutil
import signal
import tempfile

import harness
from waiting import eventually

RETRY_S = 10  # Patroni demotes its primary after this time without an answer
USER = "nobody"  # if the tests run as root, because PostgreSQL refuses root


class Patroni(harness.Server):
    """`client_port` is the port of PostgreSQL, and `peer_port` that of Patroni's API. `store` has further settings."""

    kind = "patroni"

    def __init__(self, name, directory, store):
        super().__init__(name, directory / name)
        self.store = store
        if os.geteuid() == 0:
            shutil.chown(self.directory, USER)

    def argv(self):
        sql, api = self.client_port.address, self.peer_port.address
        config = {
            "scope": "pg", "name": self.name, "restapi": {"listen": api, "connect_address": api},
            "bootstrap": {"dcs": {"ttl": 30, "loop_wait": 2, "retry_timeout": RETRY_S}, "initdb": ["no-sync"]},
            "watchdog": {"mode": "off"},
            "postgresql": {
                "listen": sql, "connect_address": sql, "data_dir": str(self.data_dir),
                "bin_dir": max(glob.glob("/usr/lib/postgresql/*/bin")), "pgpass": str(self.directory / "pgpass"),
                "authentication": {role: {"username": role, "password": "test"}
                                   for role in ("superuser", "replication")},
                "pg_hba": ["host all all 127.0.0.1/32 md5", "host replication all 127.0.0.1/32 md5"],
                "parameters": {"unix_socket_directories": str(self.directory), "shared_buffers": "16MB",
                               "shared_memory_type": "mmap", "dynamic_shared_memory_type": "mmap"},
            },
        }
        (self.directory / "patroni.yml").write_text(json.dumps(config | self.store))
        unprivileged = ["setpriv", "--reuid", USER, "--regid", "nogroup", "--clear-groups", "--pdeathsig", "KILL"]
        return [*(unprivileged if os.geteuid() == 0 else []), "env", f"--chdir={self.directory}", "/usr/bin/patroni",
                "patroni.yml"]

    def environment(self):
        return {"PATH": "/usr/bin:/bin", "HOME": str(self.directory), "LC_ALL": "C.UTF-8"}

    def sql(self, statement):
        """Runs a statement on a new connection, and returns its first row."""
        import psycopg2  # only `./dev accept` installs the module

        connection = psycopg2.connect(host="127.0.0.1", port=self.client_port.number, dbname="postgres",
                                      user="superuser", password="test", connect_timeout=10)
        with contextlib.closing(connection), connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.description and cursor.fetchone()

    def rows(self):
        return self.sql("select count(*) from entries")[0]

    def timeline_and_start(self):
        return self.sql("select left(pg_walfile_name(pg_current_wal_lsn()), 8)::int, pg_postmaster_start_time()")

    def kill(self):
        """Also ends PostgreSQL, which Patroni has detached. After SIGQUIT, PostgreSQL ends without a checkpoint."""
        if self.running():
            self.process.kill()
            self.process.wait()
        pid_file = self.data_dir / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int(pid_file.read_text().split()[0])), signal.SIGQUIT)
            eventually(lambda: not pid_file.exists())


def new_directory(stack):
    """Returns a directory that USER can enter, and that `stack` deletes."""
    assert os.path.exists("/usr/bin/patroni"), "Patroni is missing; ./dev accept installs it"
    directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="witan-patroni-")))
    directory.chmod(0o755)
    return directory
