"""Shared by the tests of the package."""

import re

import harness


def ends_quietly(process, code=0):
    output, errors = process.communicate(timeout=60)
    assert (process.returncode, errors) == (code, ""), errors
    return output


def unpack_page(name, folder, replacements):
    """Writes the Python examples of a page, whose first lines name their files. Returns the shell commands."""
    text = (harness.REPOSITORY / "docs/learn" / name).read_text()
    text = re.sub("|".join(map(re.escape, replacements)), lambda found: replacements[found[0]], text)
    for file, code in re.findall(r"```python\n# (\S+)\n(.*?)```", text, re.S):
        (folder / file).write_text(code)
    return re.findall(r"```sh\n(.*?)\n```", text, re.S)
