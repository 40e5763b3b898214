"""Saves and resumes the runs of a call, and distributes them among processes."""
