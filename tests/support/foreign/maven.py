"""Compiles the Java programs of tests against libraries of Maven Central."""

import subprocess

import harness

COPY_JARS = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies"


def compiled(sources, folder):
    """`sources` has a pom.xml and Java files. Returns the class path."""
    downloads = harness.REPOSITORY / "build" / "maven"
    subprocess.run(["mvn", "--batch-mode", "--quiet", "--file", sources / "pom.xml", f"-Dmaven.repo.local={downloads}",
                    f"-DoutputDirectory={folder}", COPY_JARS], check=True)
    subprocess.run(["javac", "-proc:none", "-cp", folder / "*", "-d", folder, *sources.glob("*.java")], check=True)
    return f"{folder}:{folder / '*'}"
