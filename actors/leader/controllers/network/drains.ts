// Marks a deployed service's terminating pod once every live node has confirmed that its rules have dropped the pod. Its
// node then stops it as soon as its connections have closed. Without the mark, the drain takes its full time.

import { objectKey, peerId, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey, PeerId } from '../../../../cluster/ids.ts';
import { drainLimits } from '../../../../cluster/limits/drain.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { isEnded, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { owningPeer } from '../../../../cluster/objects/network/node-network.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  hasWatchedDrain,
  isUnrouted,
  unroutedAnnotation,
} from '../../../../cluster/objects/records/projects/drains.ts';
import type { EndpointSlice, Node, Pod } from '../../../../cluster/objects/types.ts';
import { mayBypassRules } from '../../../../cluster/state/ingress/ingress-backends.ts';
import { supports } from '../../../../cluster/state/level.ts';
import { slicesOfService } from '../../../../cluster/state/network/service-slices.ts';
import { isHandingOver } from '../../../../cluster/state/projects/handovers.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { servicesSelecting } from '../../../../cluster/state/selecting.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { PeerServices, RouteQuestion } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';

interface Inquiry {
  readonly uid: string;
  isConfirmed: boolean;
}

export function createDrainController(services: PeerServices): ControllerDefinition {
  /** By the pod's key. An entry lasts as long as a drain, so each pod is asked about at most once in that time. */
  const inquiries = new Map<string, Inquiry>();

  function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
    const pod = get<Pod>(state, key as ObjectKey);
    if (pod === null || !isDraining(state, pod)) return nothing;
    const inquiry = inquiries.get(key);
    if (inquiry === undefined) ask(state, key, pod, context);
    if (inquiry?.uid !== pod.metadata.uid || !inquiry.isConfirmed) return nothing;
    const annotations = { ...pod.metadata.annotations, [unroutedAnnotation]: pod.metadata.uid };
    return {
      steps: [{ ops: [updateOp(resources.pods, pod, { ...pod, metadata: { ...pod.metadata, annotations } })] }],
    };
  }

  function ask(state: State, key: string, pod: Pod, context: ReconcileContext): void {
    if (inquiries.size >= drainLimits.podsMax || services.isBacklogged?.() === true) return;
    const question = questionAbout(state, pod);
    if (question === null) return;
    const inquiry: Inquiry = { uid: pod.metadata.uid, isConfirmed: false };
    inquiries.set(key, inquiry);
    services.clock.setTimeout(() => inquiries.delete(key), drainLimits.seconds * 1_000);
    services.askRoutes?.(livePeers(state), question, (isDropped) => {
      inquiry.isConfirmed = isDropped;
      if (isDropped) context.wake?.();
    });
  }

  /** A node whose peer has just stopped still routes by its old rules, so it counts until it is given up. */
  function livePeers(state: State): readonly PeerId[] {
    return list<Node>(state, resources.nodes).flatMap((node) => {
      const id = owningPeer(node);
      if (id === null) return [];
      return isReadyNode(node) || services.liveness(peerId(id)).status !== 'dead' ? [peerId(id)] : [];
    });
  }

  // The drains that a new leader finds are about to end anyway.
  return {
    name: 'drains',
    component: 'drain-controller',
    keysOf,
    allKeys: () => [],
    startsIdle: () => true,
    reconcile,
  };
}

function keysOf(state: State, { key, object }: Change): readonly string[] {
  if (state.objects.count(resources.nodes) > drainLimits.nodesMax || !supports(state, 'early-stops')) return [];
  const { resource, namespace } = splitKey(key);
  if (resource === resources.pods) return isTerminating(object as Pod) && hasWatchedDrain(object as Pod) ? [key] : [];
  if (resource !== resources.endpointSlices) return [];
  return ((object as EndpointSlice).endpoints ?? []).flatMap(({ conditions, targetRef }) =>
    conditions?.terminating === true && targetRef?.name ? [objectKey(resources.pods, namespace, targetRef.name)] : [],
  );
}

/** A host port leads to its pod for as long as that runs. */
function isDraining(state: State, pod: Pod): boolean {
  if (!isTerminating(pod) || isEnded(pod) || isUnrouted(pod) || !hasWatchedDrain(pod)) return false;
  const { containers } = pod.spec;
  if (containers.some(({ ports = [] }) => ports.some(({ hostPort }) => hostPort))) return false;
  return containers.some(({ lifecycle }) => lifecycle?.preStop?.sleep !== undefined) || isHandingOver(state, pod);
}

/** Null while a slice has yet to show the pod as terminating, and if clients may reach it without the nodes' rules. */
function questionAbout(state: State, pod: Pod): RouteQuestion | null {
  const ip = pod.status?.podIP;
  const selecting = servicesSelecting(state, pod);
  if (!ip || selecting.some((service) => mayBypassRules(state, service))) return null;
  const slices = selecting.flatMap((service) => slicesOfService(state, service));
  const own = slices.flatMap(({ endpoints = [] }) => endpoints.filter(({ addresses }) => addresses.includes(ip)));
  if (own.some(({ conditions }) => conditions?.terminating !== true)) return null;
  return { ip, revision: Math.max(0, ...slices.map(({ metadata }) => Number(metadata.resourceVersion))) };
}
