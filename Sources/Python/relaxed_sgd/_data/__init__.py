"""Passes arrays and data frames to the library, and reads its models."""
