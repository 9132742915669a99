// Entries of the timeline as sentences, newest first.

import type { VNode } from 'preact';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { TimelineEntry } from '../../../../cluster/protocol/dashboard.ts';
import { clockTime } from '../data/format.ts';
import type { Tone } from '../data/view.ts';

export function History({ entries, nowMs }: { entries: readonly TimelineEntry[]; nowMs: number }): VNode {
  return (
    <ol class="history">
      {entries.toReversed().map((entry, index) => {
        const [tone, text] = describe(entry);
        return (
          <li key={index}>
            <time>{clockTime(entry.atMs, nowMs)}</time>
            <i class={`mark ${tone}`} />
            <span>{text}</span>
          </li>
        );
      })}
    </ol>
  );
}

export function describe(entry: TimelineEntry): [Tone, string] {
  if (entry.text === undefined) return describeNode(entry);
  return [entry.kind === 'release-failed' ? 'bad' : 'info', entry.text];
}

function describeNode({ kind, node, term, afterMs, cause }: TimelineEntry): [Tone, string] {
  const after = afterMs === undefined ? '' : ` after ${afterMs < 1000 ? `${afterMs} ms` : durationText(afterMs)}`;
  switch (kind) {
    case 'started':
      return ['idle', `${node} started`];
    case 'elected':
      return ['info', `${node} leads in term ${term}`];
    case 'leader-lost':
      return ['warn', `${node} no longer leads`];
    case 'quorum-lost':
      return ['bad', 'Quorum lost'];
    case 'quorum-restored':
      return ['good', `Quorum restored${after}`];
    case 'recovered':
      return ['info', 'The cluster was recovered from its survivors'];
    case 'suspect':
      return ['warn', `${node} stopped answering`];
    case 'dead':
      return ['bad', `${node} is unreachable`];
    case 'alive':
      return ['good', `${node} is back${after}`];
    case 'not-ready':
      return ['warn', `${node} is not ready${cause ? `: ${cause}` : ''}`];
    case 'ready':
      return ['good', `${node} is ready again${after}`];
    case 'joined':
      return ['good', `${node} joined`];
    case 'left':
      return ['idle', `${node} left`];
    case 'promoted':
      return ['idle', `${node} became a voter`];
    case 'demoted':
      return ['idle', `${node} became a learner`];
    // A newer peer may know more kinds.
    default:
      return ['idle', `${node} ${String(kind)}`];
  }
}
