#!/bin/sh
# Makes a stand-in for the image python:3.15-slim from Debian's Python and BusyBox.
# It already has Antithesis' SDK, so `pip install` succeeds without a network.
set -eu
root=$(mktemp -d) library=/usr/lib/$(readlink /usr/bin/python3)
trap 'rm -rf "$root"' EXIT
packages=$root/usr/lib/python3/dist-packages
# The image has no loader cache, so it needs the system's own libraries, not a newer compiler's.
export LD_LIBRARY_PATH="/lib/$(uname -m)-linux-gnu"
# shellcheck disable=SC2046 — a list of words
cp -L --parents /usr/bin/python3 /bin/busybox $(ldd /usr/bin/python3 /bin/busybox "$library"/lib-dynload/*.so 2>/dev/null | grep -o '/[^ ]* ' | sort -u) "$root"
tar -C / --exclude='config-*' --exclude=test -c "${library#/}" | tar -C "$root" -x
mkdir -p "$packages"
cp -a /usr/lib/python3/dist-packages/pip /usr/local/lib/antithesis-sdk/* "$packages"
cd "$root"
rm -f ".$library/EXTERNALLY-MANAGED" ".$library/sitecustomize.py"
for applet in sh sleep test; do ln -s busybox "bin/$applet"; done
ln -s /bin/busybox usr/bin/env
mkdir -m 1777 tmp
chmod 755 .
tar -c . | docker import -c 'ENV PATH=/usr/bin:/bin' - python:3.15-slim
