"""`bench/events week`: routine work, as clients see it."""
