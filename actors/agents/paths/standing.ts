// Decides what a node reports about its paths, and whether it takes itself out of service.
//
// A node's own probes can't show that nobody reaches it. That takes the reports of two other nodes.

import { pathLimits } from '../../../cluster/limits/paths.ts';
import { isCut } from '../../../cluster/objects/network/path-report.ts';
import type { BrokenPath, PathReport } from '../../../cluster/objects/network/path-report.ts';
import type { Prober } from './targets.ts';

export interface Evidence {
  /** This node's broken paths, sorted by name. */
  readonly broken: readonly BrokenPath[];
  /** No probe has arrived for a while. */
  readonly unheard: boolean;
  /** The other live nodes that probe. Unless `unheard` is set, those that report one of the `broken` nodes are enough. */
  readonly others: readonly Pick<Prober, 'node' | 'report'>[];
  /** What this node has reported so far. */
  readonly stored: PathReport | null;
}

export interface Standing {
  readonly report: PathReport;
  /** `unavailable`: it gets no new pods. `failed`: its pods are known to be out of reach, so it is not ready either. */
  readonly state: 'available' | 'unavailable' | 'failed';
}

export function standingOf(self: string, { broken, unheard, others, stored }: Evidence): Standing {
  const reported = others.flatMap(({ report }) => report.paths);
  const against = reported.filter(({ node, fault }) => node === self && isCut(fault));
  const isolated =
    unheard &&
    broken.every(({ fault }) => fault !== 'ProbesDropped') &&
    (against.length >= 2 || broken.filter(({ fault }) => isCut(fault)).length >= 2);
  const report = { isolated, paths: worthReporting(broken, reported, stored) };
  const isolatedCount = others.filter((other) => other.report.isolated).length + 1;
  // If half of the nodes are affected, the cause is the network, and pods have nowhere better to go.
  if (!isolated || against.length < 2 || isolatedCount * 2 >= others.length + 1) return { report, state: 'available' };
  return { report, state: against.some(({ fault }) => fault === 'Unreachable') ? 'failed' : 'unavailable' };
}

/** One broken node must not make every other node write to the log. */
function worthReporting(
  broken: readonly BrokenPath[],
  reported: readonly BrokenPath[],
  stored: PathReport | null,
): readonly BrokenPath[] {
  const key = ({ node, fault }: BrokenPath): string => `${node} ${fault}`;
  const reports = Map.groupBy(reported, key),
    own = new Set(stored?.paths.map(key));
  const kept = broken.filter((path) => own.has(key(path)));
  const added = broken.filter(
    (path) => !own.has(key(path)) && (reports.get(key(path))?.length ?? 0) < pathLimits.reportsPerNodeMax,
  );
  return [...Map.groupBy([...kept, ...added], ({ fault }) => fault).values()]
    .flatMap((paths) => paths.slice(0, pathLimits.namesPerFaultMax))
    .sort((a, b) => (a.node < b.node ? -1 : 1));
}
