"""POST accepts an order, which a background thread books 5 ms later. GET lists the booked orders."""

from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Timer

orders = []


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(202)
        self.end_headers()
        Timer(0.005, orders.append, [order]).start()

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"\n".join(orders))

    def log_request(self, code):
        pass


server = HTTPServer(("", 8080), Handler)
Path("/tmp/ready").touch()
server.serve_forever()
