"""Released programs and their data, and the random logs that they must apply alike."""
