"""Writes docs/reference/python.md from the sources of the package. Needs no build.

    python3 tools/python_reference.py
"""

import ast
import itertools
import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PACKAGE = ROOT / "python" / "witan"
PAGE = ROOT / "docs" / "reference" / "python.md"
HEAD = """# Python reference

`python3 tools/python_reference.py` writes this page from the docstrings. [The guide](../learn/python.md) has examples.

A call marked *waits* blocks with a `Client`, and needs `await` with an `AsyncClient`. `Data` is `bytes`, or a `str`
that is sent as UTF-8. `Duration` is seconds or a `timedelta`. `File` is a path or `None`. `TaskId` is an id, or the
result of a submission. `witan.__version__` names the release.

Each entry names its own exceptions. Besides those:

| call | exception |
|---|---|
| any | `TypeError` or `InvalidError` for a wrong argument; `ClosedError` after the end of the object |
| of a lock or another holding | `LostError` after its release or loss |
| marked *waits* | `UnavailableError`, `UnknownError` or `TimeoutError` if no server answers |
| | `InvalidError` for wrong credentials; `RefusedError` without a right; `ExhaustedError` at a limit or quota |
| | `TimeoutError` at the end of its `timeout` |
"""
TESTING = ("Server", "make_task", "make_transition", "request_stop", "running")
Function = ast.FunctionDef | ast.AsyncFunctionDef


def definitions() -> dict[str, ast.stmt]:
    found: dict[str, ast.stmt] = {}
    for node in itertools.chain(*(ast.parse(file.read_text()).body for file in sorted(PACKAGE.glob("*.py")))):
        match node:
            case ast.ClassDef(name=name) | ast.FunctionDef(name=name) | ast.Assign(targets=[ast.Name(id=name)]):
                found[name] = node
            case ast.Assign(targets=[ast.Tuple(elts=constants)]):
                found |= {code(constant): node for constant in constants}
    return found


def code(node: ast.AST) -> str:
    """Leaves out the type parameter for the mode, which all objects of a client share."""
    return re.sub(r"\[Mode\]|, Mode(?=\])|\b(builtins|errors|datetime)\.", "", ast.unparse(node))


def prose(node: ast.ClassDef | Function) -> str:
    return " ".join((ast.get_docstring(node) or "").split()).replace("<", "&lt;")


def entry_of(function: Function, name: str) -> str:
    marks = {code(decorator) for decorator in function.decorator_list}
    result = code(function.returns) if function.returns else "None"
    if "property" in marks:
        return f"* `{name}: {result}`. {prose(function)}"
    parameters = re.sub(r"^(self|cls)(, /)?(, )?", "", code(function.args))
    arrow = "" if result == "None" else f" -> {result}"
    waits = " *waits*" if marks & {"operation", "opening"} else ""
    return f"* `{name}({parameters}){arrow}`{waits}. {prose(function)}"


def attributes_of(kind: ast.ClassDef) -> list[str]:
    """The annotated fields, and the attributes that methods assign."""
    found = [code(node) for node in kind.body if isinstance(node, ast.AnnAssign)]
    for node in ast.walk(kind):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store()):
                found.append(node.attr)
    return [re.sub(r" = field\(.*", "", one) for one in dict.fromkeys(found) if not one.startswith("_")]


def class_lines(kind: ast.ClassDef, names: list[str]) -> Iterator[str]:
    bases = [f"[{base}](#{base.lower()})" for node in kind.bases if (base := code(node).partition("[")[0]) in names]
    yield prose(kind) + (f" Extends {', '.join(bases)}." if bases else "")
    if attributes := attributes_of(kind):
        yield "\nAttributes: " + ", ".join(f"`{one}`" for one in attributes) + "."
    methods = [node for node in kind.body if isinstance(node, Function) and ast.get_docstring(node)]
    methods = [method for method in methods if "_native" not in code(method.args)]  # only the package can call these
    named = [(method, kind.name if method.name == "__init__" else method.name) for method in methods]
    if entries := [entry_of(method, name) for method, name in named if not name.startswith("_")]:
        yield from ["", *entries]


def page() -> str:
    found = definitions()
    exported = found["__all__"]
    assert isinstance(exported, ast.Assign)
    names = sorted([*ast.literal_eval(exported.value), "Handle", *TESTING], key=str.lower)
    lines = [HEAD]
    for name in names:
        lines.append(f"## testing.{name}\n" if name in TESTING else f"## {name}\n")
        match node := found[name]:
            case ast.ClassDef():
                lines += class_lines(node, names)
            case ast.FunctionDef():
                lines.append(entry_of(node, name))
            case _:
                lines.append("A built-in [StateModel](#statemodel).")
        lines.append("")
    return "\n".join(lines)


if __name__ == "__main__":
    PAGE.write_text(page())
