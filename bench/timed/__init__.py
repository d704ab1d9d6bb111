"""The parts of `bench/commands`."""
