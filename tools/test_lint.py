"""./dev lint rejects bad samples in new files, and accepts the same samples in exempt files."""

import json
import shutil

import pytest

import lint
import project

pytestmark = pytest.mark.long  # only --all installs the checkers

ZERO_POINTER = "inline int* none() { return 0; }\n"
UNTYPED = "def same(value):\n    return value\n"


@pytest.fixture
def failed_checks(tmp_path, monkeypatch):
    """failed_checks(files, exempt) lints a project that consists of `files`, with the settings of this project."""
    for name in (".clang-format", ".clang-tidy", "ruff.toml", "mypy.ini"):
        shutil.copy(project.ROOT / name, tmp_path)
    monkeypatch.setattr(lint, "ROOT", tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(lint, "compile_commands", lambda: tmp_path)

    def run(files, exempt=(), paths=(), **options):
        for name, text in (files | {lint.EXEMPT: "\n".join(exempt)}).items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(text)
        commands = [{"directory": "/", "file": str(tmp_path / name), "command": f"clang++ -xc++ {tmp_path / name}"}
                    for name in files]
        (tmp_path / "compile_commands.json").write_text(json.dumps(commands))
        monkeypatch.setattr(project, "sources", lambda *suffixes: [name for name in files if name.endswith(suffixes)])
        return [check for check, passed in lint.run(paths, **options).items() if not passed]

    return run


@pytest.mark.parametrize("name, text, check", [
    ("src/a_test.cc", ZERO_POINTER, "clang-tidy"),
    ("include/a.h", ZERO_POINTER, "clang-tidy"),
    ("tests/test_a.py", "import os\n" + UNTYPED, "ruff"),
    ("tools/a.py", UNTYPED, "mypy"),
])
def test_finding_fails_unless_its_file_is_exempt(failed_checks, name, text, check):
    assert failed_checks({name: text}) == [check]
    assert failed_checks({name: text}, exempt=[name]) == []


@pytest.mark.parametrize("name, text, failed", [
    ("src/a.cc", ZERO_POINTER, ["clang-tidy"]),
    ("include/a.h", ZERO_POINTER, ["clang-tidy"]),
    ("src/a_test.cc", ZERO_POINTER, []),
    ("fuzz/a.cc", ZERO_POINTER, []),
    ("src/a_test.cc", "int  a;\n", ["format"]),
])
def test_ci_gives_only_shipped_code_to_clang_tidy(failed_checks, name, text, failed):
    assert failed_checks({name: text}, only_shipped=True) == failed


def test_included_header_is_checked_unless_it_is_exempt(failed_checks):
    files = {"src/a.cc": '#include "a.h"\n', "src/a.h": ZERO_POINTER}
    assert failed_checks(files) == ["clang-tidy"]
    assert failed_checks(files, exempt=["src/a.h"]) == []


def test_header_behind_an_exempt_header_is_checked_without_a_unit_of_its_own(failed_checks):
    files = {"src/a.cc": '#include "a.h"\n', "src/a.h": '#include "b.h"\n', "src/b.h": ZERO_POINTER}
    assert failed_checks(files, exempt=["src/a.h"]) == ["clang-tidy"]
    assert lint.units_of(["src/a.cc", "src/b.h"], {}) == [["src/a.cc"]]


def test_unit_that_passed_is_checked_again_only_after_a_change(failed_checks, monkeypatch, tmp_path):
    files = {"src/a.cc": '#include "a.h"\n', "src/b.cc": "int b;\n", "src/a.h": ZERO_POINTER}
    assert failed_checks(files, exempt=["src/a.h"]) == []
    with monkeypatch.context() as patch:
        patch.setattr(lint, "passes", lambda command: lint.CLANG_TIDY not in command)
        assert failed_checks(files, exempt=["src/a.h"]) == []
        (tmp_path / ".clang-tidy").write_text((project.ROOT / ".clang-tidy").read_text() + "# edited\n")
        assert failed_checks(files, exempt=["src/a.h"]) == ["clang-tidy"]
    assert failed_checks(files, exempt=["src/a.h"]) == []
    assert failed_checks(files) == ["clang-tidy"]
    assert failed_checks(files | {"src/a.h": "int f();\n"}) == []
    assert failed_checks(files) == ["clang-tidy"]


@pytest.mark.parametrize("suffix", [".cc", "_test.cc"])
def test_analyser_follows_every_source_of_a_folder(failed_checks, suffix):
    division = "int divide() {\n  int zero = 0;\n  return 1 / zero;\n}\n"
    files = {f"src/a{suffix}": "int a;\n", f"src/b{suffix}": division, f"src/c{suffix}": "int c;\n"}
    assert failed_checks(files) == ["clang-tidy"]
    assert failed_checks(files, exempt=[f"src/b{suffix}"]) == []


def test_pass_without_the_analyser_does_not_count_for_the_analyser(failed_checks):
    division = {"src/a.cc": "int divide() {\n  int zero = 0;\n  return 1 / zero;\n}\n"}
    assert failed_checks(division, analysis=lint.NO_ANALYSIS) == []
    assert failed_checks(division) == ["clang-tidy"]
    assert failed_checks({"src/a.cc": ZERO_POINTER}, analysis=lint.NO_ANALYSIS) == ["clang-tidy"]


def test_exempt_file_must_be_formatted_and_exist(failed_checks):
    assert failed_checks({"src/a.cc": "int  a;\n"}, exempt=["src/a.cc", "src/b.cc"]) == ["exemptions", "format"]


def test_paths_select_files_and_must_exist(failed_checks):
    files = {"src/a.cc": "int  a;\n", "tests/a.py": "import os\n"}
    assert failed_checks(files, paths=["./tests"]) == ["ruff"]
    with pytest.raises(project.Failed, match="is no file or folder"):
        failed_checks(files, paths=["test"])


def test_parts_of_a_module_are_one_unit(tmp_path, monkeypatch):
    monkeypatch.setattr(lint, "included_by", lambda files: set())
    targets = {"src/a/x.cc": "witan_a", "src/a/part/y.cc": "witan_a", "src/b/z.cc": "witan_b"}
    commands = [{"file": str(lint.ROOT / name), "command": f"c++ -o src/CMakeFiles/{target}.dir/file.o"}
                for name, target in targets.items()]
    (tmp_path / "compile_commands.json").write_text(json.dumps(commands))
    units = lint.units_of(list(targets), lint.targets_of_sources(tmp_path))
    assert units == [["src/a/x.cc", "src/a/part/y.cc"], ["src/b/z.cc"]]


def test_unit_of_a_group_has_the_macros_of_all_its_modules(tmp_path):
    assert lint.group_of("witan_core_raft") == lint.group_of("core_wal_test") == "core"
    commands = [{"file": str(lint.ROOT / name), "command": f"c++ -D{name}"} for name in "AB"]
    (tmp_path / "compile_commands.json").write_text(json.dumps(commands))
    lint.write_units([["A", "B"]], tmp_path, tmp_path)
    assert {"-DA", "-DB"} < set(json.loads((tmp_path / "compile_commands.json").read_text())[-1]["command"].split())
