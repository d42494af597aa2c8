"""Runs the commands of a page of the manual, and compares their output with the page."""

import dataclasses
import os
import random
import re
import subprocess
import time

import harness

READY_LINE = harness.WitanServer.ready_line
# Commands that may fail during an election, or before a learner has caught up. An operator would repeat them.
REPEATED = re.compile(r"(witan|etcdctl) (get|put|status|member list|member promote)\b")
REPEAT_S = 40
ID = re.compile(r"\b[0-9a-f]{16}\b")
PROMPT = re.compile(r"(\w*)\$ (.*)")


@dataclasses.dataclass
class Step:
    section: str
    command: str
    expected: list  # of lines
    machine: str  # the name before the `$`


def read_page(text):
    """Returns ({name: content} of the files, steps). A `toml` block is a file, a `console` block contains commands."""
    files, steps = {}, []
    for part in re.split(r"^## ", text, flags=re.M)[1:]:
        section = part.splitlines()[0]
        for language, body in re.findall(r"^```(\w+)\n(.*?)^```$", part, flags=re.M | re.S):
            lines = body.splitlines()
            if language == "toml":
                files[lines[0].removeprefix("# ")] = body
                continue
            assert language == "console" and PROMPT.match(lines[0]), (section, lines[0])
            for line in lines:
                if typed := PROMPT.match(line):
                    steps.append(Step(section, typed[2], [], typed[1]))
                else:
                    steps[-1].expected.append(line)
    return files, steps


def squeezed(line):
    """The line with single blanks."""
    return " ".join(line.split())


class Comparison:
    """Compares output with a page. The page's values that match `varying` differ in each run, and are learned."""

    def __init__(self, varying=ID):
        self.varying = varying
        self.values = {}  # value on the page -> real value

    def real(self, text):
        return self.varying.sub(lambda found: self.values.get(found[0], found[0]), text)

    def check(self, step, code, output):
        where = f"{step.section}: {step.machine}$ {step.command}\n{output}"
        assert code == 0, where
        for expected in step.expected:
            assert self.find(expected, output.splitlines()), f"no line like '{expected}'\n{where}"

    def find(self, expected, lines):
        """Returns whether a line matches the page. Stores the real value for each value that is new on the page."""
        pattern = re.escape(squeezed(self.real(expected))).replace("…", ".*")
        unknown = [value for value in self.varying.findall(expected) if value not in self.values]
        for on_page in unknown:
            pattern = pattern.replace(on_page, "([0-9a-f]+)", 1)
        for line in lines:
            found = re.fullmatch(pattern, squeezed(line))
            if found:
                self.values.update(zip(unknown, found.groups(), strict=True))
                return True
        return False


class Terminal(Comparison):
    """A shell in its own directory. It replaces the addresses `127.0.0.N` by a network that no other test uses."""

    def __init__(self, directory):
        super().__init__()
        self.directory = directory
        self.network = f"127.{random.randrange(1, 255)}.{random.randrange(1, 255)}."
        self.exports = []
        self.servers = []  # (data directory, process, output)
        self.starting = []  # servers for which settle() has not waited yet
        binaries = directory / "bin"
        binaries.mkdir()
        (binaries / "witan").symlink_to(harness.require_witan())
        inherited = {k: v for k, v in os.environ.items() if not k.startswith(("ETCD", "WITAN_"))}
        self.environment = inherited | {"PATH": f"{binaries}:{os.environ['PATH']}"}

    def real(self, text):
        return super().real(text).replace("127.0.0.", self.network)

    def script(self, command):
        return "; ".join([*self.exports, self.real(command)])

    def start(self, command):
        """Starts a server in the background. `settle` waits until it is ready."""
        command = command.partition(" 2>> ")[0]  # the reader of the output writes the log
        words = ["/usr/bin/setpriv", "--pdeathsig", "KILL", "bash", "-c", self.script("exec " + command)]
        process = subprocess.Popen(words, cwd=self.directory, env=self.environment, stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        name = re.search(r"--config (\w+)\.toml", command)[1]
        output = harness.OutputReader(process.stdout, self.directory / f"{name}.log")
        self.starting.append((name, process, output))

    def settle(self):
        starting, self.starting = self.starting, []
        self.servers += starting
        for name, _, output in starting:
            if not output.wait_for(READY_LINE, harness.READY_TIMEOUT_S):
                raise AssertionError(f"{name} is not ready:\n{output.text()[-3000:]}")

    def wait_for_end(self, command):
        """Waits after a `kill` until the server has released its directory."""
        for stopped in re.findall(r"cat (\w+)/lock", command):
            for name, process, _ in self.servers:
                if name == stopped:
                    process.wait(harness.STOP_TIMEOUT_S)

    def run(self, step):
        if step.command.endswith("&"):
            return self.start(step.command.removesuffix("&"))
        self.settle()
        if step.command.startswith(("export ", "eval ")):
            return self.exports.append(self.real(step.command))
        deadline = time.monotonic() + REPEAT_S
        while True:
            done = subprocess.run(["bash", "-c", self.script(step.command)], cwd=self.directory, env=self.environment,
                                  stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)
            if done.returncode == 0 or not REPEATED.match(step.command) or time.monotonic() > deadline:
                break
            time.sleep(0.3)
        self.check(step, done.returncode, done.stdout + done.stderr)
        if step.command.startswith("kill "):
            self.wait_for_end(step.command)

    def close(self):
        for _, process, _ in self.servers + self.starting:
            if process.poll() is None:
                process.kill()
                process.wait()
