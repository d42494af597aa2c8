"""./dev docs: builds the manual into a site with navigation and search, with mdBook.

The index docs/README.md gives the navigation. The site has the same folders as the repository, so that the relative
links of the pages keep working. It loads nothing from the network, and also works from file://.
"""

import argparse
import posixpath
import re
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import tidy_pages
import virtual_environments
from project import ROOT, Failed, output_of, say

MDBOOK_VERSION = "0.5.2"
INDEX = "docs/README.md"
SETTINGS = """
[book]
title = "Witan"
[build]
create-missing = false
[output.html]
smart-punctuation = false
no-section-label = true
print.enable = false
fold = { enable = true, level = 0 }
"""
NOTICE = f"""The scripts and styles of this site come from mdBook {MDBOOK_VERSION}, under the Mozilla Public
License 2.0. Its source is at https://github.com/rust-lang/mdBook. The libraries and fonts that mdBook includes state
their licences in their files, or beside them.
"""
# An entry of the index: "  * [Title](path): what the page has".
ENTRY = re.compile(r"( *)\* (\[[^\]]+\])\(([^)]+)\)")


def navigation() -> Iterator[tuple[str, str | None]]:
    """Yields each line of mdBook's summary, with the path of its page."""
    yield "[Witan](README.md)", "README.md"
    yield f"[All pages]({INDEX})", INDEX
    for line in (ROOT / INDEX).read_text().splitlines():
        if line.startswith("## "):
            yield f"\n{line[1:]}\n", None
        elif entry := ENTRY.match(line):
            path = posixpath.normpath(f"docs/{entry[3]}")
            yield f"{entry[1]}- {entry[2]}({path})", path


def stage_page(page: str, staging: Path) -> None:
    """Copies the page, and the pictures and sources that it links to."""
    text = (ROOT / page).read_text()
    (staging / page).parent.mkdir(parents=True, exist_ok=True)
    # mdBook writes a README.md as index.html, but does not change the links to it.
    (staging / page).write_text(re.sub(r"(\]\([\w./]*)README\.md", r"\1index.md", text))
    for target in tidy_pages.linked_paths(page, text):
        if not target.endswith(".md"):
            if not (ROOT / target).is_file():
                raise Failed(f"{page} links to {target}, but a site can link only to files")
            (staging / target).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / target, staging / target)


def build(folder: Path) -> None:
    """Replaces the contents of `folder` by the site, which begins at index.html."""
    prefix = ROOT / "build" / f"mdbook-{MDBOOK_VERSION}"
    mdbook = virtual_environments.from_conda_forge(prefix, "mdbook", MDBOOK_VERSION)
    with tempfile.TemporaryDirectory() as book:
        staging, entries = Path(book, "src"), list(navigation())
        for _, page in entries:
            if page:
                stage_page(page, staging)
        (staging / "SUMMARY.md").write_text("# Summary\n\n" + "".join(f"{line}\n" for line, _ in entries))
        Path(book, "book.toml").write_text(SETTINGS)
        output_of(mdbook, "build", book, "--dest-dir", folder)
    (folder / "NOTICE.txt").write_text(NOTICE)


def command(_: argparse.Namespace) -> None:
    folder = ROOT / "build" / "manual"
    build(folder)
    say(f"the manual begins at {(folder / 'index.html').as_uri()}")
