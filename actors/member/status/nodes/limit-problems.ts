// The namespaces that a node has had to keep from taking all of its disk or its process IDs, and the nodes that
// can't share their disk's speed out as they were asked to.

import { resources } from '../../../../cluster/objects/objects.ts';
import { printable } from '../../../../cluster/objects/records/nodes/node-failures.ts';
import { ioCostErrorAnnotation, reachedLimitsOn } from '../../../../cluster/objects/records/nodes/reached-limits.ts';
import type { ReachedLimit } from '../../../../cluster/objects/records/nodes/reached-limits.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { durationText, mebibytes } from '../../../../cluster/objects/values/amounts.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

const errorLengthMax = 300;
/** A stopped project that took this many times as much as another is the cause of both stops. */
const blameRatio = 4;

type LimitOnNode = ReachedLimit & { readonly node: string };

export const limitProblems = (state: State): Problem[] => [...reachedLimitProblems(state), ...ioCostProblems(state)];

function ioCostProblems(state: State): Problem[] {
  return list<Node>(state, resources.nodes).flatMap(({ metadata: { name, annotations } }): Problem[] => {
    const error = annotations?.[ioCostErrorAnnotation];
    if (error === undefined) return [];
    const message =
      `--io-cost has no effect on ${name}: ${printable(error, errorLengthMax)}. ` +
      'Fix that and restart its peer, or run `shoal install --io-cost off` there.';
    return [{ reason: 'IoCostFailed', subject: `node/${name}`, message }];
  });
}

/** One problem for each namespace and reason. A pod that is still stopped comes first, and then the latest. */
function reachedLimitProblems(state: State): Problem[] {
  const worstFirst = list<Node>(state, resources.nodes)
    .flatMap((node) => reachedLimitsOn(node).map((limit) => ({ ...limit, node: node.metadata.name })))
    .filter(({ namespace }) => get(state, objectKey(resources.namespaces, '', namespace)) !== null)
    .sort((a, b) => Number(b.isHeld === true) - Number(a.isHeld === true) || b.atMs - a.atMs);
  const problems = new Map<string, Problem>();
  for (const limit of worstFirst) {
    const { namespace, node, resource } = limit;
    const reason = resource === 'processes' ? 'ProcessLimitReached' : 'DiskWriterStopped';
    const key = `${reason}/${namespace}`;
    if (problems.has(key)) continue;
    const message = resource === 'processes' ? processMessage(limit, node) : diskMessage(limit, node, worstFirst);
    problems.set(key, { reason, subject: `namespace/${namespace}`, namespace, message });
  }
  return [...problems.values()];
}

function processMessage({ namespace, pod, amount }: ReachedLimit, node: string): string {
  const evicted = pod === '' ? '' : ` Its pod ${pod} had the most, and was evicted.`;
  return (
    `The project ${namespace} reached ${amount} processes and threads on ${node}, which is all that the machine can spare.` +
    `${evicted} Fix the leak or set pids_limit. If it needs that many, raise kernel.pid_max and kernel.threads-max on ${node}.`
  );
}

function diskMessage(limit: ReachedLimit, node: string, all: readonly LimitOnNode[]): string {
  const { resource, namespace, pod, amount, pauseMs, isHeld } = limit;
  const show = (count: number): string => (resource === 'inodes' ? `${count} inodes` : mebibytes(count));
  const larger = all.find(
    (other) =>
      other.node === node &&
      other.resource === resource &&
      other.namespace !== namespace &&
      other.pauseMs !== undefined &&
      other.amount >= amount * blameRatio,
  );
  const next =
    isHeld === true
      ? `It restarts after a pause of ${durationText(pauseMs ?? 0)}, or once room is made, and is stopped again if it keeps growing.`
      : 'It, or its replacement, may run again.';
  // The project's own people read this, so it doesn't name the other.
  if (larger !== undefined && pauseMs !== undefined) {
    return (
      `Another project took ${show(larger.amount)} of the disk of ${node}, and was stopped. The pod ${pod} of ${namespace} ` +
      `was using up the rest, so it was stopped too. ${next} ` +
      "An administrator should enlarge the disk, or delete some of that other project's data."
    );
  }
  return (
    `The project ${namespace} was filling the disk of ${node}, which other projects write to. ` +
    `Its pod ${pod} had just taken ${show(amount)}, and was ${pauseMs === undefined ? 'evicted' : 'stopped'}. ${next} ` +
    'Find what grew, such as a query or a log that is deleted but still open, or enlarge the disk.'
  );
}
