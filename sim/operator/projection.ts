// Reduces an object to what two correct runs should agree on: no times, addresses, versions or placements.

import { resourceByKind } from '../../cluster/api/routing/builtin.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';

/** Lists become maps, by the name or type of their items where they have one. Leaves are JSON text. */
export type Tree = string | { readonly [key: string]: Tree };

export interface ProjectionContext {
  readonly nodes: ReadonlySet<string>;
  /** Names the object that has this uid now. */
  nameOfUid(uid: string): string | undefined;
}

const leaderAnnotation = 'control-plane.alpha.kubernetes.io/leader';

const droppedMetadata = new Set([
  'uid',
  'resourceVersion',
  'generation',
  'managedFields',
  'name',
  'namespace',
  'deletionGracePeriodSeconds',
]);
/** These count past events, or repeat the rest of the object. */
const droppedAnnotations = new Set([
  'deployment.kubernetes.io/revision',
  'deprecated.daemonset.template.generation',
  'kubectl.kubernetes.io/last-applied-configuration',
]);
/** In the built-in kinds, the cluster chooses or counts these. */
const droppedBuiltIn = new Set([
  'nodePort',
  'healthCheckNodePort',
  'containerID',
  'restartCount',
  'lastState',
  'collisionCount',
  'failed',
]);

const time = /\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?( ?(Z|[+-]\d\d:?\d\d))?( UTC)?/g;
const uuid = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;
const clusterAddress = /\b100?(\.\d{1,3}){3}\b/g;

/** Events, and the objects of leader election, say nothing about an operator's work. */
export const isBookkeeping = (object: KubeObject): boolean =>
  (object.kind === 'Event' && isBuiltIn(object)) || isLock(object);

export const isLock = (object: KubeObject): boolean =>
  (object.kind === 'Lease' && isBuiltIn(object)) || object.metadata.annotations?.[leaderAnnotation] !== undefined;

const isBuiltIn = ({ apiVersion, kind }: KubeObject): boolean => Boolean(resourceByKind(apiVersion, kind));

export function project(object: KubeObject, context: ProjectionContext): Tree {
  const builtIn = isBuiltIn(object);

  function visit(value: unknown, key: string, parent: string): Tree | undefined {
    if (value === null || value === undefined) return undefined;
    if (parent === 'metadata' && droppedMetadata.has(key)) return undefined;
    if (parent === 'annotations' && droppedAnnotations.has(key)) return undefined;
    if (builtIn && droppedBuiltIn.has(key) && parent !== 'data') return undefined;
    if (key === 'deletionTimestamp') return 'set';
    if (key === 'observedGeneration') return value === object.metadata.generation ? 'up to date' : 'out of date';
    if (typeof value === 'string') return projectText(value, context);
    if (typeof value !== 'object') return JSON.stringify(value);
    const children = (Array.isArray(value) ? keyedItems(value, key) : Object.entries(value)).flatMap(
      ([name, child]) => {
        const tree = visit(child, name, key);
        return tree === undefined ? [] : [[name, tree] as const];
      },
    );
    return children.length === 0 ? undefined : Object.fromEntries(children);
  }

  return visit(object, '', '') ?? {};
}

function projectText(text: string, { nodes, nameOfUid }: ProjectionContext): Tree | undefined {
  if (nodes.has(text)) return '<a node>';
  const masked = text
    .replace(time, '<time>')
    .replace(clusterAddress, '<address>')
    .replace(uuid, (uid) => `<uid of ${nameOfUid(uid) ?? 'no existing object'}>`);
  return masked === '<time>' || masked === '' ? undefined : JSON.stringify(masked);
}

function keyedItems(items: readonly unknown[], key: string): [string, unknown][] {
  if (key === 'finalizers') return items.map((name) => [`[${String(name)}]`, true]);
  const records = items as readonly (Readonly<Record<string, unknown>> | null)[];
  const by = ['name', 'type'].find((field) => {
    const names = records.map((item) => item?.[field]);
    return names.every((name) => typeof name === 'string') && new Set(names).size === items.length;
  });
  // A condition's reason and message tell how it came about, which a fault may change.
  return records.map((item, i) => [
    `[${by === undefined ? i : String(item?.[by])}]`,
    key === 'conditions' && by === 'type' ? (item?.['status'] ?? item) : item,
  ]);
}
