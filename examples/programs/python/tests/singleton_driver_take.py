#!/usr/bin/env python3
"""Takes tickets, and fails if it gets a number twice."""

import sys
import time
from http.client import HTTPException
from urllib.request import urlopen

taken = set()
while len(taken) < 30:
    time.sleep(1)
    try:
        ticket = int(urlopen("http://tickets:8080", data=b"", timeout=1).read())
    except (OSError, HTTPException):
        continue  # An outage is allowed.
    if ticket in taken:
        sys.exit(f"ticket {ticket} was handed out twice")
    taken.add(ticket)
