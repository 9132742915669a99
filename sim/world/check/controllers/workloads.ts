// The oracles of workloads that are judged by what a cluster's user would say: who had to go for whom, how
// replicas are spread, what may be believed of a status. Together, for they share what they remember.
// What always holds: each looks at every committed command once, in the order of the log.

import type { Entry } from '../../../../cluster/protocol/log.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Applied, Command } from '../../../../cluster/state/types.ts';
import { checkClaims } from '../storage/claims.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { createOutagesOracle } from './outages.ts';
import { createPlaces } from '../scheduling/places.ts';
import { createSubnetCheck } from '../network/pod-network.ts';
import { createReleasesOracle } from './releases.ts';
import { createRoomOracle } from '../scheduling/room.ts';
import { createSpreadOracle } from '../scheduling/spread.ts';
import { createToldOracle } from './told.ts';

export interface WorkloadsOracle {
  /** A peer writes these to its disk. */
  wrote(entries: readonly Entry[]): void;
  /** `seen`: up to which revision the maker of the command had seen everything; `state`: after it. */
  applied(seen: number, state: State, entry: Entry, command: Command, applied: Applied): void;
}

export function createWorkloadsOracle(
  report: Report, history: Pick<History, 'objectAt' | 'after'>, nowMs: () => number,
): WorkloadsOracle {
  const places = createPlaces(history), room = createRoomOracle(report, history, places, nowMs);
  const spread = createSpreadOracle(report, history, places), told = createToldOracle(report);
  const releases = createReleasesOracle(report), outages = createOutagesOracle(report, history, nowMs);
  const checkSubnets = createSubnetCheck(report);

  return {
    wrote(entries) { for (const entry of entries) outages.wrote(entry); },
    applied(seen, state, entry, { fence, ops }, { changes }) {
      places.took(changes);
      checkClaims(report, state, changes);
      outages.applied(seen, state, entry, changes);
      told.applied(fence !== undefined, state, changes);
      checkSubnets(changes);
      releases.applied(changes);
      if (fence === undefined) return;
      room.applied(seen, state, ops, changes);
      spread.applied(seen, state, changes);
    },
  };
}
