"""The demo of the README ends with a right result, and notices a wrong one."""

import importlib

import pytest

import harness
import library_package


@pytest.fixture
def demo(monkeypatch):
    monkeypatch.syspath_prepend(harness.REPOSITORY / "tools")
    return importlib.import_module("demo")


@pytest.mark.long
def test_demo_fills_every_order_once(demo, tmp_path, capsys):
    library_package.install(tmp_path / "prefix")
    library_package.compile_program(tmp_path / "prefix", harness.REPOSITORY / "examples" / "shop.cc", tmp_path / "shop")
    demo.play(harness.witan_binary(), tmp_path / "shop")
    printed, readme = capsys.readouterr().out, (harness.REPOSITORY / "README.md").read_text()
    for line in ("The shops reject a wrong price", "Each of the 60 orders has exactly one receipt"):
        assert line in printed and line in readme


@pytest.mark.parametrize("fault", [{"version": 2}, {"value": "twelve"}, {"key": "/shop/receipts/order-2"}])
def test_demo_rejects_wrong_receipts(demo, fault):
    receipts = [{"key": f"/shop/receipts/order-{n}", "value": "10", "version": 1} for n in range(1, demo.ORDERS + 1)]
    assert "exactly one receipt" in demo.check(receipts)
    with pytest.raises(demo.Failed):
        demo.check([receipts[0] | fault, *receipts[1:]])
