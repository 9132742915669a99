// A test fixture: a simulated cluster with an ingress, which runs one compose service that has a domain.

import { objectsOf, translate } from '../../../runtime/admin/deploy/translate/translate.ts';
import { createClient } from '../../../sdk/client.ts';
import { ingressCluster } from './ingress.ts';

export const host = 'shop.example.com';
export const ingressPath = '/apis/networking.k8s.io/v1/namespaces/default/ingresses/web';
export const webPath = '/apis/apps/v1/namespaces/default/deployments/web';

export function planOf(options = {}) {
  const web = {
    restart: 'always',
    deploy: { update_config: { order: 'stop-first' } },
    'x-shoal': { domain: host, port: 80, ...options },
  };
  const surroundings = { imageOf: () => 'shoal/app:1', claims: new Map(), headless: new Map() };
  return translate({ name: 'default', services: { web } }, surroundings).plan;
}

export function deployedSite(options) {
  const cluster = ingressCluster();
  const { scene, call } = cluster;
  const plan = planOf(options);
  scene.world.acme.lifetimeMs = 86_400_000;
  cluster.enable({ email: 'you@example.com', directory: 'https://acme.test/dir' });
  cluster.install(objectsOf(plan));
  const status = () => scene.leader().life.peer.status();
  scene.until('the site', () => status().domains[0].state === 'Serving', 60_000);
  async function request({ method, path, body }) {
    const [route, query] = path.split('?');
    const answer = call(method, route, body && JSON.parse(body), query);
    return { status: answer.status, body: JSON.stringify(answer.object) };
  }
  const clock = { nowMs: scene.nowMs, wallMs: scene.nowMs, sleep: async (ms) => scene.pass(ms) };
  return { ...cluster, plan, status, clock, client: createClient({ request }, 'test') };
}
