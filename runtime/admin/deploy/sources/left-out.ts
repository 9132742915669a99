// Finds the compose files and profiles that made the deployed services, and that this deployment lacks or overrules.

import { resolve } from 'node:path';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { findIn } from '../live/installed.ts';
import { imageIn } from '../translate/deployed.ts';
import { imageNameOf } from '../translate/project.ts';
import { runsIn } from '../translate/workload.ts';
import type { Unit } from '../translate/workload.ts';
import { digestOf, filesIn, serviceNamed, settingsOfUnit } from './record.ts';
import type { Checkout } from './record.ts';
import { decodeSettings, settingsIn } from './settings.ts';
import type { Setting } from './settings.ts';

export interface LeftOutFile {
  readonly path: string;
  /** The services that would change. */
  readonly services: readonly string[];
  /** The keys that would, such as `services.web.environment.DEBUG`. Empty if the deployer doesn't have the file. */
  readonly keys: readonly string[];
  /** The deployer names it, but before a file that it used to override. */
  readonly isOverruled?: boolean;
}

/** `units` are the deployed services that this deployment replaces or drops. */
export function leftOutFiles(checkout: Checkout, units: readonly Unit[]): LeftOutFile[] {
  const recorded = filesIn(units);
  const lacking = recorded.filter((path) => !checkout.files.some((each) => each.path === path));
  if (lacking.length === 0) return [];
  const atHand = new Map(recorded.map((path) => [path, settingsIn(resolve(checkout.directory, path))]));
  function settingsOf(unit: Unit, path: string): Setting[] {
    const file = unit.sources?.files.find((each) => each.path === path);
    const read = atHand.get(path);
    if (file === undefined) return [];
    return read === undefined ? decodeSettings(file.settings) : settingsOfUnit(checkout, unit, read);
  }
  const present = checkout.files.flatMap(({ settings }) => settings);
  const actual = merged(present);
  const [main] = checkout.files;
  const newcomer = main === undefined || recorded.includes(main.path) ? [] : main.settings;
  return lacking.flatMap((path) => {
    const all = units.flatMap((unit) => settingsOf(unit, path));
    if (path === recorded[0] && atHand.get(path) === undefined && isRenamed(all, merged(newcomer))) return [];
    const losses = units.flatMap((unit) => {
      const expected = merged(filesIn([unit]).flatMap((each) => settingsOf(unit, each)));
      const own = settingsOf(unit, path);
      const discards = (replacement: Setting): boolean =>
        present.some((each) => isWithin(each, replacement) && !own.some(({ id }) => id === each.id));
      const lost = own.filter(
        (each) => expected.get(each.id) !== actual.get(each.id) && (!each.isReplacement || discards(each)),
      );
      return lost.map((setting) => ({ service: unit.name, key: setting.path.join('.') }));
    });
    return fileWith(path, losses);
  });
}

/** The files whose settings would no longer count, because the deployer names the files in another order. */
export function overruledFiles(checkout: Checkout, units: readonly Unit[]): LeftOutFile[] {
  return checkout.files.flatMap(({ path, settings }) => {
    const losses = units.flatMap((unit) => {
      const recorded = filesIn([unit]);
      const named = checkout.files.filter((each) => recorded.includes(each.path));
      const asRecorded = named.toSorted((a, b) => recorded.indexOf(a.path) - recorded.indexOf(b.path));
      const expected = merged(asRecorded.flatMap((each) => each.settings));
      const actual = merged(named.flatMap((each) => each.settings));
      const own = recorded.includes(path) ? settingsOfUnit(checkout, unit, settings) : [];
      const later = named.slice(named.findIndex((each) => each.path === path) + 1);
      const overtaking = later.filter((each) => recorded.indexOf(each.path) < recorded.indexOf(path));
      const isAddedTo = (replacement: Setting): boolean =>
        overtaking.some((file) => file.settings.some((setting) => isWithin(setting, replacement)));
      const lost = own.filter((each) =>
        each.isReplacement ? isAddedTo(each) : expected.get(each.id) === each.hash && actual.get(each.id) !== each.hash,
      );
      return lost.map((setting) => ({ service: unit.name, key: setting.path.join('.') }));
    });
    return fileWith(path, losses).map((file) => ({ ...file, isOverruled: true }));
  });
}

const isWithin = (inner: Setting, outer: Setting): boolean => outer.path.every((key, at) => inner.path[at] === key);

function fileWith(path: string, losses: readonly { service: string; key: string }[]): LeftOutFile[] {
  const services = [...new Set(losses.map(({ service }) => service))];
  const keys = [...new Set(losses.map(({ key }) => key).filter(Boolean))];
  return services.length === 0 ? [] : [{ path, services, keys }];
}

const merged = (settings: readonly Setting[]): Map<string, string> =>
  new Map(settings.map(({ id, hash }) => [id, hash]));

/**
 * The main file changes with most deployments, so half of its settings suffice. Any other file must match exactly,
 * because development's overrides resemble production's.
 */
const isRenamed = (old: readonly Setting[], newcomer: ReadonlyMap<string, string>): boolean =>
  2 * old.filter(({ id, hash }) => newcomer.get(id) === hash).length >= old.length;

/** A deployed service of the file that the plan leaves out, although it isn't as the file describes it. */
export interface Straggler {
  readonly service: string;
  /** Those that turned it on. */
  readonly profiles: readonly string[];
  readonly state: 'down' | 'old image' | 'changed' | 'not built';
  /** That it runs, without the digest. */
  readonly image: string;
}

export function stragglersOf(
  checkout: Checkout,
  { before, planned, installed }: Record<'before' | 'planned', readonly Unit[]> & { installed: readonly KubeObject[] },
): Straggler[] {
  const tagOf = (image: string): string => image.split('@')[0] ?? '';
  const found = before.flatMap((unit): Straggler[] => {
    const [service, settings] = serviceNamed(checkout, unit.name) ?? [];
    if (service === undefined || settings === undefined || planned.some((each) => runsIn(each, unit.name))) return [];
    const live = findIn(installed, unit.workload);
    const running = imageIn(live);
    const wanted = imageNameOf(checkout.project, service);
    const newer = planned.map(({ workload }) => imageIn(workload)).find((each) => tagOf(each) === wanted);
    const isOld = newer === undefined ? running !== wanted && tagOf(running) !== wanted : newer !== running;
    const { profiles = [], digest } = unit.sources ?? {};
    const straggler = (state: Straggler['state']): Straggler[] => [{ service, profiles, state, image: tagOf(running) }];
    if (live === undefined) return straggler('down');
    if (isOld) return straggler('old image');
    if (digest !== undefined && digest !== digestOf(checkout, settings)) return straggler('changed');
    return settings.build !== undefined && newer === undefined ? straggler('not built') : [];
  });
  return [...new Map(found.map((each) => [each.service, each])).values()];
}
