"""The rules of ./dev tidy for pages."""

import pytest
import tidy
from tidy_rules import Tree


def problems_of(text):
    files = {"docs/a/page.md": f"# Own\n{text}\n", "docs/b.md": "## Consul's `kv` API\n```\n# no\n```\n"}
    return tidy.judge(Tree(files, ["docs/c.png", "src/wal/log.h", "fuzz/dns_fuzz.cc"]), "")


@pytest.mark.parametrize("text", ["[x](../b.md#consuls-kv-api)", "[x](#own)", "![x](../c.png)", "[x](../a/)",
                                  "[x](https://a.test)", "`[](int)`", "```\n[](int)\n```", "`src/wal/`", "`log.h`",
                                  "`src/wal/log.*`", "fuzzer `dns`"])
def test_existing_target_is_accepted(text):
    assert problems_of(text) == []


@pytest.mark.parametrize("text", ["[x](b.md)", "[`x`](../b.md#no)", "[x](#other)", "`src/raft`", "`og.h`",
                                  "`raft/log.h`", "`src/*.cc`", "fuzzers `dns`, `hcl`"])
def test_missing_target_is_reported(text):
    assert [(problem.rule, problem.line) for problem in problems_of(text)] == [("pages", 2)]


@pytest.mark.parametrize(("path", "text", "count"), [
    ("docs/operate/a.md", "Members of 0.4.0 or earlier differ, and so does release 0.3.", 2),
    ("docs/learn/a.md", "`test_lock` and `LockTest.Waits` check that.", 2),
    ("docs/operate/a.md", "10.0.0.1, 0.0.0.0, libwitan.so.0.1.0, jetcd 0.8.6 and 0.5 s", 0),
    ("docs/operate/upgrade.md", "Members of 0.4.0 differ.", 0),
    ("docs/internals/a.md", "`test_lock` checks 0.4.0.", 0),
])
def test_users_pages_name_no_test_and_no_release(path, text, count):
    assert [problem.rule for problem in tidy.judge(Tree({path: text + "\n"}), "")].count("pages") == count
