// What a restored cluster remembers of the old one. No path of the API leads to these objects.

import { objectKey } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import { backupLimits } from '../../limits/backup.ts';
import type { ClusterIdentity } from '../../objects/records/backups/backup-record.ts';
import { resources } from '../../objects/objects.ts';
import { parseTime } from '../../objects/values/time.ts';
import type { KubeObject, Node, Pod, Taint } from '../../objects/types.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { recordResource } from '../../objects/record-kinds.ts';
import { uninitializedTaint } from '../../objects/network/cloud-provider.ts';
import { controlPlaneLabel, workerLabel } from '../../objects/records/nodes/workers.ts';
import { witnessLabel } from '../../objects/records/nodes/witness.ts';

/** What a node gets back when it joins under its old name. Deleted once it has. */
export interface AwaitedNode extends KubeObject {
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
  /** Kept out of the API meanwhile, because a DaemonSet deletes the pods of a missing node. */
  readonly daemonPods: readonly Pod[];
}

export const awaitedNodes = recordResource('awaitednodes');

export const awaitedNode = (state: State, name: string): AwaitedNode | null =>
  get<AwaitedNode>(state, objectKey(awaitedNodes, '', name));

/** A new Node with the labels and taints that it had in the backup. Its own labels take precedence. */
export function withRestoredSettings<T extends { metadata: { name: string; labels: object }; spec?: Node['spec'] }>(
  state: State,
  node: T,
): T {
  const awaited = awaitedNode(state, node.metadata.name);
  if (awaited === null) return node;
  const labels = { ...awaited.labels };
  // The role is that of the machine that joins, whoever had its name before.
  delete labels[witnessLabel];
  // A worker that joins under a former member's name must not inherit that member's control-plane label.
  if (workerLabel in node.metadata.labels) delete labels[controlPlaneLabel];
  const taints = awaited.taints.filter(({ key }) => key !== uninitializedTaint.key);
  if (node.spec?.taints?.some(({ key }) => key === uninitializedTaint.key)) taints.push(uninitializedTaint);
  const metadata = { ...node.metadata, labels: { ...labels, ...node.metadata.labels } };
  return { ...node, metadata, ...(taints.length === 0 ? {} : { spec: { taints } }) };
}

/** The record that marks a restored cluster. Its `creationTimestamp` is the time of the restore. */
export const restoreMarkKey: ObjectKey = objectKey(recordResource('settings'), '', 'restore');

/** A restore keeps the uid of `kube-system`, so a restored cluster is known by its mark. */
export function identityOf(state: State): ClusterIdentity {
  const founder = get(state, objectKey(resources.namespaces, '', 'kube-system'))?.metadata.uid.slice(0, 8) ?? '';
  const mark = get<KubeObject & Partial<ClusterIdentity>>(state, restoreMarkKey);
  if (mark === null) return { id: founder, ancestors: [] };
  // Marks before release 0.5.0 name no ancestors.
  const { ancestors = [{ id: founder, untilMs: parseTime(mark.metadata.creationTimestamp) ?? 0 }] } = mark;
  return { id: mark.metadata.uid.slice(0, 8), ancestors };
}

/** True for a while after a node has joined a freshly restored cluster, whose replicas all began on the first nodes. */
export function isSpreadingAfterRestore(state: State, nowWallMs: number): boolean {
  const restoredMs = parseTime(get(state, restoreMarkKey)?.metadata.creationTimestamp);
  if (restoredMs === null || nowWallMs > restoredMs + backupLimits.rejoinMsMax) return false;
  const nodes = list<Node>(state, resources.nodes);
  return (
    nodes.length > 1 &&
    nodes.some(({ metadata }) => nowWallMs < (parseTime(metadata.creationTimestamp) ?? 0) + backupLimits.spreadMs)
  );
}

/**
 * On a restored pod of a DaemonSet: the revision at which its update had halted. The broken pod that halted it may
 * be on a node that hasn't returned.
 */
export const haltedRevisionAnnotation = 'shoal.dev/halted-revision';
