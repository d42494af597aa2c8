"""The second training of the release archive's optimiser: the loads of deployed.py on the recommended cluster.

They add TLS, access control, large values and small batches to those of _training.py. Needs root.
"""

import resource

import _deployed_load
from _deployed_clusters import DEBIAN_ETCD, Setup, Witan, new_network

# The storms are left out, because their time is OpenSSL's, which is not compiled with the program.
LOADS = ("kubernetes", "znodes", "locks", "pages")


def main() -> None:
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    setup = Setup(None, _deployed_load.build(), DEBIAN_ETCD)
    for load in LOADS:
        with new_network(setup) as network:
            cluster = Witan(network, setup)
            _deployed_load.run(cluster, load)
            for member in cluster.members:
                member.stop()  # only an orderly end writes the counts


if __name__ == "__main__":
    main()
