// Creates, gets and patches of ConfigMaps of about 1 KB.

import { inParallel } from './workload.ts';
import type { Figure, Setup, Workload } from './workload.ts';

export const requests: Workload = { needsNode: false, rounds: 3, run };

const data = { pad: 'x'.repeat(900) };
/** The gets and patches go round this many objects. */
const hotObjects = 64;

export const createConfigMap = ({ api, namespace }: Omit<Setup, 'image'>, name: string): Promise<Buffer> =>
  api.call('POST', `/api/v1/namespaces/${namespace}/configmaps`, {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name },
    data,
  });

export const getConfigMap = ({ api, namespace }: Omit<Setup, 'image'>, name: string): Promise<Buffer> =>
  api.call('GET', `/api/v1/namespaces/${namespace}/configmaps/${name}`);

export const patchConfigMap = ({ api, namespace }: Omit<Setup, 'image'>, name: string, n: string): Promise<Buffer> =>
  api.call('PATCH', `/api/v1/namespaces/${namespace}/configmaps/${name}`, { data: { n } });

async function run({ api, namespace }: Setup): Promise<Figure[]> {
  const path = `/api/v1/namespaces/${namespace}/configmaps`;
  let created = 0,
    patched = 0;
  const create = (): Promise<Buffer> => createConfigMap({ api, namespace }, `c${created++}`);
  const get = (n: number): Promise<Buffer> => getConfigMap({ api, namespace }, `c${n % hotObjects}`);
  const patch = (n: number): Promise<Buffer> =>
    patchConfigMap({ api, namespace }, `c${n % hotObjects}`, String(patched++));

  for (const warmUp of [create, get, patch]) await inParallel(1_000, 32, warmUp);
  const figures = [
    { row: 'Creates a second, 256 clients', value: await inParallel(3_000, 256, create) },
    { row: 'Creates a second, 32 clients', value: await inParallel(3_000, 32, create) },
    { row: 'Creates a second, 1 client', value: await inParallel(1_000, 1, create) },
    { row: 'Gets a second, 32 clients', value: await inParallel(6_000, 32, get) },
    { row: 'Patches a second, 32 clients', value: await inParallel(3_000, 32, patch) },
  ];
  await inParallel(created, 128, (n) => api.call('DELETE', `${path}/c${n}`));
  return figures;
}
