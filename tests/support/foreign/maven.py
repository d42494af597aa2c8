"""Compiles the Java programs of tests against libraries of Maven Central."""

import subprocess

import harness

COPY_JARS = ("validate", "dependency:copy-dependencies")


def compiled(sources, folder, *more_files):
    """`sources` has a pom.xml and Java files. Returns the class path."""
    downloads = harness.REPOSITORY / "build" / "maven"
    subprocess.run(["mvn", "--batch-mode", "--quiet", "--file", sources / "pom.xml", f"-Dmaven.repo.local={downloads}",
                    f"-DoutputDirectory={folder}", *COPY_JARS], check=True)
    subprocess.run(["javac", "--release=25", "-proc:none", "-cp", folder / "*", "-d", folder, *sources.glob("*.java"),
                    *more_files], check=True)
    return f"{folder}:{folder / '*'}"
