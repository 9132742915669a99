#!/bin/sh
# Makes an image of BusyBox and one program, which is its entry point: make-image.sh PATH IMAGE
set -eu
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
cp -L "$1" "$root"
# shellcheck disable=SC2046 — a list of words
cp -L --parents /bin/busybox $(ldd "$1" 2>/dev/null | grep -o '/[^ ]* ') "$root"
for applet in sh cat mkdir; do ln -s busybox "$root/bin/$applet"; done
chmod 755 "$root"
tar -C "$root" -c . | docker import -c "ENTRYPOINT [\"/${1##*/}\"]" - "$2"
