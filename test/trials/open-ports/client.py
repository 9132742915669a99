"""A client of the test hosts.

client.py try SOURCE         reads [[address, port, protocol], ...], and prints for each its answer, or null
client.py watch PORT HOST    connects to the host five times a second, and prints a line for each attempt
"""

import json
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

# A query for the cluster's own name, so that a DNS server answers too.
DATAGRAM = b"\0\1\1\0\0\1\0\0\0\0\0\0\12kubernetes\7default\3svc\7cluster\5local\0\0\1\0\1"


def answer(source, address, port, protocol, seconds=4):
    kind = socket.SOCK_STREAM if protocol == "TCP" else socket.SOCK_DGRAM
    family, _, _, _, target = socket.getaddrinfo(address, port, type=kind, flags=socket.AI_NUMERICHOST)[0]
    with socket.socket(family, kind) as connection:
        connection.settimeout(seconds)
        if family == socket.AF_INET:
            connection.bind((source, 0))
        try:
            connection.connect(target)
        except OSError:
            return None
        try:
            if protocol == "UDP":
                connection.send(DATAGRAM)
            return connection.recv(64).decode("latin1")
        except OSError:
            return "" if protocol == "TCP" else None


if sys.argv[1] == "try":
    with ThreadPoolExecutor(400) as pool:
        print(json.dumps(list(pool.map(lambda target: answer(sys.argv[2], *target), json.load(sys.stdin)))))
else:
    while True:
        seen = answer("", sys.argv[3], int(sys.argv[2]), "TCP", seconds=10)
        print("answered" if seen else "failed", sys.argv[3], time.strftime("%T"), flush=True)
        time.sleep(0.2)
