#!/bin/bash
# make-images.sh FOLDER: writes wordpress.tar, mariadb.tar and gitea.tar for `docker import`. They hold BusyBox, programs
# from Debian's packages, and the gitea on the PATH, if any. It installs nothing on this computer, and needs root.
set -euo pipefail
out=$(realpath -m "$1") work=$(mktemp -d)
all=$work/all
trap 'rm -rf "$work"' EXIT
mkdir -p "$out" "$work/debs/partial" "$all"/usr/{bin,sbin,lib,lib64}
for top in bin sbin lib lib64; do ln -s "usr/$top" "$all/$top"; done

# Give apt an empty list of installed packages, so that it downloads every dependency.
touch "$work/status"
apt-get install -qq -y --download-only --no-install-recommends -o Debug::NoLocking=1 -o APT::Sandbox::User=root \
  -o Dir::State::status="$work/status" -o Dir::Cache="$work" -o Dir::Cache::archives="$work/debs" \
  libc-bin git mariadb-server-core mariadb-client-core apache2 libapache2-mod-php php-mysql php-xml wordpress >/dev/null
for deb in "$work"/debs/*.deb; do
  case ${deb##*/} in perl* | libperl* | mariadb-client_*) continue ;; esac
  dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$all" --keep-directory-symlink --exclude=./usr/share/{doc,man,locale}
done
gitea=$(command -v gitea || true)
cp /bin/busybox ${gitea:+"$gitea"} "$all/usr/bin/"
mkdir "$all/applets"
chroot "$all" /usr/bin/busybox --install -s /applets
inside() { chroot "$all" /applets/env PATH=/applets sh -ec "$1"; }
# Delete dangling symlinks. Their targets would come from install scripts, or from packages that are only recommended.
inside 'find /usr/share/wordpress /var/lib/wordpress /usr/share/zoneinfo -type l ! -exec test -e {} \; -exec rm {} \;'

# image NAME PROGRAMS FILES: writes NAME.tar with the programs, their libraries and the files. Both lists may use globs.
image() {
  local root=$work/$1 libraries
  mkdir -p "$root"/{bin,etc,run} && mkdir -m 1777 "$root/tmp"
  libraries=$(inside "for each in $2; do /usr/bin/ld.so --list \$each; done" | grep -o '/[^ ]* ' | sort -u | xargs)
  inside "tar -ch $2 $3 $libraries" | tar -x -C "$root"
  cp /bin/busybox "$root/bin/"
  for applet in $(/bin/busybox --list | grep -vx busybox); do ln -s busybox "$root/bin/$applet"; done
  printf 'root:x:0:0::/:/bin/sh\napp:x:1000:1000::/tmp:/bin/sh\n' >"$root/etc/passwd"
  printf 'root:x:0:\napp:x:1000:\n' >"$root/etc/group"
  install -d -o 1000 -g 1000 "$root/data"
  tar -cf "$out/$1.tar" -C "$root" .
}

apache=/usr/lib/apache2/modules
ln -s "$(basename "$all$apache"/libphp?*.so)" "$all$apache/php.so"
image wordpress "/usr/sbin/apache2 $(echo $apache/{mod_mpm_prefork,mod_authz_core,mod_alias,php}.so) \
  $(echo '/usr/lib/php/*/'{opcache,mysqlnd,mysqli,ctype,fileinfo,xml}.so)" '/usr/share/wordpress /usr/share/zoneinfo'
image mariadb '/usr/sbin/mariadbd /usr/bin/mariadb /usr/bin/my_print_defaults' \
  "/usr/bin/mariadb-install-db $(cd "$all"; find usr/share -maxdepth 1 -name mysql -o -name mariadb | xargs)"
[ -z "$gitea" ] || image gitea '/usr/bin/gitea /usr/bin/git' /usr/share/git-core/templates
