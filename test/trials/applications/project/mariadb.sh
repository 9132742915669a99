set -e
# Use a small InnoDB log, because the default of 96 MiB slows down the first start.
flags='--no-defaults --datadir=/data/mysql --socket=/tmp/socket --skip-name-resolve --innodb-log-file-size=16M'
if [ ! -e /data/installed ]; then
  rm -rf /data/mysql
  mariadb-install-db $flags --skip-test-db --force
  printf '%s\n' 'FLUSH PRIVILEGES;' 'CREATE DATABASE wordpress;' \
    "GRANT ALL ON wordpress.* TO wordpress IDENTIFIED BY 'example';" | mariadbd $flags --bootstrap
  touch /data/installed
  sync -f /data
fi
exec mariadbd $flags
