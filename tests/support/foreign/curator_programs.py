"""The files and flags for Java programs that use Debian's Curator."""

import pathlib
import shutil

JARS = [pathlib.Path("/usr/share/java") / f"{name}.jar"
        for name in ("curator-recipes", "curator-x-discovery", "slf4j-simple")]
JAVA = shutil.which("java") or "java"
JAVAC = pathlib.Path(shutil.which("javac") or "javac")
QUICK_START = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
QUICK_TOOL = ("--release=25", *(f"-J{flag}" for flag in QUICK_START))  # the flags of javac
