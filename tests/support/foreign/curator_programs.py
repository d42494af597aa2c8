"""The files and flags for Java programs that use Debian's Curator."""

import pathlib

JARS = [pathlib.Path("/usr/share/java") / f"{name}.jar"
        for name in ("curator-recipes", "curator-x-discovery", "slf4j-simple")]
JAVAC = pathlib.Path("/usr/bin/javac")
QUICK_START = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
QUICK_TOOL = tuple(f"-J{flag}" for flag in QUICK_START)  # the same flags for javac
