// Graceful node shutdown: stops the ordinary pods, then the critical ones, before the host goes down.
// Unlike in Kubernetes, a pod that can restart doesn't fail. It runs again after a reboot, with its data.
// A fenced worker or a pod with a replicated volume does fail, so that its replacement needn't wait for its lease.

import { shutdownLimits } from '../../cluster/limits/shutdown.ts';
import { failsOver, isLeasedWorker } from '../../cluster/objects/records/nodes/fencing.ts';
import { copyOn, inSyncSet, isOpen, volumeRecords } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { leaseTermsOf } from '../../cluster/state/nodes/fencing.ts';
import { mobilityOf } from '../../cluster/state/mobility.ts';
import { list, podsOnNode } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import { isEnded } from '../../cluster/objects/kinds/pod-state.ts';
import type { PeerServices } from '../core/services.ts';
import type { PodActor } from './kubelet/pod-actor.ts';
import { containersOf } from './pod/context.ts';
import type { Verdict } from './pod/context.ts';
import { isCritical } from './pressure/conditions.ts';

/** The longest grace period that each group of pods gets. */
export interface ShutdownGrace {
  readonly ordinaryMs: number;
  readonly criticalMs: number;
}

const terminated: Verdict = {
  reason: 'Terminated',
  message: 'Pod was terminated in response to imminent node shutdown.',
  disruption: true,
};

/** Calls `done` once the pods have stopped and the cluster knows it, or the time for that has run out. */
export function shutDownPods(
  services: PeerServices,
  pods: readonly PodActor[],
  grace: ShutdownGrace,
  done: () => void,
): void {
  const moving = new Set(
    pods
      .map((actor) => actor.pod())
      .filter((pod) => handsOver(services.state(), pod))
      .map(({ metadata }) => metadata.uid),
  );

  function waitUntil(condition: () => boolean, leftMs: number, next: () => void): void {
    if (condition() || leftMs <= 0) return next();
    const { pollMs } = shutdownLimits;
    services.clock.setTimeout(() => waitUntil(condition, leftMs - pollMs, next), pollMs);
  }

  function stopGroup(group: readonly PodActor[], graceMs: number, next: () => void): void {
    for (const actor of group) {
      const hasRun = actor.context().containers.length > 0;
      if (moving.has(actor.pod().metadata.uid) || (actor.pod().spec.restartPolicy === 'Never' && hasRun)) {
        actor.evict(terminated, graceMs);
      } else actor.shutDown(graceMs);
    }
    const isDone = (actor: PodActor): boolean =>
      moving.has(actor.pod().metadata.uid) ? actor.context().volumes === 'unmounted' : hasStopped(actor);
    waitUntil(() => group.every(isDone), graceMs + shutdownLimits.killMs, next);
  }

  const ordinary = pods.filter((actor) => !isCritical(actor.pod()));
  const critical = pods.filter((actor) => isCritical(actor.pod()));
  const isReported = (): boolean =>
    podsOnNode(services.state(), services.self.name).every((pod) =>
      moving.has(pod.metadata.uid) ? isEnded(pod) : looksStopped(pod),
    );
  // Otherwise the replacement would wait for the pod's lease to expire.
  const areVolumesReleased = (): boolean =>
    list<VolumeRecord>(services.state(), volumeRecords).every(
      ({ attachment }) => attachment?.node !== services.self.name || attachment.pods.some((uid) => !moving.has(uid)),
    );
  // Otherwise writes on other nodes would wait until this node's copy has timed out.
  const areCopiesSpared = (): boolean =>
    list<VolumeRecord>(services.state(), volumeRecords).every((record) => !isDroppingCopy(record, services.self.name));
  const isUnmounting = (): boolean =>
    list<VolumeRecord>(services.state(), volumeRecords).some(
      ({ attachment }) => attachment?.node === services.self.name && attachment.pods.length === 0,
    );
  const awaitUnmounts = (): void => waitUntil(() => !isUnmounting(), shutdownLimits.unmountMs, done);
  const awaitReports = (): void =>
    waitUntil(() => isReported() && areVolumesReleased() && areCopiesSpared(), shutdownLimits.reportMs, awaitUnmounts);
  stopGroup(ordinary, grace.ordinaryMs, () => stopGroup(critical, grace.criticalMs, awaitReports));
}

function handsOver(state: State, pod: Pod): boolean {
  const terms = leaseTermsOf(state, pod);
  if (terms === null || !failsOver(pod) || mobilityOf(state, pod) !== 'movable') return false;
  return terms.volumes.length > 0 || isLeasedWorker(pod);
}

/** The volume is in use and can do without this node's copy, but has yet to open an epoch without it. */
function isDroppingCopy(record: VolumeRecord, node: string): boolean {
  const copy = copyOn(record, node);
  if (copy === undefined || record.attachment === null) return false;
  const others = inSyncSet(record).filter((each) => each !== copy);
  return others.length >= record.requiredCopies && (copy.role === 'member' || !isOpen(record));
}

function hasStopped(actor: PodActor): boolean {
  const view = actor.view();
  return view.stopped || containersOf(actor.pod()).every(({ name }) => view.container(name).stopped);
}

function looksStopped(pod: Pod): boolean {
  if (pod.spec.restartPolicy === 'Never') return isEnded(pod);
  return (pod.status?.containerStatuses ?? []).every(({ state }) => state?.running === undefined);
}
