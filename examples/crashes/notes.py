#!/usr/bin/env python3
"""Keeps notes in a JSON file: POST adds one, and GET lists them. It has a common bug, which fixed.py corrects."""

import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer

PATH = "/data/notes.json"


def save(state):
    with open(PATH, "w") as file:
        json.dump(state, file)
        file.flush()
        os.fsync(file.fileno())


def serve(save):
    state = {"starts": 0, "notes": []}
    if os.path.exists(PATH):
        with open(PATH) as file:
            state = json.load(file)
    state["starts"] += 1
    save(state)

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            state["notes"].append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            save(state)
            self.do_GET()

        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write("\n".join(state["notes"]).encode())

    HTTPServer(("", 8080), Handler).serve_forever()


if __name__ == "__main__":
    serve(save)
