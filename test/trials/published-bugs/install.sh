#!/bin/bash
# install.sh NAME VERSION FOLDER: installs that version of a program into FOLDER/bin, from its Go module or from conda-forge.
set -euo pipefail
name=$1 version=$2 folder=$3
export CGO_ENABLED=0 GOFLAGS='-mod=mod -ldflags=-s'
install_conda() { micromamba create --quiet --yes --prefix "$folder" --channel conda-forge "$@"; }

case $name in
  etcd)
    # `go install` refuses a module with replace directives, so it is built as a dependency.
    mkdir -p "$folder" && cd "$folder"
    printf 'module trial\ngo 1.16\nrequire go.etcd.io/etcd/server/v3 v%s\n' "$version" >go.mod
    go build -o bin/etcd go.etcd.io/etcd/server/v3
    ;;
  nats) GOBIN=$folder/bin go install "github.com/nats-io/nats-server/v2@v$version" ;;
  redis) install_conda "redis-server=$version" ;;
  sqlite) install_conda python=3.12 "libsqlite=$version" ;;
  *) echo "there is no recipe for $name" >&2; exit 2 ;;
esac
