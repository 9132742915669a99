// Decides, on the leader, when the next feature level may turn on.
//
// Nodes tell which release each member ran when it last registered. That may be out of date, so the leader also
// asks every member directly, just before it proposes the level.
//
// A cluster that opens data from below the assumed level takes no write until it has reached that level. So the leader
// proposes it as soon as a quorum confirms, without the delay, the hold or the Nodes. One dead member must not keep the
// data closed, and an old one that returns stops when it meets the entry.

import type { PeerId } from '../../../cluster/ids.ts';
import { upgradeLimits } from '../../../cluster/limits/upgrade.ts';
import type { PeerMessage } from '../../../cluster/messages.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import { assumedLevel } from '../../../cluster/release.ts';
import { isOpening, levelOf, storedLevelOf, upgradeModeOf } from '../../../cluster/state/level.ts';
import { isQuorate } from '../../../cluster/log/voters.ts';
import { releaseOf } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import { supportsNextLevel } from '../status/nodes/upgrade-status.ts';
import { workersIn } from '../../../cluster/state/nodes/workers.ts';

export type LevelMessage = Extract<PeerMessage, { kind: 'level-ask' | 'level-reply' }>;

export interface Activation {
  /** Call about once a second, with the members if this peer leads. */
  tick(members: readonly LogMember[] | null): void;
  message(from: PeerId, message: LevelMessage): void;
  /** The level that enough of these members have just confirmed, or null. */
  agreed(members: readonly LogMember[]): number | null;
}

interface Poll {
  readonly id: number;
  readonly level: number;
  readonly untilMs: number;
  readonly confirmed: Set<PeerId>;
}

export function createActivation(core: Core, send: (to: PeerId, message: LevelMessage) => void): Activation {
  const { maxLevel } = releaseOf(core);
  const delayMs = core.config.activationDelayMs ?? upgradeLimits.activationDelayMs;
  let readySinceMs: number | null = null;
  let poll: Poll | null = null;

  function isReady(members: readonly LogMember[]): boolean {
    return (
      levelOf(core.state) < maxLevel &&
      upgradeModeOf(core.state) !== 'hold' &&
      members.every(({ name }) => supportsNextLevel(core.state, name)) &&
      workersIn(core.state).every(({ metadata }) => supportsNextLevel(core.state, metadata.name))
    );
  }

  function openPoll(): Poll | null {
    return poll !== null && core.now() < poll.untilMs && poll.level > storedLevelOf(core.state) ? poll : null;
  }

  /** Asks those who haven't confirmed the level yet. */
  function ask(members: readonly LogMember[], level: number): void {
    poll = openPoll() ?? {
      id: core.random.u32(),
      level,
      untilMs: core.now() + upgradeLimits.confirmationMs,
      confirmed: new Set([core.self]),
    };
    for (const { id } of members) if (!poll.confirmed.has(id)) send(id, { kind: 'level-ask', id: poll.id });
  }

  return {
    tick(members) {
      if (members !== null && isOpening(core.state)) return ask(members, assumedLevel);
      if (members === null || !isReady(members)) {
        readySinceMs = null;
        poll = null;
        return;
      }
      readySinceMs ??= core.now();
      if (upgradeModeOf(core.state) === 'auto' && core.now() - readySinceMs < delayMs) return;
      ask(members, maxLevel);
    },
    message(from, message) {
      if (message.kind === 'level-ask') send(from, { kind: 'level-reply', id: message.id, maxLevel });
      else if (message.id === poll?.id && message.maxLevel >= poll.level) poll.confirmed.add(from);
    },
    agreed(members) {
      const open = openPoll();
      if (open === null) return null;
      if (isOpening(core.state)) return isQuorate(members, open.confirmed) ? open.level : null;
      return members.every(({ id }) => open.confirmed.has(id)) && isReady(members) ? open.level : null;
    },
  };
}
