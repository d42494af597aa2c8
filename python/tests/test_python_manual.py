"""The manual, the types and the shop, with the package of the build and with those that users install."""

import ast
import dataclasses
import importlib.metadata
import inspect
import os
import re
import subprocess
import sys
import zipfile

import pytest

import demo
import harness
import lint
import python_package
import python_reference
import virtual_environments
import witan
from helpers import application_of
from library_package import run
from pages.page_commands import Page

PAGE, CLUSTER_PAGE = Page("learn/python.md"), Page("operate/cluster-file.md")
EXAMPLES = "\n".join(re.findall(r"```python\n(.*?)```", PAGE.text, re.S))
TYPES = """
from typing import assert_type
async def types(own: witan.AsyncClient) -> None:
    assert_type(client.get("k"), witan.Entry | None)
    assert_type(await own.get("k"), witan.Entry | None)
    assert_type(await own.session().lock("l"), witan.Holding[witan.Async])
    assert_type(session.config("c", bytes.decode).value, str)
    assert_type(await own.watch("k").next(), witan.Change)
    client.put("k", 1)  # type: ignore[arg-type]
    own.put("k", "forgotten")  # type: ignore[unused-coroutine]
    await own.close()

    @client.queue("q").task
    def length(text: str) -> int:
        return len(text)
    @own.queue("q").task(max_attempts=1)
    async def half(number: int) -> float:
        return number / 2
    assert_type(length("a") + length.options(delay=1).submit("a").result(), int)
    assert_type(await (await half.submit(1)).result() + await half(1), float)
    length.submit(1)  # type: ignore[arg-type]
    half.submit(1)  # type: ignore[unused-coroutine]
"""
# Runs in a network namespace, because the server takes its default ports.
SERVE_AND_RUN = f"""
export HOME=$PWD
venv/bin/{CLUSTER_PAGE.command("init trial.secret")}
venv/bin/{CLUSTER_PAGE.command("--cluster trial.secret")} 2> server.log &
until venv/bin/witan status > /dev/null 2>&1; do kill -0 $!; sleep 0.2; done
venv/bin/{PAGE.command("witan grant")}
venv/bin/python -m pytest -q test_examples.py
"""
ISOLATED = ("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec")
CLEAN = {"PATH": "/usr/sbin:/usr/bin"}


def test_the_examples_run(tmp_path):
    with application_of(PAGE, tmp_path) as (app, _):
        (app.folder / "test_examples.py").write_text(EXAMPLES)
        assert "1 passed" in app.execute(sys.executable, "-m", "pytest", timeout_s=300).stdout


def test_types_follow_the_mode_and_the_stub_fits_its_module(tmp_path):
    (tmp_path / "examples.py").write_text(EXAMPLES + TYPES)
    assert "Success" in run(lint.python_tool("mypy"), "--strict", "examples.py", cwd=tmp_path)
    for node in ast.parse((harness.REPOSITORY / "python/witan/_native.pyi").read_text()).body[1:-1]:
        public = {name for name in dir(getattr(witan._native, node.name)) if not name.startswith("_")}
        assert public == {method.name for method in node.body if isinstance(method, ast.FunctionDef)}


def test_each_public_name_has_a_docstring():
    classes = [one for one in map(vars(witan).get, witan.__all__) if inspect.isclass(one)]
    methods = [getattr(one, name) for one in classes for name in vars(one) if not name.startswith("_")]
    assert [one for one in classes + methods if callable(one) and not inspect.getdoc(one)] == []


def test_the_reference_and_the_version_are_current():
    assert python_reference.PAGE.read_text() == python_reference.page(), "run python3 tools/python_reference.py"
    assert witan.__version__ == importlib.metadata.version("witan")


def test_records_have_the_fields_of_their_structs_in_the_same_order():
    """Only the position connects the two."""
    headers = "".join(file.read_text() for file in (harness.REPOSITORY / "include/witan").iterdir())
    reshaped = {"Change", "GroupView", "TaskListing", "TaskSchedule"}
    compared = 0
    for name, body in re.findall(
        r"^struct (?:WITAN_API )?(\w+) \{\n(.*?)^\};", re.sub("//.*", "", headers), re.S | re.M
    ):
        if dataclasses.is_dataclass(record := getattr(witan, name, None)) and name not in reshaped:
            fields = re.findall(r"^  (?!static|using|enum|friend| )[^(=\n]+ (\w+)(?:\{\}| = .*)?;", body, re.M)
            assert [field.name.replace("sender", "from") for field in dataclasses.fields(record)] == fields
            compared += 1
    assert compared > 30


def test_the_shop_fills_every_order_once(monkeypatch, capsys):
    monkeypatch.setenv("PATH", os.path.dirname(sys.executable), prepend=":")
    demo.play(harness.witan_binary(), harness.REPOSITORY / "examples/shop.py")
    assert "exactly one receipt" in capsys.readouterr().out


@pytest.mark.accept
def test_the_wheel_serves_on_a_system_with_only_python(tmp_path):
    system = python_package.BUILD / "system"
    if not (system / "usr/bin/sh").exists():
        run("debootstrap", "--variant=minbase", "bookworm", system, timeout=1500)
    virtual_environments.from_conda_forge(system / "opt/python", "python", "3.15")
    run(sys.executable, "-m", "pip", "download", "--dest", tmp_path, "pytest")
    assert not list(system.glob("usr/lib/*/libprotobuf*")) and not (system / "usr/bin/cc").exists()
    with zipfile.ZipFile(python_package.portable_wheel(tmp_path)) as wheel:
        [record] = [wheel.read(name).decode() for name in wheel.namelist() if name.endswith("/RECORD")]
    assert all(f"/licenses/{name}" in record for name in ("libssl", "libprotobuf", "nanobind", "node-react"))
    (tmp_path / "test_examples.py").write_text(EXAMPLES)
    (tmp_path / "run").write_text(
        "cd /mnt; /opt/python/bin/python3 -m venv venv\nvenv/bin/pip install --no-index *.whl" + SERVE_AND_RUN
    )
    tmp_path.chmod(0o777)
    enter = (
        f"ip link set lo up; mount --bind {tmp_path} mnt; mount -t proc proc proc; mount --rbind /dev dev; "
        "chroot --userspec=nobody:nogroup . sh -e /mnt/run"
    )
    assert "1 passed" in run(*ISOLATED, enter, cwd=system, env=CLEAN)


@pytest.mark.accept
@pytest.mark.timeout(3600)
def test_pip_builds_the_package_from_a_git_url(tmp_path, monkeypatch):
    """pip clones the last commit, and then builds that clone as it builds any folder."""
    monkeypatch.delenv("PYTHONPATH")
    run(sys.executable, "-m", "venv", tmp_path / "venv")
    subprocess.run([tmp_path / "venv/bin/pip", "install", "pytest", f"git+file://{harness.REPOSITORY}"], check=True)
    (tmp_path / "test_examples.py").write_text(EXAMPLES)
    assert "1 passed" in run(
        *ISOLATED, "ip link set lo up; mount -t proc proc /proc" + SERVE_AND_RUN, cwd=tmp_path, env=CLEAN
    )


@pytest.mark.accept
def test_the_wheel_passes_the_tests_on_the_newest_python(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "site"))
    wheel = python_package.portable_wheel(tmp_path)
    assert "-cp315-abi3-" in wheel.name
    base = virtual_environments.from_conda_forge(tmp_path / "conda", "python", "3")
    tests, requirements = harness.REPOSITORY / "python/tests", harness.REPOSITORY / "tests/requirements.txt"
    python = virtual_environments.with_packages(tmp_path / "venv", requirements, base) / "python"
    run(python, "-m", "pip", "install", "--no-index", "--target", tmp_path / "site", wheel)
    flags = ["-m", "not accept", "-n3", "--timeout=600", "--tb=short", "-p", "no:cacheprovider"]
    subprocess.run([python, "-m", "pytest", tests, *flags, "--basetemp", tmp_path / "t"], check=True)


@pytest.mark.parametrize("locale", [{}, {"LC_CTYPE": "C"}, {"LC_CTYPE": "C.UTF-8"}])
def test_the_command_passes_the_locale_on_unchanged(witan_server, locale):
    command = [sys.executable, "-c", "import witan_command; witan_command.main()"]
    variables = {name: value for name, value in os.environ.items() if not name.startswith(("LC_", "LANG"))}
    words = ["lock", "/l", "--endpoints", witan_server.endpoint, "--", "sh", "-c", "echo ctype=${LC_CTYPE-unset}"]
    output = subprocess.check_output([*command, *words], env=variables | locale, text=True, timeout=60)
    assert f"ctype={locale.get('LC_CTYPE', 'unset')}" in output.splitlines()
