#!/bin/sh
# Compiles the supervisor for amd64 and arm64 into binary.ts, which is kept in the repository. Needs gcc and g++ for
# both: GCC 16, and Debian's g++-aarch64-linux-gnu on amd64. That may be GCC 12, which knows C23 only as gnu2x.
# `build.sh FILE FLAG…` makes one plain executable with these flags instead, such as one with sanitizers. It is for this
# computer, or for the ARCHITECTURE in the environment.
set -eu
export LC_ALL=C
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
output=$(realpath "${1:-$work/supervisor}")
cd "$(dirname "$0")"
warnings='-Wall -Wextra -Wshadow -Wformat=2 -Werror'
own=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')

embed() { od -An -v -tu1 "$work/$1" | sed -E 's/[0-9]+/&,/g' >"$work/$2.inc"; }

# compile ARCHITECTURE FLAG…
compile() {
  architecture=$1
  shift
  case $architecture in
    amd64) prefix=x86_64-linux-gnu- bare='' ;;
    arm64) prefix=aarch64-linux-gnu- bare=-mno-outline-atomics ;;
    *) echo "build.sh: the architecture must be amd64 or arm64, not $architecture" >&2 && exit 2 ;;
  esac
  [ "$architecture" != "$own" ] || prefix=''
  bare="$bare -std=gnu2x $warnings -s -nostdlib -fno-stack-protector"

  "${prefix}gcc" -O2 $bare -shared -fPIC -mgeneral-regs-only -o "$work/vdso.so" vdso/vdso.c \
    "-Wl,-T,vdso/vdso.ld,-T,processor/$architecture.ld,--build-id=none,--hash-style=both,-soname=linux-vdso.so.1"
  embed vdso.so vdso
  for name in init stop-faults; do
    "${prefix}gcc" -Os $bare -static -fno-asynchronous-unwind-tables -o "$work/$name" "init/$name.c" \
      -Wl,--build-id=none,-z,noseparate-code
    embed "$name" "$name"
  done
  echo '#include <sys/syscall.h>' | "${prefix}gcc" -E -dM - |
    sed -En 's/^#define SYS_(\w+) __NR_\w+$/{SYS_\1, "\1"},/p' | sort >"$work/call-names.inc"

  # As one unit, the standard library's headers are read only once.
  printf '#include "%s"\n' *.cpp calls/*.cpp code/*.cpp files/*.cpp network/*.cpp "processor/$architecture.cpp" |
    "${prefix}g++" -std=gnu++23 -fsigned-char $warnings -I"$work" -Wl,--build-id=none,-z,now "$@" -o "$output" -x c++ -
}

if [ $# -gt 0 ]; then
  shift
  compile "${ARCHITECTURE:-$own}" "$@"
  exit
fi
{
  echo '// Made by build.sh from the sources in this folder: the supervisor of Linux programs.'
  echo
  echo '/** ELF files, compressed with Brotli, in base64. */'
  echo "export const supervisorPrograms: Readonly<Record<'amd64' | 'arm64', string>> = {"
  for each in amd64 arm64; do
    compile "$each" -Os -fwhole-program -s
    echo "  $each: ["
    node -e 'process.stdout.write(zlib.brotliCompressSync(fs.readFileSync(0)))' <"$output" |
      base64 -w 112 | sed "s/.*/    '&',/"
    echo "  ].join(''),"
  done
  echo '};'
} >"$work/binary.ts"
cp "$work/binary.ts" binary.ts
