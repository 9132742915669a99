"""store.py NAME FOLDER REPORTS: runs one store on FOLDER with its usual settings, and writes numbered records to it.

It appends a line of JSON to REPORTS/NAME for each of these events:

    started   the store has answered, with the number of records that it has, and whether its mount journals data
    wrote     it has acknowledged the record with this number
    unlocked  stale lock files had to be removed first
    failed    it didn't start, answer or take its first write; it then starts again without its data
"""

import asyncio
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import time
import traceback
import urllib.request
from base64 import b64encode
from pathlib import Path

name, folder, reports = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
data = folder / "store"
PATIENCE_SECONDS = 120
FILLER = "x" * 100


def report(event, **fields):
    with open(reports / name, "a") as file:
        file.write(json.dumps({"event": event, "atMs": time.time() * 1000, **fields}) + "\n")


def run(*command):
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if result.returncode != 0:
        raise RuntimeError(result.stderr.strip())
    return result.stdout


def without_gaps(count, highest):
    if count != (highest or 0):
        raise RuntimeError(f"it has {count} records, but the last is number {highest}")
    return count


class Store:
    """`connect` is repeated until it succeeds. `create` runs once, before the server's first start."""

    server = None
    # Three hosts share one computer here, and each sync keeps all of them busy.
    pause_seconds = 0.2

    def create(self):
        data.mkdir()

    def connect(self):
        pass


class Sql(Store):
    def count(self):
        self.cursor.execute("create table if not exists records (id integer primary key, filler text)")
        self.cursor.execute("select count(*), max(id) from records")
        return without_gaps(*self.cursor.fetchone())

    def write(self, number):
        self.cursor.execute(f"insert into records values ({number}, '{FILLER}')")


class Postgres(Sql):
    server = ["postgres", "-D", data, "-k", ""]

    def __init__(self):
        # Test hosts share their process ids, unlike containers, so this file may name a process of another host.
        (data / "postmaster.pid").unlink(missing_ok=True)

    def create(self):
        run("initdb", "--no-sync", "--no-locale", "-U", "postgres", data)

    def connect(self):
        import pg8000

        connection = pg8000.connect("postgres", host="127.0.0.1")
        connection.autocommit = True
        self.cursor = connection.cursor()


class MariaDb(Sql):
    base = Path(sys.prefix) / "debian/usr"
    flags = ["--no-defaults", f"--basedir={base}", f"--datadir={data}"]
    server = ["mariadbd", *flags, "--socket=socket", "--skip-grant-tables"]

    def create(self):
        run("mariadb-install-db", *self.flags, "--force")

    def connect(self):
        import pymysql

        self.cursor = pymysql.connect(host="127.0.0.1", database="test", autocommit=True).cursor()


class Sqlite(Sql):
    def connect(self):
        self.cursor = sqlite3.connect(data / "db", isolation_level=None).cursor()

    def count(self):
        [verdict] = self.cursor.execute("pragma integrity_check").fetchone()
        if verdict != "ok":
            raise RuntimeError(verdict)
        return super().count()


class Valkey(Store):
    server = ["valkey-server", "--dir", data, "--appendonly", "yes"]
    pause_seconds = 0.05

    def connect(self):
        import valkey

        self.client = valkey.Valkey("127.0.0.1")
        self.client.dbsize()

    def count(self):
        return without_gaps(self.client.llen("records"), int(self.client.lindex("records", -1) or 0))

    def write(self, number):
        self.client.rpush("records", number)


class MongoDb(Store):
    server = ["mongod", "--dbpath", data, "--nounixsocket", "--quiet"]

    def connect(self):
        import pymongo

        client = pymongo.MongoClient("127.0.0.1")
        client.admin.command("ping")
        self.records = client.test.records

    def count(self):
        last = self.records.find_one(sort=[("_id", -1)])
        return without_gaps(self.records.count_documents({}), last and last["_id"])

    def write(self, number):
        self.records.insert_one({"_id": number, "filler": FILLER})


class Nats(Store):
    server = ["nats-server", "--jetstream", "--store_dir", data]
    pause_seconds = 0.05

    def connect(self):
        import nats

        self.wait = asyncio.new_event_loop().run_until_complete
        self.stream = self.wait(nats.connect("127.0.0.1")).jetstream(timeout=PATIENCE_SECONDS)

    def count(self):
        state = self.wait(self.stream.add_stream(name="records")).state
        return without_gaps(state.messages, state.last_seq)

    def write(self, number):
        self.wait(self.stream.publish("records", f"{number} {FILLER}".encode()))


class Git(Store):
    pause_seconds = 0.3

    def git(self, *args):
        return run("git", "-C", data, "-c", "user.name=Writer", "-c", "user.email=writer@example.com", *args)

    def create(self):
        run("git", "init", data)
        self.git("commit", "--allow-empty", "--message", "0")

    def count(self):
        locks = list((data / ".git").rglob("*.lock"))
        for lock in locks:
            lock.unlink()
        if locks:
            report("unlocked")
        self.git("fsck")
        return int(self.git("rev-list", "--count", "HEAD")) - 1

    def write(self, number):
        (data / "record").write_text(f"{number} {FILLER}")
        self.git("add", "record")
        self.git("commit", "--message", str(number))


class Etcd(Store):
    server = ["etcd", "--data-dir", data]

    def call(self, verb, **texts):
        fields = {key: b64encode(text.encode()).decode() for key, text in texts.items()}
        body = json.dumps({**fields, "count_only": True} if verb == "range" else fields).encode()
        return json.load(urllib.request.urlopen(f"http://127.0.0.1:2379/v3/kv/{verb}", body))

    def connect(self):
        self.count()

    def count(self):
        return int(self.call("range", key="0", range_end=":").get("count", 0))

    def write(self, number):
        self.call("put", key=str(number), value=FILLER)


def await_answer(store, server):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            return store.connect()
        except Exception:
            if server is not None and server.poll() is not None:
                raise RuntimeError(f"its server exited with code {server.returncode}") from None
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    store = next(
        each() for each in [Postgres, MariaDb, Sqlite, Valkey, MongoDb, Nats, Git, Etcd] if each.__name__.lower() == name
    )
    created = folder / "created"
    if not created.exists():
        shutil.rmtree(data, ignore_errors=True)
        store.create()
    server = store.server and subprocess.Popen(store.server)
    try:
        await_answer(store, server)
        number = store.count()
        options = run("findmnt", "--noheadings", "--output", "FS-OPTIONS", "--target", folder)
        report("started", number=number, hasDataJournal="data=journal" in options)
        store.write(number + 1)
    except Exception as error:
        report("failed", message=str(error) or repr(error))
        created.unlink(missing_ok=True)
        if server is not None:
            server.kill()
            server.wait()
        os.execv(sys.executable, [sys.executable, *sys.argv])
    if not created.exists():
        # The faults are meant for a store in use, not for its first start.
        created.touch()
        run("sync", "--file-system", folder)
    number += 1
    while True:
        report("wrote", number=number)
        time.sleep(store.pause_seconds)
        try:
            store.write(number + 1)
            number += 1
        except Exception:
            # A request may time out while the volume waits for a copy, and may still have been applied.
            traceback.print_exc()
            await_answer(store, server)
            number = store.count()


main()
