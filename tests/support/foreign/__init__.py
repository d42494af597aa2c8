"""Programs of other projects: the original servers, object stores, and applications."""
