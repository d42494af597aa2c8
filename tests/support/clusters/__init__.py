"""Machines in network namespaces, the recommended cluster on them, and their faults."""
