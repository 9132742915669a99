// The failures that peers have contained lately, as problems.

import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { failuresOn } from '../../../cluster/objects/node-failures.ts';
import type { PublishedFailure } from '../../../cluster/objects/node-failures.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import type { Core } from '../../core/core.ts';
import type { Problem } from '../../peer/status.ts';

/** More would bury the other problems. */
const listedMax = 10;
const nodesNamedMax = 3;

export function failureProblems({ state, config, failures }: Core): Problem[] {
  const found = new Map<string, { readonly failure: PublishedFailure; readonly nodes: string[] }>();
  function add(node: string, failure: PublishedFailure): void {
    const id = `${failure.name} ${failure.key}`;
    const entry = found.get(id) ?? { failure, nodes: [] };
    entry.nodes.push(node);
    found.set(id, entry);
  }

  // This peer's own come from its memory, since it may be unable to write them.
  for (const failure of failures.current()) add(config.name, failure);
  for (const node of list<Node>(state, resources.nodes)) {
    const published = node.metadata.name === config.name ? [] : failuresOn(node);
    if (published.length === 0 || conditionOf(node.status?.conditions, 'Ready')?.status === 'Unknown') continue;
    for (const failure of published) add(node.metadata.name, failure);
  }

  const all = [...found.values()].sort((a, b) => Number(a.failure.key !== null) - Number(b.failure.key !== null));
  const messages = all.slice(0, listedMax).map(({ failure, nodes }) => describe(failure, nodes.sort()));
  if (all.length > listedMax) {
    messages.push('There are more internal errors. See `kubectl get events -A --field-selector reason=InternalError`.');
  }
  return messages.map((message) => ({ reason: 'InternalError', message }));
}

function describe({ name, key, message }: PublishedFailure, nodes: readonly string[]): string {
  const more = nodes.length > nodesNamedMax ? ` and ${nodes.length - nodesNamedMax} more` : '';
  const where = nodes.slice(0, nodesNamedMax).join(', ') + more;
  const what = key === null ? `${name} failed on ${where} and is restarted` : `${name} on ${where} failed at ${key}`;
  const fix = key === null ? '' : ' If it goes on, change or delete that object.';
  return `${what}: ${message}.${fix} This is a bug in Shoal; please report the stack trace in the peer's log.`;
}
