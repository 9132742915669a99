// Decides which deployments may migrate data, and which claims their restore point covers. Also removes migration Jobs
// from a rollback.

import { sameContent } from '../../../../cluster/canonical.ts';
import { fieldsOf, listAt, textAt, textsAt } from '../../../../cluster/objects/fields.ts';
import type { Orphan } from '../../../../cluster/objects/records/projects/releases.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { findIn, isOurs, kinds, workloadsIn } from '../live/installed.ts';
import { isActive } from '../situation.ts';
import { hashOf } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { claimsNamedBy, containersPath, notesOf } from '../translate/deployed.ts';
import { hostsIn } from '../translate/named-hosts.ts';
import { runsIn } from '../translate/workload.ts';
import type { Unit } from '../translate/workload.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

/** The names of the planned services that may migrate data. */
export function migratingServices(
  planned: readonly Unit[],
  deployed: readonly Unit[],
  installed: readonly KubeObject[],
): string[] {
  const all = [...planned, ...deployed];
  const stateful = all.filter(({ workload }) => claimsNamedBy(workload).length > 0);
  const updated = updatedUnits(planned, deployed, installed);
  return namesOf(updated.filter((unit) => isDeclaredMigration(unit, all) || namesHostOf(unit, stateful)));
}

/** Those that may by their volumes and `depends_on` alone, as the releases that wrote a history decided it. */
export function declaredMigrations(planned: readonly Unit[], deployed: readonly Unit[]): string[] {
  const all = [...planned, ...deployed];
  return namesOf(updatedUnits(planned, deployed, []).filter((unit) => isDeclaredMigration(unit, all)));
}

const isDeclaredMigration = (unit: Unit, all: readonly Unit[]): boolean =>
  unit.workload.kind === 'Job' || reachesVolume(unit, all);

/**
 * The names of the planned services that get a new version. Each is compared with what is `installed` and with the last
 * deployment that succeeded. `installed` alone isn't enough: a rollback leaves the newer one-off Job in place, and
 * `down` deletes all workloads.
 */
export function updatedServices(
  planned: readonly Unit[],
  deployed: readonly Unit[],
  installed: readonly KubeObject[],
): string[] {
  return namesOf(updatedUnits(planned, deployed, installed));
}

const namesOf = (units: readonly Unit[]): string[] => [...new Set(units.map(({ name }) => name))];

function updatedUnits(planned: readonly Unit[], deployed: readonly Unit[], installed: readonly KubeObject[]): Unit[] {
  const records = [installed, deployed.map(({ workload }) => workload)];

  function isUpdated({ workload }: Unit): boolean {
    const [live, last] = records.map((objects) => findIn<KubeObject | Manifest>(objects, workload));
    const isSame = (other: object | undefined): boolean => sameContent(versionOf(other), versionOf(workload));
    return last === undefined || !isSame(last) || !isSame(live ?? last);
  }
  return planned.filter(isUpdated);
}

/** The names of the claims that the project has created, and of the external claims that it mounts. */
export function projectClaims(installed: readonly KubeObject[], planned: readonly Unit[] = []): string[] {
  const workloads = [...workloadsIn(installed), ...planned.map(({ workload }) => workload)];
  const mounted = new Set(workloads.flatMap(claimsNamedBy));
  return installed
    .filter((object) => object.kind === kinds.claim.kind && (isOurs(object) || mounted.has(object.metadata.name)))
    .map(({ metadata }) => metadata.name);
}

/** Removes the one-off Jobs. A service that depended on one inherits its dependencies, such as the database. */
export function withoutOneOffs(units: readonly Unit[]): Unit[] {
  const oneOffs = units.filter(({ workload }) => workload.kind === 'Job');
  function dependenciesOf(unit: Unit): Unit['after'] {
    const found = new Set(unit.after);
    for (const { name } of found) {
      const inherited = oneOffs.find((oneOff) => oneOff.name === name)?.after ?? [];
      for (const dependency of inherited) found.add(dependency);
    }
    return [...new Map([...found].map((each) => [`${each.name} ${each.needsHealth}`, each])).values()];
  }
  return units.filter((unit) => !oneOffs.includes(unit)).map((unit) => ({ ...unit, after: dependenciesOf(unit) }));
}

/** Whether these units have this very one-off. Under a release that doesn't, it would migrate the wrong data. */
export function hasOneOff(units: readonly Unit[], job: KubeObject): boolean {
  const workloads = units.map(({ workload }) => workload);
  const deployed = findIn(workloads, job);
  return deployed !== undefined && sameContent(versionOf(deployed), versionOf(job));
}

/** The Deployments that are running although these units don't have them. */
export function orphansIn(
  installed: readonly KubeObject[],
  units: readonly Unit[],
  isRunning: (workload: KubeObject) => boolean = isActive,
): Orphan[] {
  const known = units.map(({ workload }) => workload);
  return workloadsIn(installed)
    .filter((each) => isServer(each) && isRunning(each) && findIn(known, each) === undefined)
    .map((each) => ({ name: each.metadata.name, version: hashOf(versionOf(each)) }));
}

/** Identifies a workload's version by its images and, for a Job, by the hash of its spec. */
export const versionOf = (workload: unknown): string[] => [
  notesOf(workload)?.hash ?? '',
  ...listAt(workload, containersPath).map((container) => textAt(container, 'image')),
];

/** Whether the service has a claim, or depends directly or transitively on a service that has one. */
function reachesVolume(unit: Unit, all: readonly Unit[]): boolean {
  const reached = new Set([unit]);
  for (const { workload, after } of reached) {
    if (claimsNamedBy(workload).length > 0) return true;
    for (const other of all) if (after.some(({ name }) => runsIn(other, name))) reached.add(other);
  }
  return false;
}

/** Whether the service's variables or command have a name of one of the `servers` where a host would stand. */
function namesHostOf(unit: Unit, servers: readonly Unit[]): boolean {
  const names = servers.flatMap(({ name, network = [] }) => [
    name,
    ...network.flatMap(({ kind, metadata }) => (kind === 'Service' ? metadata.name : [])),
  ]);
  const inNamespace = `.${unit.workload.metadata.namespace}.`;
  const hosts = settingsOf(unit).flatMap(hostsIn);
  return hosts.some((host) => names.some((name) => host === name || `${host}.`.startsWith(name + inNamespace)));
}

function settingsOf({ workload, secrets }: Unit): string[] {
  return listAt(workload, containersPath).flatMap((container) => {
    const sources = listAt(container, 'envFrom').map((source) => textAt(source, 'secretRef.name'));
    const variables = secrets.filter(({ metadata }) => sources.includes(metadata.name));
    return [
      ...variables.flatMap((secret) => Object.values(fieldsOf(secret['stringData'])).map(String)),
      ...listAt(container, 'env').map((variable) => textAt(variable, 'value')),
      ...textsAt(container, 'command'),
      ...textsAt(container, 'args'),
    ];
  });
}
