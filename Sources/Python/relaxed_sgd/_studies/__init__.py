"""Saves, resumes and shares out the runs of a call."""
