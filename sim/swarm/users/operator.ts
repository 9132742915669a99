// Somebody who looks after the machines: cordons or taints a node now and then, and opens it again. What
// always holds: every node is open again in the end, however long it takes to say so; nobody else opens one
// that is closed.

import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { objectKey } from '../../../cluster/ids.ts';
import type { History } from '../../world/check/facts/history.ts';
import type { Report } from '../../world/check/oracle.ts';
import { versionsSince } from '../../world/check/facts/seen.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface OperatorOptions extends UserOptions {
  readonly nodes: readonly string[];
  readonly history: Pick<History, 'objectAt' | 'after'>;
  readonly report: Report;
}

type Spec = NonNullable<Node['spec']>;
/** The two ways to close a node to new pods, and whether it is closed so. */
const ways = [
  {
    spec: (_: Spec, closed: boolean): Spec => ({ unschedulable: closed }),
    isClosed: ({ unschedulable }: Spec) => unschedulable === true,
  },
  {
    // A merge patch replaces the whole list; others have taints on it too.
    spec: ({ taints = [] }: Spec, closed: boolean): Spec => ({
      taints: [...taints.filter(({ key }) => key !== mending.key), ...closed ? [mending] : []],
    }),
    isClosed: ({ taints = [] }: Spec) => taints.some(({ key }) => key === mending.key),
  },
] as const;
type Way = typeof ways[number];
const mending = { key: 'example.com/mending', effect: 'NoSchedule' } as const;

const thinkMsMin = 2_000, thinkMsMax = 40_000, retryMs = 1_000;

export function startOperator(client: UserClient, options: OperatorOptions): void {
  const { random } = client, { nodes, untilMs, nowMs } = options;
  /** Of the very version that was read: an attempt that nobody answered can't come true after a later one. */
  function mark(node: string, way: Way, closed: boolean, done: (stored: Node | null) => void): void {
    const path = `/api/v1/nodes/${node}`, again = (): void =>
      client.later(retryMs, () => mark(node, way, closed, done));
    client.call({ method: 'GET', path }, (read) => {
      // A node that is not registered yet can't be closed.
      if (closed && read?.status === 404) return done(null);
      if (read?.status !== 200) return again();
      const { resourceVersion } = read.object.metadata;
      const spec = way.spec((read.object as Node).spec ?? {}, closed);
      const body = { metadata: { resourceVersion }, spec };
      client.call({ method: 'PATCH', path, patch: 'merge', body }, (result) => {
        if (result?.status === 200) done(result.object as Node);
        else again();
      });
    });
  }

  function act(): void {
    if (nowMs() >= untilMs) return;
    const node = nodes[random.below(nodes.length)] ?? '', way = ways[random.below(ways.length)] ?? ways[0];
    mark(node, way, true, (closed) => client.later(random.between(thinkMsMin, thinkMsMax), () => {
      if (closed !== null) judge(options, way, closed);
      mark(node, way, false, next);
    }));
  }

  function next(): void { client.later(random.between(thinkMsMin, thinkMsMax), act); }

  next();
}

/** Nobody has asked for it to be opened since. */
function judge({ history, report }: OperatorOptions, { isClosed }: Way, { metadata }: Node): void {
  const { name, uid, resourceVersion } = metadata;
  const versions = versionsSince(history, objectKey(resources.nodes, '', name), Number(resourceVersion));
  const open = versions
    .find((one) => one?.metadata.uid === uid && !isClosed((one as Node).spec ?? {}));
  if (open === undefined || open === null) return;
  report('cordon-lasts', `node ${name} was cordoned at revision ${resourceVersion}, but is schedulable at revision `
    + `${open.metadata.resourceVersion} without an uncordon`);
}
