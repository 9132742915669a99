# Appends and syncs 16 KiB ten times a second, and notes each failure in memory.
name: neighbour
services:
  ledger:
    image: stores
    init: true
    command:
      - sh
      - -c
      - |
        touch /dev/shm/failures
        while usleep 100000; do
          dd if=/dev/zero bs=16k count=1 conv=fsync status=none >>/data/ledger || echo >>/dev/shm/failures
          [ "$$(stat -c %s /data/ledger)" -lt 2000000 ] || rm /data/ledger
        done
    volumes: ['data:/data']
volumes:
  data: {x-shoal: {class: local, size: 16Mi}}
