// Reports projects that are still open, and closed namespaces whose pods run where no NetworkPolicy applies.

import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { closedLabel, isClosedBothWays } from '../../../../cluster/objects/network/closed-namespace.ts';
import { lacksEngine } from '../../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { supports } from '../../../../cluster/state/level.ts';
import { closedNamespaces, isDueToClose } from '../../../../cluster/state/network/closed-namespaces.ts';
import { canAnyIsolate, cannotIsolate } from '../../../../cluster/state/network/isolation.ts';
import { namespaceNamed } from '../../../../cluster/state/projects/previews.ts';
import { list, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';
import { hasNeighbours } from './neighbours.ts';

/** The problem names at most this many projects. */
const namedMax = 10;

export const closedNamespaceProblems = (state: State): Problem[] => [...openProjects(state), ...unenforced(state)];

/** One problem for all, because an upgraded cluster may have a thousand. */
function openProjects(state: State): Problem[] {
  if (!supports(state, 'closed-projects') || !canAnyIsolate(state)) return [];
  const open = list(state, resources.namespaces)
    .filter(({ metadata }) => metadata.labels?.[closedLabel] === undefined)
    .map(({ metadata }) => metadata.name)
    .filter((name) => isDueToClose(state, name) && list(state, resources.services, name).some(isOfProject));
  if (!open.some((name) => hasNeighbours(state, name))) return [];
  const names =
    open.slice(0, namedMax).join(', ') + (open.length > namedMax ? ` and ${open.length - namedMax} more` : '');
  const message =
    `Other projects can reach the services of ${names}, such as a database. \`shoal deploy\` closes a project. ` +
    `To leave one open, label its namespace ${closedLabel}=false.`;
  return [{ reason: 'ProjectsOpen', subject: 'cluster', message }];
}

/** Where no node has a pod network, as under `shoal dev`, a project's first deployment has said so. */
function unenforced(state: State): Problem[] {
  const isEnforced = canAnyIsolate(state);
  const matters = (name: string): boolean =>
    isClosedBothWays(namespaceNamed(state, name)) || (isEnforced && hasNeighbours(state, name));
  const unreported = new Set(closedNamespaces(state));
  if (unreported.size === 0) return [];
  const problems: Problem[] = [];
  for (const node of list<Node>(state, resources.nodes)) {
    if (!cannotIsolate(node) && !lacksEngine(node)) continue;
    for (const pod of podsOnNode(state, node.metadata.name)) {
      const { namespace = '', name } = pod.metadata;
      if (isEnded(pod) || !unreported.delete(namespace) || !matters(namespace)) continue;
      const message =
        `${namespace} is closed, but its pod ${name} is open to other projects, because ${node.metadata.name} ` +
        'has no pod network. Run `shoal doctor` there, or move the pod to another node.';
      problems.push({ reason: 'NamespaceNotClosed', subject: `namespace/${namespace}`, namespace, message });
    }
  }
  return problems;
}
