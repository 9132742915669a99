// The guides that simulate compose projects. Their images come from the Docker engine of a test host.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { test } from 'uvu';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { hostsObstacle, startHosts } from '../e2e/hosts.ts';
import { withoutEvents } from './console-blocks.ts';
import { followPages } from './follow.ts';

const commandMsMax = 600_000;

const hasPrograms =
  ['/usr/local/lib/antithesis-sdk', '/usr/lib/python3/dist-packages/pip'].every((path) => existsSync(path)) &&
  spawnSync('sh', ['-c', 'docker compose version || docker-compose version']).status === 0;
const obstacle = hasPrograms
  ? (hostsObstacle() ?? (await requireSupervisor().then(() => '', String)))
  : "Debian's pip, Antithesis' SDK or Compose is missing";
if (obstacle) console.log(`SKIP the guides with compose projects: ${obstacle}`);
const onHost = obstacle ? test.skip : test;

onHost('the guides to suites, assertions and drivers show what their commands print', async () => {
  const hosts = await startHosts({ lans: [0] });
  const [host] = hosts.all;
  try {
    await host.ok(['test/manual/make-python.sh']);
    const pages = ['docs/simulating/test-suites.md', 'docs/simulating/assertions.md', 'docs/simulating/tutorial.md'];
    await followPages(pages, withoutEvents, (command) => host.run(command, '', commandMsMax));
  } finally {
    await hosts.close();
  }
});

test.run();
