#!/bin/sh
# Prints what a run of real hosts must leave as it was, one fact on a line: snapshot.sh IGNORED FOLDER…
# It leaves out the processes whose command line or cgroup matches the pattern IGNORED, with all their descendants.
ignored=$1
shift

find "$@" -xdev \( -type f -printf 'file %p %s %T@\n' \) -o -printf 'file %p\n' 2>/dev/null
find /sys/fs/cgroup -type d -printf 'cgroup %p\n' 2>/dev/null
sed 's/^/mount /' /proc/self/mounts
losetup --list --noheadings --raw --output NAME,AUTOCLEAR,BACK-FILE | sed 's/^/loop /'
[ ! -e /proc/modules ] || sed 's/ .*//; s/^/module /' /proc/modules
{ nft --stateless list ruleset; iptables-legacy-save | grep -v '^[#:]'; } 2>/dev/null | sed 's/^/firewall /'
{ ip -oneline link; ip route show table all; ip rule; ip netns; } | sed 's/^/network /'
{ docker ps --all --quiet --no-trunc; docker images --format '{{.Repository}}:{{.Tag}} {{.ID}}'; } | sed 's/^/docker /'

# Process 2 starts the kernel's threads. Every namespace that no mount holds has a process.
ps -e -ww --forest -o pid=,ppid=,cgroup:999=,netns=,mntns=,pidns=,utsns=,ipcns=,args= | tr -s ' ' |
  IGNORED=$ignored awk -v own=$$ '
    $1 == own || /\[kthreadd\]/ || $0 ~ ENVIRON["IGNORED"] || $2 in skipped { skipped[$1]; next }
    { print "process", $1, "in the namespaces", $4, $5, $6, $7, $8, substr($0, index($0, $9), 100) }'
