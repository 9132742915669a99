// The Compose networks that projects share. A project's Namespace records which services are on each, and has a label
// for each. Policies select that label, so they name no other project, and don't grow with the number of projects.

import { at, textAt } from '../fields.ts';
import { shoalKey } from '../keys.ts';
import type { KubeObject } from '../types.ts';
import { nameError } from '../values/names.ts';

export interface NetworkMember {
  readonly network: string;
  /** The value of its pods' label `app.kubernetes.io/name`. */
  readonly service: string;
  /** False if the project's file defines the network, under a name of its choice. */
  readonly isExternal: boolean;
}

/** Each network costs a project one policy. */
export const sharedNetworksMax = 32;
/** Keeps the annotation below 100 KiB. */
const membersMax = 500;

const membersAnnotation = shoalKey('networks');
const labelPrefix = 'network.shoal.dev/';

/** Its value is `external` or `defined`. */
export const networkLabel = (network: string): string => labelPrefix + network;

/** Null unless the value is a list of members within the limits. The result is sorted, and has no duplicates. */
export function parseMembers(value: unknown): NetworkMember[] | null {
  if (!Array.isArray(value)) return null;
  const members = value.map((each: unknown) => ({
    network: textAt(each, 'network'),
    service: textAt(each, 'service'),
    isExternal: at(each, 'isExternal') === true,
  }));
  const names = members.flatMap(({ network, service }) => [network, service]);
  if (names.some((name) => nameError(name, 'label') !== null)) return null;
  const byKey = new Map(members.map((member) => [`${member.network} ${member.service}`, member]));
  if (byKey.size > membersMax || new Set(members.map(({ network }) => network)).size > sharedNetworksMax) return null;
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, member]) => member);
}

export function membersOf(namespace: KubeObject | null): NetworkMember[] {
  const text = namespace?.metadata.annotations?.[membersAnnotation];
  if (text === undefined) return [];
  try {
    return parseMembers(JSON.parse(text)) ?? [];
  } catch {
    return [];
  }
}

/** The namespace with exactly these members, and the labels that follow from them. */
export function withMembers(namespace: KubeObject, members: readonly NetworkMember[]): KubeObject {
  const { [membersAnnotation]: _old, ...others } = namespace.metadata.annotations ?? {};
  const labels = Object.fromEntries([
    ...Object.entries(namespace.metadata.labels ?? {}).filter(([key]) => !key.startsWith(labelPrefix)),
    ...members.map(({ network, isExternal }) => [networkLabel(network), isExternal ? 'external' : 'defined']),
  ]);
  const annotations = { ...others, ...(members.length > 0 && { [membersAnnotation]: JSON.stringify(members) }) };
  const { annotations: _replaced, ...metadata } = namespace.metadata;
  return {
    ...namespace,
    metadata: { ...metadata, labels, ...(Object.keys(annotations).length > 0 && { annotations }) },
  };
}
