#!/bin/sh
# POST adds a row and answers with its number. GET lists all numbers.
query='select id from rows'
[ "$REQUEST_METHOD" != POST ] || query='insert into rows default values returning id'
if rows=$(PGCONNECT_TIMEOUT=3 psql -XAtq -c "$query" 2>&1); then status='200 OK'; else status='503 Service Unavailable'; fi
printf 'Status: %s\r\nContent-Type: text/plain\r\n\r\n%s\n' "$status" "$rows"
