#!/bin/bash
# download.sh MIRROR: fetches the guest's arm64 packages into ./packages, and its kernels into ./kernels.
# It leaves this computer's own lists of packages alone.
set -euo pipefail
mirror=$1
system='base-files bash busybox-static coreutils dash findutils grep iproute2 libc-bin mount netbase procps sed util-linux'
programs='docker.io etcd-client etcd-server gcc libatomic1 libc6-dev libstdc++6 postgresql python3 redis-server'

use() {
  local state=$PWD/apt-$1
  mkdir -p "$state"/{lists/partial,empty} packages/partial
  : >"$state/status"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >"$state/sources.list"
  options=(-o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User=root -o Acquire::Languages=none
    -o "Dir::Etc::SourceList=$state/sources.list" -o "Dir::Etc::SourceParts=$state/empty" -o "Dir::State::Lists=$state/lists"
    -o "Dir::State::Status=$state/status" -o "Dir::Cache=$state" -o "Dir::Cache::Archives=$PWD/packages")
  apt-get -qq "${options[@]}" update
}

fetch_kernel() (
  mkdir -p "kernels/$1"
  cd "kernels/$1"
  apt-get -qq "${options[@]}" download "$(apt-cache "${options[@]}" depends "$2" | grep -om1 'linux-image-[0-9].*')"
)

use bookworm
# shellcheck disable=SC2086 # lists of words
apt-get -qq "${options[@]}" install --download-only --no-install-recommends $system $programs
# Linux 6.1 can't trap the counter.
fetch_kernel old linux-image-cloud-arm64
use trixie
fetch_kernel 4k linux-image-cloud-arm64
fetch_kernel 16k linux-image-arm64-16k
