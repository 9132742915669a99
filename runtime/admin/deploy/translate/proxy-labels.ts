// Reads a compose service's labels for Traefik 2 and 3, and groups them by the router, service or middleware that they set.

import { parseFlag } from '../../../../cluster/objects/network/site-middlewares.ts';
import type { ComposeService, Project } from './project.ts';

/** The settings of one router, service or middleware, by the rest of their labels' names. */
export type Entries = readonly (readonly [name: string, value: string])[];

/** Compose's labels, and then Swarm's. */
export const labelsOf = ({ labels, deploy }: ComposeService): Entries =>
  [labels, deploy?.labels].flatMap((each) => Object.entries(each ?? {})).map(([name, value]) => [name, String(value)]);

/** Traefik ignores the case of a setting's name. */
export const valueOf = (entries: Entries, name: string): string | undefined =>
  entries.findLast(([each]) => each.toLowerCase() === name)?.[1].trim();

/** The value of `traefik.enable`. Undefined if it is missing or invalid. */
export const switchOf = (service: ComposeService): boolean | undefined =>
  parseFlag(valueOf(labelsOf(service), 'traefik.enable') ?? '');

/** By their names in lower case. */
export function sectionsOf(
  service: ComposeService,
  section: 'routers' | 'services' | 'middlewares',
): Map<string, Entries> {
  const sections = new Map<string, Entries>();
  for (const [label, value] of labelsOf(service)) {
    const [, own = '', name = '', setting = ''] = /^traefik\.http\.(\w+)\.([^.]+)\.(.+)$/is.exec(label) ?? [];
    if (own.toLowerCase() !== section) continue;
    sections.set(name.toLowerCase(), [...(sections.get(name.toLowerCase()) ?? []), [setting, value]]);
  }
  return sections;
}

/** The first setting that has two values, as when `labels` and `deploy.labels` disagree. */
export const conflictIn = (entries: Entries): string | undefined =>
  entries.find(([name, value]) => valueOf(entries, name.toLowerCase()) !== value.trim())?.[0];

export const isTraefik = ({ image = '' }: ComposeService): boolean => /(^|\/)traefik([:@][^/]*)?$/.test(image);

export const hasOwnTraefik = ({ services }: Project): boolean => Object.values(services).some(isTraefik);
