// Records the compose files and profiles that made each service of a release.

import { canonicalText } from '../../../../cluster/canonical.ts';
import { pathInProject } from '../compose/compose-files.ts';
import type { Compose, ComposeFlags } from '../compose/compose.ts';
import type { Releases } from '../releases/releases.ts';
import { hashOf, objectName } from '../translate/context.ts';
import { guestsOf } from '../translate/deployed.ts';
import type { ComposeService, Project } from '../translate/project.ts';
import type { Unit } from '../translate/workload.ts';
import { encodeSettings, settingsFor, settingsIn } from './settings.ts';
import type { Setting } from './settings.ts';

/** What this deployer has. */
export interface Checkout {
  readonly directory: string;
  readonly files: readonly { readonly path: string; readonly settings: readonly Setting[] }[];
  /** With the services of every profile. */
  readonly project: Project;
  readonly profiles: readonly string[];
}

export async function checkoutOf(compose: Compose, project: Project, flags: ComposeFlags): Promise<Checkout> {
  const { directory } = compose;
  const files = (await compose.files()).flatMap((file) => {
    const settings = settingsIn(file);
    return settings === undefined ? [] : { path: pathInProject(directory, file), settings };
  });
  const asks = flags.profile === undefined && Object.values(project.services).some(({ profiles }) => profiles);
  const listed = asks ? (await compose.valuesOf(['COMPOSE_PROFILES']))['COMPOSE_PROFILES'] : undefined;
  const profiles = flags.profile ?? listed?.split(',').map((each) => each.trim()) ?? [];
  return { directory, files, project, profiles };
}

export const serviceNamed = ({ project }: Checkout, label: string): [string, ComposeService] | undefined =>
  Object.entries(project.services).find(([name]) => objectName(name) === label);

/** The settings of a file that concern the unit. */
export function settingsOfUnit(checkout: Checkout, unit: Unit, settings: readonly Setting[]): Setting[] {
  const labels = [unit.name, ...guestsOf(unit.workload)];
  return settingsFor(settings, labels, JSON.stringify(labels.map((label) => serviceNamed(checkout, label)?.[1])));
}

/** A hash of a service's definition, which is the same in every deployer's folder. */
export const digestOf = ({ directory }: Checkout, service: ComposeService): string =>
  hashOf(canonicalText(service).replaceAll(JSON.stringify(directory).slice(1, -1), ''));

/** A service that is deployed by its name keeps the profiles that it had `before`. */
export function withSources(unit: Unit, checkout: Checkout, before: readonly Unit[]): Unit {
  const files = checkout.files.map(({ path, settings }) => ({
    path,
    settings: encodeSettings(settingsOfUnit(checkout, unit, settings)),
  }));
  const [, service = {}] = serviceNamed(checkout, unit.name) ?? [];
  const earlier = before.find(({ name }) => name === unit.name)?.sources?.profiles ?? [];
  const known = [...checkout.profiles, ...earlier];
  const profiles = (service.profiles ?? []).filter((each) => known.includes(each) || known.includes('*'));
  return {
    ...unit,
    sources: { files, profiles, digest: profiles.length > 0 ? digestOf(checkout, service) : undefined },
  };
}

/** The services that these profiles turned on stay as they are, and later deployments may leave them out. */
export function withoutProfiles(all: Releases, dropped: readonly string[]): Releases {
  function without(unit: Unit): Unit {
    const { sources } = unit;
    return sources?.profiles.some((each) => dropped.includes(each))
      ? { ...unit, sources: { files: sources.files, profiles: [] } }
      : unit;
  }
  const releases = all.releases.map((each) =>
    each.number === all.current ? { ...each, units: each.units.map(without) } : each,
  );
  return { ...all, releases, takenDown: all.takenDown.map(without) };
}

/** The command of release 0.10.0 records no files, so the last earlier release that worked and has them counts. */
export function withLastFiles(unit: Unit, { releases, current = 0 }: Releases): Unit {
  if (unit.sources !== undefined) return unit;
  const earlier = releases.filter(({ number, outcome }) => number < current && outcome === 'succeeded');
  const last = earlier.flatMap(({ units }) => units).findLast(({ name, sources }) => name === unit.name && sources);
  return last?.sources === undefined ? unit : { ...unit, sources: { files: last.sources.files, profiles: [] } };
}

export const filesIn = (units: readonly Unit[]): string[] => [
  ...new Set(units.flatMap(({ sources }) => sources?.files.map(({ path }) => path) ?? [])),
];

export const profilesIn = (units: readonly Unit[]): string[] => [
  ...new Set(units.flatMap(({ sources }) => sources?.profiles ?? [])),
];
