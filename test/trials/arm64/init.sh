#!/busybox sh
# The guest's process 1. It mounts both disks, runs /work/job.sh, prints that script's exit code, and turns off.
/busybox mkdir -p /bin /dev /proc /sys /new
/busybox mount -t proc proc /proc
/busybox --install -s /bin
mount -t devtmpfs dev /dev
mount -t sysfs sys /sys
for module in /modules/*; do insmod "$module"; done
disk() { echo "/dev/$(grep -lx "$1" /sys/block/vd*/serial | cut -d/ -f4)"; }
mount -t ext4 -o noatime "$(disk system)" /new
mount -t ext4 -o noatime "$(disk work)" /new/work
for folder in dev proc sys; do mount --move /$folder /new/$folder; done
exec switch_root /new /bin/sh -c '
  export PATH=/work/shoal/bin:/usr/sbin:/usr/bin HOME=/root
  mkdir -p /dev/shm /dev/pts
  for folder in /tmp /run /dev/shm; do mount -t tmpfs tmpfs $folder; done
  mount -t devpts devpts /dev/pts
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  ln -s /proc/self/fd /dev/fd
  ip link set lo up
  if [ ! -e /etc/ld.so.cache ]; then
    ldconfig
    # In the simulator, Python may not write its compiled modules.
    python3 -c "import ctypes, encodings.idna, http.server, json, random, sqlite3, threading, traceback"
  fi
  sh -e /work/job.sh
  echo "job ended with $?"
  sync
  mount -o remount,ro /
  busybox poweroff -f'
