#!/bin/bash
# disk.sh MIRROR [MODULES]: builds ./disk with Debian 13, and leaves its kernel in ./vmlinuz and its ssh key in ./key.
# MODULES is a folder with the modules of another kernel. The guest's only repositories are on this disk:
# /srv/stable, and /srv/testing with a newer Docker, which is off until a test turns it on.
set -euo pipefail
umask 022
export mirror=$1
modules=${2-} out=$PWD root=$PWD/root
system=systemd-sysv,systemd-resolved,libpam-systemd,dbus,udev,kmod,openssh-server,sudo,iproute2,nftables,procps,e2fsprogs
# A slow guest would take minutes to unpack these.
large=docker.io,docker-cli,apparmor,iptables,qemu-system-common,qemu-utils,restic,needrestart,ufw
export offered='conntrack dmsetup wireguard-tools iputils-arping libatomic1 qemu-utils'

cat >download.sh <<'END'
export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG
fetch() {
  folder=$1; shift
  mkdir -p "$folder/partial"
  apt-get -qq --download-only -o "Dir::Cache::archives=$folder" install "$@"
}
fetch "$1/srv/stable" --reinstall $offered
(cd "$1/srv" && apt-get -qq download $(apt-cache depends linux-image-cloud-amd64 | grep -o 'linux-image-[0-9].*'))
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror forky main" >"$1/etc/apt/sources.list"
apt-get -qq update
fetch "$1/srv/testing" docker.io containerd runc
END
apt-config dump --no-empty Acquire::{Check-Valid-Until,Check-Date,http,https} >apt.conf
unshare --mount mmdebstrap --variant=apt --aptopt="$out/apt.conf" --dpkgopt=force-unsafe-io --include="$system,$large" \
  --customize-hook="sh -e '$out/download.sh' \"\$1\"" trixie "$root" "$mirror"

cd "$root"
dpkg-deb --extract srv/linux-image-*.deb srv/kernel
mv srv/kernel/boot/vmlinuz-* "$out/vmlinuz"
cp -a srv/kernel/usr/lib/modules ${modules:+"$modules"} usr/lib
rm -r srv/kernel srv/linux-image-*.deb etc/{apt/apt.conf.d,dpkg/dpkg.cfg.d}/99mmdebstrap

for repository in srv/*; do (
  cd "$repository"
  shopt -s nullglob
  for file in *%*; do mv "$file" "${file//%/}"; done
  dpkg-scanpackages -h sha256 . >Packages
) done
echo 'deb [trusted=yes] file:/srv/stable ./' >etc/apt/sources.list

# These match the addresses in guest.ts.
for number in 1 2 3; do
  printf '%s\n' '[Match]' "MACAddress=52:54:00:88:00:0$number" \
    '[Network]' "Address=10.88.0.1$number/24" Gateway=10.88.0.254 DNS=10.88.0.254 >"etc/systemd/network/10-m$number.network"
done
printf '%s\n' '127.0.0.1 localhost' '127.0.1.1 m1 m2 m3' >etc/hosts
ln -sf ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf
ssh-keygen -q -t ed25519 -N '' -f "$out/key"
for home in root etc/skel; do install -Dm600 "$out/key.pub" $home/.ssh/authorized_keys; done
echo 'owner ALL=(ALL) NOPASSWD: ALL' >etc/sudoers.d/owner

unshare --net --pid --fork --mount-proc --root "$root" env -i PATH=/usr/sbin:/usr/bin sh -e <<'END'
for release in $(ls /usr/lib/modules); do depmod "$release"; done
useradd -m -s /bin/bash owner
systemctl -q enable systemd-networkd systemd-resolved
systemctl -q mask getty@tty1 getty-static apt-daily.timer apt-daily-upgrade.timer e2scrub_reap
# Each boot would load a hundred profiles of desktop programs.
grep -ls 'flags=(unconfined' /etc/apparmor.d/* | grep -v /runc | xargs -r rm
/usr/lib/systemd/systemd-update-done
END
rm -f etc/hostname var/lib/dbus/machine-id
: >etc/machine-id
mke2fs -q -t ext4 -E assume_storage_prezeroed=1 -d "$root" "$out/disk" 16G
rm -r --one-file-system "$root"
