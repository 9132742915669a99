#!/bin/bash
# make-stand-ins.sh FOLDER: turns the archives of make-images.sh into wordpress:6 and mariadb:10.11 in your Docker, for
# examples/real/wordpress/ on a computer without a registry. They run Debian's builds, with the variables, volumes and
# first start of the official images.
set -euo pipefail
from=$(realpath "$1") project=$(dirname "$(realpath "$0")")/project work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# image NAME TAG VOLUME: adds the files below $work/NAME to NAME.tar.
image() {
  chmod +x "$work/$1"/usr/bin/*
  cp "$from/$1.tar" "$work/image.tar"
  # Docker refuses an archive that lists a folder twice.
  (cd "$work/$1" && find . -type f -o -empty | tar -rf ../image.tar -T -)
  docker import --change 'CMD ["start"]' --change "VOLUME $3" "$work/image.tar" "$1:$2"
}
mkdir -p "$work"/wordpress/{etc,usr/bin,var/www/html} "$work"/mariadb/{usr/bin,var/lib/mysql}
chown 1000:1000 "$work"/wordpress/var/www/html "$work"/mariadb/var/lib/mysql

sed -e 's/^Listen .*/Listen 80/' -e 's|^DocumentRoot .*|DocumentRoot /var/www/html|' -e '/^Alias/d' \
  "$project/apache.conf" >"$work/wordpress/etc/apache.conf"
cp "$project/php.ini" "$work/wordpress/etc/"
cat >"$work/wordpress/etc/wp-config.php" <<'END'
<?php
foreach (['HOST', 'NAME', 'USER', 'PASSWORD'] as $name) define("DB_$name", getenv("WORDPRESS_DB_$name"));
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
END
cat >"$work/wordpress/usr/bin/start" <<'END'
#!/bin/sh -e
cd /var/www/html
if [ ! -e index.php ] && [ ! -e wp-includes/version.php ]; then
  cp -R /usr/share/wordpress/. .
  cp /etc/wp-config.php .
  chown -R app:app .
fi
PHPRC=/etc/php.ini exec apache2 -DFOREGROUND -f /etc/apache.conf
END
image wordpress 6 /var/www/html

cat >"$work/mariadb/usr/bin/start" <<'END'
#!/bin/sh -e
flags='--no-defaults --user=app --datadir=/var/lib/mysql --socket=/tmp/socket --skip-name-resolve'
if [ ! -d /var/lib/mysql/mysql ]; then
  mariadb-install-db $flags --skip-test-db --force
  printf '%s\n' 'FLUSH PRIVILEGES;' "CREATE DATABASE $MARIADB_DATABASE;" \
    "GRANT ALL ON $MARIADB_DATABASE.* TO $MARIADB_USER IDENTIFIED BY '$MARIADB_PASSWORD';" | mariadbd $flags --bootstrap
fi
exec mariadbd $flags
END
cat >"$work/mariadb/usr/bin/healthcheck.sh" <<'END'
#!/bin/sh
exec mariadb -h 127.0.0.1 -u "$MARIADB_USER" -p"$MARIADB_PASSWORD" -e 'SELECT 1'
END
image mariadb 10.11 /var/lib/mysql
