// Begins one of a scenario's faults now, on whichever nodes or pods its targets stand for.

import type { Pod } from '../../../../cluster/objects/types.ts';
import type { StopKind } from '../../../programs/kernel/restartable.ts';
import { BadInput } from '../../../world/artefact.ts';
import { describeDegradation } from '../../file/degradation.ts';
import { describeReach, needsPrograms, targetNodes } from '../../file/faults.ts';
import type { Blow } from '../../file/faults.ts';
import { isPodTarget, isSinglePod } from '../../file/pod-target.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { degradeDisks, degradeNetwork, degradePrograms, followPods, isolatePods, pausePod } from '../hinder-pods.ts';
import type { Reach } from '../hinder-pods.ts';
import type { Inject } from './inject.ts';
import { together } from '../overlap.ts';
import type { Undo } from '../overlap.ts';
import { findPods, injectPodFault, podsNamedBy } from '../pod-faults.ts';
import type { PodFault } from '../pod-faults.ts';
import { displayName } from '../result.ts';
import { isReplica } from '../applications.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { list } from '../../../../cluster/state/query.ts';

type Fault = Omit<Blow, 'forMs'>;

export interface Strike {
  /** Such as `node node-1`. Empty if the targets matched nothing. */
  readonly hit: readonly string[];
  /** Null for pods that were killed or crashed, which recover by themselves. */
  readonly undo: Undo | null;
}

interface Lasting {
  /** Those that it affects. */
  readonly nodes: readonly string[];
  /** Such as `pod web-0`, if the fault has chosen its pods for good. */
  readonly pods?: readonly string[];
  /** As in the fault's result. */
  readonly how?: string;
  readonly undo: Undo;
}

export const titleOf = ({ metadata }: Pod): string => `pod ${displayName(metadata)}`;

/** Whether a fault kills or crashes pods at one instant. Such pods recover by themselves. */
export const hitsPodsAtOnce = <Given extends Fault>(fault: Given): fault is Given & { readonly action: PodFault } =>
  (fault.action === 'kill' || fault.action === 'crash') && !fault.inPlace && fault.targets.some(isPodTarget);

export async function strike(cluster: AnyCluster, inject: Inject, fault: Fault): Promise<Strike> {
  const { action, targets } = fault;
  if (needsPrograms(fault))
    throw new BadInput(`this "${action}" works only in a scenario's faults, on simulated programs`);
  if (hitsPodsAtOnce(fault)) {
    const pods = findPods(cluster, targets).flat();
    for (const pod of pods) await injectPodFault(cluster, fault.action, pod);
    return { hit: pods.map(titleOf), undo: null };
  }
  const { nodes, pods, undo } = beginLasting(cluster, inject, fault, false);
  return { hit: pods ?? nodes.map((name) => `node ${name}`), undo };
}

/** For a fault that stays in force until it is undone. */
export function beginLasting(cluster: AnyCluster, inject: Inject, fault: Fault, willEnd: boolean): Lasting {
  const { action, targets, by, apartFrom, direction } = fault;
  if (fault.inPlace) return beginInPlace(cluster, fault, willEnd);
  const isNode = (target: string): boolean => !isPodTarget(target);
  const far = apartFrom && {
    nodes: nodesNamedBy(cluster, apartFrom.filter(isNode)),
    pods: apartFrom.filter(isPodTarget),
  };
  if (targets.some(isPodTarget)) return beginOnPods(cluster, fault, { far, direction }, willEnd);
  const nodes = nodesNamedBy(cluster, targets);
  return {
    nodes,
    // Beside programs' output, a fault has to explain itself.
    how: by && cluster.hosts.runCode ? describeDegradation(by) : describeReach(fault),
    undo: inject(action as Parameters<Inject>[0], nodes, willEnd, by, { others: far?.nodes, direction }),
  };
}

const stopKinds: Partial<Record<Fault['action'], StopKind>> = { kill: 'power cut', crash: 'crash' };

function beginInPlace(cluster: AnyCluster, { action, targets }: Fault, willEnd: boolean): Lasting {
  const isOnPods = targets.some(isPodTarget);
  const chosen = findPods(cluster, targets.filter(isPodTarget)).flat();
  if (isOnPods && chosen.length === 0) return { nodes: [], pods: [], undo() {} };
  const nodes = isOnPods ? nodesOf(chosen) : nodesNamedBy(cluster, targets);
  const isHit = ({ metadata, spec }: Pod): boolean =>
    isOnPods ? chosen.some((pod) => pod.metadata.uid === metadata.uid) : nodes.includes(spec.nodeName ?? '');
  const how = 'in place';
  const target = (isOnPods ? chosen.map(titleOf) : nodes).join(', ');
  const detail = { by: undefined, how, target, isUnseen: true, ...(isOnPods && { pods: chosen }) };
  const announce = (phase: 'begin' | 'end'): unknown =>
    cluster.events.emit('fault', isOnPods ? [] : nodes, phase, action, willEnd, detail);
  announce('begin');
  const kind = stopKinds[action] ?? 'clean stop';
  const restart = cluster.kernel?.stopInPlace(isHit, kind);
  if (kind === 'power cut') for (const node of nodes) cluster.hosts.cutPower?.(node);
  return {
    nodes,
    ...(isOnPods && { pods: chosen.map(titleOf) }),
    how,
    undo() {
      restart?.();
      announce('end');
    },
  };
}

const nodesOf = (pods: readonly Pod[]): string[] => [...new Set(pods.flatMap(({ spec }) => spec.nodeName ?? []))];

function beginOnPods(cluster: AnyCluster, fault: Fault, reach: Reach, willEnd: boolean): Lasting {
  const { action, targets, by } = fault;
  // To `degrade`, a plain selector means all pods that match, now or later.
  const isOpen = action === 'degrade' && targets.every(isSinglePod);
  const chosen = isOpen ? [] : findPods(cluster, targets).flat();
  if (!isOpen && chosen.length === 0) return { nodes: [], pods: [], undo() {} };
  const pods = (): Pod[] => (isOpen ? targets.flatMap((target) => podsNamedBy(cluster, target)) : chosen);
  const how = [describeReach(fault), by && describeDegradation(by)].filter(Boolean).join(', ');
  const target = (isOpen ? targets : chosen.map(titleOf)).join(', ');
  const announce = (phase: 'begin' | 'end'): unknown =>
    cluster.events.emit('fault', [], phase, action, willEnd, { by, how, target, pods: pods() });

  function begin(): Undo {
    if (action === 'pause') return together(chosen.map((pod) => pausePod(cluster, pod)));
    if (by === undefined) return isolatePods(cluster, chosen, reach);
    const includes = followPods(cluster, pods);
    const matches = (pod: Pod): boolean => (isOpen ? pods().includes(pod) : includes(pod.metadata.uid));
    return together([
      degradeNetwork(cluster, includes, reach, by),
      degradeDisks(cluster, includes, by),
      degradePrograms(cluster, matches, by),
    ]);
  }

  announce('begin');
  const end = begin();
  return {
    nodes: nodesOf(pods()),
    ...(!isOpen && { pods: chosen.map(titleOf) }),
    // The effects on modelled requests show in the clients' measures.
    ...((by?.slowdown ?? by?.errors) === undefined && { how }),
    undo() {
      end();
      announce('end');
    },
  };
}

export function nodesNamedBy(cluster: AnyCluster, targets: readonly string[]): string[] {
  const named = targets.flatMap<{ name: string }>((target) =>
    target === 'leader' ? (cluster.leader() ?? []) : targetNodes(target, [...cluster.nodes.values()]),
  );
  return [...new Set(named.map(({ name }) => name))];
}

/** As `namespace/name`. */
export function sparedPods(cluster: AnyCluster, targets: readonly string[]): string[] {
  const nodes = nodesNamedBy(cluster, targets);
  const named = targets.flatMap((target) => podsNamedBy(cluster, target));
  return list<Pod>(cluster.state(), resources.pods)
    .filter((pod) => isReplica(pod) && (named.includes(pod) || nodes.includes(pod.spec.nodeName ?? '')))
    .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
}
