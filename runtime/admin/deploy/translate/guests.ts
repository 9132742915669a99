// `network_mode: service:NAME`. Only the containers of one pod can share a network, so such a service, a guest,
// becomes a further container in the pod of the network's owner.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, listAt, numberAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import {
  devicesAnnotation,
  finishOnSuccessAnnotation,
} from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { concurrentWritersAnnotation } from '../../../../cluster/state/volumes/exclusive-claims.ts';
import { objectName, unlessEmpty } from './context.ts';
import type { Findings, Manifest } from './context.ts';
import { containerIn, containersPath, guestsOf, notesAnnotation, notesOf, volumesPath } from './deployed.ts';
import { gpuNeedsOfBoth, gpuPlacementOf } from './gpus.ts';
import { networkOwnerOf } from './project.ts';
import type { Project } from './project.ts';
import type { Seed } from './seed.ts';
import { minReadySeconds, runsIn } from './workload.ts';
import type { Unit } from './workload.ts';

/** What a pod has only once. */
const podFields = ['nodeSelector', 'affinity', 'securityContext', 'hostPID', 'hostIPC', 'shareProcessNamespace', 'os'];
const specPath = 'spec.template.spec',
  annotationsPath = 'spec.template.metadata.annotations';

export function withGuests({ services }: Project, given: readonly Unit[], findings: Findings): Unit[] {
  let units = [...given];
  for (const [name, service] of Object.entries(services)) {
    const ownerName = networkOwnerOf(service);
    if (ownerName === undefined) continue;
    const refuse = (text: string): void =>
      findings.refuse(`${name}.network_mode`, `it shares the pod of ${ownerName}, so ${text}`);
    const pair = [ownerName, name].flatMap((each) => units.filter((unit) => unit.name === objectName(each))),
      [owner, guest] = pair;
    const differing = podFields.find((field) => {
      const [a, b] = pair.map(({ workload }) => at(workload, `${specPath}.${field}`));
      return a !== undefined && b !== undefined && !sameContent(a, b);
    });
    if (owner === undefined || guest === undefined || services[ownerName]?.network_mode?.startsWith('service:'))
      refuse('that must be a service with a network of its own');
    else if (
      pair.length > 2 ||
      pair.some(({ workload }) => workload.kind === 'Job' || (numberAt(workload, 'spec.replicas') ?? 1) !== 1)
    )
      refuse('both must have one replica, and neither can be a one-off');
    else if (!sameContent(service.profiles ?? [], services[ownerName]?.profiles ?? []))
      refuse('both need the same profiles');
    else if (service.ports || at(service['x-shoal'], 'domain') || at(service['x-shoal'], 'backup'))
      refuse('only that service can have ports, a domain or backup commands');
    else if (differing !== undefined) refuse(`the two can't differ in the pod's ${differing}`);
    else {
      units = units.flatMap((unit) => (unit === guest ? [] : unit === owner ? joined(owner, guest) : unit));
      const needed = new Set(units.filter((unit) => runsIn(unit, guest.name)));
      const first = [...needed][0];
      for (const unit of needed)
        for (const other of units.filter((each) => each !== unit && unit.after.some((need) => runsIn(each, need.name))))
          if (other === first) refuse(`${unit.name} can't start between the two; change depends_on`);
          else needed.add(other);
    }
  }
  return units.map((unit) => ({
    ...unit,
    after: unit.after
      .map((need) => ({ ...need, name: units.find((each) => runsIn(each, need.name))?.name ?? need.name }))
      .filter(({ name }) => name !== unit.name),
  }));
}

function joined(owner: Unit, guest: Unit): Unit {
  const [ours, theirs] = [owner.workload, guest.workload],
    prefix = `guest-${guestsOf(ours).length + 1}-`;
  // The volumes of claims have the same name in every pod.
  const renamed = (list: readonly unknown[]): unknown[] =>
    list.map((each) =>
      textAt(each, 'name').startsWith('volume-') ? each : { ...fieldsOf(each), name: prefix + textAt(each, 'name') },
    );
  const [first, ...others] = listAt(ours, containersPath).map(fieldsOf),
    container = containerIn(theirs);
  const check = listAt(first, 'readinessProbe.exec.command').map((word) => String(word).replaceAll('$$', '$'));
  const mustWait = guest.after.some(({ name, needsHealth }) => name === owner.name && needsHealth) && check.length > 0;
  // The next container starts when this hook has ended, so nothing is sent before a VPN is up.
  const waiting = {
    exec: { command: ['/bin/sh', '-c', 'until "$@" >/dev/null 2>&1; do sleep 1; done', 'sh', ...check] },
  };
  const both = (path: string): unknown[] => [ours, theirs].map((each) => at(each, path));
  const [own, added] = both(annotationsPath).map(fieldsOf);
  const notes = { ...notesOf(ours), guests: { ...notesOf(ours)?.guests, [guest.name]: notesOf(theirs) } };
  const changes = {
    ...Object.fromEntries(
      podFields.map((field) => [`${specPath}.${field}`, both(`${specPath}.${field}`).find(Boolean)]),
    ),
    'metadata.annotations': { [notesAnnotation]: JSON.stringify(notes) },
    // Two pods would both hold the tunnel or the identity that the owner is there for.
    'spec.strategy': { type: 'Recreate' },
    'spec.minReadySeconds': minReadySeconds,
    [annotationsPath]: {
      ...added,
      ...own,
      [finishOnSuccessAnnotation]: undefined,
      [concurrentWritersAnnotation]: undefined,
      ...gpuNeedsOfBoth(own, added),
      [devicesAnnotation]:
        [...new Set([own, added].flatMap((each) => each?.[devicesAnnotation] ?? []))].join() || undefined,
    },
    [`${specPath}.terminationGracePeriodSeconds`]: Math.max(
      ...both(`${specPath}.terminationGracePeriodSeconds`).map(Number),
    ),
    [containersPath]: [
      mustWait && !at(first, 'lifecycle.postStart.exec') ? withAt(first ?? {}, 'lifecycle.postStart', waiting) : first,
      ...others,
      { ...fieldsOf(container), volumeMounts: unlessEmpty(renamed(listAt(container, 'volumeMounts'))) },
    ],
    [volumesPath]: unlessEmpty(distinct([...listAt(ours, volumesPath), ...renamed(listAt(theirs, volumesPath))])),
  };
  const workload = withAll(ours, changes);
  return {
    ...owner,
    rollsBack: owner.rollsBack ?? guest.rollsBack,
    monitorSeconds: Math.max(owner.monitorSeconds ?? 0, guest.monitorSeconds ?? 0) || undefined,
    workload,
    secrets: [...owner.secrets, ...guest.secrets],
    after: [...owner.after, ...guest.after],
    unhealthyAfterSeconds: (owner.unhealthyAfterSeconds ?? 0) + (guest.unhealthyAfterSeconds ?? 0) || undefined,
    node: owner.node ?? guest.node,
    gpuKey: owner.gpuKey ?? guest.gpuKey,
    seed: joinedSeed([owner.seed ?? [], guest.seed ?? []].flat(), workload),
  };
}

/** It goes where the joined pod may, since it decides where new volumes are. */
function joinedSeed(seeds: readonly Seed[], workload: Manifest): Seed | undefined {
  const [first] = seeds,
    all = (path: string): unknown[] => seeds.flatMap(({ job }) => listAt(job, path));
  if (first === undefined) return undefined;
  const job = withAll(first.job, {
    ...Object.fromEntries(
      ['nodeSelector', 'affinity'].map((field) => [`${specPath}.${field}`, at(workload, `${specPath}.${field}`)]),
    ),
    'spec.template.metadata': unlessEmpty({ annotations: unlessEmpty(gpuPlacementOf(workload)) }),
    [containersPath]: all(containersPath).map((each, index) => ({ ...fieldsOf(each), name: `seed${index || ''}` })),
    [volumesPath]: distinct([
      ...all(volumesPath),
      ...listAt(workload, volumesPath).filter((each) => at(each, 'persistentVolumeClaim')),
    ]),
  });
  return { ...first, job, claims: seeds.flatMap(({ claims }) => claims) };
}

const withAll = (object: Manifest, changes: Readonly<Record<string, unknown>>): Manifest =>
  Object.entries(changes).reduce((changed, [path, value]) => withAt(changed, path, value), object);

const distinct = (volumes: readonly unknown[]): unknown[] => [
  ...new Map(volumes.map((each) => [textAt(each, 'name'), each])).values(),
];
