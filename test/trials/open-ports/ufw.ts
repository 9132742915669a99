// Turns Debian's ufw on in a test host, with the rules of `shoal install`. The package is only unpacked, so this
// computer's own firewall stays as it is.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { neededPorts } from '../../../runtime/admin/firewall/needs.ts';
import { createUfw } from '../../../runtime/admin/firewall/ufw.ts';

const unpack = `
mkdir ufw; cd ufw; apt-get -qq -o APT::Sandbox::User=root download ufw; dpkg-deb -x ufw_*.deb .
mkdir -p work usr/lib; [ ! -d lib ] || cp -R lib/. usr/lib
cp usr/share/ufw/iptables/*.rules usr/share/ufw/ufw.conf etc/ufw`;

const inside = `
mount -t overlay overlay -o "lowerdir=$0/usr:/usr" /usr
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$0/etc,workdir=$0/work" /etc
mount -t tmpfs tmpfs /run
exec "$@"`;

export async function enableUfw(host): Promise<void> {
  execFileSync('sh', ['-ec', unpack], { cwd: host.dir });
  const run = (...command) => host.ok(['unshare', '--mount', 'sh', '-ec', inside, join(host.dir, 'ufw'), ...command]);
  const ufw = createUfw(run);
  const ports = neededPorts({ listen: '0.0.0.0:7443', apiPort: 6443, runtime: 'docker' }, false);
  await (await ufw.plan({ ports, podRange: '10.244.0.0/16' })).apply();
  await run('ufw', 'logging', 'off');
  await run('ufw', '--force', 'enable');
  if (!(await ufw.isActive())) throw new Error(`ufw is not active on ${host.name}`);
}
