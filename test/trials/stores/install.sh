#!/bin/bash
# install.sh FOLDER: puts the eight stores and their Python clients into FOLDER, and installs nothing else on this
# computer. Needs micromamba, Go and Debian's apt. The user `nobody` must be able to read FOLDER.
set -euo pipefail
tools=$(realpath -m "$1")
micromamba create -qy -p "$tools" -c conda-forge postgresql valkey-server mongodb git python pip
"$tools/bin/python" -m pip install -q pg8000 pymysql valkey pymongo nats-py
GOBIN=$tools/bin CGO_ENABLED=0 go install github.com/nats-io/nats-server/v2@v2.15.3

cd "$tools"
apt-get download -qq etcd-server mariadb-server mariadb-server-core mariadb-client-core
for package in *.deb; do
  dpkg-deb --extract "$package" debian
  rm "$package"
done
ln -s ../debian/usr/{bin/etcd,bin/mariadb-install-db,sbin/mariadbd} bin/
if ldd bin/mariadbd | grep 'not found'; then
  echo 'install the libraries that MariaDB lacks' >&2
  exit 1
fi
