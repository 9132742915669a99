// How the audits read objects: labels, owners, quantities and times. It shares no code with the product.

import { resources } from '../../../../cluster/objects/objects.ts';
import type {
  NodeSelector,
  NodeSelectorRequirement,
  NodeSelectorTerm,
} from '../../../../cluster/objects/placement-types.ts';
import type {
  Condition,
  Container,
  KubeObject,
  LabelSelector,
  Node,
  OwnerReference,
  Pod,
} from '../../../../cluster/objects/types.ts';
import type { PodIdentity } from '../../../../cluster/ports.ts';
import { isWell } from './phases.ts';
import type { View } from './view.ts';

type Labels = Readonly<Record<string, string>>;

export const nameOf = ({ metadata }: KubeObject): string => metadata.name;
export const isDeleting = ({ metadata }: KubeObject): boolean => metadata.deletionTimestamp !== undefined;
export const timeOf = (text: string | undefined): number => Date.parse(text ?? '');
export const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
export const sorted = (texts: Iterable<string>): readonly string[] => [...new Set(texts)].sort();

export const ownerOf = ({ metadata }: KubeObject): OwnerReference | undefined =>
  metadata.ownerReferences?.find(({ controller }) => controller === true);

export const podsOwnedBy = (view: View, { metadata }: KubeObject): readonly Pod[] =>
  view.list<Pod>(resources.pods, metadata.namespace).filter((pod) => ownerOf(pod)?.uid === metadata.uid);

export function podOf(view: View | null, { namespace, name, uid }: PodIdentity): Pod | null {
  const pod = view?.get<Pod>(resources.pods, namespace, name);
  return pod?.metadata.uid === uid ? pod : null;
}

export const allContainers = ({ spec }: Pod): readonly Container[] => [
  ...(spec.initContainers ?? []),
  ...spec.containers,
  ...(spec.ephemeralContainers ?? []),
];

export const conditionOf = (
  object: { readonly status?: { readonly conditions?: readonly Condition[] } },
  type: string,
): Condition | undefined => object.status?.conditions?.find((each) => each.type === type);

/** Whether the object or its namespace is being deleted. */
export function isLeaving(view: View, object: KubeObject): boolean {
  const home = view.get(resources.namespaces, '', object.metadata.namespace ?? 'default');
  return isDeleting(object) || home === null || isDeleting(home);
}

/** Ready for `minReadySeconds` by the wall clock `wallMs`. */
export const isAvailable = (pod: Pod, minReadySeconds = 0, wallMs = Infinity): boolean =>
  isWell(pod) &&
  (minReadySeconds === 0 || timeOf(conditionOf(pod, 'Ready')?.lastTransitionTime) + minReadySeconds * 1_000 <= wallMs);

function meets({ key, operator, values = [] }: NodeSelectorRequirement, labels: Labels): boolean {
  const value = labels[key];
  switch (operator) {
    case 'In':
      return value !== undefined && values.includes(value);
    case 'NotIn':
      return value === undefined || !values.includes(value);
    case 'Exists':
      return value !== undefined;
    case 'DoesNotExist':
      return value === undefined;
    case 'Gt':
      return Number(value) > Number(values[0]);
    default:
      return Number(value) < Number(values[0]);
  }
}

/** A missing selector selects nothing, and an empty one everything. */
export const selects = (selector: LabelSelector | undefined, { metadata: { labels = {} } }: KubeObject): boolean =>
  selector !== undefined &&
  Object.entries(selector.matchLabels ?? {}).every(([key, value]) => labels[key] === value) &&
  (selector.matchExpressions ?? []).every((each) => meets(each, labels));

export const meetsTerm = ({ matchExpressions = [], matchFields = [] }: NodeSelectorTerm, { metadata }: Node): boolean =>
  matchExpressions.length + matchFields.length > 0 &&
  matchExpressions.every((each) => meets(each, metadata.labels ?? {})) &&
  matchFields.every((each) => meets(each, { 'metadata.name': metadata.name }));

export const selectsNode = (selector: NodeSelector | undefined, node: Node): boolean =>
  selector === undefined || (selector.nodeSelectorTerms ?? []).some((term) => meetsTerm(term, node));

const units: Readonly<Record<string, number>> = {
  n: 1e-9,
  u: 1e-6,
  m: 1e-3,
  '': 1,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
};

/** A quantity in thousandths. */
export function milliOf(quantity = '0'): number {
  const [, digits, unit = ''] = /^([\d.]+)(\w*)$/.exec(quantity) ?? [];
  return Math.round(Number(digits) * (units[unit] ?? NaN) * 1_000);
}

export const bytesOf = (quantity?: string): number => milliOf(quantity) / 1_000;

/** A count, or a percentage of `total`. */
export const shareOf = (value: number | string, total: number, round: (n: number) => number): number =>
  typeof value === 'number' ? value : round((Number.parseInt(value, 10) * total) / 100);

/** What a pod requests of a resource, in thousandths. Sidecars add to the containers that start after them. */
export function requestOf({ spec }: Pod, resource: string): number {
  const asked = ({ resources: own }: Container): number =>
    milliOf(own?.requests?.[resource] ?? own?.limits?.[resource]);
  let sidecars = 0,
    peak = 0;
  for (const container of spec.initContainers ?? []) {
    peak = Math.max(peak, sidecars + asked(container));
    if (container.restartPolicy === 'Always') sidecars += asked(container);
  }
  return Math.max(peak, sidecars + sum(spec.containers.map(asked))) + milliOf(spec.overhead?.[resource]);
}

export const addressOf = (ip: string): number => ip.split('.').reduce((total, part) => total * 256 + Number(part), 0);

export function isInRange(ip: string, cidr: string): boolean {
  const [base = '', bits] = cidr.split('/'),
    size = 2 ** (32 - Number(bits));
  return Math.floor(addressOf(ip) / size) === Math.floor(addressOf(base) / size);
}

/** Whether a pod only keeps a volume mounted for a task. */
export const isHelperPod = (name: string): boolean => /^shoal-(move|restore)-/.test(name);

/** The name of the compose service that `shoal deploy` made the object for. */
export const deployedAs = ({ metadata: { labels = {} } }: KubeObject): string | undefined =>
  labels['app.kubernetes.io/managed-by'] === 'shoal-deploy' ? labels['app.kubernetes.io/name'] : undefined;

export const isWitness = ({ metadata }: Node): boolean => metadata.labels?.['shoal.dev/witness'] === 'true';
