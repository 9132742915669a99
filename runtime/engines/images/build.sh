#!/bin/sh
# Compiles tiny.c, mover.c, ../shared/exchange.c and ../../storage/replicated/syncer.c for both architectures, each into
# a .ts file beside it. Needs gcc and aarch64-linux-gnu-gcc (Debian's gcc-aarch64-linux-gnu). Only needed after a change
# of these sources: what it makes is kept in the repository.
set -eu
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
flags="-std=gnu2x -Os -nostdlib -static -ffreestanding -fno-stack-protector -fno-asynchronous-unwind-tables -fno-pie -no-pie
  -fno-builtin -fcf-protection=none -Wall -Wextra -Wl,--build-id=none -Wl,-z,noseparate-code -Wl,-z,norelro -s"

# program NAME prints NAME.c, compiled, as a TypeScript constant.
program() {
  gcc $(echo $flags) -o "$work/amd64" "$1.c"
  aarch64-linux-gnu-gcc $(echo $flags | sed 's/-fcf-protection=none//') -mno-outline-atomics -o "$work/arm64" "$1.c"
  for f in amd64 arm64; do strip -R .comment -R .note "$work/$f" 2>/dev/null || aarch64-linux-gnu-strip -R .comment "$work/$f"; done
  echo
  echo '/** Keys are the names that Docker and Go use; values are whole ELF files in base64. */'
  echo "export const $1Program: Readonly<Record<string, string>> = {"
  for f in amd64 arm64; do
    echo "  $f: ["
    base64 -w 96 "$work/$f" | sed "s/.*/    '&',/"
    echo "  ].join(''),"
  done
  echo '};'
}

{
  echo '// Made by build.sh from tiny.c: the static program of the sandbox and of the example, by architecture.'
  echo '// What always holds: it is the same bytes on every machine, so the images made of it have one digest.'
  program tiny
} > tiny.ts
{
  echo '// Made by build.sh from mover.c: the static program that packs and unpacks volumes, by architecture.'
  program mover
} > mover.ts
cd ../shared
{
  echo '// Made by ../images/build.sh from exchange.c: the static program that swaps two files, by architecture.'
  program exchange
} > exchange.ts
cd ../../storage/replicated
{
  echo '// Made by ../../engines/images/build.sh from syncer.c: the static program that writes out a volume, by architecture.'
  program syncer
} > syncer.ts
