// The cluster to rehearse: a live one as it was read, a scenario, or files of manifests and dumped objects.

import type { SchedulingPolicy } from '../../cluster/objects/records/applications/scheduling-policy.ts';
import type { Node } from '../../cluster/objects/types.ts';
import type { Inventory } from '../../sdk/inventory.ts';
import { BadInput } from '../world/artefact.ts';
import { loadPolicy } from '../world/policy/load.ts';
import type { SchedulerSpec } from '../world/policy/load.ts';
import { applicationId } from '../scenario/runner/applications.ts';
import { displayName } from '../scenario/runner/result.ts';
import { check } from '../scenario/file/read.ts';
import type { Scenario } from '../scenario/file/load.ts';
import { collectManifests, readInputs } from '../scenario/file/manifests.ts';
import type { Manifest } from '../scenario/file/manifests.ts';
import { expandNodes, nodeGroup } from '../scenario/file/nodes.ts';
import type { ScenarioNode } from '../scenario/file/nodes.ts';
import { checkSize } from '../scenario/file/size.ts';
import { assumptionsOf, unknownsOf, unusedImageRules } from './assumptions.ts';
import { playChange } from './change.ts';
import type { Change } from './change.ts';
import { platformOf } from './copy/membership.ts';
import { ownersAmong } from './copy/owners.ts';
import { ofKind } from './copy/types.ts';
import { loadManifests } from './manifests.ts';
import type { Loaded } from './manifests.ts';
import { populate } from './model/populate.ts';
import type { Populated } from './model/populate.ts';
import { nodeGroupsOf, readNodeList } from '../scenario/file/node-list.ts';
import { listing } from '../scenario/file/surroundings/caveats.ts';
import type { Trial } from './report.ts';
import { takeSnapshot } from './snapshot.ts';
import type { Settings, Snapshot } from './snapshot.ts';
import type { TimingsChoice } from './timings.ts';

export interface Subject extends Populated {
  /** What can't be judged, by namespace; the empty one concerns all. */
  readonly unknowns: readonly (readonly [namespace: string, text: string])[];
  /** The trial of applying manifests to a dump. The snapshot is the cluster after that. */
  readonly change?: Trial;
}

/** Files or folders of manifests, or the output of `kubectl get -A -o yaml`. */
export interface Files {
  readonly files: readonly string[];
  /** What the file `-` holds. By default this process's standard input. */
  readonly stdin?: Uint8Array | undefined;
  /** A number, or a file of Nodes. By default the Nodes among the files. */
  readonly nodes?: string | undefined;
}

const placedAnew = 'Pods are where the scheduler puts them in an empty cluster.';

export function fromInventory(
  inventory: Inventory,
  scheduler: SchedulerSpec | undefined,
  timingsChoice?: TimingsChoice,
): Promise<Subject> {
  return subjectOf(inventory, { seed: 1, scheduler, baseDir: '.', timingsChoice }, []);
}

export function fromScenario(scenario: Scenario, timingsChoice?: TimingsChoice): Promise<Subject> {
  const { nodes, voters, images, timings, manifests } = scenario;
  const unused = (['faults', 'changes', 'controllers', 'expect'] as const).filter((key) => scenario[key].length > 0);
  const loaded = loadChecked(manifests, nodes),
    { objects, hasPlacements } = loaded;
  const notes = [
    ...(hasPlacements ? [] : [placedAnew]),
    ...listing('These sections apply only to `shoal sim run`', unused),
    ...unusedImageRules(scenario, objects),
  ];
  const files = {
    nodes: nodes.map(withPlatformLabels),
    voters,
    images,
    timings,
    ...(scenario.platform === 'kubernetes' && { platform: scenario.platform }),
  };
  return subjectOf({ objects, members: null, timings: {} }, { ...scenario, timingsChoice, files }, notes, loaded);
}

export function fromFiles(
  source: Files,
  scheduler: SchedulerSpec | undefined,
  timingsChoice?: TimingsChoice,
): Promise<Subject> {
  const isNode = ({ object }: Manifest): boolean => object.kind === 'Node',
    isCount = /^\d+$/.test(source.nodes ?? '');
  const given = readInputs(source.files, '-f', source.stdin);
  const listed =
    source.nodes === undefined || isCount
      ? given.filter((each) => isNode(each) && !isCount)
      : collectManifests([source.nodes], '.', () => '--nodes');
  if (listed.length === 0 && !isCount)
    throw new BadInput(
      'the files have no Nodes; add --nodes with a number, or with the output of `kubectl get nodes -o yaml`',
    );
  const groups = isCount ? readNodeList(source.nodes ?? '') : nodeGroupsOf(listed);
  // A Node's name may be longer than that of a scenario's group.
  const nodes = expandNodes(
    groups.map(({ name = 'node', ...group }) => ({ ...check(group, nodeGroup, () => '--nodes'), name })),
  );
  const loaded = loadChecked([...listed, ...given.filter((each) => !isNode(each))], nodes),
    { objects, hasPlacements } = loaded;
  const platform = platformOf(listed.map(({ original, object }) => (original ?? object) as Node));
  const files = { images: [], platform, ...(!hasPlacements && { nodes: nodes.map(withPlatformLabels) }) };
  const timings = ofKind<Node & { data?: Record<string, string> }>(objects, 'ConfigMap').find(
    ({ metadata }) => metadata.name === 'shoal-timings',
  );
  const notes = [
    hasPlacements ? 'Budgets, Services and webhooks that the files lack are assumed not to exist.' : placedAnew,
  ];
  return subjectOf(
    { objects, members: null, timings: timings?.data ?? {} },
    { seed: 1, scheduler, baseDir: '.', timingsChoice, files },
    notes,
    loaded,
  );
}

function loadChecked(manifests: readonly Manifest[], nodes: readonly ScenarioNode[]): Loaded {
  for (const manifest of manifests) checkSize(nodes, manifest);
  return loadManifests(manifests, new Set(nodes.map(({ name }) => name)));
}

const withPlatformLabels = (node: ScenarioNode): ScenarioNode => ({
  ...node,
  labels: { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'amd64', ...node.labels },
});

/** A live cluster has nothing `loaded`. */
async function subjectOf(
  inventory: Inventory,
  settings: Settings,
  notes: readonly string[],
  loaded?: Loaded,
): Promise<Subject> {
  const { fresh = new Set<string>(), outdated = [], emptied = [], isChange = false } = loaded ?? {};
  const taken = takeSnapshot(inventory, settings);
  // An autoscaler adds these replicas as soon as it looks.
  const scaled = new Map(
    taken.objects.workloads.map((workload) => [applicationId(workload), workload.spec.replicas ?? 1]),
  );
  const raised = taken.applications.filter(
    ({ id, ready, replicas }) => ready > 0 && replicas > (scaled.get(id) ?? Infinity),
  );
  const starting = new Set([...fresh, ...raised.map(({ id }) => id)]);
  const { policy, close } = await loadPolicy(taken.scheduler, taken.baseDir);
  let subject: Omit<Subject, 'unknowns'>;
  try {
    if (!isChange) subject = populate(taken, policy, starting);
    else {
      const objects = [...inventory.objects, ...outdated];
      const running = outdated.length === 0 ? taken : takeSnapshot({ ...inventory, objects }, settings);
      const ownerOf = ownersAmong(running.objects.workloads);
      const rolled = new Set(outdated.map((object) => ownerOf(object).id));
      subject = applied(withPodsOf(running, taken), policy, { changed: starting, rolled });
    }
  } finally {
    close();
  }
  const { snapshot, assumptions } = subject;
  return {
    ...subject,
    assumptions: [...notes, ...assumptionsOf(snapshot, inventory, settings, fresh), ...assumptions],
    unknowns: [
      ...unknownsOf(snapshot, inventory, fresh),
      ...(inventory.missingImages ?? []).map(
        ({ namespace = '', message, fix }) => [namespace, `${message} ${fix}`] as const,
      ),
      ...emptied.map(
        ({ metadata }) =>
          [
            metadata.namespace ?? '',
            `After the change, the Service ${displayName(metadata)} selects no pod, so whatever uses it fails.`,
          ] as const,
      ),
    ],
  };
}

/** The applications are as their new templates describe them, but start no faster than their old pods did. */
function withPodsOf(running: Snapshot, next: Snapshot): Snapshot {
  const measured = new Map(running.applications.map(({ id, startup }) => [id, startup]));
  const applications = next.applications.map((each) => {
    const startup = measured.get(each.id) ?? each.startup;
    return startup.seconds > each.startup.seconds ? { ...each, startup } : each;
  });
  return { ...next, applications, objects: running.objects };
}

function applied(
  snapshot: Snapshot,
  policy: SchedulingPolicy,
  change: Pick<Change, 'changed' | 'rolled'>,
): Omit<Subject, 'unknowns'> {
  const { objects } = snapshot;
  const { placed = [], pods = [] } = Object.groupBy(objects.pods, ({ status }) => (status?.phase ? 'placed' : 'pods'));
  const before = populate({ ...snapshot, objects: { ...objects, pods: placed } }, policy, new Set(), change.changed);
  const played = playChange(before.snapshot, policy, { ...change, pods, prefix: 'c' });
  const after = populate(played.snapshot, policy, change.changed);
  const assumptions = [...new Set([before, played, after].flatMap((each) => each.assumptions))];
  return { snapshot: after.snapshot, assumptions, change: played.trial };
}
