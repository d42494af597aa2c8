"""Runs a command of `witan` to its end."""

import subprocess

import harness


def run_witan(*words, code=None, endpoints=None, stdin="", env=None):
    """Returns the completed process. `code` is the expected exit code, if any."""
    words = [str(word) for word in words]
    if endpoints:
        at = words.index("--") if "--" in words else len(words)
        words[at:at] = ["--endpoints", endpoints]
    done = subprocess.run([harness.require_witan(), *words], input=stdin, env=env, capture_output=True, text=True,
                          timeout=60, check=False)
    assert code in (None, done.returncode), done
    return done


def witan(*words, code=0, **options):
    """Returns the standard output, after the standard error if the expected exit code is not 0."""
    done = run_witan(*words, code=code, **options)
    return done.stderr + done.stdout if code else done.stdout
