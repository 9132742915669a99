"""A Database operator that works as long as nothing interrupts it. fixed.py corrects it."""

import kube
from database import DATABASES, new_secret, new_stateful_set, secrets_path, stateful_sets_path


def reconcile(database):
    name, replicas = database["metadata"]["name"], database["spec"]["replicas"]
    secrets, sets = secrets_path(database), stateful_sets_path(database)

    # The bug: it takes the Secret as proof that the StatefulSet was created too.
    if kube.request("GET", f"{secrets}/{name}") is None:
        kube.request("POST", secrets, new_secret(database))
        kube.request("POST", sets, new_stateful_set(database))

    current = kube.request("GET", f"{sets}/{name}")
    if current is not None and current["spec"]["replicas"] != replicas:
        kube.request("PATCH", f"{sets}/{name}", {"spec": {"replicas": replicas}})


kube.run(DATABASES, reconcile)
