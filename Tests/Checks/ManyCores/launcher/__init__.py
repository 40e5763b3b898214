"""The parts of the command `simulate`."""
