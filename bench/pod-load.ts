// The load that `growth` and `large` share: many pods in the default namespace, created, bound and listed.

import { until } from '../test/e2e/cluster.ts';
import type { Api } from './kubernetes/api.ts';
import { inParallel } from './kubernetes/workload.ts';

export const podsPath = '/api/v1/namespaces/default/pods';
const pageSize = 500;
const bindTimeoutMs = 300_000;

export async function createAndBind(
  api: Api,
  total: number,
  clients: number,
  podOf: (n: number) => object,
): Promise<void> {
  await inParallel(total, clients, (n) => api.call('POST', podsPath, podOf(n)));
  const unbound = (): Promise<Page> => pageOf(api, 'fieldSelector=spec.nodeName%3D&limit=1');
  await until('all pods bound', async () => (await unbound()).items.length === 0, bindTimeoutMs);
}

/** In pages, as kubectl does. */
export async function listAll(api: Api, total: number): Promise<void> {
  let listed = 0,
    token = '';
  do {
    const page = await pageOf(api, `limit=${pageSize}&continue=${encodeURIComponent(token)}`);
    listed += page.items.length;
    token = page.metadata.continue ?? '';
  } while (token !== '');
  if (listed !== total) throw new Error(`listed ${listed} of ${total} pods`);
}

interface Page {
  readonly items: readonly unknown[];
  readonly metadata: { readonly continue?: string };
}

async function pageOf(api: Api, query: string): Promise<Page> {
  return JSON.parse((await api.call('GET', `${podsPath}?${query}`)).toString()) as Page;
}
