// Remembers the limits that this node has enforced, and publishes them on its Node. They become problems there, and
// tell a restarted peer which writers to keep stopped.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import {
  ioCostErrorAnnotation,
  reachedLimitsAnnotation,
  reachedLimitsOn,
} from '../../../cluster/objects/records/nodes/reached-limits.ts';
import type { ReachedLimit } from '../../../cluster/objects/records/nodes/reached-limits.ts';
import type { PeerServices } from '../../core/services.ts';
import { createSingleWriter } from '../../core/single-writer.ts';
import { annotateOp, currentOwnNode, ownNode } from '../own-node.ts';

export interface LimitReports {
  /** Reads what an earlier run of the peer has published. */
  restore(): void;
  all(): readonly ReachedLimit[];
  /** Replaces the pod's earlier entry, and those of its namespace that hold no pod back. */
  add(limit: Omit<ReachedLimit, 'atMs'>): void;
  /** Drops old entries, and updates the Node. A write that fails is made up for by the next call. */
  publish(): void;
  publishIoCostError(message: string | undefined): void;
}

export function createLimitReports(services: PeerServices): LimitReports {
  const write = createSingleWriter((ops, done) => services.submit(ops, null, done));
  let limits: readonly ReachedLimit[] = [];

  function publish(): void {
    const isRecent = ({ atMs }: ReachedLimit): boolean => Math.abs(services.wallMs() - atMs) < sharingLimits.reportMs;
    limits = limits.filter((limit) => isHeld(limit) || isRecent(limit));
    const heldFirst = [...limits.filter(isHeld), ...limits.filter((limit) => !isHeld(limit))];
    const text = limits.length === 0 ? undefined : JSON.stringify(heldFirst.slice(0, sharingLimits.reportsMax));
    annotate(reachedLimitsAnnotation, text);
  }

  function annotate(key: string, value: string | undefined): void {
    write(() => annotateOp(currentOwnNode(services), key, value));
  }

  return {
    publish,
    publishIoCostError: (message) => annotate(ioCostErrorAnnotation, message),
    restore() {
      limits = reachedLimitsOn(ownNode(services));
    },
    all: () => limits,
    add(limit) {
      const isReplaced = (old: ReachedLimit): boolean =>
        old.resource === limit.resource && old.namespace === limit.namespace && (old.uid === limit.uid || !isHeld(old));
      limits = [{ ...limit, atMs: Math.floor(services.wallMs()) }, ...limits.filter((old) => !isReplaced(old))];
      publish();
    },
  };
}

export const isHeld = (limit: ReachedLimit): boolean => limit.isHeld === true;
