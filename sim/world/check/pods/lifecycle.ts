// The oracles of how containers, pods and Jobs live and end, as one: what kubelets give to containers, report
// of them and keep of them, how pods go, how long Jobs stay, whether those of CronJobs take turns, and what
// owners take along. What always holds: each hears of everything in the order in which it happened.

import type { PeerId } from '../../../../cluster/ids.ts';
import type { ContainerFact, RuntimeCall } from '../../../../cluster/ports.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Command } from '../../../../cluster/state/types.ts';
import type { Observed } from '../../ports/containers.ts';
import type { ContainersOracle } from './containers.ts';
import { createDeparturesOracle } from './departures.ts';
import { createEnvironmentOracle } from './environment.ts';
import { createGenerationsOracle } from '../controllers/generations.ts';
import type { History } from '../facts/history.ts';
import { createKeptOracle } from './kept.ts';
import type { Report } from '../oracle.ts';
import { createReportsOracle } from './reports.ts';
import { createTurnsOracle } from '../controllers/turns.ts';
import { createProbesOracle } from './probes.ts';
import type { ProbesOracle } from './probes.ts';
import type { WorkersOracle } from '../workers.ts';

export interface LifecycleOracle {
  readonly probed: ProbesOracle['probed'];
  readonly noted: ProbesOracle['noted'];
  /** What truly happened to a container; `ip`: the address of its sandbox, where it starts. */
  happened(what: Observed, container: ContainerFact, ip: string): void;
  /** `seen`: up to which revision the leader's actors had seen everything; null: no command of theirs. */
  applied(state: State, command: Command, seen: number | null, changes: readonly Change[]): void;
  /** The kubelet on `machine` calls its runtime; `state`: as this very kubelet knows it. */
  called(machine: string, call: RuntimeCall, state: State, diskWasShort?: boolean): void;
}

export function createLifecycleOracle(
  report: Report, history: Pick<History, 'objectAt' | 'after'>, containers: Pick<ContainersOracle, 'homeOf'>,
  nameOf: (peer: PeerId) => string, askedFor?: WorkersOracle['askedFor'],
): LifecycleOracle {
  const reports = createReportsOracle(report), kept = createKeptOracle(report);
  const environment = createEnvironmentOracle(report, history, containers), turns = createTurnsOracle(report, history);
  const departures = createDeparturesOracle(report, containers, nameOf, history, askedFor);
  const generations = createGenerationsOracle(report, history);
  const probes = createProbesOracle(report);
  return {
    probed: probes.probed,
    noted: probes.noted,
    happened(what, container, ip) {
      reports.happened(what, container, ip);
      probes.happened(what, container);
      kept.happened(what, container);
      if (what === 'ended') environment.exited(container);
    },
    applied(state, command, seen, changes) {
      if (seen === null) reports.applied(changes);
      else kept.applied(state, changes);
      if (seen === null) probes.applied(changes);
      departures.applied(command, seen, changes);
      generations.applied(state, changes, seen !== null);
      turns.applied(seen, changes);
    },
    called(machine, call, state, diskWasShort) {
      probes.called(call, state);
      kept.called(machine, call, state, diskWasShort);
      environment.called(machine, call, state);
    },
  };
}
