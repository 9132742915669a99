#!/bin/sh
# Makes the image `postgres` of Debian's programs. It starts as the official image does, and has the table `rows`.
# The image also contains PgBouncer, for the guestbook's web service.
set -eu
root=$(mktemp -d) home=$(ls -d /usr/lib/postgresql/* | tail -n 1)
trap 'rm -rf "$root"' EXIT
programs="$home/bin/postgres $home/bin/initdb $home/bin/psql $home/bin/pg_isready $home/lib/plpgsql.so $home/lib/dict_snowball.so /usr/sbin/pgbouncer"
# The image has no loader cache, so it needs the system's own libraries, not a newer compiler's.
export LD_LIBRARY_PATH="/lib/$(uname -m)-linux-gnu"
# shellcheck disable=SC2046,SC2086 — lists of words
cp -RL --parents $programs $(ldd $programs | grep -o '/[^ ]* ' | sort -u) /bin/busybox "/usr/share/postgresql/${home##*/}"/[!m]* "$root"
cd "$root"
for applet in $(bin/busybox --list); do [ -e "bin/$applet" ] || ln -s busybox "bin/$applet"; done
mkdir -p etc usr/share/zoneinfo var/lib/postgresql/data
mkdir -p -m 1777 tmp var/run/postgresql
printf 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/tmp:/bin/sh\n' >etc/passwd
cat >entrypoint <<'END'
set -e
if [ "$(id -u)" = 0 ]; then
  mkdir -p "$PGDATA"; chown postgres /var/lib/postgresql/data "$PGDATA"; chmod 700 "$PGDATA"
  exec su postgres -c "PATH=$PATH exec sh /entrypoint"
fi
if [ ! -f "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb --no-locale --pwfile /tmp/password
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  # A machine is cut off before the kernel would write this out.
  sync "$PGDATA/pg_hba.conf"
  echo 'create table rows (id serial primary key)' | postgres --single postgres
fi
exec postgres -h '*'
END
chmod 755 .
tar --owner=0 --group=0 -c . | docker import -c "ENV PATH=$home/bin:/bin:/usr/sbin PGDATA=/var/lib/postgresql/data" \
  -c 'ENTRYPOINT ["sh", "/entrypoint"]' -c 'EXPOSE 5432' - postgres
