// This node's view of its paths: runs the rounds of probes and the connection tests, and keeps their verdicts.

import { pathLimits } from '../../../cluster/limits/paths.ts';
import { checksIn } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { describePaths } from '../../../cluster/objects/network/path-report.ts';
import type { BrokenPath } from '../../../cluster/objects/network/path-report.ts';
import type { PathsPort, PathTarget } from '../../../cluster/ports/paths.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import { batchOf, endpointsToTry, podsToTry, probersIn } from './targets.ts';
import type { Prober } from './targets.ts';
import { afterProbe, afterTest, needsTest } from './verdict.ts';
import type { Path } from './verdict.ts';

export interface PathTracker {
  /** Only paths that have recently failed a probe, by node. */
  readonly paths: ReadonlyMap<string, Path>;
  /** The paths to report, sorted by node. */
  broken(): readonly BrokenPath[];
  /** Runs one round. `done` gets the number of probes that arrived, or null if this node can't probe. */
  probe(done: (heard: number | null) => void): void;
}

/** `tested` is called when a connection test may have changed a verdict. */
export function createPathTracker(
  services: PeerServices,
  host: HostServices,
  port: PathsPort,
  tested: () => void,
): PathTracker {
  const paths = new Map<string, Path>();
  let round = 0,
    isTesting = false;
  const statusOf = ({ peer }: Prober): string => services.liveness(peer).status;
  const targetOf = ({ node, ip, onHost }: Prober): PathTarget => ({ node, ip, onHost });

  function record(node: string, path: Path | null): void {
    const before = paths.get(node)?.fault ?? null,
      fault = path?.fault ?? null;
    if (path === null) paths.delete(node);
    else paths.set(node, path);
    if (fault === before) return;
    if (path === null || fault === null) return services.trace('paths', 'restored', { node });
    services.trace('paths', 'broken', {
      node,
      fault,
      what: describePaths(fault, [{ node, fault, bytes: path.bytes }]),
    });
  }

  /** The nodes whose last probe failed. Dead nodes are forgotten: gossip already keeps traffic from them. */
  function failing(): readonly Prober[] {
    const { all, positions } = probersIn(services.state());
    return [...paths.keys()].sort().flatMap((node) => {
      const prober = all[positions.get(node) ?? -1];
      if (prober !== undefined && statusOf(prober) !== 'dead') return [prober];
      paths.delete(node);
      return [];
    });
  }

  function test(): void {
    if (isTesting) return;
    const isDue = (prober: Prober): boolean => {
      const path = paths.get(prober.node);
      return path !== undefined && needsTest(path) && statusOf(prober) === 'alive';
    };
    const due = batchOf(failing().filter(isDue), round);
    if (due.length === 0) return;
    const groups = due.map((prober) => ({
      target: targetOf(prober),
      pods: (services.self.isWorker ? endpointsToTry : podsToTry)(services.state(), prober),
    }));
    isTesting = true;
    port.connect(
      host.expect('paths', pathLimits.callTimeoutMs, (reply) => {
        isTesting = false;
        if (reply?.type !== 'connected') return;
        for (const [at, prober] of due.entries()) {
          const path = paths.get(prober.node),
            outcome = reply.results[at];
          if (path === undefined || outcome === undefined || statusOf(prober) !== 'alive') continue;
          const { beat } = services.liveness(prober.peer);
          const isStarting = beat?.ready === false && checksIn(beat.reason).length === 0;
          record(prober.node, afterTest(path, { outcome, triedPods: (groups[at]?.pods.length ?? 0) > 0, isStarting }));
        }
        tested();
      }),
      groups,
    );
  }

  function nextTargets(): readonly Prober[] {
    const { all, positions, reporters } = probersIn(services.state()),
      { name } = services.self;
    const again = failing(),
      undecided = again.filter(({ node }) => paths.get(node)?.fault === null);
    // Paths without a verdict go first, so that many broken ones don't delay the next verdict. A node that
    // reports this one needn't wait for its turn, which is far off in a large cluster.
    const repeated = [
      ...new Set([...undecided, ...batchOf(again, round), ...batchOf(reporters.get(name) ?? [], round)]),
    ].slice(0, pathLimits.nodesPerRound);
    const inTurn = batchOf(all, round, (positions.get(name) ?? 0) + 1);
    return [...new Set([...repeated, ...inTurn])].filter(
      (prober) => prober.node !== name && statusOf(prober) !== 'dead',
    );
  }

  return {
    paths,
    broken: () =>
      [...paths]
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .flatMap(([node, { fault, age, bytes }]) =>
          fault === null || age < pathLimits.reportAfterRounds
            ? []
            : [{ node, fault, bytes: fault === 'LargePacketsLost' ? bytes : 0 }],
        ),
    probe(done) {
      // A witness has no pods. Without a report of its own, nobody probes it either.
      if (services.isWitness?.(services.self.id) === true) {
        paths.clear();
        return done(null);
      }
      const targets = nextTargets();
      round += 1;
      port.probe(
        host.expect('paths', pathLimits.callTimeoutMs, (reply) => {
          if (reply?.type !== 'probed') {
            paths.clear();
            return done(null);
          }
          for (const [at, prober] of targets.entries()) {
            const outcome = reply.results[at];
            // The silence of a suspected peer says nothing about the path.
            if (outcome === undefined || (outcome.passed !== 'all' && statusOf(prober) !== 'alive')) continue;
            record(prober.node, afterProbe(paths.get(prober.node), outcome));
          }
          test();
          done(reply.heard);
        }),
        targets.map(targetOf),
      );
    },
  };
}
