"""Runs many incarnations of unmodified Python programs in one interpreter, a turn at a time."""
