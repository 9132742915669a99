// Checks before a rollback that its direction is known, and that nothing is gone which the release needs.

import { namesIn } from '../../../../cluster/api/access/podreferences.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { optionsAnnotation, passwordAnnotation } from '../../../../cluster/objects/network/site.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { storedImagesFor } from '../images/images.ts';
import { inspectOnNode } from '../images/inspect-image.ts';
import { findIn, kinds, listInstalled, wouldRestart } from '../live/installed.ts';
import { currentUnits, isSame, releaseAt } from './releases.ts';
import type { Releases } from './releases.ts';
import type { ClusterFacts } from '../surroundings.ts';
import { claimsNamedBy, imageIn, notesOf, viewsOf } from '../translate/deployed.ts';
import type { Plan } from '../translate/translate.ts';
import type { Unit } from '../translate/workload.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

export interface CheckOptions {
  /** Also have a node pull the images of registries. A plain rollback is urgent, and its images are recent. */
  readonly isThorough: boolean;
  readonly timeoutMs: number;
  step(text: string): void;
}

/** One sentence for each volume, Secret and image that the plan needs and can't get. */
export async function missingParts(
  client: Client,
  plan: Plan,
  facts: ClusterFacts,
  options: CheckOptions,
): Promise<string[]> {
  const lacking = (kind: typeof kinds.claim | typeof kinds.secret, names: readonly string[]): string[] =>
    [...new Set(names)].filter((name) => findIn(facts.installed, { ...kind, metadata: { name } }) === undefined);
  const claims = plan.units.flatMap(({ workload }) => claimsNamedBy(workload));
  const missing = [
    ...lacking(kinds.claim, claims).map((name) => `the volume ${name} no longer exists`),
    ...lacking(kinds.secret, plan.units.flatMap(secretsNamedBy)).map((name) => `the Secret ${name} no longer exists`),
    ...(await missingImages(client, plan, facts, options)),
  ];
  return missing.map((text) => `${text}; deploy the earlier file instead`);
}

const secretsNamedBy = ({ workload, network }: Unit): string[] => [
  ...namesIn(at(workload, 'spec.template') as Pod, 'secret'),
  ...network.flatMap(({ metadata }) =>
    [passwordAnnotation, optionsAnnotation].flatMap((key) => metadata.annotations?.[key] ?? []),
  ),
];

async function missingImages(
  client: Client,
  { namespace, units }: Plan,
  { pods }: ClusterFacts,
  { isThorough, timeoutMs, step }: CheckOptions,
): Promise<string[]> {
  const running = pods
    .filter(({ status }) => status?.phase === 'Running')
    .flatMap(({ spec }) => spec.containers.map(({ image }) => image));
  const views = units.flatMap(({ workload }) => viewsOf(workload));
  const doubtful = [...new Map(views.map((view) => [imageIn(view), view]))].filter(([image, view]) => {
    const wasPushed = notesOf(view)?.config?.id !== undefined;
    return !running.includes(image) && !image.startsWith('shoal.dev/') && (isThorough || wasPushed);
  });
  if (doubtful.length === 0) return [];
  const stored = await storedImagesFor(client, namespace);
  const answers = doubtful.map(async ([image, workload]) => {
    if (stored.some(({ digest }) => image.endsWith(`@${digest}`))) return [];
    step(`reading ${image.split('@')[0]} on a node`);
    const inspection = { image, namespace, workload, node: undefined, pull: false, retry: false, timeoutMs };
    const answer = await inspectOnNode(client, inspection);
    return typeof answer === 'string' ? [`no node can get the image ${image}: ${answer}`] : [];
  });
  return (await Promise.all(answers)).flat();
}

/**
 * Rejects if the command of 0.7.0 may have been interrupted in a rollback. It recorded that like a failed deployment of
 * the earlier file, and the way back from the one is the way forward from the other.
 */
export async function checkDirection(client: Client, namespace: string, all: Releases): Promise<void> {
  if (all.operation?.isKindUnknown !== true) return;
  const current = currentUnits(all);
  const differing = (releaseAt(all, all.previous)?.units ?? []).filter(
    (unit) => isServer(unit.workload) && !current.some((other) => isSame([other], [unit])),
  );
  const installed = await listInstalled(client, namespace);
  for (const unit of differing) {
    const now = current.find(({ workload }) => findIn([workload], unit.workload));
    if (now === undefined || !(await isLive(client, unit, installed)) || (await isLive(client, now, installed)))
      continue;
    throw new Error(
      `nothing was changed, because an older version of Shoal has left ${unit.name} as in release ${all.previous}, and didn't record why.\n` +
        `To finish a rollback, run \`shoal deploy --rollback --to ${all.previous}\`. ` +
        `To undo a failed deployment, run \`shoal deploy --rollback --to ${all.current}\`.`,
    );
  }
}

/** Whether the cluster has this unit's version of the workload. Any Job of its name counts. */
export async function isLive(client: Client, { workload }: Unit, installed: readonly KubeObject[]): Promise<boolean> {
  const live = findIn(installed, workload);
  return live !== undefined && (live.kind === 'Job' || !(await wouldRestart(client, workload, live)));
}
