"""A foreign program on a machine of its own, which has only the files of the program's grant."""

import http.client
import shutil
import urllib.error
import urllib.request

import connect_page
from waiting import eventually

# Covers the DNS cache of Java (30 s) and the longest pause between the retries of a client (consul watch: 180 s).
PATIENCE_S = 240


class Program:
    """The methods that a subclass overrides run in the network namespace of the program's machine."""

    title = None  # of the program's section on the page
    session_s = 0  # the time after which the program loses `held()` without renewals
    owner = "root"  # of the credentials

    def __init__(self, cluster):
        self.operator, self.members, self.stack = cluster.operator, cluster.members, cluster.network.stack
        self.grant, *settings = connect_page.blocks(self.title)
        self.users = [line.split()[2] for line in self.grant.splitlines()]  # the program's own user is the first
        self.operator.run(self.grant)
        self.machine = cluster.application(self.users[0], "app")
        self.folder = self.machine.folder
        self.copy_credentials()
        self.settings = [self._filled(block) for block in settings]
        self.processes = {}  # by the name of the log

    def _filled(self, block):
        block = block.replace("PASSWORD", self.machine.field("password")).replace("TOKEN", self.machine.field("token"))
        return block.replace(connect_page.CREDENTIALS, str(self.folder))

    def copy_credentials(self):
        for source in [file for user in self.users for file in self.operator.folder.glob(f"{user}.*")]:
            copy = shutil.copy(source, self.folder / "incoming")
            shutil.chown(copy, self.owner)
            copy.replace(self.folder / source.name)

    def install(self):
        """Fetches the program and writes its files. Only this step runs outside of the machine's namespace."""

    def start(self):
        raise NotImplementedError

    def work(self, number):
        """Does the main jobs with new data, and checks the results. `number` counts the calls from 0."""
        raise NotImplementedError

    def held(self):
        """Returns a value that changes if the program loses its session or lock. None: the program has neither."""

    def after_outage(self):
        """Does what the page advises after all members were down."""

    def finish(self):
        """Checks the program's own failover, if it has one."""

    def spawn(self, name, command, setup=""):
        """Runs `command` in the background, after the shell lines `setup`."""
        (self.folder / f"{name}.sh").write_text(f"{setup}\nexec {command}\n")
        self.processes[name] = self.machine.spawn(f"bash -e {name}.sh", f"{name}.log")
        return self.processes[name]

    def kill(self, name):
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def restart(self):
        for name in list(self.processes):
            self.kill(name)
        self.start()

    def log(self, name):
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def until(self, attempt, ignoring=()):
        """Returns the first true result. Fails at once if a process of the program has ended."""
        def checked():
            for name, process in self.processes.items():
                if process.poll() is not None:
                    raise RuntimeError(f"{name} has ended")
            return attempt()

        return eventually(checked, PATIENCE_S, ignoring=(OSError, http.client.HTTPException, *ignoring), pause_s=1)

    def denials(self):
        """Returns the lines of the members' logs that report a denied request of the program's machine."""
        return [line for member in self.members for line in member.log().splitlines()
                if "denied " in line and f" at {self.machine.address}:" in line]

    def print_logs(self):
        print(*self.denials(), sep="\n")
        for path in sorted(self.folder.glob("*.log")):
            print(f"---- {path.name}\n{self.log(path.stem)[-6000:]}")


def fetch(url, body=None, headers=None):
    """Returns the answer's body, or raises OSError. Sends `body` by POST. Ignores the proxies of the environment."""
    request = urllib.request.Request(url, body, headers or {})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as error:
        raise OSError(f"{url}: {error.code}: {error.read()[:1000]}") from error
