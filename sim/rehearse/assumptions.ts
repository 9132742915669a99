// What a rehearsal takes for granted, and what it can't judge at all.

import { at, textAt } from '../../cluster/objects/fields.ts';
import { controllerOf } from '../../cluster/objects/objects.ts';
import { isReplicatedVolume } from '../../cluster/objects/kinds/replicated-class.ts';
import type { PersistentVolume } from '../../cluster/objects/kinds/storage.ts';
import type { KubeObject, PodSpec, Service } from '../../cluster/objects/types.ts';
import type { Inventory } from '../../sdk/inventory.ts';
import type { Workload } from '../scenario/runner/applications.ts';
import { applicationId } from '../scenario/runner/applications.ts';
import { displayName } from '../scenario/runner/result.ts';
import type { Scenario } from '../scenario/file/load.ts';
import { ownersAmong, workloadKinds } from './copy/owners.ts';
import { prerequisitesOf } from '../scenario/file/surroundings/prerequisites.ts';
import { listing } from '../scenario/file/surroundings/caveats.ts';
import { asksForPods } from '../scenario/file/surroundings/objects.ts';
import { patternOf } from '../scenario/file/image-names.ts';
import { namespaceOf, ofKind, pathOf, shortPath } from './copy/types.ts';
import { webhooksOf } from './model/webhooks.ts';
import type { Settings, Snapshot } from './snapshot.ts';

export function assumptionsOf(
  snapshot: Snapshot,
  inventory: Inventory,
  settings: Settings,
  fresh: ReadonlySet<string>,
): string[] {
  const { objects, unread = [] } = inventory,
    isLive = settings.files === undefined;
  const rolling = ofKind<Workload>(objects, 'Deployment').filter(
    (each) => !fresh.has(applicationId(each)) && (each.status?.updatedReplicas ?? 0) < (each.spec.replicas ?? 1),
  );
  const external = new Set(
    ofKind<Service>(objects, 'Service')
      .filter(({ spec }) => spec.selector === undefined)
      .map(pathOf),
  );
  const classes = new Set(ofKind(objects, 'PriorityClass').map(({ metadata }) => metadata.name));
  const specs = podSpecsOf(objects.filter((object) => fresh.has(applicationId(object))));
  return [
    ...controlPlane(snapshot, inventory, isLive),
    ...(isLive && snapshot.platform === 'shoal' && settings.scheduler === undefined
      ? ['The peers use the default scheduling policy; if not, pass --scheduler-policy.']
      : []),
    ...((snapshot.memory?.nodes.length ?? 0) > 0
      ? ['Each pod needs the larger of its request and its measured peak.']
      : []),
    ...listing('These nodes are not Ready, and count as dead', snapshot.down),
    ...listing(
      'Results may be off for unfinished rollouts',
      rolling.map(({ metadata }) => displayName(metadata)),
    ),
    ...listing('These are assumed to be made at run time', missingConfiguration(objects, specs)),
    ...listing(
      'These PriorityClasses are not in the input, and count as 0',
      specs
        .map(({ spec }) => textAt(spec, 'priorityClassName'))
        .filter((name) => name !== '' && !name.startsWith('system-') && !classes.has(name)),
    ),
    ...listing(
      'These webhooks are served from outside the cluster, and are assumed to answer',
      webhooksOf(objects)
        .filter(({ service }) => service === null || external.has(service))
        .map(({ name }) => name),
    ),
    ...listing(
      'This user may not list these kinds, so what they say is left out',
      unread.filter((kind) => !isVital(kind)),
    ),
    ...listing(
      'These replicated claims are assumed to have all their copies, on the worst nodes that a spread over zones allows',
      ofKind<PersistentVolume>(snapshot.objects.foundation, 'PersistentVolume')
        .filter((volume) => isReplicatedVolume(volume) && snapshot.copies[volume.metadata.name] === undefined)
        .flatMap(({ spec }) => spec.claimRef?.name ?? []),
    ),
    ...(ofKind<PersistentVolume>(snapshot.objects.foundation, 'PersistentVolume').some(isReplicatedVolume)
      ? ['Every node can mount replicated volumes; `shoal doctor` checks that.']
      : []),
    'Secrets and images still exist, programs exit promptly on SIGTERM, and no autoscaler adds nodes.',
  ];
}

function controlPlane(
  { platform, voters, timings, overridesTolerations }: Snapshot,
  { members }: Inventory,
  isLive: boolean,
): string[] {
  const names = voters.join(', ');
  if (platform === 'shoal') {
    if (members !== null || !isLive) return [`Rehearsed as Shoal. Voters: ${names}.`];
    return [`Assumed voters: ${names}. This user may not read the real ones.`];
  }
  const toleration = overridesTolerations ? `by default ${timings.tolerationSeconds} s` : 'as their tolerations say';
  return [
    `Rehearsed as Kubernetes: a silent node is NotReady after ${timings.nodeGraceSeconds} s, and its pods stay ${toleration}. --timings changes that.`,
    voters.length === 0
      ? 'The control plane runs on none of these nodes, and stays up.'
      : `The control plane needs a majority of ${names}.`,
  ];
}

const isVital = (kind: string): boolean => kind === 'Service' || kind.endsWith('WebhookConfiguration');

export function unknownsOf(
  snapshot: Snapshot,
  { objects, unread = [] }: Inventory,
  fresh: ReadonlySet<string>,
): [string, string][] {
  const everywhere = (texts: readonly string[]): [string, string][] => texts.map((text) => ['', text]);
  const owners = new Set(
    objects.flatMap((object) => {
      const owner = controllerOf(object);
      return owner === null ? [] : `${object.metadata.namespace}/${owner.kind}/${owner.name}`;
    }),
  );
  const idle = objects.filter((object) => asksForPods(object) && !owners.has(applicationId(object)));
  const services = new Set(ofKind(objects, 'Service').map(pathOf)),
    runtimes = new Set(ofKind(objects, 'RuntimeClass').map(({ metadata }) => metadata.name));
  const webhooks = snapshot.complete.includes('Service') ? [] : webhooksOf(objects);
  const lacksNamespaces =
    ofKind(objects, 'Namespace').length === 0 && snapshot.applications.some(({ id }) => !fresh.has(id));
  const ownerOf = ownersAmong(snapshot.objects.workloads);
  const sandboxed = snapshot.objects.pods
    .filter(({ spec }) => spec.runtimeClassName && !runtimes.has(spec.runtimeClassName))
    .map((pod) => ({ ...ownerOf(pod), runtime: pod.spec.runtimeClassName }))
    .filter(({ id }) => fresh.has(id));
  return [
    ...everywhere(listing('Dependencies and webhooks, because this user may not list', unread.filter(isVital))),
    ...everywhere(
      webhooks
        .filter(({ service }) => service !== null && !services.has(service))
        .map(
          ({ name, service }) =>
            `The webhook ${name} admits pods, but its Service ${shortPath(service ?? '')} is not in the input.`,
        ),
    ),
    ...everywhere(
      lacksNamespaces
        ? listing(
            'The input has no Namespaces, whose labels decide where these webhooks apply',
            webhooks
              .filter(({ namespaceSelector }) => Object.keys(namespaceSelector).length > 0)
              .map(({ name }) => name),
          )
        : [],
    ),
    ...idle.map(({ kind, metadata }): [string, string] => [
      metadata.namespace ?? '',
      `${kind} ${displayName(metadata)}: its operator doesn't run here, so its pods are missing.`,
    ]),
    ...new Map(
      sandboxed.map((owner): [string, [string, string]] => [
        owner.id,
        [
          owner.namespace,
          `${displayName(owner)}: its RuntimeClass ${owner.runtime} is not in the input, and may limit its nodes.`,
        ],
      ]),
    ).values(),
    ...snapshot.applications.flatMap(({ id, name }) =>
      (snapshot.traits[id]?.doubts ?? [])
        .filter((doubt) => doubt.startsWith('shoal.dev/'))
        .map((doubt): [string, string] => [namespaceOf(id), `${name}: ${doubt}.`]),
    ),
  ];
}

const podSpecsOf = (objects: readonly KubeObject[]): { namespace: string; spec: PodSpec }[] =>
  ofKind(objects, ...workloadKinds, 'Pod').map((object) => ({
    namespace: object.metadata.namespace ?? '',
    spec: (at(object, 'spec.template.spec') ?? at(object, 'spec')) as PodSpec,
  }));

/** The Secrets, ConfigMaps and claims that pods can't start without, and that the files lack. */
function missingConfiguration(objects: readonly KubeObject[], specs: ReturnType<typeof podSpecsOf>): string[] {
  const known = new Set(objects.map(applicationId));
  return specs.flatMap(({ namespace, spec }) =>
    prerequisitesOf(spec)
      .filter(({ kind, name }) => kind !== 'ServiceAccount' && !known.has(`${namespace}/${kind}/${name}`))
      .map(({ kind, name }) => `${kind} ${displayName({ namespace, name })}`),
  );
}

export function unusedImageRules({ images, locate }: Scenario, objects: readonly KubeObject[]): string[] {
  const used = podSpecsOf(objects)
    .flatMap(({ spec }) => [...(spec.initContainers ?? []), ...spec.containers])
    .map(({ image }) => image);
  return images.flatMap(({ match }, i) => {
    const pattern = patternOf(match);
    return used.some((image) => pattern.matches(image))
      ? []
      : `${locate(['images', i])}: "${match}" matched no container's image`;
  });
}
