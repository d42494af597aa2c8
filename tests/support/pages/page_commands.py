"""Takes single commands from a page of the manual, for a test that must act between them."""

import re
import shlex

import harness


class Page:
    def __init__(self, path):
        """`path` is absolute, or relative to docs/."""
        self.text = (harness.REPOSITORY / "docs" / path).read_text("utf-8")
        blocks = "".join(re.findall(r"^ *```sh\n(.*?)^ *```$", self.text, re.MULTILINE | re.DOTALL))
        lines = [line.partition(" # ")[0].strip() for line in blocks.replace("\\\n", "").splitlines()]
        self._commands = lines + re.findall(r"`((?:witan|eval) [^`]+)`", self.text)

    def command(self, pattern):
        """Returns the first command that matches. The `sh` blocks precede the commands within sentences."""
        found = [command for command in self._commands if re.search(pattern, command)]
        assert found, f"the page has no command with '{pattern}'"
        return found[0]

    def application(self, cluster):
        """Returns a new machine whose user has the rights of the page's first grant, and none of an earlier page."""
        name, *rights = shlex.split(self.command("witan grant"))[2:]
        if (cluster.operator.folder / f"{name}.context").exists():
            cluster.operator.witan("grant", name, "--revoke")
        machine = cluster.grant(name, *rights, host=f"{name}{len(cluster.network.machines)}")
        del machine.variables["WITAN_CONTEXT"]  # the examples name their context
        return machine
