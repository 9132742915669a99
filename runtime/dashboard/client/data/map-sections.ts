// Divides the map's nodes into titled sections.

import { plural } from './format.ts';
import type { ShownNode } from './view.ts';

type MapFacts = Pick<ShownNode, 'zone' | 'role' | 'status' | 'tone'>;

interface Section<Node> {
  readonly key: string;
  readonly title: string;
  readonly group: readonly Node[];
}

/** One for each zone. In a long map, a zone's nodes that aren't ready get another, above all the rest. */
export function sectionsOf<Node extends MapFacts>(nodes: readonly Node[], isLong: boolean): Section<Node>[] {
  const zones = [...Map.groupBy(nodes, ({ zone }) => zone)].sort(([a], [b]) => a.localeCompare(b));
  const comesFirst = ({ tone, status }: Node): boolean => isLong && status !== '' && tone !== 'good';
  return [true, false].flatMap((isFirst) =>
    zones.flatMap(([zone, all]) => {
      const group = all.filter((node) => comesFirst(node) === isFirst);
      const noun = new Set(all.map(({ role }) => role)).size === 1 ? (all[0]?.role ?? 'node') : 'node';
      const count = `${group.length < all.length ? `${group.length} of ` : ''}${plural(all.length, noun)}`;
      const title = zone === '' ? count : `Zone ${zone} · ${count}`;
      return group.length === 0 ? [] : { key: `${isFirst} ${zone}`, title, group };
    }),
  );
}
