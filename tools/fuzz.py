"""./dev fuzz, and the short fuzzer runs of ./dev test."""

import re
import shutil
import subprocess

import project
from project import ROOT, Failed

MEMORY_MB = 2048  # above the limits of all decoders, including the overhead of the sanitizers


def names():
    """Names of all fuzzers: fuzz/NAME_fuzz.cc."""
    return sorted(path.stem.removesuffix("_fuzz") for path in (ROOT / "fuzz").glob("*_fuzz.cc"))


def arguments(name, seconds, seeded=False):
    """Command line that runs fuzzer `name`. New inputs and crashes go to build/; fuzz/corpus/ is only read.

    A seeded run has a fixed seed and starts from the corpus alone. Other runs go on from the inputs of earlier ones.
    """
    found = project.build_dir("asan") / ("fuzz-seeded" if seeded else "fuzz-found") / name
    if seeded:
        shutil.rmtree(found, ignore_errors=True)
    crashes = project.build_dir("asan") / "fuzz-crashes" / name
    corpus = ROOT / "fuzz" / "corpus" / name
    for folder in (found, crashes, corpus):
        folder.mkdir(parents=True, exist_ok=True)
    return [
        str(project.build_dir("asan") / "fuzz" / name), f"-max_total_time={seconds}", f"-rss_limit_mb={MEMORY_MB}",
        "-timeout=20", f"-seed={int(seeded)}", f"-artifact_prefix={crashes}/", str(found), str(corpus),
    ]


def finding(output):
    """The first error and the failing input in the output of a fuzzer, in one line."""
    patterns = (r".*(CHECK failed|runtime error|ERROR: ).*", r"Base64: .*")
    return "; ".join(found[0] for pattern in patterns if (found := re.search(pattern, output)))


def command(options):
    if options.name not in names():
        problem = f"there is no fuzzer {options.name}; " if options.name else ""
        raise Failed(f"{problem}choose one of {', '.join(names())}")
    project.build("asan", f"fuzz_{options.name}")
    seconds = options.seconds_too or options.seconds
    if subprocess.run(arguments(options.name, seconds), cwd=ROOT).returncode != 0:
        raise Failed(f"fuzzer {options.name} failed; the input is in build/asan/fuzz-crashes/{options.name}/")
