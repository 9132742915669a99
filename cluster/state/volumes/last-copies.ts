// Whether a node may be drained or removed, as far as the copies of replicated volumes and its DNS records go.

import { objectKey } from '../../ids.ts';
import type { Op } from '../../objects/commands.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { resources, updateOp } from '../../objects/objects.ts';
import { isHandingOver, minCopiesAnnotation } from '../../objects/kinds/replicated-class.ts';
import { storageNodeKey, volumeRecords } from '../../objects/records/volumes/replicated-volume.ts';
import type { StorageNode, VolumeRecord } from '../../objects/records/volumes/replicated-volume.ts';
import type { Node } from '../../objects/types.ts';
import { get, list } from '../query.ts';
import { allVolumeHealth, volumesRelyingOn } from './replicated-volumes.ts';
import type { VolumeHealth } from './replicated-volumes.ts';
import type { State } from '../state.ts';
import { dnsObstacle } from '../ingress/zone.ts';
import { storageServersIn } from '../nodes/servers.ts';
import { withCordon } from '../../objects/records/nodes/chores.ts';
import { deletedVolumeNamed } from './deleted-volumes.ts';

export const volumeText = ({ claim, name }: VolumeHealth): string =>
  claim === null ? `volume ${name}` : `claim ${claim}`;

/** The volumes without a PersistentVolume of which this node has a good copy. Deleted data holds up nothing. */
const retainedOn = (state: State, name: string): readonly VolumeRecord[] =>
  list<VolumeRecord>(state, volumeRecords).filter(
    ({ metadata, retained }) =>
      retained?.some(({ node, inSync }) => inSync && node === name) && !deletedVolumeNamed(state, metadata.name),
  );

/** Those of them that have no good copy on a node that stays. Nothing rebuilds their copies. */
function lastRetainedOn(state: State, name: string): readonly string[] {
  const stays = (other: string): boolean => {
    const node = get<Node>(state, objectKey(resources.nodes, '', other));
    return other !== name && node !== null && isReadyNode(node) && !isHandingOver(node);
  };
  return retainedOn(state, name)
    .filter(({ retained }) => !retained?.some(({ node, inSync }) => inSync && stays(node)))
    .map(({ metadata }) => `the retained volume ${metadata.name}`);
}

/** Says which volumes have no good copy but the one on this node; null if there are none. */
export function lastCopyProblem(state: State, node: string): string | null {
  const [first, ...others] = [
    ...volumesRelyingOn(state, node, () => 1).map(volumeText),
    ...lastRetainedOn(state, node),
  ];
  if (first === undefined) return null;
  return `node ${node} holds the last good copy of ${first}${others.length === 0 ? '' : ` and of ${others.length} more`}`;
}

export interface DrainObstacle {
  /** What the drain waits for, in whole sentences. */
  readonly summary: string;
  /** The summary, and how kubectl can drain anyway. */
  readonly message: string;
  /** No other node can take a copy, so waiting won't help. */
  readonly isHopeless: boolean;
}

/**
 * Why a drain of this node has to wait; null if it need not, or if the node isn't both ready and cordoned. Each volume
 * must keep enough good copies for writes. Those on other cordoned nodes don't count: they may be shut down too.
 */
export function drainObstacle(state: State, node: Node): DrainObstacle | null {
  if (!isHandingOver(node) || !isReadyNode(node)) return null;
  const { name } = node.metadata;
  const [first, ...others] = allVolumeHealth(state)
    .flatMap((volume) => shortageWithout(state, volume, name) ?? [])
    .sort((a, b) => Number(b.isHopeless) - Number(a.isHopeless));
  if (first === undefined) {
    const dns = dnsObstacle(state, name);
    if (dns === null) return null;
    return { summary: `${dns}.`, message: `${dns}. To drain anyway, pass --disable-eviction`, isHopeless: false };
  }
  const more = others.length === 0 ? '' : ` Other volumes need the node too; see \`shoal volume\`.`;
  const summary = `${first.message}.${more}`;
  return { ...first, summary, message: `${summary} To drain anyway and let writes wait, pass --disable-eviction` };
}

function shortageWithout(state: State, volume: VolumeHealth, name: string): Omit<DrainObstacle, 'summary'> | null {
  if (!volume.copies.some((copy) => copy.node === name && copy.current)) return null;
  const others = volume.copies.flatMap((copy) => {
    const node = copy.node === name ? null : get<Node>(state, objectKey(resources.nodes, '', copy.node));
    return node === null ? [] : { ...copy, isCordoned: isHandingOver(node) };
  });
  const awaited = others.filter((copy) => copy.state !== 'InSync' || copy.isCordoned);
  const good = others.length - awaited.length,
    needed = volume.claim === null ? 1 : volume.requiredCopies;
  if (good >= needed) return null;
  const shortage = others.some((copy) => copy.state === 'InSync')
    ? `${volumeText(volume)} needs ${needed} good ${needed === 1 ? 'copy' : 'copies'}, and has ${good} without node ${name}`
    : `node ${name} holds the last good copy of ${volumeText(volume)}`;
  if (awaited.length > 0) {
    const copies = awaited.map((copy) => `${copy.node} (${copy.state === 'InSync' ? 'cordoned' : copy.state})`);
    return { message: `${shortage}. Waiting for the copy on ${copies.join(' or ')}`, isHopeless: false };
  }
  if (canTakeCopy(state, volume, name))
    return { message: `${shortage}. Waiting for a new copy on another node`, isHopeless: false };
  const lower = `, or lower the minimum with \`kubectl annotate --overwrite pv ${volume.name} ${minCopiesAnnotation}=${good}\``;
  return {
    message:
      `${shortage}. This drain can never finish, because no other node can take a copy. ` +
      `Add or uncordon a node with room${good > 0 ? lower : ''}`,
    isHopeless: true,
  };
}

export interface LeaveObstacle {
  readonly message: string;
  /** Another node can take the copy, and will once this one is cordoned. */
  readonly passes: boolean;
}

/**
 * A node that is up must leave each volume with enough good copies for writes, and any node with one. The last copy
 * doesn't count if its node is cordoned: that node may be leaving too.
 */
export function leaveObstacle(state: State, name: string): LeaveObstacle | null {
  const nodeNamed = (each: string): Node | null => get<Node>(state, objectKey(resources.nodes, '', each));
  const node = nodeNamed(name),
    isUp = node !== null && isReadyNode(node);
  const obstacles = allVolumeHealth(state).flatMap((volume): LeaveObstacle[] => {
    const own = volume.copies.find((copy) => copy.node === name);
    if (own?.current !== true) return [];
    const good = volume.copies
      .filter((copy) => copy !== own && copy.state === 'InSync')
      .flatMap((copy) => nodeNamed(copy.node) ?? []);
    const isLast = good.every(isHandingOver);
    if (!isLast && (!isUp || good.length >= volume.requiredCopies)) return [];
    const message = isLast
      ? `it holds the last good copy of ${volumeText(volume)}${good.length === 0 ? '' : ' but for those on cordoned nodes'}`
      : `${volumeText(volume)} would have too few good copies for writes`;
    return [{ message, passes: isUp && own.state === 'InSync' && canTakeCopy(state, volume, name) }];
  });
  for (const volume of lastRetainedOn(state, name))
    obstacles.push({
      message: `it holds the last good copy of ${volume}, which moves only once its PersistentVolume is created again`,
      passes: false,
    });
  const inDns = dnsObstacle(state, name);
  if (inDns !== null) obstacles.push({ message: inDns, passes: true });
  return obstacles.find(({ passes }) => !passes) ?? obstacles[0] ?? null;
}

/** A node with copies or DNS records is cordoned first, so that two that leave at once don't count on each other. */
export function cordonBeforeLeaving(state: State, name: string, chore?: string): Op | null {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null || isHandingOver(node)) return null;
  const copies = volumesRelyingOn(state, name, () => Infinity).length + retainedOn(state, name).length;
  if (copies === 0 && dnsObstacle(state, name) === null) return null;
  return updateOp(resources.nodes, node, withCordon(node, chore));
}

function canTakeCopy(state: State, volume: VolumeHealth, leaving: string): boolean {
  return storageServersIn(state).some((node) => {
    const { name } = node.metadata,
      copy = volume.copies.find((each) => each.node === name);
    if (name === leaving || !isReadyNode(node) || isHandingOver(node)) return false;
    if (copy !== undefined) return ['Creating', 'Resyncing', 'Stale'].includes(copy.state);
    const report = get<StorageNode>(state, storageNodeKey(name));
    return report !== null && report.problem === null && report.freeBytes >= volume.sizeBytes;
  });
}
