"""The Database operator of buggy.py, corrected: it checks each object by itself, so it can resume after any write."""

import kube
from database import DATABASES, new_secret, new_stateful_set, secrets_path, stateful_sets_path


def reconcile(database):
    name, replicas = database["metadata"]["name"], database["spec"]["replicas"]
    secrets, sets = secrets_path(database), stateful_sets_path(database)

    if kube.request("GET", f"{secrets}/{name}") is None:
        kube.request("POST", secrets, new_secret(database))

    current = kube.request("GET", f"{sets}/{name}")
    if current is None:
        kube.request("POST", sets, new_stateful_set(database))
    elif current["spec"]["replicas"] != replicas:
        kube.request("PATCH", f"{sets}/{name}", {"spec": {"replicas": replicas}})


kube.run(DATABASES, reconcile)
