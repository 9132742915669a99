// How far an upgrade has come, and who holds it back.

import { releaseOfNode } from '../../../../cluster/objects/records/nodes/node-release.ts';
import type { Liveness } from '../../../../cluster/protocol/gossip.ts';
import { levelOf, upgradeModeOf } from '../../../../cluster/state/level.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nodeOf } from './member-nodes.ts';
import type { UpgradeStatus } from '../../../peer/status.ts';

export type { UpgradeStatus };

export function upgradeStatus(
  state: State,
  members: readonly { readonly name: string; readonly liveness: Liveness }[],
): UpgradeStatus {
  const level = levelOf(state),
    mode = upgradeModeOf(state);
  if (!members.some(({ name }) => supportsNextLevel(state, name)))
    return { level, nextLevel: null, mode, waitingFor: [] };
  const waitingFor = members
    .flatMap(({ name, liveness }) => {
      const release = releaseOfNode(nodeOf(state, name));
      if (release === null) return [{ name, reason: 'has not registered its Node' }];
      if (release.maxLevel <= level) return [{ name, reason: `runs ${release.version}` }];
      return liveness === 'alive' ? [] : [{ name, reason: 'is unreachable' }];
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return { level, nextLevel: level + 1, mode, waitingFor };
}

export function supportsNextLevel(state: State, member: string): boolean {
  return (releaseOfNode(nodeOf(state, member))?.maxLevel ?? 0) > levelOf(state);
}

export function describeWaiting({ waitingFor }: UpgradeStatus): string {
  return waitingFor.map(({ name, reason }) => `${name} ${reason}`).join(', ');
}
