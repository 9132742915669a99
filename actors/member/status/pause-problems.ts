// Says when the leader was started with `--pause`, because the cluster then stops looking after some objects.

import { pausedAnnotation } from '../../../cluster/objects/node-pause.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { MemberStatus, Problem } from '../../peer/status.ts';
import { nodeOf } from './member-nodes.ts';

export function pauseProblems(state: State, members: readonly MemberStatus[]): Problem[] {
  const name = members.find(({ leader }) => leader)?.name;
  const paused = name && nodeOf(state, name)?.metadata.annotations?.[pausedAnnotation];
  if (!paused) return [];
  const what = paused
    .split(',')
    .map((each) => (each === 'all' ? 'the scheduler and all workload controllers' : each))
    .join(', ');
  const message =
    `The leader, ${name}, has paused ${what}. ` +
    'To resume, restart each paused member with `--pause none`; under systemd, run `shoal install --pause none`.';
  return [{ reason: 'Paused', subject: 'cluster', message }];
}
