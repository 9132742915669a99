#!/bin/sh
# Lists each row's number with the MD5 digest of its file, which is empty if the file is missing.
query="select id, md5(pg_read_binary_file('/var/lib/postgresql/data/file-' || id, 0, 65536, true)) from rows"
if files=$(psql -XAtq -F ' ' -c "$query" 2>&1); then status='200 OK'; else status='503 Service Unavailable'; fi
printf 'Status: %s\r\nContent-Type: text/plain\r\n\r\n%s\n' "$status" "$files"
