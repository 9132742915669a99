#!/usr/bin/env python3
"""Takes tickets, and states with assertions what must hold and what the test must reach."""

import time
from http.client import HTTPException
from urllib.request import urlopen

from antithesis.assertions import always, sometimes

taken = set()
failures = 0
while len(taken) < 30:
    time.sleep(1)
    try:
        ticket = int(urlopen("http://tickets:8080", data=b"", timeout=1).read())
    except (OSError, HTTPException):
        failures += 1
        continue
    always(ticket not in taken, "no ticket is sold twice", {"ticket": ticket})
    sometimes(len(taken) > 0 and failures > 0, "sales resume after an outage", {})
    taken.add(ticket)
    failures = 0
