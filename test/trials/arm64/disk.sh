#!/bin/bash
# disk.sh: turns what download.sh has fetched into ./system.disk, and into a vmlinuz and an initrd for each kernel.
# Packages are only unpacked, since their scripts would need an emulator. init.sh does the little that they would.
set -euo pipefail
umask 022
here=$(dirname "$(realpath "$0")")

if [ ! -d root ]; then
  for package in packages/*.deb; do dpkg-deb --extract "$package" root.part; done
  mv root.part root
fi
for folder in bin sbin lib; do
  [ ! -L "root/$folder" ] || continue
  cp -a --link --remove-destination "root/$folder" root/usr
  rm -r "root/$folder"
  ln -s "usr/$folder" root
done
mkdir -p root/work
printf '%s\n' root:x:0:0::/root:/bin/sh nobody:x:65534:65534::/tmp:/bin/sh >root/etc/passwd
printf '%s\n' root:x:0: nogroup:x:65534: >root/etc/group
echo '127.0.0.1 localhost' >root/etc/hosts

for kernel in kernels/*; do (
  cd "$kernel"
  [ -f initrd ] || dpkg-deb --extract ./*.deb .
  cp boot/vmlinuz-* vmlinuz
  rm -rf initramfs
  mkdir -p initramfs/modules
  number=10
  # In the order of their dependencies. Each kernel has some of them built in.
  for name in virtio virtio_ring virtio_mmio virtio_blk crc16 crc32c_generic mbcache jbd2 ext4 overlay; do
    number=$((number + 1))
    find . -path '*/lib/modules/*' -name "$name.ko*" -exec xz -dcf {} + >"initramfs/modules/$number.ko"
  done
  find initramfs/modules -empty -delete
  cp ../../root/usr/bin/busybox initramfs
  install "$here/init.sh" initramfs/init
  (cd initramfs && find . | cpio --quiet -o -H newc) >initrd
) done
mke2fs -q -F -t ext4 -d root system.disk.part 4G
mv system.disk.part system.disk
