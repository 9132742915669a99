#!/bin/bash
# make-images.sh IMAGE…: makes stand-ins for the public images that examples/real/ names, for a computer that can't pull
# them. Each holds the real server: Redis and PostgreSQL from conda-forge and NATS from its Go module, in the version of
# the tag, and etcd in the version that Debian has. Needs Debian, busybox-static, micromamba, Go and Docker.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# add FILE…: copies files and folders to the same path in the image, except that the packages' prefix becomes /usr/local.
add() {
  local file target
  for file; do
    target=$root$(realpath -s "$file" | sed "s|^$prefix|/usr/local|")
    mkdir -p "$(dirname "$target")"
    cp -RLT "$file" "$target"
  done
}

add_programs() {
  local libraries
  mapfile -t libraries < <(ldd "$@" | grep -o '/[^ ]* ' | tr -d ' ' | sort -u)
  add "$@" "${libraries[@]}"
}

add_shell() {
  cp /bin/busybox "$root/bin/"
  for applet in $(/bin/busybox --list | grep -vx busybox); do ln -s busybox "$root/bin/$applet"; done
}

# add_user NAME: the user that the public image has.
add_user() {
  printf 'root:x:0:0::/:/bin/sh\n%s:x:999:999::/tmp:/bin/sh\n' "$1" >"$root/etc/passwd"
  printf 'root:x:0:\n%s:x:999:\n' "$1" >"$root/etc/group"
}

install_conda() { micromamba create --quiet --yes --prefix "$prefix" --relocate-prefix /usr/local --channel conda-forge "$1"; }

for image; do
  name=${image%%:*} version=${image##*:}
  root=$work/$name/root prefix=$work/$name/prefix
  mkdir -p "$root"/{bin,etc} && mkdir -m 1777 "$root/tmp"
  start='CMD ["sh"]'
  case $name in
    busybox) add_shell ;;
    nats)
      CGO_ENABLED=0 GOBIN=$root go install -ldflags='-s -w' "github.com/nats-io/nats-server/v2@v$version"
      start='ENTRYPOINT ["/nats-server"]'
      ;;
    redis)
      install_conda "redis-server=$version"
      add_programs "$prefix"/bin/redis-{server,cli}
      add_shell
      add_user redis
      ;;
    postgres)
      install_conda "postgresql=$version"
      add_programs "$prefix"/bin/{postgres,initdb,psql} "$prefix"/lib/{plpgsql,dict_snowball}.so
      add "$prefix"/share/{*.sql,*.txt,*.sample,postgres.bki,extension/plpgsql*,timezonesets,tsearch_data,zoneinfo/UTC}
      add_shell
      add_user postgres
      ;;
    etcd)
      (cd "$work/etcd" && apt-get download -qq -o APT::Sandbox::User=root etcd-server && dpkg-deb -x ./*.deb package)
      mv "$work/etcd/package/usr" "$prefix"
      add_programs "$prefix/bin/etcd"
      start='CMD ["etcd"]'
      ;;
    *) echo "there is no stand-in for $image" >&2; exit 2 ;;
  esac
  tar -c -C "$root" . | docker import --change 'ENV PATH=/usr/local/bin:/bin' --change "$start" - "$image"
done
