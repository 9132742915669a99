#!/bin/sh
# POST adds a row and a file, and answers with their number. GET lists all rows.
# PostgreSQL writes the file and never syncs it, so cutting off its host tests unsynced files as well as connection
# pools.
add() {
  psql -XAtq -v ON_ERROR_STOP=1 <<'END'
insert into rows default values returning id, '/var/lib/postgresql/data/file-' || id as path \gset
copy (select repeat(:id || ' ', 500)) to :'path';
\echo :id
END
}
list() { psql -XAtq -c 'select id from rows'; }

action=list
[ "$REQUEST_METHOD" != POST ] || action=add
if rows=$($action 2>&1); then status='200 OK'; else status='503 Service Unavailable'; fi
printf 'Status: %s\r\nContent-Type: text/plain\r\n\r\n%s\n' "$status" "$rows"
