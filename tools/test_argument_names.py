"""cli::Arguments returns the fallback for a name that it lacks, so a misspelt name would silently disable a flag.

The program cannot refuse such a name, because commands with different parameters share the code that reads them.
"""

import re

import project

READ = re.compile(r'arguments_?(?:\.|->)(?:has|text|all|number|duration)\(\s*"([^"]+)"\s*[,)]')
# A parameter begins with its name: {"--ttl", ...}, {.name = "--ttl", ...}, or a call such as duration_flag("--ttl").
DECLARED = re.compile(r'(?:\{|\.name = |_flag\()\s*"([^"\s]+)",')


def undeclared(source):
    return set(READ.findall(source)) - set(DECLARED.findall(source))


def test_misspelt_name_is_found():
    assert undeclared('{"--capacity", Kind::Number} arguments.number("--capacty", 1)') == {"--capacty"}


def test_commands_read_only_declared_parameters():
    source = "".join((project.ROOT / name).read_text() for name in project.sources(".cc", ".h"))
    assert "--demote" in READ.findall(source)
    assert undeclared(source) == set()
