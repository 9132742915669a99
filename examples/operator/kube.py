"""Just enough of a Kubernetes client to run the example with nothing installed. A real operator would use a library."""

import base64
import http.client
import json
import os
import re
import ssl
import tempfile
import time
from urllib.parse import urlparse


class ApiError(Exception):
    pass


def _load_kubeconfig():
    with open(os.environ["KUBECONFIG"], encoding="utf-8") as file:
        fields = dict(re.findall(r"^[ -]*([\w-]+): (\S+)$", file.read(), re.MULTILINE))

    def pem(name):
        return base64.b64decode(fields[f"{name}-data"]).decode()

    context = ssl.create_default_context(cadata=pem("certificate-authority"))
    with tempfile.NamedTemporaryFile("w") as identity:
        identity.write(pem("client-certificate") + "\n" + pem("client-key"))
        identity.flush()
        context.load_cert_chain(identity.name)
    return urlparse(fields["server"]).netloc, context


_server, _tls = _load_kubeconfig()


def _send(method, path, body=None):
    content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
    connection = http.client.HTTPSConnection(_server, context=_tls, timeout=60)
    connection.request(method, path, body and json.dumps(body), {"Content-Type": content_type})
    return connection.getresponse()


def request(method, path, body=None):
    """Returns the answer, or None if a GET finds no such object."""
    with _send(method, path, body) as response:
        answer = json.load(response)
    if response.status == 404 and method == "GET":
        return None
    if response.status >= 400:
        raise ApiError(answer["message"])
    if method != "GET":
        print(method, path)
    return answer


def run(collection, reconcile):
    """Reconciles every object of the collection: at the start, after each change, and again after an error."""
    while True:
        try:
            listing = request("GET", collection)
            for item in listing["items"]:
                reconcile(item)
            version = listing["metadata"]["resourceVersion"]
            with _send("GET", f"{collection}?watch=true&timeoutSeconds=30&resourceVersion={version}") as watch:
                watch.readline()
        except (ApiError, OSError, http.client.HTTPException) as error:
            print("retrying after an error:", error)
            time.sleep(0.5)
