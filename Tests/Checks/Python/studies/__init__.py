"""Tests of many runs: saving, resuming, sharing out, watching and comparing them."""
