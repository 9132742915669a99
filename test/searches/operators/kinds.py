"""One small operator for each kind of bug: `kinds.py KIND buggy|fixed`. Each keeps a Database's size in a ConfigMap."""

import os
import secrets
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../../examples/operator"))
import kube
from database import DATABASES, _metadata

MAPS = "/api/v1/namespaces/default/configmaps"
SECRETS = "/api/v1/namespaces/default/secrets"
bug = sys.argv[1] if sys.argv[2] == "buggy" else None
seen = set()


def reconcile(database):
    name, data = database["metadata"]["name"], {"replicas": str(database["spec"]["replicas"])}
    version = (database["metadata"]["uid"], database["metadata"]["generation"])
    # It takes its own memory as proof that the objects are still as it left them.
    if bug == "repair" and version in seen:
        return

    found = kube.request("GET", f"{MAPS}?labelSelector=database%3D{name}")["items"]
    # `once` never replaces a password that has been in use.
    if sys.argv[1] == "secret" or (sys.argv[1] == "once" and not found):
        secret = {"metadata": _metadata(database), "stringData": {"password": secrets.token_urlsafe()}}
        if kube.request("GET", f"{SECRETS}/{name}") is None:
            kube.request("POST", SECRETS, secret)
        elif bug == "secret" and not seen:
            # It remembers only in memory that it has made a password.
            kube.request("PATCH", f"{SECRETS}/{name}", secret)

    metadata = {**_metadata(database), "labels": {"database": name}}
    if bug == "instances":
        # Two instances both find none, and a generated name lets both succeed.
        metadata["generateName"] = metadata.pop("name") + "-"
    if not found:
        kube.request("POST", MAPS, {"metadata": metadata, "data": data})
    elif found[0].get("data") != data:
        kube.request("PATCH", f"{MAPS}/{found[0]['metadata']['name']}", {"data": data})
    seen.add(version)


def wake_on(collection, version, changed):
    try:
        with kube._send("GET", f"{collection}?watch=true&resourceVersion={version}") as watch:
            watch.fp.raw._sock.settimeout(None)
            watch.readline()
    finally:
        changed.set()


def try_to(work, *args):
    try:
        work(*args)
        return True
    except (kube.ApiError, OSError, kube.http.client.HTTPException) as error:
        print("retrying after an error:", error)
        return False


def one_pass():
    listing = kube.request("GET", DATABASES)
    for item in listing["items"]:
        reconcile(item)
    # It watches from the end of its pass, so it never hears of a change during the pass.
    if bug == "edit":
        listing = kube.request("GET", DATABASES)
    changed = threading.Event()
    owned = [MAPS, SECRETS] if sys.argv[1] == "secret" else [MAPS]
    for collection in [DATABASES] if bug == "edit" else [DATABASES, *owned]:
        arguments = (wake_on, collection, listing["metadata"]["resourceVersion"], changed)
        threading.Thread(target=try_to, args=arguments, daemon=True).start()
    changed.wait()


while True:
    if not try_to(one_pass):
        time.sleep(0.2)
