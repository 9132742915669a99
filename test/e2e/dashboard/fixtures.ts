// The applications that the dashboard's tests look at, and a simulated cluster of 100 nodes.

import { scalePlan } from '../../../sim/swarm/scale.ts';
import { createScene, deployment, deploymentsPath, isReady } from '../../scenario/world.ts';
import { serveSimulated, transportOf } from './simulated.ts';

export const markup = '<img src=x onerror=alert(1)>';

export const podSpec = (script) => ({
  terminationGracePeriodSeconds: 1,
  containers: [{ name: 'app', image: 'shoal.dev/host', command: ['/bin/sh', '-c', script] }],
});

export function application(name, replicas) {
  const object = deployment(name, replicas);
  object.spec.template.spec = podSpec(`echo ${name} is listening; exec sleep 3600`);
  return object;
}

/** Adds to the peer's answers what a cluster on loopback can't have. */
export async function answerWithUpkeep(page, isBroken) {
  const hourMs = 3_600_000;
  const nowMs = Date.now();
  const startedAtMs = nowMs - 3.5 * hourMs;
  const upkeep = {
    addresses: [{ ip: '192.0.2.10', service: null, phase: 'active', holder: isBroken ? null : 'peer-2' }],
    certificates: [
      {
        secret: 'shop/web-tls',
        names: ['shop.test', 'www.shop.test'],
        expiresAt: new Date(nowMs + (isBroken ? -5 : 1_470) * hourMs).toISOString(),
        state: isBroken ? 'Expired' : 'Ready',
        message: isBroken ? 'shop.test leads to 192.0.2.9, not to this cluster' : '',
      },
    ],
    domains: [
      {
        host: 'shop.test',
        namespaces: ['shop'],
        isSecure: true,
        ...(isBroken
          ? { state: 'Failing', nodes: [], message: 'Its Service has no ready endpoint.', outage: 'down' }
          : { state: 'Serving', nodes: ['peer-1', 'peer-2', 'peer-3'], message: '' }),
      },
    ],
    backups: [
      {
        owner: null,
        schedule: { repository: 'sftp:backup.test:/shoal', directory: null },
        running: null,
        nextAtMs: nowMs + hourMs,
        completeAtMs: isBroken ? null : startedAtMs,
        last: {
          node: 'peer-1',
          startedAtMs,
          outcome: isBroken ? 'failed' : 'complete',
          message: isBroken ? 'no space left' : '',
        },
      },
    ],
  };
  const image = {
    digest: `sha256:${'5e'.repeat(32)}`,
    tags: [{ name: 'docker.io/library/web:2' }],
    createdAt: new Date(startedAtMs).toISOString(),
    sizeBytes: 48e6,
    copies: ['peer-1', 'peer-2', 'peer-3'].slice(isBroken ? 1 : 0),
    copiesWanted: 3,
    failures: [],
  };
  await page.route(/dashboard\/images/, (route) => route.fulfill({ json: { items: [image] } }));
  await page.route(/dashboard\/overview/, async (route) => {
    const overview = await (await route.fetch()).json();
    await route.fulfill({ json: { ...overview, cluster: { ...overview.cluster, ...upkeep } } });
  });
}

/** Simulated time passes only while a request is answered, or when the test says so. */
export async function hundredNodes() {
  const nodes = Array.from({ length: 100 }, (_, index) => ({
    name: `node-${index + 1}`,
    voter: index < 5,
    host: {},
    config: { labels: { 'topology.kubernetes.io/zone': 'abc'[index % 3] } },
  }));
  const scene = createScene(scalePlan({ seed: 1, peers: nodes.length }), { nodes });
  for (const { number } of scene.world.machines) scene.world.start(number);
  scene.pass(5_000);
  scene.call(2, 'POST', deploymentsPath, deployment('web', 150));
  scene.until('pods run', () => scene.pods().filter(isReady).length === 150, 60_000);
  return { scene, gateway: await serveSimulated(transportOf(scene, { peer: 2 })) };
}
