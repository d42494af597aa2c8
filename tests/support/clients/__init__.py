"""Clients and commands that talk to a server."""
