"""The real Consul, for comparisons. Debian has none, so the first use installs conda-forge's build into build/consul.

WITAN_REAL_CONSUL is the path of a program that is used instead.
"""

import os
import pathlib

from foreign import conda_forge

VERSION = "1.7.3"
Missing = conda_forge.Missing


def program(build=conda_forge.BUILD):
    """Returns the path of the program. Raises Missing, or RuntimeError if the variable or the installation is bad."""
    if named := os.environ.get("WITAN_REAL_CONSUL"):
        if not (os.path.isfile(named) and os.access(named, os.X_OK)):
            raise RuntimeError(f"WITAN_REAL_CONSUL is {named}, which is no program; correct or unset the variable")
        return pathlib.Path(named).absolute()
    otherwise = ", or set WITAN_REAL_CONSUL to the path of that release of Consul"
    return conda_forge.installed("consul", VERSION, build, otherwise) / "bin" / "consul"
