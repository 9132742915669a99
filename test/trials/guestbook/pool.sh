#!/bin/sh
# Queries on all pooled connections at once. Prints this pod's network namespace, as an ID, and how many queries worked.
count=$(for _ in 1 2 3; do psql -XAtq -c 'select pg_backend_pid() from pg_sleep(1)' & done | sort -u | wc -l)
printf 'Content-Type: text/plain\r\n\r\n%s %s\n' "$(readlink /proc/self/ns/net)" "$count"
