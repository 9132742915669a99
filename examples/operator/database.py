"""The objects that make up a Database: a Secret with its password, and a StatefulSet."""

import secrets

DATABASES = "/apis/example.com/v1/databases"


def secrets_path(database):
    return f"/api/v1/namespaces/{database['metadata']['namespace']}/secrets"


def stateful_sets_path(database):
    return f"/apis/apps/v1/namespaces/{database['metadata']['namespace']}/statefulsets"


def _metadata(database):
    name, uid = database["metadata"]["name"], database["metadata"]["uid"]
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": name, "uid": uid, "controller": True}
    return {"name": name, "ownerReferences": [owner]}


def new_secret(database):
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": _metadata(database),
        "stringData": {"POSTGRES_PASSWORD": secrets.token_urlsafe()},
    }


def new_stateful_set(database):
    name = database["metadata"]["name"]
    labels = {"example.com/database": name}
    container = {"name": "postgres", "image": "postgres:17", "envFrom": [{"secretRef": {"name": name}}]}
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": _metadata(database),
        "spec": {
            "replicas": database["spec"]["replicas"],
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
        },
    }
