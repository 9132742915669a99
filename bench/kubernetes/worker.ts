// One round of one workload against one side: `worker.ts WORKLOAD KUBECONFIG IMAGE` prints the figures as JSON.
// It is a process of its own so that it can run in a test host's network namespace.

import { randomUUID } from 'node:crypto';
import { openApi } from './api.ts';
import { workloads } from './workloads.ts';

const [name = '', kubeconfig = '', image = ''] = process.argv.slice(2);
const workload = workloads[name];
if (workload === undefined) throw new Error(`there is no workload "${name}"`);

const api = await openApi(kubeconfig);
const namespace = `shoal-bench-${randomUUID().slice(0, 8)}`,
  path = `/api/v1/namespaces/${namespace}`;
await api.call('POST', '/api/v1/namespaces', { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } });
try {
  // Pods are refused until the default ServiceAccount exists.
  await (
    await api.watch(`${path}/serviceaccounts`, () => true)
  ).done;
  console.log(JSON.stringify(await workload.run({ api, namespace, image })));
} finally {
  const gone = await api.watch(`/api/v1/namespaces?fieldSelector=metadata.name%3D${namespace}`, (event) =>
    event.startsWith('{"type":"DELETED"'),
  );
  await api.call('DELETE', path);
  await gone.done;
  api.close();
}
