// The owner's guides. Their commands run against a simulated cluster of three machines.

import { test } from 'uvu';
import { withShop } from '../scenario/workloads/deployed-shop.ts';
import { repository } from '../week/cluster.ts';
import { withoutIds } from './console-blocks.ts';
import { followPage } from './follow.ts';

/** These need real machines or restic, so their output was copied from test hosts. */
const needsHosts = /^shoal (add|ingress|notify|restore|backup keygen|backup schedule --repository) /;

/** The project of the guides, as `docker compose config` prints it. */
const shopAt = (tag) => ({
  name: 'shop',
  services: {
    db: {
      image: 'shop/db:1',
      expose: ['5432'],
      volumes: [{ type: 'volume', source: 'orders', target: '/data', volume: {} }],
    },
    web: {
      image: `shop/web:${tag}`,
      expose: ['8080'],
      depends_on: { db: { condition: 'service_started', required: true } },
      'x-shoal': { domain: 'web.example.com' },
    },
  },
  volumes: { orders: { name: 'shop_orders' } },
});

const consent = (prompt) => /Type (\S+) to continue/.exec(prompt)?.[1] ?? 'y';

/** Long enough for the cluster to notice what has happened. */
const settleMs = 90_000;

function openShell(shop) {
  let tag = '1';
  return async (command) => {
    if (needsHosts.test(command)) return null;
    const newTag = /^sed -i 's\/web:\w+\/web:(\w+)\/' compose.yaml$/.exec(command)?.[1];
    if (newTag !== undefined) {
      tag = newTag;
      return '';
    }
    const [line, remark] = command.replace(/^shoal /, '').split(/ +# /);
    if (remark === 'c has lost power') shop.cluster.cutPower('c', 2 * settleMs);
    if (line === 'status' || line === 'chore') await shop.sleep(settleMs);
    if (remark === 'your laptop dies') return shop.killedOnSaying('rebooting', line);
    const type = line === 'deploy' && tag === 'crashes' ? shop.fails : shop.succeeds;
    const output = await type(line, shopAt(tag), [], consent);
    // Simulated peers listen on another port than real ones.
    return output.trim().replace(repository.location, 'REPOSITORY').replaceAll(':7400', ':7443');
  };
}

function follow(...paths) {
  async function play(shop) {
    const shell = openShell(shop);
    for (const path of paths) await followPage(path, withoutIds, shell);
  }
  // The first deployment is left to the pages.
  return withShop(shopAt('1'), play, { peers: 3, names: ['a', 'b', 'c'], hasCertificates: true, firstLine: 'chore' });
}

test('the first site is deployed, and survives any one failure', () => follow('docs/first-site.md'));

test('a project is updated, rolled back, and kept up through reboots and a failure', () =>
  follow(
    'docs/guides/deploying.md',
    'docs/guides/rollbacks.md',
    'docs/operating/backup.md',
    'docs/operating/chores.md',
  ));

test.run();
