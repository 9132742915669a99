// The oracle of pods that have to make room: whoever goes for another goes for one of a higher priority,
// which waits for a place on that very node. Judged from the committed history.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';

export interface PreemptionOracle {
  /** `seen`: up to which revision the leader's actors had seen everything; null: no command of theirs. */
  applied(seen: number | null, changes: readonly Change[]): void;
}

/** A pod that was promised a node. */
interface Promised {
  readonly node: string;
  readonly priority: number;
  /** The revision at which it was placed, or went, or was promised another; Infinity: it waits. */
  readonly until: number;
}

export function createPreemptionOracle(report: Report): PreemptionOracle {
  /** By uid. */
  const promised = new Map<string, Promised>();

  function note({ type, object, revision }: Change): void {
    const { metadata: { uid }, spec, status } = object as Pod;
    const { nominatedNodeName: node = '' } = status ?? {};
    const waits = type !== 'DELETED' && node !== '' && (spec.nodeName ?? '') === '';
    const known = promised.get(uid);
    if (waits) promised.set(uid, { node, priority: spec.priority ?? 0, until: Infinity });
    else if (known?.until === Infinity) promised.set(uid, { ...known, until: revision });
  }

  return {
    applied(seen, changes) {
      const pods = changes.filter(({ key }) => splitKey(key).resource === resources.pods);
      for (const change of pods) note(change);
      if (seen === null) return;
      for (const { key, object, previous, revision } of pods) {
        if (previous === null || !makesRoom(object as Pod) || makesRoom(previous as Pod)) continue;
        const { nodeName = '', priority = 0 } = (object as Pod).spec;
        const others = [...promised.values()].filter(({ node, until }) => node === nodeName && until > seen);
        if (others.some((other) => other.priority > priority)) continue;
        report('preempts-lower-only', `${key}, of priority ${priority}, was preempted at revision ${revision}, but no `
          + `pod of higher priority is waiting for ${nodeName}`);
      }
    },
  };
}

/** It goes for another. */
export const makesRoom = ({ status }: Pod): boolean =>
  status?.conditions?.some(({ reason }) => reason === 'PreemptionByScheduler') === true;
