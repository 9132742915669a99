// Collects what a node reports about itself and its pods into a flat table, omitting values that differ on every node.

import { text } from 'node:stream/consumers';
import { runtimeService } from '../../../runtime/engines/containerd/messages.ts';
import { connectGrpc } from '../../../runtime/host/grpc/client.ts';

export async function observe(side) {
  return flatten({
    node: await observeNode(side),
    ...(await observePages(side)),
    log: await observeLogs(side),
    runtime: await observeRuntime(side),
  });
}

/** Flattens a value into a table keyed by dotted paths. Skips empty values, because Go omits them too. */
function flatten(value, path = '', table = {}) {
  if (typeof value !== 'object' || value === null) {
    if (value) table[path] = value;
  } else if (Array.isArray(value)) {
    if (value.length > 0) table[path] = JSON.stringify(value).replaceAll('"', '');
  } else {
    for (const [key, field] of Object.entries(value)) flatten(field, path === '' ? key : `${path}.${key}`, table);
  }
  return table;
}

const keyed = (items, keyOf, valueOf = (item) => item) =>
  Object.fromEntries((items ?? []).map((item) => [keyOf(item), valueOf(item)]));

/** Replaces each field's value with its type, and merges the items of a list into one shape. */
function shapeOf(value) {
  if (Array.isArray(value)) return Object.assign({}, ...value.map((item) => flatten(shapeOf(item))));
  if (typeof value !== 'object' || value === null) return typeof value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, shapeOf(field)]));
}

async function get(client, path) {
  const response = await client.open('GET', path);
  return { code: response.statusCode, type: response.headers['content-type'], body: await text(response) };
}

async function observeNode({ api, node, image }) {
  const { metadata, spec, status } = (await api.send('GET', `/api/v1/nodes/${node}`)).body;
  const { conditions, addresses, images, capacity, nodeInfo, ...others } = status;
  return {
    labels: keyed(Object.keys(metadata.labels), String, (key) => metadata.labels[key].replace(node, 'NODE') || 'empty'),
    annotations: shapeOf(metadata.annotations),
    spec: keyed(Object.keys(spec), String, () => true),
    conditions: keyed(
      conditions,
      ({ type }) => type,
      (condition) => `${condition.status} ${condition.reason}`,
    ),
    addresses: addresses.map(({ type }) => type),
    image: images?.find(({ names }) => names.includes(image)),
    capacity,
    nodeInfo,
    ...shapeOf(others),
  };
}

const metricPages = ['/metrics', '/metrics/cadvisor', '/metrics/resource', '/metrics/probes', '/metrics/slis'];
const otherPages = ['/healthz', '/pods', '/configz', '/stats/summary', '/runningpods/', '/logs/', '/debug/pprof/'];

async function observePages({ kubelet, namespace }) {
  const found = { page: {} };
  const bodies = {};
  for (const path of [...metricPages, ...otherPages]) {
    const { code, type = '', body } = await get(kubelet, path);
    found.page[path] = `${code} ${type.split(';')[0]}`;
    bodies[path] = body;
  }
  for (const path of metricPages) found[path] = seriesOf(bodies[path], namespace);
  const summary = JSON.parse(bodies['/stats/summary']);
  const pod = summary.pods.find(({ podRef }) => podRef.namespace === namespace && podRef.name === 'full');
  found.summary = { ...shapeOf({ node: summary.node, pod }), volumes: pod.volume?.map(({ name }) => name).sort() };
  found.configz = JSON.parse(bodies['/configz']).kubeletconfig;
  found.pods = JSON.parse(bodies['/pods'])
    .items.filter(({ metadata }) => metadata.namespace === namespace)
    .map(({ metadata }) => metadata.name)
    .sort();
  return found;
}

/**
 * Parses a Prometheus page into each metric's type and label names, keyed by what it measures (node, pod, container…)
 * and its name. Ignores empty labels, as Prometheus does.
 */
function seriesOf(page, namespace) {
  const found = {};
  let family;
  for (const line of page.split('\n')) {
    family = /^# TYPE (?<name>\S+) (?<type>\S+)/.exec(line)?.groups ?? family;
    if (line === '' || line.startsWith('#')) continue;
    const labels = Object.fromEntries([...line.matchAll(/(\w+)="([^"]+)"/g)].map((match) => match.slice(1)));
    if (labels.pod && (labels.namespace !== namespace || labels.pod !== 'full')) continue;
    found[`${subjectOf(labels)}.${family.name}`] ??= `${family.type} ${Object.keys(labels).sort()}`.trim();
  }
  return found;
}

function subjectOf({ container, pod, image, id = '/' }) {
  if (container) return 'container';
  if (pod) return image ? 'sandbox' : 'pod';
  return id === '/' ? 'node' : 'cgroup';
}

const logQueries = `
  container=main container=absent previous=true previous=false follow=true follow=true&tailLines=2 timestamps=true
  tailLines=0 tailLines=3 tailLines=1000 tailLines=-1 tailLines=x tailLines=3&timestamps=true
  limitBytes=5 limitBytes=0 limitBytes=-1 limitBytes=6&tailLines=4 limitBytes=35&timestamps=true
  sinceSeconds=3600 sinceSeconds=1 sinceSeconds=0 sinceSeconds=-1 sinceSeconds=1&sinceTime=2020-01-01T00:00:00Z
  sinceTime=2020-01-01T00:00:00Z sinceTime=1960-01-01T00:00:00Z sinceTime=2200-01-01T00:00:00Z
  sinceTime=2020-01-01T00:00:00%2B02:00 sinceTime=2020-01-01 sinceTime=x
  stream=All stream=Stdout stream=Stderr stream=x insecureSkipTLSVerifyBackend=true pretty=true
`;

async function observeLogs({ api, namespace }) {
  const read = (target) => get(api, `/api/v1/namespaces/${namespace}/pods/${target.replace('?', '/log?')}`);
  const targets = [
    ...logQueries.match(/\S+/g).map((query) => `talker?${query}`),
    'restarted?',
    'restarted?previous=true',
    'plain?',
    'plain?previous=true',
    'waiting?',
    'absent?',
    'unscheduled?',
    'unscheduled?container=main',
  ];
  const found = {};
  for (const target of targets) {
    const { code, body } = await read(target);
    const shown = body
      .replace(/\d{4}-[\d-]+T[\d:]+\.\d{9}Z/g, 'TIME')
      .replace(/0{99,}/g, ({ length }) => `${length}×0`);
    found[target] = code === 200 ? `200 ${shown}` : code;
  }
  const lines = (await read('talker?timestamps=true')).body.split('\n');
  const second = lines[25].slice(0, 19);
  const resumed = await read(`talker?timestamps=true&sinceTime=${second}Z`);
  found['resumes exactly'] = resumed.body === lines.filter((line) => line >= second).join('\n');
  return found;
}

/**
 * The CRI service, with ContainerStatus redefined to support `verbose`. containerd then returns a container's whole
 * configuration, including fields that Shoal's CRI client doesn't define.
 */
const cri = {
  name: 'runtime.v1.RuntimeService',
  methods: { ...runtimeService, ContainerStatus: runtimeService.PodSandboxStatus },
};

async function observeRuntime({ api, namespace, socket }) {
  const client = connectGrpc(socket);
  const { items } = (await api.send('GET', `/api/v1/namespaces/${namespace}/pods`)).body;
  const found = {};
  try {
    for (const { metadata, status } of items.filter((pod) => pod.status.phase === 'Running')) {
      const inspect = async (method, id) => {
        const { info } = await client.call(cri, method, { id, verbose: true }, 60_000);
        const uid = new RegExp(metadata.uid.replaceAll('-', '[-_]'), 'g');
        return JSON.parse(info.info.replace(uid, 'UID').replaceAll(namespace, 'NAMESPACE'));
      };
      const { config, sandboxID } = await inspect(
        'ContainerStatus',
        status.containerStatuses[0].containerID.slice(-64),
      );
      const envs = keyed(
        config.envs,
        ({ key }) => key,
        ({ value }) => value,
      );
      const mounts = keyed(
        config.mounts,
        (mount) => mount.container_path,
        (mount) => ({ ...mount, host_path: null }),
      );
      const security = config.linux.security_context;
      security.masked_paths = keyed(security.masked_paths, String, () => true);
      security.supplemental_groups?.sort();
      found[metadata.name] = {
        sandbox: (await inspect('PodSandboxStatus', sandboxID)).config,
        container: { ...config, envs, mounts },
      };
    }
  } finally {
    client.close();
  }
  return found;
}
