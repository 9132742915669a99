// Runs the same pods on a Shoal node and on a kubelet, and compares the Node objects, the kubelet's HTTP endpoints, pod
// logs, and the configuration passed to containerd. Each cluster has one node, on this machine, with its own containerd
// and the same busybox:1.36.

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { until } from '../../until.ts';
import { connect } from '../client.ts';
import { differences } from '../compare.ts';
import { known } from './known.ts';
import { observe } from './observe.ts';

const image = 'docker.io/library/busybox:1.36';
const namespace = `node-${Date.now().toString(36)}`;
const podsPath = `/api/v1/namespaces/${namespace}/pods`;
const patienceMs = 240_000;
const phases = { talker: 'Succeeded', unscheduled: 'Pending', waiting: 'Pending' };

async function examine(kubeconfig, socket) {
  const api = await connect(kubeconfig);
  const [{ metadata, status }] = (await api.send('GET', '/api/v1/nodes')).body.items;
  const { address } = status.addresses.find(({ type }) => type === 'InternalIP');
  const kubelet = await connect(kubeconfig, `https://${address}:${status.daemonEndpoints.kubeletEndpoint.Port}`);
  await create(api, '/api/v1/namespaces', { metadata: { name: namespace } });
  try {
    await runPods(api);
    await until('a measurement of the pod', () => hasMeasuredPod(kubelet), patienceMs);
    // Wait for the Node's image list, which is refreshed once a minute. After a timeout, the comparison reports the
    // gap.
    const listsImage = async () => JSON.stringify((await api.send('GET', '/api/v1/nodes')).body).includes(image);
    await until("the Node's images", listsImage, 90_000).catch(() => undefined);
    return await observe({ api, kubelet, socket, namespace, image, node: metadata.name });
  } finally {
    await api.send('DELETE', `/api/v1/namespaces/${namespace}`);
  }
}

async function create(api, path, object) {
  const { code, body } = await api.send('POST', path, object);
  if (code !== 201) throw new Error(`can't create ${object.metadata.name}: ${body.message}`);
}

async function runPods(api) {
  const account = `/api/v1/namespaces/${namespace}/serviceaccounts/default`;
  await until('the service account', async () => (await api.send('GET', account)).code === 200, patienceMs);
  for (const document of parseAllDocuments(readFileSync(new URL('pods.yaml', import.meta.url), 'utf8'))) {
    const { metadata, spec } = document.toJS();
    const defaults = { image, imagePullPolicy: 'Never', command: ['sleep', '3600'] };
    const containers = spec.containers.map((container) => ({ ...defaults, ...container }));
    const settings = { terminationGracePeriodSeconds: 1, automountServiceAccountToken: metadata.name === 'plain' };
    await create(api, podsPath, { metadata, spec: { ...spec, ...settings, containers } });
  }
  const hasSettled = ({ metadata, status }) => status.phase === (phases[metadata.name] ?? 'Running');
  await until('the pods', async () => (await api.send('GET', podsPath)).body.items.every(hasSettled), patienceMs);
}

/**
 * Whether /stats/summary has all statistics of the pod `full`. Volume usage and page faults appear late, because they
 * are collected in the background.
 */
async function hasMeasuredPod(kubelet) {
  const { pods = [] } = (await kubelet.send('GET', '/stats/summary')).body;
  const pod = pods.find(({ podRef }) => podRef.namespace === namespace && podRef.name === 'full');
  return pod?.volume?.length > 0 && pod.containers?.[0]?.memory?.pageFaults !== undefined;
}

const args = process.argv.slice(2);
if (args.length !== 4) {
  console.error('usage: npm run differential -- node SHOAL_KUBECONFIG CONTAINERD_SOCKET KUBECONFIG CONTAINERD_SOCKET');
  process.exit(2);
}
const results = await Promise.allSettled([examine(args[0], args[1]), examine(args[2], args[3])]);
for (const { reason } of results) if (reason) throw reason;
const [shoal, kubernetes] = results.map(({ value }) => value);
const lines = differences(shoal, kubernetes).sort();
const byEntry = Map.groupBy(lines, (line) => known.find(({ matches }) => matches.some((match) => match.test(line))));
for (const entry of known) console.log(`${byEntry.get(entry)?.length ?? 0} known: ${entry.reason}`);
const unexpected = byEntry.get(undefined) ?? [];
for (const line of unexpected) console.log(line);
const compared = Object.keys({ ...shoal, ...kubernetes }).length;
console.log(`${compared} facts: ${compared - lines.length} equal, ${unexpected.length} unexpected differences`);
process.exit(unexpected.length === 0 ? 0 : 1);
