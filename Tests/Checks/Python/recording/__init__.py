"""Tests of measuring staleness inside a program of the user."""
