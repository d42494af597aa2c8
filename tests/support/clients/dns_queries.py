"""Asks a DNS port with dig."""

import re
import subprocess
import types


def dig(port, question):
    """Returns the status, the flags and the sorted records. `data` has the type and the data of each answer."""
    argv = ["dig", "-r", "@127.0.0.1", "-p", str(port.number), "+tries=1", "+time=10", *question.split()]
    text = subprocess.run(argv, capture_output=True, text=True, timeout=30, check=False).stdout
    assert not re.search("malformed|extra bytes|bad packet", text), text

    def part(pattern):
        return "".join(re.findall(pattern, text, re.S)[-1:])

    sections = {
        name: sorted(" ".join(line.split()) for line in part(f"{name.upper()} SECTION:\n(.*?)\n\n").splitlines())
        for name in ("answer", "authority", "additional")
    }
    data = sorted(record.split(" ", 3)[3] for record in sections["answer"])
    flags = part(";; flags:(.*?);").split()
    return types.SimpleNamespace(status=part(r"status: (\w+)"), flags=flags, data=data, text=text, **sections)
