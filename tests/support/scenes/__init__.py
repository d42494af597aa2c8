"""Prepared clusters and applications that several files of tests share."""
