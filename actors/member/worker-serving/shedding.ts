// The leader of a large cluster asks its workers to move to other members. In a mass failure its controllers need the
// whole thread, and workers that wait for it cost ever more to bring up to date.

import type { PeerId } from '../../../cluster/ids.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { workerRecords } from '../../../cluster/objects/records/nodes/workers.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import { checksIn } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { isNodeBehindNat } from '../../../cluster/state/nodes/nat.ts';
import type { Core } from '../../core/core.ts';
import { knownMembers } from './cluster.ts';
import type { Cluster } from './cluster.ts';
import type { Roster } from './roster.ts';
import type { Sessions } from './sessions.ts';

export interface Shedding {
  /** Whether this member leads a large cluster, and others can serve all its workers. */
  isOn(): boolean;
  tick(sessions: Pick<Sessions, 'has' | 'movable' | 'askToMove'>): void;
}

export function createShedding(core: Core, cluster: Cluster, roster: Pick<Roster, 'countServedBy'>): Shedding {
  /** When each worker was last asked, and where to. It outlasts sessions, in case a worker comes straight back. */
  const asks = new Map<PeerId, { readonly atMs: number; readonly to: PeerId }>();
  /** The workers that were just asked, and are still here. */
  const underWay = new Set<PeerId>();

  const msSinceAsked = (worker: PeerId): number => core.now() - (asks.get(worker)?.atMs ?? -Infinity);

  function canServe({ id, name, witness }: LogMember): boolean {
    const { status, beat } = cluster.liveness(id);
    const followsLog = status === 'alive' && beat !== null && !checksIn(beat.reason).includes('log');
    return id !== core.self && followsLog && witness !== true && !isNodeBehindNat(core.state, name);
  }

  const findTargets = (): PeerId[] =>
    knownMembers(cluster.members())
      .filter(canServe)
      .map(({ id }) => id);

  /** A worker that has stayed may be unable to reach the member that it was sent to, so it gets the next one. */
  function targetFor(worker: PeerId, targets: readonly PeerId[]): PeerId {
    const last = asks.get(worker)?.to;
    if (last !== undefined) return targets[(targets.indexOf(last) + 1) % targets.length] as PeerId;
    return targets.reduce((best, id) => (roster.countServedBy(id) < roster.countServedBy(best) ? id : best));
  }

  function isOn(): boolean {
    const isLarge = core.state.objects.count(workerRecords) >= workerLimits.shedWorkersMin;
    // A single other member would have to serve every worker.
    return isLarge && cluster.leads() && findTargets().length >= 2;
  }

  return {
    isOn,
    tick(sessions) {
      if (!cluster.leads() || asks.size > workerLimits.workersMax) asks.clear();
      if (!isOn()) return;
      const targets = findTargets();
      for (const worker of underWay) {
        if (!sessions.has(worker) || msSinceAsked(worker) >= workerLimits.attachPatienceMs) underWay.delete(worker);
      }
      const room = Math.min(workerLimits.shedPerTick, workerLimits.movesUnderWayMax - underWay.size);
      const due = sessions.movable().filter((worker) => msSinceAsked(worker) >= workerLimits.shedRetryMs);
      for (const worker of due.take(room)) {
        const to = targetFor(worker, targets);
        asks.set(worker, { atMs: core.now(), to });
        underWay.add(worker);
        sessions.askToMove(worker, to);
      }
    },
  };
}
