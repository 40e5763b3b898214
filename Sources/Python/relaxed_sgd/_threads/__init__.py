"""Prepares a worker's thread: it gets the caller's settings, and computes on one core."""

from .cores import one_core
from .settings import Context, autocast_dtypes, callers_settings

__all__ = ["Context", "autocast_dtypes", "callers_settings", "one_core"]
