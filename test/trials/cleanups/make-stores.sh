#!/bin/sh
# Makes the image `stores` of the Valkey and the etcd on the PATH, such as conda-forge's.
set -eu
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir "$root/bin" "$root/lib" "$root/data"
for name in busybox valkey-server valkey-cli etcd etcdctl; do
  program=$(command -v "$name")
  cp -L "$program" "$root/bin"
  # The loader must keep its path. Libraries are found in /lib.
  for file in $(ldd "$program" 2>/dev/null | grep -o '/[^ ]* '); do
    case $file in */ld-linux*) cp -L --parents "$file" "$root" ;; *) cp -L "$file" "$root/lib" ;; esac
  done
done
cd "$root"
for applet in $(bin/busybox --list); do [ -e "bin/$applet" ] || ln -s busybox "bin/$applet"; done
chmod 755 .
tar -c . | docker import -c 'ENV PATH=/bin' - stores
