#!/bin/sh
# Process 1 of a small machine: boot.sh DIR GAUGES CONTROLLER…, in new mount, PID and cgroup namespaces. The machine's
# cgroups become the root of each hierarchy, and the files in GAUGES replace the figures that /proc has of the real host.
set -eu
[ $$ = 1 ] || { echo "boot.sh must run in namespaces of its own" >&2; exit 2; }
dir=$1 gauges=$2
shift 2

mount -t tmpfs -o mode=755 tmpfs /run
for controller; do
  umount --lazy "/sys/fs/cgroup/$controller"
  mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"
done
mount --bind "$gauges/meminfo" /proc/meminfo
mount --bind "$gauges/loadavg" /proc/loadavg
mount --bind "$gauges/threads-max" /proc/sys/kernel/threads-max
mount --make-rshared /

# As under systemd, the engine and the peer share the processor as one group.
mkdir /sys/fs/cgroup/cpu/system
echo $$ >/sys/fs/cgroup/cpu/system/cgroup.procs
dockerd --host "unix://$dir/docker.sock" --data-root "$dir/docker" >"$gauges/docker.log" 2>&1 &
# The shell reaps orphans while it waits.
sleep infinity &
wait
