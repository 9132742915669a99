// Fenced failover, by the true time: a pod runs only under its lease, and is replaced only after it (docs/guides/fencing.md).

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { Lease, Node, Pod } from '../../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import { isOver, isReady } from '../facts/phases.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';
import { nameOf, podOf } from '../facts/objects.ts';
import { viewOfState } from '../facts/view.ts';
import type { View } from '../facts/view.ts';

const oracle = 'runs-under-lease';
/** The watchdog looks ten times a second. */
const killMs = 300;
/** The shortest lease of a pod with a replicated volume, and the longest: that of a restart. */
const volumeLeaseMs = { min: 8_000, max: 60_000 };
const runLeaseMs = 180_000;

interface Renewal {
  readonly appendedMs: number;
  readonly committedMs: number;
  readonly leaseMs: number;
}

export function auditFencing({ report, nowMs, drift, history }: AuditContext): Audit {
  /** By pod uid: when its Lease's last change was appended, which is after the node read its clock, and committed. */
  const renewals = new Map<string, Renewal>();
  /** The running containers of fenced pods that can move, by id. */
  const running = new Map<string, ContainerFact>();

  function checkLease(container: ContainerFact): void {
    const { appendedMs = -Infinity, leaseMs = 0 } = renewals.get(container.pod.uid) ?? {};
    const ageMs = nowMs() - appendedMs;
    if (ageMs <= leaseMs / (1 - drift) + killMs) return;
    report(
      oracle,
      `${container.id} of ${container.pod.name} was still running ${Math.round(ageMs)} ms after its last renewal; its ` +
        `lease lasts ${leaseMs} ms`,
    );
  }

  return {
    committed(commit) {
      for (const { type, object: lease } of commit.of<Lease>(resources.leases)) {
        if (type === 'DELETED' || !nameOf(lease).startsWith('fence-')) continue;
        const uid = nameOf(lease).slice('fence-'.length),
          key = history.keyOfUid(uid);
        const pod = key === null ? null : (history.objectAt(key, history.applied()) as Pod | null);
        // A renewal that arrives after the failover extends nothing.
        if (pod?.metadata.uid !== uid || isOver(pod)) continue;
        const leaseMs = (lease.spec?.leaseDurationSeconds ?? 0) * 1_000,
          hasVolumes = lease.metadata.annotations?.['shoal.dev/fenced-volumes'] !== undefined;
        const asked = annotatedMsOf(pod) || (isLeasedRun(pod) && !hasVolumes ? runLeaseMs : 0);
        const longestMs = hasVolumes || isLeasedWorker(pod) ? Math.max(asked, volumeLeaseMs.max) : asked;
        if (leaseMs < (asked || volumeLeaseMs.min) || leaseMs > longestMs) {
          report(
            oracle,
            `${nameOf(pod)} took a lease of ${leaseMs} ms, which is not what its annotation or volume calls for`,
          );
        }
        renewals.set(uid, { appendedMs: commit.appendedMs, committedMs: nowMs(), leaseMs });
        if (isTiedToNode(commit.view, pod)) {
          report(oracle, `${nameOf(pod)} took a fencing lease, although its local volume leaves it nowhere to go`);
        }
      }
      for (const { object: pod, before } of commit.of<Pod>(resources.pods)) {
        if (pod.status?.reason !== 'FencedFailover' || before?.status?.reason === 'FencedFailover') continue;
        const { committedMs = Infinity, leaseMs = 0 } = renewals.get(pod.metadata.uid) ?? {};
        const waitedMs = commit.appendedMs - committedMs;
        const dueMs = ((leaseMs * 4) / 3 + 2_000) / (1 + drift) - 1;
        if (waitedMs < dueMs) {
          report(
            oracle,
            `${nameOf(pod)} failed over ${Math.round(waitedMs)} ms after its last renewal; expected at least ` +
              `${Math.round(dueMs)} ms`,
          );
        }
        commit.justify(oracle, `${nameOf(pod)} failed over`, (view) => {
          const node = view.get<Node>(resources.nodes, '', pod.spec.nodeName);
          return node !== null && isReady(node) ? 'its node is ready' : null;
        });
      }
    },
    container(node, what, container) {
      if (what !== 'started') return void running.delete(container.id);
      const view = node.view() ?? viewOfState(history.state),
        pod = podOf(view, container.pod);
      if (pod === null || !isFenced(view, pod) || isTiedToNode(view, pod)) return;
      running.set(container.id, container);
      checkLease(container);
    },
    everySecond() {
      for (const container of running.values()) checkLease(container);
    },
    unsettled: (view) =>
      firstFinding(oracle, view.list(resources.leases, 'kube-node-lease'), (lease) => {
        const isUsed = view
          .list<Pod>(resources.pods)
          .some((pod) => nameOf(lease) === `fence-${pod.metadata.uid}` && !isOver(pod));
        return isUsed || !nameOf(lease).startsWith('fence-')
          ? null
          : `Lease ${nameOf(lease)} still exists, although its pod has ended`;
      }),
  };
}

const annotatedMsOf = ({ metadata }: Pod): number =>
  Number(metadata.annotations?.['shoal.dev/fenced-failover-seconds'] ?? 0) * 1_000;

const volumesOf = (view: View, { metadata, spec }: Pod): readonly PersistentVolume[] =>
  (spec.volumes ?? []).flatMap(({ persistentVolumeClaim }) => {
    const claim =
      persistentVolumeClaim &&
      view.get<PersistentVolumeClaim>(storage.claims, metadata.namespace, persistentVolumeClaim.claimName);
    return (claim && view.get<PersistentVolume>(storage.volumes, '', claim.spec.volumeName)) ?? [];
  });

const isReplicated = ({ spec }: PersistentVolume): boolean => spec.csi?.driver === 'replicated.shoal.dev';

const isLeasedRun = ({ metadata }: Pod): boolean =>
  metadata.labels?.['shoal.dev/schedule'] !== undefined && metadata.annotations?.['shoal.dev/always-fenced'] === 'true';

const isLeasedWorker = (pod: Pod): boolean =>
  controllerOf(pod)?.kind === 'ReplicaSet' && pod.metadata.annotations?.['shoal.dev/always-fenced'] === 'true';

const isWaived = (view: View, { metadata }: Pod): boolean =>
  view.get<Lease>(resources.leases, 'kube-node-lease', `fence-${metadata.uid}`)?.metadata.annotations?.[
    'shoal.dev/not-fenced'
  ] !== undefined;

const isFenced = (view: View, pod: Pod): boolean =>
  annotatedMsOf(pod) > 0 ||
  ((isLeasedRun(pod) || isLeasedWorker(pod)) && !isWaived(view, pod)) ||
  volumesOf(view, pod).some(isReplicated);

const isTiedToNode = (view: View, pod: Pod): boolean =>
  volumesOf(view, pod).some((volume) => volume.spec.nodeAffinity !== undefined && !isReplicated(volume));
