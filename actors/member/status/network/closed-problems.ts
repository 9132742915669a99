// Reports closed namespaces whose pods run where no NetworkPolicy applies.

import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { lacksEngine } from '../../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { closedNamespaces } from '../../../../cluster/state/network/closed-namespaces.ts';
import { cannotIsolate } from '../../../../cluster/state/network/isolation.ts';
import { list, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

export function closedNamespaceProblems(state: State): Problem[] {
  const unreported = new Set(closedNamespaces(state));
  if (unreported.size === 0) return [];
  const problems: Problem[] = [];
  for (const node of list<Node>(state, resources.nodes)) {
    if (!cannotIsolate(node) && !lacksEngine(node)) continue;
    for (const pod of podsOnNode(state, node.metadata.name)) {
      const { namespace = '', name } = pod.metadata;
      if (isEnded(pod) || !unreported.delete(namespace)) continue;
      const message =
        `${namespace} is closed, but its pod ${name} is open to other projects, because ${node.metadata.name} ` +
        'has no pod network. Run `shoal doctor` there, or move the pod to another node.';
      problems.push({ reason: 'NamespaceNotClosed', subject: `namespace/${namespace}`, namespace, message });
    }
  }
  return problems;
}
