// Tells which tasks exceed the whole cluster. They would wait for ever, and so swamp every mean.

import { memoize } from '../../../cluster/memoize.ts';
import { withinLabel } from '../model/types.ts';
import type { Replica, Template, Work } from '../model/types.ts';
import type { LabCluster } from './cluster.ts';
import { RoomCounter } from './gangs/room.ts';

const packedTwin = memoize((template: Template): Template => ({ ...template, layout: 'packed' }));

export class Admission {
  /** How many pods the empty cluster holds, by the kind of domain that they must share. */
  readonly #podsMax = new Map<Template, Map<string | undefined, number>>();

  /** The cluster must be empty. */
  constructor(cluster: LabCluster, replicas: readonly Replica[]) {
    const counter = new RoomCounter(cluster);
    for (const { template, work } of replicas) {
      if (work === undefined) continue;
      const within = work.gang?.within;
      for (const each of template.layout === 'apart' ? [template, packedTwin(template)] : [template]) {
        this.#podsMax
          .getOrInsertComputed(each, () => new Map())
          .getOrInsertComputed(within, () => counter.podsMax(each, within && withinLabel(within, cluster.nodes)));
      }
    }
  }

  /** On a cluster with fewer nodes than a logged job had, its pods have to share them. */
  fittedTemplate(template: Template, work: Work): Template {
    const lacksNodes = template.layout === 'apart' && (work.gang?.size ?? 1) > this.#roomFor(template, work);
    return lacksNodes ? packedTwin(template) : template;
  }

  isTooLarge(template: Template, work: Work): boolean {
    return (work.gang?.min ?? work.gang?.size ?? 1) > this.#roomFor(template, work);
  }

  #roomFor(template: Template, { gang }: Work): number {
    return this.#podsMax.get(template)?.get(gang?.within) ?? Infinity;
  }
}
