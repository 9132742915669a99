// What `npm start` shows: applies examples/hello.yaml, waits until it is available, fetches its page through
// its Service.

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Deployment, KubeObject, Node, Service } from '../../cluster/objects/types.ts';
import { openClient } from '../client/requests.ts';
import type { RawClient } from '../client/requests.ts';
import { until } from '../client/waiting.ts';
import type { Progress } from '../client/progress.ts';
import { readYamlDocuments } from '../host/yaml-file.ts';

/** How the example's page begins. */
const greeting = 'Hello from ';

const timeoutMs = 120_000, pollMs = 100;
/** Of the page's other addresses. */
const shownMax = 2;

const collections: Readonly<Record<string, string>> = {
  Deployment: '/apis/apps/v1/namespaces/default/deployments', Service: '/api/v1/namespaces/default/services',
};

export async function hello(kubeconfig: string, progress: Progress): Promise<void> {
  const client = openClient({ kubeconfig });
  progress.step('applying examples/hello.yaml');
  for (const object of example()) await apply(client, object);
  await available(client, progress);
  const [url = '', ...others] = await addresses(client);
  const page = await fetchPage(url);
  if (!page.startsWith(greeting)) {
    throw new Error(`${url} is answered by another program: free that port and try again`);
  }
  progress.done(`${url} answers through its Service: ${page.trim()}`);
  if (others.length > 0) progress.note(`${others.slice(0, shownMax).join(' and ')} too, even if a peer fails`);
}

/** From the sources two folders up, from lib/ three. */
function example(): KubeObject[] {
  for (const path of ['../../examples/hello.yaml', '../../../examples/hello.yaml']) {
    const file = fileURLToPath(new URL(path, import.meta.url));
    if (existsSync(file)) return readYamlDocuments(file) as unknown as KubeObject[];
  }
  throw new Error('examples/hello.yaml is missing');
}

/** Creates it, or brings what is there to what the file says. */
async function apply(client: RawClient, object: KubeObject): Promise<void> {
  const path = collections[object.kind];
  if (path === undefined) throw new Error(`the example holds a ${object.kind}, which is not expected there`);
  const { status, body } = await client.send('POST', path, object);
  if (status === 409) await client.json('PATCH', `${path}/${object.metadata.name}`, object);
  else if (status >= 400) throw new Error((JSON.parse(body) as { message: string }).message);
}

async function available(client: RawClient, progress: Progress): Promise<void> {
  await until({ pollMs }, async (waitedMs) => {
    const found = await client.json<Deployment>('GET', `${collections['Deployment']}/hello`);
    const wanted = found.spec.replicas ?? 1, ready = found.status?.availableReplicas ?? 0;
    progress.step(`waiting for deployment/hello: ${ready} of ${wanted} replicas available`);
    if (ready >= wanted && found.status?.observedGeneration === found.metadata.generation) return true;
    if (waitedMs() > timeoutMs) throw new Error(
      'deployment/hello did not become available; see kubectl describe pods');
    return false;
  });
}

/** Where the page is, on each node. */
async function addresses(client: RawClient): Promise<string[]> {
  const service = await client.json<Service>('GET', `${collections['Service']}/hello`);
  const nodes = await client.json<{ items: Node[] }>('GET', '/api/v1/nodes');
  const ips = nodes.items.flatMap(({ status }) =>
    status?.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? []);
  return [...new Set(ips)].map((ip) => `http://${ip}:${service.spec.ports?.[0]?.nodePort}/`);
}

/** The node port opens a moment after the Service has endpoints. */
async function fetchPage(url: string): Promise<string> {
  return until({ pollMs }, async (waitedMs) => {
    try {
      const answer = await fetch(url, { signal: AbortSignal.timeout(5_000) });
      if (answer.ok) return await answer.text();
    } catch (error) {
      if (waitedMs() > 15_000) throw new Error(`${url} does not answer: ${String(error)}`);
    }
    return undefined;
  });
}
