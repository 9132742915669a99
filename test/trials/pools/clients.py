# clients.py HOST: queries PostgreSQL through SQLAlchemy's default pool on psycopg2, with one thread per connection. The
# output has the same format as that of clients.ts.

import json
import os
import sys
import threading
import time

import sqlalchemy

engine = sqlalchemy.create_engine(f"postgresql+psycopg2://postgres:example@{sys.argv[1]}/postgres")
insert = sqlalchemy.text("insert into rows select from pg_sleep(0.25) returning id")


def work(worker):
    while True:
        start_ms = time.time() * 1000
        try:
            with engine.begin() as connection:
                row = connection.execute(insert).scalar()
            line = json.dumps({"kind": "SQLAlchemy", "worker": worker, "startMs": start_ms, "id": row})
            os.write(1, f"{line}\n".encode())
        except sqlalchemy.exc.DBAPIError:
            pass
        time.sleep(0.5)


for number in range(engine.pool.size()):
    threading.Thread(target=work, args=(number,)).start()
