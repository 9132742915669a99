// The wording of log lines about members, quorum and leadership.

import type { TracePort } from '../../cluster/ports/trace.ts';
import type { LogLevel } from '../host/logging.ts';

type Wording = (fields: Parameters<TracePort['event']>[2]) => readonly [level: LogLevel, text: string];

/** By `area/what` of the trace event. */
export const consensusLines: Readonly<Record<string, Wording>> = {
  'members/redundancy': ({ survives, voters }) => survives === 0
    ? ['warn', `the cluster no longer survives a failure (voters: ${voters})`]
    : ['info', `the cluster survives the failure of any ${survives === 1 ? 'one node' : `${survives} nodes`} (voters: ${voters})`],
  'members/unreachable': ({ name, closed, seconds }) => ['warn', `member ${name} is unreachable: ${closed === true
    ? 'its connection closed, and it has not answered since' : `it has not answered for more than ${seconds} s`}`],
  'members/returned': ({ name, seconds }) => ['info', `member ${name} is reachable again after ${seconds} s`],
  'members/no-quorum': ({ needed, missing, of }) => ['warn', `no quorum: this peer needs ${needed === of ? '' : `${needed} of `}${missing} `
    + 'back to accept writes. If they are lost for good, run `shoal recover`'],
  'members/no-leader': ({ seconds, voters }) => ['warn', `no leader for ${seconds} s, although enough of the voters `
    + `(${voters}) answer. Check their disks, their load and the paths between them`],
  'members/quorum-restored': ({ seconds }) => ['info', `the cluster has a leader again after ${seconds} s`],
};
