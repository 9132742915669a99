// `writers.ts KUBECONFIG CLIENTS`: each client changes a ConfigMap of its own as fast as it can, until the process is
// killed. It prints a line once all of them have begun.

import { openClient } from '../../client.ts';
import { endpointOf } from '../../rest.ts';

const [kubeconfig = '', clients = ''] = process.argv.slice(2);
const { endpoint, identity } = endpointOf({ kubeconfig });
const client = openClient(endpoint, identity);
const names = Array.from({ length: Number(clients) }, (_, number) => `load-${number}`);

async function write(name: string): Promise<void> {
  const data = { text: String(Math.random()).padEnd(1_000) };
  const { status, text } = await client.call(
    'PATCH',
    `/api/v1/namespaces/default/configmaps/${name}?fieldManager=bench`,
    { 'content-type': 'application/apply-patch+yaml' },
    JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data }),
  );
  if (status >= 400) throw new Error(text);
}

await Promise.all(names.map(write));
console.log('writing');
await Promise.all(
  names.map(async (name) => {
    for (;;) await write(name);
  }),
);
