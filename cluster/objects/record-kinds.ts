// Every kind of record that Shoal keeps for itself under `_shoal/`. No path of the API leads to them.

import { resourceName } from '../ids.ts';
import type { ResourceName } from '../ids.ts';

interface RecordKind {
  /** Whether a restored cluster starts with these records. Drop what describes the old machines or is made anew. */
  readonly restore: 'keep' | 'drop';
  /** Whether the nodes' agents hear of changes. */
  readonly wakesAgents: boolean;
  /**
   * Which workers receive records of this kind. With `some`, the type checker requires a rule in
   * `cluster/workers/own-set.ts`. A `derived` record is not stored in the cluster's state: each member computes it and
   * sends it to all of its workers.
   */
  readonly workers: 'none' | 'some' | 'all' | 'derived';
}

/** In alphabetical order. */
const recordKinds = {
  acmeaccounts: { restore: 'drop', wakesAgents: false, workers: 'none' },
  acmecertificates: { restore: 'drop', wakesAgents: false, workers: 'none' },
  acmeorders: { restore: 'drop', wakesAgents: false, workers: 'none' },
  awaitednodes: { restore: 'drop', wakesAgents: false, workers: 'none' },
  backups: { restore: 'drop', wakesAgents: false, workers: 'none' },
  chores: { restore: 'drop', wakesAgents: false, workers: 'none' },
  defaults: { restore: 'keep', wakesAgents: false, workers: 'none' },
  deletedvolumes: { restore: 'drop', wakesAgents: true, workers: 'some' },
  domains: { restore: 'drop', wakesAgents: false, workers: 'none' },
  drills: { restore: 'drop', wakesAgents: false, workers: 'none' },
  floatingips: { restore: 'drop', wakesAgents: true, workers: 'all' },
  imagealiases: { restore: 'drop', wakesAgents: false, workers: 'some' },
  images: { restore: 'drop', wakesAgents: true, workers: 'some' },
  imagetags: { restore: 'drop', wakesAgents: false, workers: 'some' },
  nodememory: { restore: 'drop', wakesAgents: false, workers: 'none' },
  notifications: { restore: 'drop', wakesAgents: false, workers: 'none' },
  podaddresses: { restore: 'drop', wakesAgents: true, workers: 'derived' },
  projectruns: { restore: 'drop', wakesAgents: false, workers: 'none' },
  replicatedvolumes: { restore: 'drop', wakesAgents: true, workers: 'some' },
  restorepoints: { restore: 'drop', wakesAgents: false, workers: 'none' },
  secrets: { restore: 'drop', wakesAgents: false, workers: 'some' },
  settings: { restore: 'drop', wakesAgents: false, workers: 'none' },
  spareimages: { restore: 'drop', wakesAgents: true, workers: 'some' },
  storagenodes: { restore: 'drop', wakesAgents: false, workers: 'some' },
  tokenkeys: { restore: 'drop', wakesAgents: true, workers: 'some' },
  volumetasks: { restore: 'drop', wakesAgents: true, workers: 'some' },
  workers: { restore: 'drop', wakesAgents: false, workers: 'some' },
  workloadmemory: { restore: 'drop', wakesAgents: false, workers: 'none' },
  zones: { restore: 'drop', wakesAgents: false, workers: 'none' },
} as const satisfies Record<string, RecordKind>;

export type RecordName = keyof typeof recordKinds;
export type RecordOfSomeWorkers = {
  [Name in RecordName]: (typeof recordKinds)[Name]['workers'] extends 'some' ? Name : never;
}[RecordName];

export const recordResource = (name: RecordName): ResourceName => resourceName(`_shoal/${name}`);

export const isRecordResource = (resource: string): boolean => resource.startsWith('_shoal/');

export const recordsWhere = (holds: (kind: RecordKind) => boolean): ResourceName[] =>
  (Object.keys(recordKinds) as RecordName[]).filter((name) => holds(recordKinds[name])).map(recordResource);
