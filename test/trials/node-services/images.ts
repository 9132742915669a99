// Images of Debian's Prometheus, node exporter and coturn, set up like the published ones.

import { execFileSync } from 'node:child_process';

/** Unpacks the packages, and those that they need and this machine lacks, without installing any. */
const unpack = `mkdir -p archives/partial root
  apt-get -qq -o Dir::Cache::Archives="$PWD/archives" -o APT::Sandbox::User=root -o Debug::NoLocking=true \\
    --download-only --no-install-recommends --reinstall install prometheus prometheus-node-exporter coturn >/dev/null
  for package in archives/*.deb; do dpkg-deb -x "$package" root; done`;

const importImage = `program=$0 name=$1; shift; image=$(mktemp -d -p .); chmod 755 $image; cd $image
  mkdir bin lib etc; mkdir -m 1777 tmp; cp ../root/usr/bin/$program "$(command -v busybox)" bin; ln -s busybox bin/sh
  LD_LIBRARY_PATH=$(echo ../root/usr/lib/*-linux-gnu) ldd bin/$program | while read -r library arrow path rest; do
    case $arrow in '=>') cp -L "$path" "lib/$library" ;; *) [ ! -e "$library" ] || cp -L --parents "$library" . ;; esac
  done
  echo nobody:x:65534:65534::/tmp:/bin/sh >etc/passwd
  tar -c . | docker import -c 'ENV LD_LIBRARY_PATH=/lib' -c 'USER nobody' -c "ENTRYPOINT [\\"/bin/$program\\"]" - "$name"`;

export const images = {
  'prometheus-node-exporter': 'quay.io/prometheus/node-exporter:latest',
  prometheus: 'prom/prometheus:latest',
  turnserver: 'coturn/coturn:latest',
};

/** Puts them into the host's Docker. */
export async function makeImages(host) {
  execFileSync('sh', ['-ec', unpack], { cwd: host.dir, stdio: 'inherit' });
  for (const [program, name] of Object.entries(images))
    await host.ok(['sh', '-ec', `cd ${host.dir}; ${importImage}`, program, name]);
}
