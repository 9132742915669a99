#!/usr/bin/env python3
"""notes.py, but it replaces its file in one step instead of rewriting it."""

import json
import os

from notes import PATH, serve


def save(state):
    with open(PATH + ".new", "w") as file:
        json.dump(state, file)
        file.flush()
        os.fsync(file.fileno())
    os.rename(PATH + ".new", PATH)
    folder = os.open(os.path.dirname(PATH), os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


serve(save)
