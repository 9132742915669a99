// Oracles of placement, judged from the committed history with arithmetic of their own: no node holds more
// than it has, a binding is final, and what carries a fence comes from the leader of that term.

import { cpuMilli, memoryBytes } from '../../../../cluster/objects/quantity.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Container, Node, Pod, ResourceList } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey, PeerId } from '../../../../cluster/ids.ts';
import type { Entry } from '../../../../cluster/protocol/log.ts';
import { get, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Applied, Change, Command } from '../../../../cluster/state/types.ts';
import { portsClash } from './hostports.ts';
import type { Report } from '../oracle.ts';
import { isOver } from '../facts/phases.ts';

export interface SchedulingOracle {
  /** One committed command and what it did to `state`. */
  applied(state: State, entry: Entry, command: Command, applied: Applied): void;
}

export function createSchedulingOracle(
  report: Report, leaderOf: (term: number) => PeerId | null,
): SchedulingOracle {
  return {
    applied(state, entry, command, applied) {
      checkFence(report, leaderOf, entry, command, applied);
      checkSwaps(report, command, applied);
      for (const change of applied.changes) {
        if (splitKey(change.key).resource !== resources.pods) continue;
        checkPod(report, state, change);
        checkBinding(report, command, change);
      }
    },
  };
}

function checkFence(
  report: Report, leaderOf: (term: number) => PeerId | null, entry: Entry, { fence, id }: Command,
  { outcome, duplicate }: Applied,
): void {
  if (fence === undefined) return;
  const leader = leaderOf(fence);
  if (leader !== id.origin) {
    report('one-writer-per-fence', `entry ${entry.index} has the fence ${fence} and comes from ${id.origin}, but the `
      + `leader of that term was ${leader ?? 'nobody'}`);
  }
  if (outcome.ok && !duplicate && fence !== entry.term) {
    report('one-writer-per-fence',
      `entry ${entry.index} of term ${entry.term} was applied, although its fence is the earlier term ${fence}`);
  }
}

/** What a command expects of an object is so when it takes effect. */
function checkSwaps(report: Report, { ops }: Command, { outcome, changes, index }: Applied): void {
  if (!outcome.ok || changes.length === 0) return;
  for (const op of ops) {
    const expected = op.op === 'create' ? undefined : op.expect;
    // Of two operations on one object the second sees what the first did.
    const [change, second] = changes.filter(({ key }) => key === op.key);
    if (expected === undefined || change === undefined || second !== undefined) continue;
    if (ops.filter(({ key }) => key === op.key).length > 1) continue;
    const { resourceVersion, uid } = change.previous?.metadata ?? {};
    const { revision = resourceVersion, uid: wanted = uid } = expected;
    if (String(revision) === String(resourceVersion) && wanted === uid) continue;
    report('compare-and-swap', `entry ${index} may change ${op.key} only at revision ${revision} (uid ${wanted}), but `
      + `changed it at ${resourceVersion ?? 'no revision'} (${uid ?? 'no object'})`);
  }
}

/** Only the leader's scheduler places pods here. */
function checkBinding(report: Report, { fence }: Command, { key, object, previous, revision }: Change): void {
  const before = previous as Pod | null;
  const binds = before !== null && (before.spec.nodeName ?? '') === ''
    && ((object as Pod).spec.nodeName ?? '') !== '';
  if (binds && fence === undefined) {
    report('bound-under-fence', `${key} was bound at revision ${revision} by a command without the leader's fence`);
  }
}

function checkPod(report: Report, state: State, { type, key, object, previous }: Change): void {
  const before = previous as Pod | null, now = object as Pod;
  const node = now.spec.nodeName ?? '', was = before?.spec.nodeName ?? '';
  const { revision } = state;
  if (before !== null && was !== '' && node !== was) {
    report('binding-is-final',
      `${key} was bound to ${was}, but changed to ${node === '' ? 'no node' : node} at revision ${revision}`);
  }
  if (type === 'DELETED' || node === '') return;
  const returned = before !== null && isOver(before) && !isOver(now);
  if (returned) {
    report('over-is-final',
      `${key} had ${before.status?.phase}, but went back to ${now.status?.phase ?? 'no phase'} at revision `
      + `${revision}`);
  }
  if ((was === '' && !(before === null && isMisplaced(now))) || returned) checkNode(report, state, node, key);
}

/** Users pin such pods to any node, full or not, to see the kubelet reject them. They never take any of its room. */
const isMisplaced = ({ spec }: Pod): boolean => spec.nodeSelector?.['absent'] !== undefined;

function checkNode(report: Report, state: State, name: string, because: ObjectKey): void {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null) return;
  const has = node.status?.allocatable ?? node.status?.capacity ?? {};
  const there = podsOnNode(state, name).filter((pod) => !isOver(pod) && !isMisplaced(pod)), { cpu } = askedTogether(there);
  const over = (what: string, asked: number, there: number): void => {
    if (asked > there) {
      report('no-over-commit', `${name} has ${there} ${what}, but its pods request ${asked} after the change of `
        + `${because} at revision ${state.revision}`);
    }
  };
  over('millicores', cpu, cpuMilli(has));
  // A resize may ask for more than there is, and the node then refuses it.
  const { memory } = askedTogether(there.filter(({ spec }) =>
    !spec.containers.some(({ resizePolicy }) => resizePolicy)));
  over('bytes of memory', memory, memoryBytes(has));
  over('pod slots', there.length, Number(has['pods'] ?? 0));
  const placed = get<Pod>(state, because), other = placed === null ? undefined
    : there.find((pod) => portsClash(placed, pod));
  if (other === undefined) return;
  report('no-over-commit',
    `${because} and ${other.metadata.name} use the same host port on ${name} at revision ${state.revision}`);
}

/** Millicores and bytes. */
interface Asked { readonly cpu: number; readonly memory: number }

export function askedTogether(pods: readonly Pod[]): Asked {
  const each = pods.map(askedBy);
  return { cpu: each.reduce((sum, one) => sum + one.cpu, 0),
    memory: each.reduce((sum, one) => sum + one.memory, 0) };
}

/** Init containers run before the others, one by one. */
export function askedBy({ spec }: Pod): Asked {
  let cpu = 0, memory = 0;
  for (const container of spec.containers) {
    const list = requestsOf(container);
    cpu += cpuMilli(list);
    memory += memoryBytes(list);
  }
  for (const container of spec.initContainers ?? []) {
    const list = requestsOf(container);
    cpu = Math.max(cpu, cpuMilli(list));
    memory = Math.max(memory, memoryBytes(list));
  }
  return { cpu, memory };
}

function requestsOf({ resources: asked }: Container): ResourceList {
  return { ...asked?.limits, ...asked?.requests };
}
