// Fenced failover, by the true time: a pod runs only under its lease, and is replaced only after it (docs/fencing.md).

import { resources } from '../../../cluster/objects/objects.ts';
import { storage } from '../../../cluster/objects/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../cluster/objects/storage.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import { isOver, isReady } from '../facts/phases.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';
import { nameOf, podOf } from '../facts/objects.ts';
import { viewOfState } from '../facts/view.ts';
import type { View } from '../facts/view.ts';

const oracle = 'runs-under-lease';
/** The watchdog looks ten times a second. */
const killMs = 300;

export function auditFencing({ report, nowMs, drift, history }: AuditContext): Audit {
  /** By pod uid: when its Lease's last change was appended, which is after the node read its clock, and committed. */
  const renewals = new Map<string, { readonly appendedMs: number; readonly committedMs: number }>();
  /** The running containers of fenced pods that can move, by id. */
  const running = new Map<string, { readonly container: ContainerFact; readonly leaseMs: number }>();

  function checkLease(container: ContainerFact, leaseMs: number): void {
    const ageMs = nowMs() - (renewals.get(container.pod.uid)?.appendedMs ?? -Infinity);
    if (ageMs <= leaseMs / (1 - drift) + killMs) return;
    report(oracle,
      `${container.id} of ${container.pod.name} was still running ${Math.round(ageMs)} ms after its last renewal; its `
      + `lease lasts ${leaseMs} ms`);
  }

  return {
    committed(commit) {
      for (const { type, object: lease } of commit.of(resources.leases)) {
        if (type === 'DELETED' || !nameOf(lease).startsWith('fence-')) continue;
        const uid = nameOf(lease).slice('fence-'.length), key = history.keyOfUid(uid);
        const pod = key === null ? null : history.objectAt(key, history.applied()) as Pod | null;
        // A renewal that arrives after the failover extends nothing.
        if (pod?.metadata.uid !== uid || isOver(pod)) continue;
        renewals.set(uid, { appendedMs: commit.appendedMs, committedMs: nowMs() });
        if (isTiedToNode(commit.view, pod)) {
          report(oracle, `${nameOf(pod)} took a fencing lease, although its local volume leaves it nowhere to go`);
        }
      }
      for (const { object: pod, before } of commit.of<Pod>(resources.pods)) {
        if (pod.status?.reason !== 'FencedFailover' || before?.status?.reason === 'FencedFailover') continue;
        const waitedMs = commit.appendedMs - (renewals.get(pod.metadata.uid)?.committedMs ?? Infinity);
        const dueMs = (leaseMsOf(pod) * 4 / 3 + 2_000) / (1 + drift) - 1;
        if (waitedMs < dueMs) {
          report(oracle,
            `${nameOf(pod)} failed over ${Math.round(waitedMs)} ms after its last renewal; expected at least `
            + `${Math.round(dueMs)} ms`);
        }
        commit.justify(oracle, `${nameOf(pod)} failed over`, (view) => {
          const node = view.get<Node>(resources.nodes, '', pod.spec.nodeName);
          return node !== null && isReady(node) ? 'its node is ready' : null;
        });
      }
    },
    container(node, what, container) {
      if (what !== 'started') return void running.delete(container.id);
      const view = node.view() ?? viewOfState(history.state), pod = podOf(view, container.pod);
      if (pod === null || leaseMsOf(pod) === 0 || isTiedToNode(view, pod)) return;
      running.set(container.id, { container, leaseMs: leaseMsOf(pod) });
      checkLease(container, leaseMsOf(pod));
    },
    everySecond() { for (const { container, leaseMs } of running.values()) checkLease(container, leaseMs); },
    unsettled: (view) => firstFinding(oracle, view.list(resources.leases, 'kube-node-lease'), (lease) => {
      const isUsed = view.list<Pod>(resources.pods)
        .some((pod) => nameOf(lease) === `fence-${pod.metadata.uid}` && !isOver(pod));
      return isUsed || !nameOf(lease).startsWith('fence-') ? null
        : `Lease ${nameOf(lease)} still exists, although its pod has ended`;
    }),
  };
}

const leaseMsOf = ({ metadata }: Pod): number =>
  Number(metadata.annotations?.['shoal.dev/fenced-failover-seconds'] ?? 0) * 1_000;

const isTiedToNode = (view: View, { metadata, spec }: Pod): boolean =>
  (spec.volumes ?? []).some(({ persistentVolumeClaim }) => {
  const claim = persistentVolumeClaim
    && view.get<PersistentVolumeClaim>(storage.claims, metadata.namespace, persistentVolumeClaim.claimName);
  return Boolean(claim && view.get<PersistentVolume>(storage.volumes, '', claim.spec.volumeName)?.spec.nodeAffinity);
});
