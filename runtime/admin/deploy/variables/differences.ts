// Names the variables that a plan changes. It never shows their values.

import { listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { findIn } from '../live/installed.ts';
import type { Situation } from '../situation.ts';
import { containersPath } from '../translate/deployed.ts';
import { hiddenPrefix } from '../../../../cluster/objects/records/projects/hidden-values.ts';
import type { Unit } from '../translate/workload.ts';
import { containerNamed, environmentOf, inputsOf } from '../translate/inputs.ts';
import { namesIn, valueIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';

/** The plan's lines for a service that has run before. */
export function variableLines({ plan, installed, before }: Situation, unit: Unit): string[] {
  const recorded = before.map(({ workload }) => workload);
  const previous = findIn(installed, unit.workload) ?? findIn(recorded, unit.workload);
  const objects = [...plan.units.flatMap(({ secrets }) => secrets), ...installed];
  return listAt(unit.workload, containersPath).flatMap((container) => {
    const service = textAt(container, 'name');
    const old = environmentOf(containerNamed(previous, service), objects);
    const next = environmentOf(container, objects);
    if (old === undefined || next === undefined) return [];
    const { changed, added, removed } = compare(old, next);
    const oldInputs = inputsOf(before, service, objects);
    const inputs = inputsOf([unit], service, objects);
    if (oldInputs !== undefined && inputs !== undefined) {
      // These reach the service in another way, such as a file or the site's password.
      const shown = [oldInputs, inputs].flatMap(({ environment }) => Object.values(environment).flatMap(namesIn));
      const isUnshown = (name: string): boolean => !shown.includes(name);
      const others = compare(oldInputs.values, inputs.values);
      changed.push(...others.changed.filter(isUnshown));
      added.push(...others.added.filter(isUnshown));
      removed.push(...others.removed.filter(isUnshown));
    }
    const whose = service === unit.name ? '' : ` of ${service}`;
    return Object.entries({ changed, new: added, removed })
      .filter(([, names]) => names.length > 0)
      .map(
        ([label, names]) =>
          `${label} variables${whose}: ${[...new Set(names.map((name) => name.replace(hiddenPrefix, '')))].sort().join(', ')}`,
      );
  });
}

export function compare(old: Values, next: Values): Record<'changed' | 'added' | 'removed', string[]> {
  return {
    changed: Object.keys(next).filter((name) => Object.hasOwn(old, name) && old[name] !== next[name]),
    added: Object.keys(next).filter((name) => valueIn(old, name) === undefined),
    removed: Object.keys(old).filter((name) => valueIn(next, name) === undefined),
  };
}
