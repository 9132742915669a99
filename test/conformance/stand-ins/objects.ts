// Pods and workloads for the stand-ins. They behave alike on real and on simulated nodes.

import { fits } from './expect.ts';
import type { Session } from './session.ts';

/** Does what the same variables make a simulated container do. Without them, it runs until it is stopped. */
const behave = `
  if [ -z "$SIM_EXIT_AFTER_MS" ]; then trap 'exit 143' TERM; sleep 86400 & wait; fi
  case "|\${SIM_FAILING_INDEXES-$JOB_COMPLETION_INDEX}|" in *"|$JOB_COMPLETION_INDEX|"*) exit \${SIM_EXIT_CODE-0};; esac`;

export const env = (values: object) => Object.entries(values).map(([name, value]) => ({ name, value }));

export const image = (t: Session, tag = 1): string => `${t.cluster.image}:${tag}`;

export const container = (t: Session, fields = {}) => ({
  name: 'main',
  image: image(t),
  command: ['sh', '-c', behave],
  ...fields,
});

export const podSpec = (t: Session, main = {}, spec = {}) => ({
  terminationGracePeriodSeconds: 1,
  containers: [container(t, main)],
  ...spec,
});

/** A pod that runs a script with this machine's Node.js, for the protocols that BusyBox doesn't speak. */
export function scriptSpec(t: Session, script: string, main = {}) {
  const paths = { node: process.execPath, lib: '/lib', lib64: '/lib64', usr: '/usr/lib' };
  const mounts = Object.entries(paths).filter(([name]) => name !== 'lib64' || process.arch === 'x64');
  const volumeMounts = mounts.map(([name, path]) => ({
    name,
    mountPath: name === 'node' ? '/node' : path,
    readOnly: true,
  }));
  const volumes = mounts.map(([name, path]) => ({ name, hostPath: { path } }));
  return podSpec(t, { command: ['/node', '-e', script], volumeMounts, ...main }, { volumes });
}

export const conditionOf = (object: object, type: string) =>
  object.status?.conditions?.find((each) => each.type === type);

export const isReady = (object: object): boolean =>
  object.metadata.deletionTimestamp === undefined && conditionOf(object, 'Ready')?.status === 'True';

export async function runPod(t: Session, name: string, spec = podSpec(t), metadata = {}) {
  await t.create('pods', { metadata: { name, ...metadata }, spec });
  return t.becomes(`pods/${name}`, {
    status: { phase: 'Running', containerStatuses: spec.containers.map(() => ({ ready: true })) },
  });
}

/** Runs a pod to its successful end, and returns what it printed. */
export async function outputOf(t: Session, spec: object): Promise<string> {
  await t.create('pods', { metadata: { name: 'once' }, spec: { ...spec, restartPolicy: 'Never' } });
  const { status } = await t.becomes('pods/once', { status: { phase: /Succeeded|Failed/ } });
  const output = await t.logs('once');
  if (status.phase === 'Failed') throw new Error(`the pod failed: ${output}`);
  return output;
}

/** Waits until the namespace has exactly so many pods, all of them ready and like `expected`. */
export async function readyPods(t: Session, count: number, expected = {}) {
  const look = async () => (await t.list('pods')).map((pod) => isReady(pod) && fits(pod, expected));
  await t.eventually('which pods are ready', look, Array(count).fill(true));
  return t.list('pods');
}

export const schedulableNodes = async (t: Session) =>
  (await t.list('nodes')).filter((node) => isReady(node) && !node.spec.unschedulable && !node.spec.taints?.length);

/** A Deployment, ReplicaSet or the like, named `web`. */
export function workload(t: Session, resource: string, replicas = 1, main = {}) {
  const { labels } = t;
  const spec = {
    selector: resource === 'replicationcontrollers' ? labels : { matchLabels: labels },
    template: { metadata: { labels }, spec: podSpec(t, main) },
  };
  return { metadata: { name: 'web', labels }, spec: resource === 'daemonsets' ? spec : { ...spec, replicas } };
}

/** Returns the workload's target, once its status shows all its pods ready. */
export async function runWorkload(t: Session, resource: string, replicas = 1, main = {}): Promise<string> {
  await t.create(resource, workload(t, resource, replicas, main));
  const nodes = (await schedulableNodes(t)).length;
  const status =
    resource === 'daemonsets'
      ? { desiredNumberScheduled: nodes, currentNumberScheduled: nodes, numberReady: nodes }
      : { replicas, readyReplicas: replicas, availableReplicas: replicas };
  await t.becomes(`${resource}/web`, { status: { observedGeneration: 1, ...status } });
  return `${resource}/web`;
}

export const namesOf = (objects: readonly object[]): string[] => objects.map(({ metadata }) => metadata.name).sort();

/** Creates a custom kind in a group of its own, and returns the path of the group once it is served. */
export async function defineKind(t: Session, versions: Record<string, object>, spec = {}) {
  const group = `${t.namespace}.example.com`;
  await t.create('customresourcedefinitions', {
    metadata: { name: `things.${group}` },
    spec: {
      group,
      scope: 'Cluster',
      names: { plural: 'things', singular: 'thing', kind: 'Thing' },
      versions: Object.entries(versions).map(([name, fields], at) => ({
        name,
        served: true,
        storage: at === 0,
        ...fields,
      })),
      ...spec,
    },
  });
  for (const name of Object.keys(versions)) await t.becomes(`/apis/${group}/${name}/things`, { items: [] });
  return group;
}

export const withSchema = (root: object) => ({ schema: { openAPIV3Schema: { type: 'object', ...root } } });

export const anySchema = withSchema({ 'x-kubernetes-preserve-unknown-fields': true });
