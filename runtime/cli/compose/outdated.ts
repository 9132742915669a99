// `shoal compose outdated`: lists the services whose tag now names another image. It changes nothing.

import { isReady } from '../../../cluster/objects/conditions.ts';
import { listAt, textAt } from '../../../cluster/objects/fields.ts';
import { checkImages } from '../../admin/compose/outdated.ts';
import type { DeployedImage, ImageCheck } from '../../admin/compose/outdated.ts';
import { openProject, servicesOf } from '../../admin/compose/project.ts';
import type { LiveService, ProjectFlags } from '../../admin/compose/project.ts';
import { openCompose, withAllProfiles } from '../../admin/deploy/compose/compose.ts';
import { storedImagesFor } from '../../admin/deploy/images/images.ts';
import { containerIn, containersPath } from '../../admin/deploy/translate/deployed.ts';
import { computer } from '../../client/computer.ts';
import { table } from '../../client/table.ts';

export interface OutdatedFlags extends ProjectFlags {
  readonly output: 'text' | 'json';
}

const exitCodes = { current: 0, notChecked: 3, outdated: 4 } as const;

export async function outdated(names: readonly string[], flags: OutdatedFlags): Promise<void> {
  const project = await openProject(flags, true);
  const compose = project.compose ?? (await openCompose(flags));
  const file = project.file ?? (await compose.read());
  const [deployed, stored, { services }] = await Promise.all([
    servicesOf(project, names),
    storedImagesFor(project.client, project.namespace),
    withAllProfiles(compose, file),
  ]);
  if (deployed.length === 0) throw new Error(`the project ${project.name} is not deployed`);
  const checks = await checkImages(deployed.map(imageOf), { services, stored, registryDigest: compose.digestOf });
  const text = flags.output === 'json' ? JSON.stringify({ items: checks }, null, 2) : tableOf(checks);
  computer().console.log(text);
  computer().process.exitCode = exitCodeOf(checks);
}

/** After a failed update the workload has the new image, while its old pods still serve. Then theirs counts. */
export function imageOf({ name, label, workloads: [workload], pods }: LiveService): DeployedImage {
  // A service that uses another's network is a further container of that service's pod.
  const own = listAt(workload, containersPath).find((container) => textAt(container, 'name') === label);
  const wanted = textAt(own ?? containerIn(workload), 'image') || undefined;
  const serving = pods.filter((pod) => isReady(pod) && pod.metadata.deletionTimestamp === undefined);
  const older = serving.map(({ spec }) => spec.containers[0]?.image).find((image) => image !== wanted);
  return { service: name, image: older ?? wanted };
}

export function exitCodeOf(checks: readonly ImageCheck[]): number {
  if (checks.some(({ state }) => state === 'outdated')) return exitCodes.outdated;
  return checks.some(({ state }) => state === 'not-checked') ? exitCodes.notChecked : exitCodes.current;
}

function tableOf(checks: readonly ImageCheck[]): string {
  const short = (digest: string | null): string => digest?.replace(/^sha256:/, '').slice(0, 12) ?? '-';
  const rows = checks.map(({ service, image, state, running, newest, reason }) => [
    service,
    image ?? '-',
    short(running),
    short(newest),
    [state.replace('-', ' '), reason].filter(Boolean).join(': '),
  ]);
  return table(['SERVICE', 'IMAGE', 'RUNNING', 'NEWEST', 'STATE'], rows);
}
