// What a node needs of its engine to do without a registry, on both of Docker's image stores and on containerd.

import { join } from 'node:path';
import { test } from 'uvu';
import { needingContainerd, startContainerd } from '../containerd.ts';
import { hasContainerdStore } from '../e2e/docker-setup.ts';
import { needingHosts, startHosts } from '../e2e/hosts.ts';

const title = 'tells limits and outages from refusals, and can export all that it has pulled';
const script = join(import.meta.dirname, 'lending-node.ts');

async function onHost(options, body) {
  const hosts = await startHosts({ lans: [0], inMemory: true, ...options });
  await body(hosts.all[0]).finally(hosts.close);
}

const onDocker = (imageStore, kind) =>
  onHost({ imageStore }, (host) => host.ok([process.execPath, script, kind, join(host.dir, 'docker.sock'), host.dir]));

const onHosts = needingHosts(test);
onHosts(`Docker's classic image store ${title}`, () => onDocker('classic', 'classic'));
// An older Docker has no such store to test. `npm run test:newer` brings one that has.
if (hasContainerdStore())
  onHosts(`Docker's containerd image store ${title}`, () => onDocker('containerd', 'containerd-store'));

needingContainerd(test)(`containerd ${title}`, () =>
  onHost({ docker: false }, async (host) => {
    const daemon = await startContainerd(host.dir, (command) => host.spawn(command, join(host.dir, 'log')));
    await host.ok([process.execPath, script, 'containerd', daemon.socket, host.dir]).finally(daemon.close);
  }),
);

test.run();
