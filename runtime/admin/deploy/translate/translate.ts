// Translates a Compose project into Kubernetes objects. It touches neither the cluster nor the disk.

import { listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { isFromLabels } from '../../../../cluster/objects/network/site.ts';
import { withInputsNamed } from './inputs.ts';
import { claimOf } from './claims.ts';
import { managedByLabel, manager, objectName, serviceLabel } from './context.ts';
import type { Findings, Manifest, Surroundings } from './context.ts';
import { withGuests } from './guests.ts';
import { checkKeys } from './keys.ts';
import { nfsExportOf, nfsVolumeOf } from './nfs.ts';
import { pathFrom } from './paths.ts';
import { withNotedLimits } from './process-limits.ts';
import type { Project } from './project.ts';
import { labelRoutesOf } from './label-routes.ts';
import { withClaims } from './volumes.ts';
import { unitsOf } from './workload.ts';
import type { Unit } from './workload.ts';
import { apartOnNode } from './copies.ts';
import type { Original } from './copies.ts';
import { cronJobsOf } from './schedules.ts';
import { withoutNodeSecrets } from './node-files.ts';
import { withHooksTied } from './hooks.ts';
import { withDerivedServices } from './derived-services.ts';
import { portNamesOf } from '../../../../cluster/objects/network/service-claims.ts';
import type { Service } from '../../../../cluster/objects/types.ts';

export interface Plan {
  readonly namespace: string;
  readonly claims: readonly Manifest[];
  /** The PersistentVolumes of the claims that are NFS exports. */
  readonly exports?: readonly Manifest[] | undefined;
  readonly units: readonly Unit[];
}

/** Each finding starts with the key that it is about. With a refusal, the plan must not be applied. */
export interface Translation {
  readonly plan: Plan;
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
  /** The key that one of these findings is about, such as `services.web.ports`. */
  keyOf(finding: string): string;
  /** Why this local file or folder can't be copied, if it can't. The path is absolute. */
  refusalOf(source: string): string | undefined;
  /** The mounts that are copied although they may be data. */
  readonly doubts: readonly Doubt[];
}

export interface Doubt {
  readonly service: string;
  /** From the project's folder. */
  readonly path: string;
  readonly target: string;
}

export function translate(file: Project, surroundings: Surroundings): Translation {
  const given = withDerivedServices(file);
  const refusals = new Set<string>(),
    warnings = new Set<string>();
  const keys = new Map<string, string>();
  const refusalsBySource = new Map<string, string>();
  function findingsAt(parent: string): Findings {
    function line(key: string, text: string): string {
      const path = [parent, key].filter(Boolean).join('.');
      const finding = `${path}: ${text}`;
      keys.set(finding, path);
      return finding;
    }
    return {
      refuse(key, text, source) {
        const refusal = line(key, text);
        refusals.add(refusal);
        if (source !== undefined && !refusalsBySource.has(source)) refusalsBySource.set(source, refusal);
      },
      warn: (...args) => void warnings.add(line(...args)),
    };
  }
  checkKeys(given, findingsAt(''));
  const project = withClaims(given, surroundings, findingsAt(''));
  const services = Object.entries(project.services);
  const volumes = Object.keys(project.volumes ?? {});
  checkSpelling(Object.keys(project.services), findingsAt('services'));
  const claims = volumes.flatMap(
    (volume) => claimOf(project, volume, surroundings, findingsAt(`volumes.${volume}`)) ?? [],
  );
  const contexts = services.map(([name, service]) => ({
    project,
    surroundings,
    name,
    service,
    ...findingsAt(`services.${name}`),
  }));
  const labelRoutes = labelRoutesOf(contexts);
  const apart = contexts.flatMap((context) =>
    unitsOf({ ...context, service: withoutNodeSecrets(context), labelRoutes }, claims),
  );
  const { original } = surroundings;
  if (original?.isGone === false)
    findingsAt('').warn(
      'name',
      `this is a restored copy of ${original.namespace}, so it gets none of that project's domains and ports, stays off the host's network, and only reads the nodes' folders`,
    );
  const units = withHooksTied(project, withGuests(project, apart, findingsAt('services'))).map((unit) =>
      apartFrom(original, {
        ...(surroundings.usage === undefined ? unit : withInputsNamed(unit)),
        workload: withNotedLimits(unit.workload),
      }),
    ),
    namespace = objectName(project.name);
  const exports = Object.values(project.volumes ?? {}).flatMap((volume) => {
    const share = nfsExportOf(volume);
    return share === null ? [] : nfsVolumeOf(share, namespace, volume.claim ?? '');
  });
  const doubts = services.flatMap(([service, { volumes: mounts = [] }]) =>
    mounts.flatMap(({ source = '', target, folder, read_only: isReadOnly }) =>
      folder?.isInDoubt && !isReadOnly ? { service, path: pathFrom(surroundings.directory, source), target } : [],
    ),
  );
  // As JSON, the objects lose their undefined fields.
  const plan = JSON.parse(JSON.stringify({ namespace, claims, exports, units })) as Plan;
  if (refusals.size === 0) checkClashes(plan, findingsAt(''));
  return {
    plan,
    refusals: [...refusals],
    warnings: [...warnings],
    keyOf: (finding) => keys.get(finding) ?? '',
    refusalOf: (source) => refusalsBySource.get(source),
    doubts,
  };
}

export const namespaceOf = ({ namespace }: Pick<Plan, 'namespace'>): Manifest => ({
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: { name: namespace, labels: { [managedByLabel]: manager } },
});

export const objectsOf = ({ claims, units }: Plan): Manifest[] => [
  ...claims,
  ...units.flatMap((unit) => [...unit.secrets, ...unit.network, unit.workload, ...cronJobsOf(unit)]),
];

/** The part of the file that an object comes from. */
export function originOf({ metadata }: Manifest): string {
  const service = metadata.labels?.[serviceLabel];
  return service === undefined ? `volumes.${metadata.name}` : `services.${service}`;
}

export const domainAddress = (host: string): string => `the domain ${host}`;

/** The domains and ports that an Ingress or a Service takes, which nothing else in the cluster can have. */
export function addressesTakenBy(object: object): string[] {
  const ports = textAt(object, 'spec.type') === 'LoadBalancer' ? portNamesOf(object as Service) : [];
  return [
    ...listAt(object, 'spec.rules').map((rule) => domainAddress(textAt(rule, 'host') || '* (port 80)')),
    ...ports.map((port) => `port ${port}`),
  ];
}

export function apartFrom(original: Original | undefined, unit: Unit): Unit {
  if (original === undefined || original.isGone === true) return unit;
  const network = unit.network.filter(
    (object) => !addressesTakenBy(object).some((each) => original.addresses.includes(each)),
  );
  const paths = unit.paths?.filter(({ host }) => !original.addresses.includes(domainAddress(host)));
  return { ...unit, network, workload: apartOnNode(unit.workload), ...(paths && { paths }) };
}

function checkSpelling(names: readonly string[], findings: Findings): void {
  for (const name of names) {
    const first = names.find((other) => objectName(other) === objectName(name));
    if (first !== name)
      findings.refuse(name, `its name in the cluster, ${objectName(name)}, is also that of ${first}; rename one`);
  }
}

function checkClashes(plan: Plan, findings: Findings): void {
  const owners = new Map<string, Manifest>();
  for (const object of objectsOf(plan)) {
    // Routers may share a domain, and have been checked by their paths.
    const addresses = isFromLabels(object) ? [] : addressesTakenBy(object);
    for (const thing of [`the name ${object.metadata.name} for its ${object.kind}`, ...addresses]) {
      const other = owners.get(thing);
      if (other === undefined) owners.set(thing, object);
      else findings.refuse(originOf(object), `needs ${thing}, as ${originOf(other)} does; change one of them`);
    }
  }
}
