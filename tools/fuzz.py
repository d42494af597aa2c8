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


def arguments(name, seconds, seeded=False, preset="asan"):
    """Command line that runs fuzzer `name`. New inputs and crashes go to build/; fuzz/corpus/ is only read.

    A seeded run tries the same inputs each time, in the same order. Other runs go on from the inputs of earlier ones.
    """
    found = project.build_dir(preset) / "fuzz-found" / name
    crashes = project.build_dir(preset) / "fuzz-crashes" / name
    corpus = ROOT / "fuzz" / "corpus" / name
    for folder in (found, crashes, corpus):
        folder.mkdir(parents=True, exist_ok=True)
    command = [
        str(project.build_dir(preset) / "fuzz" / name), f"-max_total_time={seconds}", f"-rss_limit_mb={MEMORY_MB}",
        "-timeout=20", f"-artifact_prefix={crashes}/",
    ]
    if not seeded:
        return [*command, str(found), str(corpus)]
    # The order of a directory, the seeds of hash tables and compared addresses would each change the mutations.
    inputs = ",".join(sorted(str(path.relative_to(ROOT)) for path in corpus.iterdir()))
    return [*fixed_addresses(), *command, "-seed=1", "-use_cmp=0", f"-seed_inputs={inputs}"]


def fixed_addresses():
    """The words before a command that turn off the randomisation of its addresses; none if the system forbids that."""
    words = ["setarch", "-R"]
    allowed = shutil.which(words[0]) and subprocess.run([*words, "true"], capture_output=True).returncode == 0
    return words if allowed else []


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
