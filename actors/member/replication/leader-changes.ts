// Traces each election and each lost leadership once, with its cause, for the log.

import type { PeerId, Term } from '../../../cluster/ids.ts';
import type { Log } from '../../../cluster/log/log.ts';
import { lastConfig } from '../../../cluster/log/members.ts';
import type { Core } from '../../core/core.ts';

/** Returns a function to call whenever the role, term, leader or membership changes. */
export function traceLeaderChanges(core: Core, log: Log): () => void {
  let known: { readonly leader: PeerId; readonly term: Term } | null = null;
  let leads = false;

  const nameOf = (peer: PeerId): string | null =>
    lastConfig(log.configs).members.find(({ id }) => id === peer)?.name ?? null;

  function cause(): Parameters<Core['trace']>[2] {
    const { loss } = log;
    if (known === null || loss?.term !== known.term) return { cause: known === null ? 'start' : null };
    return { cause: loss.cause, former: nameOf(loss.leader), own: loss.leader === core.self, afterMs: loss.afterMs };
  }

  return () => {
    const { leader, term } = log;
    if (leads && leader !== core.self) core.trace('election', 'deposed', { term: known?.term ?? term, ...cause() });
    leads = leader === core.self;
    if (leader === null || (leader === known?.leader && term === known.term)) return;
    // A newcomer hears of the leader before it has the entries that name it.
    const name = nameOf(leader);
    if (name === null && !leads) return;
    core.trace('election', leads ? 'won' : 'follows', { leader: name, term, ...cause() });
    known = { leader, term };
  };
}
