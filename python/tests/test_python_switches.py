"""The switch of `python -m witan` takes a value, like those of the program."""

import pytest

from witan.__main__ import parse_arguments


def test_false_is_off_and_an_empty_value_is_refused(monkeypatch):
    def json_of(*flags):
        monkeypatch.setattr("sys.argv", ["witan", "worker", *flags, "jobs:queue"])
        return parse_arguments().json

    assert json_of("--json") and json_of("--json=true")
    assert not json_of("--json=false") and not json_of("--json", "--json=0")
    with pytest.raises(SystemExit):
        json_of("--json=")
