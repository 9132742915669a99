// Two simulated servers, a witness and a worker, with an ingress, four projects and a colleague.

import { userNameOf } from '../../../cluster/objects/records/grants.ts';
import { gatherHistory } from '../../../actors/member/serving/dashboard/history.ts';
import { objectsOf, translate } from '../../../runtime/admin/deploy/translate/translate.ts';
import { grantAccess } from '../../../runtime/admin/access.ts';
import { ingressManifest } from '../../../runtime/admin/ingress/manifest.ts';
import { tokenKeysObject } from '../../../runtime/peer/authority.ts';
import { createClient } from '../../../sdk/client.ts';
import { readInventory } from '../../../sdk/inventory.ts';
import { rehearse } from '../../../sim/rehearse/rehearse.ts';
import { worldEpochMs } from '../../../sim/world/ports/clock.ts';
import { serveSimulated, transportOf } from '../../e2e/dashboard/simulated.ts';
import { calmPlan, createScene } from '../../scenario/world.ts';

export const [server, witness, worker] = [2, 3, 4];

export const program = (name, behaviour = {}, image = 'shoal/app:1') => ({
  name,
  image,
  env: Object.entries({ SIM_PRINT: `${name} is listening`, ...behaviour }).map(([key, value]) => ({
    name: key,
    value,
  })),
});

export const crashing = (name, afterMs = 100) =>
  program(name, { SIM_PRINT: `${name} cannot read its settings`, SIM_EXIT_AFTER_MS: `${afterMs}`, SIM_EXIT_CODE: '3' });

export const placedOn = (peer) => ({ nodeSelector: { 'kubernetes.io/hostname': `peer-${peer}` } });

const labelsOf = (name) => ({ 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': name });

export function service(namespace, name, spec, replicas = 1, kind = 'Deployment') {
  const labels = labelsOf(name);
  const template = { metadata: { labels }, spec: { containers: [program(name)], ...spec } };
  const metadata = { namespace, name, labels };
  return { apiVersion: 'apps/v1', kind, metadata, spec: { replicas, selector: { matchLabels: labels }, template } };
}

export function schedule(namespace, name, cron, container) {
  const template = { spec: { restartPolicy: 'Never', containers: [container] } };
  const spec = { schedule: cron, jobTemplate: { spec: { backoffLimit: 0, template } } };
  return { apiVersion: 'batch/v1', kind: 'CronJob', metadata: { namespace, name, labels: labelsOf(name) }, spec };
}

export async function startStage() {
  const founding = [tokenKeysObject()];
  const nodes = [1, 2, 3, 4].map((number) => ({ name: `peer-${number}`, voter: number < 4, config: {}, founding }));
  const scene = createScene(calmPlan(1, 4, { workers: 1, witnessPeer: witness }), { nodes });
  scene.form();
  scene.world.acme.lifetimeMs = 90 * 86_400_000;
  const client = createClient(transportOf(scene), 'test');
  async function install(...objects) {
    for (const object of objects) await client.apply(object);
  }
  const acme = { email: 'you@example.com', directory: 'https://acme.test/dir' };
  await install(...ingressManifest({ image: 'traefik:1', isDefault: true, extraArgs: [], acme }));
  for (const name of ['shop', 'blog', 'reports', 'payroll']) {
    const record = { metadata: { namespace: name, name: 'shoal-deploy' }, data: { project: name } };
    await install(
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name } },
      { apiVersion: 'v1', kind: 'ConfigMap', ...record },
    );
  }
  const web = { restart: 'always', 'x-shoal': { domain: 'shop.example.com', port: 80 } };
  const surroundings = { imageOf: () => 'shoal/app:1', claims: new Map(), headless: new Map() };
  const { plan } = translate({ name: 'shop', services: { web } }, surroundings);
  await install(...objectsOf(plan).map((each) => ({ ...each, metadata: { ...each.metadata, namespace: 'shop' } })));
  await install(service('payroll', 'ledger', placedOn(1)), service('blog', 'site', placedOn(1)));
  await grantAccess(client, { name: 'ada', role: 'view', namespaces: ['blog'] }, 86_400_000);
  scene.until('the site', () => scene.leader().life.peer.status().domains?.[0].state === 'Serving', 120_000);

  let rehearsal = null;
  let finishedMs = null;
  const rehearsals = {
    async start() {
      rehearsal = JSON.stringify(await rehearse(await readInventory(client), { fixes: false }));
      finishedMs = Date.now();
    },
    cancel() {},
    status: () => ({ running: false, finishedMs, error: null }),
    result: () => rehearsal,
  };
  const owner = await serveSimulated(withRequestCounts(scene, transportOf(scene)), rehearsals);
  const colleague = await serveSimulated(transportOf(scene, { user: userNameOf('ada') }));
  return { scene, client, install, owner, colleague };
}

/** Simulated nodes keep no samples, so this gives an hour of them. The trial `team` counts a real Traefik's requests. */
function withRequestCounts(scene, transport) {
  function request(call) {
    if (!call.path.startsWith('/shoal/v1/dashboard/history?namespace=shop')) return transport.request(call);
    const nowWallMs = worldEpochMs + scene.nowMs();
    const points = Array.from({ length: 12 }, (_, step) => ({
      atMs: nowWallMs - (12 - step) * 300_000,
      observedMs: 300_000,
      series: { 'service/web': { requests: 50 * (step + 1), errors: step === 7 ? 25 : 0 } },
    }));
    const pages = { get: (_node, _path, respond) => respond({ status: 200, body: JSON.stringify(points) }) };
    const query = { scope: 'shop', period: 'day', nodes: ['peer-1'], nowWallMs, marks: [], maySee: () => true };
    return new Promise((resolve) =>
      gatherHistory(pages, query, (history) => resolve({ status: 200, body: JSON.stringify(history) })),
    );
  }
  return { request };
}
