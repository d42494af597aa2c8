"""The modules of the package import each other without a cycle. The tests parse the sources and need no server."""

import ast
import graphlib
import importlib.util
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[1] / "witan"


def imported_names(node):
    """Yields the dotted names that `node` imports at run time: also in functions, but not under TYPE_CHECKING."""
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        origin = importlib.util.resolve_name("." * node.level + (node.module or ""), "witan")
        yield from (f"{origin}.{alias.name}" for alias in node.names)
    only_types = isinstance(node, ast.If) and ast.unparse(node.test) in ("TYPE_CHECKING", "typing.TYPE_CHECKING")
    for child in node.orelse if only_types else ast.iter_child_nodes(node):
        yield from imported_names(child)


def import_graph(sources):
    """Maps each module of `sources` (name -> text) to the modules of the package that the module imports."""
    graph = {module: set() for module in sources}
    for module, source in sources.items():
        for name in imported_names(ast.parse(source)):
            package, *rest = name.split(".")
            if package == "witan":
                # `from witan import errors` needs only that module; `from witan import Client` needs __init__.py.
                graph[module].add(rest[0] if rest and rest[0] in sources else "__init__")
    return graph


def find_cycle(sources):
    """Returns a cycle as "a -> b -> a", where a imports b, or None."""
    try:
        graphlib.TopologicalSorter(import_graph(sources)).prepare()
    except graphlib.CycleError as error:
        return " -> ".join(reversed(error.args[1]))
    return None


def test_package_has_no_import_cycle():
    assert not list(PACKAGE.glob("*/*.py")), "import_graph() does not support subpackages"
    sources = {path.stem: path.read_text() for path in PACKAGE.glob("*.py")}
    assert "__init__" in sources
    cycle = find_cycle({**sources, "_native": ""})  # _native is the compiled extension
    assert cycle is None, cycle


@pytest.mark.parametrize(
    ("source", "is_cycle"),
    [
        ("import witan.a", True),
        ("from witan import a", True),
        ("from witan import Name", True),
        ("from .a import Name", True),
        ("def f():\n  from witan.a import Name", True),
        ("if not TYPE_CHECKING:\n  import witan.a", True),
        ("if TYPE_CHECKING:\n  pass\nelse:\n  import witan.a", True),
        ("if TYPE_CHECKING:\n  import witan.a", False),
        ("import a", False),
    ],
)
def test_only_run_time_imports_close_a_cycle(source, is_cycle):
    sources = {"__init__": "from witan.a import Name", "a": "from witan import b", "b": source}
    assert (find_cycle(sources) is not None) == is_cycle
