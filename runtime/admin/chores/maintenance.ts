// The marks that a chore keeps on Nodes: its cordon, its hold on alarms, and how far a reboot has got.

import { addLimits } from '../../../cluster/limits/add.ts';
import { maintenanceAnnotation } from '../../../cluster/objects/records/applications/outages.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { ApiError } from '../../../sdk/client.ts';
import { insist, nodeNamed } from './site.ts';
import type { ChoreContext } from './site.ts';
import {
  cordonedByAnnotation,
  cordonOwnerOf,
  rebootAnnotation,
  rebootMarkOf,
} from '../../../cluster/objects/records/nodes/chores.ts';
import type { RebootMark } from '../../../cluster/objects/records/nodes/chores.ts';

export interface Marks {
  /** Null forgets it. */
  readonly progress?: RebootMark | null;
  /** Steers evicted pods to the nodes that have had their turn, so that they move only once. */
  readonly isPending?: boolean;
  readonly isCordoned?: boolean;
  /** The node's time, from which alarms are held. Null ends the hold. */
  readonly heldFromMs?: number | null;
}

/** Changes the given marks in one write, so that an interruption never leaves a cordon without its record. */
export const markNode = (site: ChoreContext, name: string, marks: Marks): Promise<void> =>
  insist(site, async () => {
    const node = await site.api.get<Node>(nodeNamed(name));
    try {
      if (node !== null) await site.api.patch(node, patchFor(node, marks, site.choreName));
      return null;
    } catch (error) {
      if (error instanceof ApiError && error.code === 409) return `node ${name} keeps changing`;
      throw error;
    }
  });

/** Whether the node's cordon is a chore's, and not the owner's. */
export const isCordonedByChore = (node: Node): boolean =>
  cordonOwnerOf(node) !== undefined || rebootMarkOf(node).hasCordoned === true;

function patchFor(node: Node, marks: Marks, chore: string | undefined): object {
  const { isPending, isCordoned, heldFromMs } = marks;
  const isOwners = node.spec?.unschedulable === true && !isCordonedByChore(node);
  const hasCordoned = !isOwners && (isCordoned ?? isCordonedByChore(node));
  const mark = chore === undefined ? unrecordedMark(node, marks, hasCordoned) : recordedMark(node, marks, chore);
  const annotations = {
    [rebootAnnotation]: Object.keys(mark).length === 0 ? null : JSON.stringify(mark),
    ...(chore !== undefined && { [cordonedByAnnotation]: hasCordoned ? chore : null }),
    ...(heldFromMs !== undefined && {
      [maintenanceAnnotation]: heldFromMs === null ? null : rfc3339(heldFromMs + addLimits.holdMs),
    }),
  };
  const taints = (node.spec?.taints ?? []).filter(({ key }) => key !== rebootAnnotation);
  const pendingTaint = { key: rebootAnnotation, value: chore, effect: 'PreferNoSchedule' };
  return {
    metadata: { annotations, resourceVersion: node.metadata.resourceVersion },
    spec: {
      ...(isCordoned !== undefined && !isOwners && { unschedulable: isCordoned || null }),
      ...(isPending !== undefined && { taints: isPending ? [...taints, pendingTaint] : taints }),
    },
  };
}

function unrecordedMark(node: Node, { progress }: Marks, hasCordoned: boolean): RebootMark {
  const { hasCordoned: _, ...known } = rebootMarkOf(node);
  return { ...(progress === undefined ? known : progress), ...(hasCordoned && { hasCordoned }) };
}

/** The progress of a reboot that began without a record stays until that reboot is finished. */
function recordedMark(node: Node, { progress, heldFromMs }: Marks, chore: string): RebootMark {
  const { hasCordoned: _, ...known } = rebootMarkOf(node);
  if (typeof heldFromMs === 'number') return progress?.atMs === undefined ? { chore } : { chore, atMs: progress.atMs };
  const isOver = progress === null || (heldFromMs === null && known.chore !== undefined);
  return isOver ? {} : known;
}
