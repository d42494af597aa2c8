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
