// The one-offs that stand for `pre_start` hooks. Unlike other one-offs, they run only when their service gets new pods.

import { fieldsOf, listAt, withAt, withoutAt } from '../../../../cluster/objects/fields.ts';
import { hashOf, lackOf, mayUse, objectName } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { dataMountsOf, notesAnnotation, notesOf, containersPath, volumesPath } from './deployed.ts';
import type { Notes } from './deployed.ts';
import { runsOnGpu } from './gpus.ts';
import { hookOwnerOf, isGlobal } from './project.ts';
import type { Project } from './project.ts';
import type { Unit } from './workload.ts';

export function checkHooks(context: ServiceContext): void {
  const { name, service, project, surroundings } = context;
  if (service.pre_start?.length)
    context.refuse(
      'pre_start',
      `its hooks are named ${name}-pre-start-NUMBER; rename the service that has such a name`,
    );
  const hooks = Object.values(project.services).filter((each) => hookOwnerOf(each) === name);
  if (hooks.length === 0) return;
  if (!surroundings.isPortable && !mayUse(surroundings, 'compose-jobs'))
    context.refuse('pre_start', lackOf('compose-jobs'));
  if (hooks.some((hook) => hook['x-shoal-hook']?.isPerReplica))
    context.refuse('pre_start.per_replica', 'a hook runs once for all replicas, as in Compose; remove this key');
  if (isGlobal(service))
    context.refuse('pre_start', "a hook runs on only one node; move its command into the service's entrypoint");
}

/** Notes on each hook and on its service which version of both it is, and whether the service must stop for the hook. */
export function withHooksTied(project: Project, units: readonly Unit[]): Unit[] {
  const owners = new Map(
    Object.entries(project.services).flatMap(([name, service]) => {
      const owner = hookOwnerOf(service);
      return owner === undefined ? [] : [[objectName(name), owner] as const];
    }),
  );
  return units.map((unit) => {
    const owner = owners.get(unit.name) ?? [...owners.values()].find((each) => objectName(each) === unit.name);
    const main = units.find(({ name }) => name === objectName(owner ?? ''));
    if (owner === undefined || main === undefined) return unit;
    const hooks = units.filter(({ name }) => owners.get(name) === owner);
    const startHash = hashOf([main, ...hooks].map(({ workload }) => contentOf(workload)));
    if (!hooks.includes(unit)) return { ...unit, workload: noting(unit.workload, { startHash }) };
    const order = project.services[owner]?.deploy?.update_config?.order;
    // A hook that loads a model would need the card's memory beside the old container.
    const sharesGpu = order === undefined && runsOnGpu(unit.workload) && runsOnGpu(main.workload);
    const stopsService = order === 'stop-first' || sharesGpu || writesTo(unit.workload, main.workload);
    return {
      ...unit,
      workload: noting(unit.workload, { startHash, hookOf: main.name, stopsService: stopsService || undefined }),
      // As in Compose, a new volume gets the files of the service's image, and not those of a hook's.
      seed: unit === hooks[0] ? (main.seed ?? unit.seed) : unit.seed,
    };
  });
}

/** What a pod runs and mounts. Its host name and its pauses are left out, because they follow the number of replicas. */
const contentOf = (workload: Manifest): unknown[] => [
  ...listAt(workload, containersPath).map((container) => withoutAt(fieldsOf(container), 'lifecycle')),
  ...listAt(workload, volumesPath),
];

/** Whether the hook may write to data that the service has open. */
function writesTo(hook: Manifest, server: Manifest): boolean {
  const written = dataMountsOf(hook).filter(({ isWritten }) => isWritten);
  return dataMountsOf(server).some((own) =>
    written.some(({ claim, hostPath }) => claim === own.claim && hostPath === own.hostPath),
  );
}

const noting = (workload: Manifest, notes: Notes): Manifest =>
  withAt(workload, 'metadata.annotations', {
    ...fieldsOf(workload.metadata.annotations),
    [notesAnnotation]: JSON.stringify({ ...notesOf(workload), ...notes }),
  });
