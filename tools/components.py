"""The foreign code in a release: where each file comes from, its licences, and the SBOM in CycloneDX's format."""

import dataclasses
import json
import shutil
import urllib.parse
from collections.abc import Iterable
from pathlib import Path

import debian_root
from project import output_of
from wheel_licenses import COMMON_LICENSES


@dataclasses.dataclass(frozen=True)
class Component:
    name: str
    version: str
    url: str  # a package URL, by which scanners look up vulnerabilities
    licenses: tuple[Path, ...]
    files: frozenset[Path] = frozenset()


def debian_component(root: Path, name: str, version: str, source: str) -> Component:
    url = f"pkg:deb/debian/{urllib.parse.quote(name)}@{urllib.parse.quote(version)}?distro=debian-12&upstream={source}"
    return Component(name, version, url, (root / "usr/share/doc" / name / "copyright",))


def of_this_machine(package: str) -> Component:
    version, source = output_of("dpkg-query", "--show", "--showformat=${Version} ${source:Package}", package).split()
    return debian_component(Path("/"), package, version, source)


def of_debian_root(root: Path) -> list[Component]:
    found = []
    for package in json.loads((root / debian_root.CONTENTS).read_text()).values():
        component = debian_component(root, package["name"], package["version"], package["source"])
        found.append(dataclasses.replace(component, files=frozenset(root / file for file in package["files"])))
    return found


def of_conda_prefix(prefix: Path) -> list[Component]:
    found = []
    for record in sorted(prefix.glob("conda-meta/*.json")):
        package = json.loads(record.read_text())
        files = frozenset(prefix / file for file in package["files"])
        licenses = [file for file in files if file.is_relative_to(prefix / "share/licenses")]
        licenses += Path(package["extracted_package_dir"]).glob("info/licenses/*")
        if package["license"].startswith("GPL-3"):  # GCC's packages have only the text of their exception
            licenses.append(COMMON_LICENSES / "GPL-3")
        url = "pkg:conda/{name}@{version}?build={build}&channel=conda-forge&subdir={subdir}".format(**package)
        found.append(Component(package["name"], package["version"], url, tuple(licenses), files))
    return found


def describe(folder: Path, version: str, components: Iterable[Component]) -> None:
    """Writes sbom.cdx.json and licenses/ into `folder`."""
    ordered = sorted(components, key=lambda one: one.name)
    shutil.copytree(COMMON_LICENSES, folder / "licenses/common-licenses", dirs_exist_ok=True)
    for component in ordered:
        own = folder / "licenses" / component.name
        own.mkdir(exist_ok=True)
        for file in component.licenses:
            shutil.copyfile(file, own / file.name)
    document = {
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"component": {"type": "application", "name": "witan", "version": version}},
        "components": [{"type": "library", "name": one.name, "version": one.version, "purl": one.url}
                       for one in ordered],
    }
    (folder / "sbom.cdx.json").write_text(json.dumps(document, indent=1) + "\n")
