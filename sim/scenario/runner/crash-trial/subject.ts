// What a search for crash states tests: a project, the phases that it goes through, and the looks at its data.

import { existsSync, realpathSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { present } from '../../../../cluster/assert.ts';
import { listAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import type { VolumeSettings } from '../../../programs/recording/volumes.ts';
import { BadInput } from '../../../world/artefact.ts';
import { worldEpochMs } from '../../../world/ports/clock.ts';
import type { CrashSettings } from '../../file/crash-schema.ts';
import { loadScenario } from '../../file/load.ts';
import type { Scenario } from '../../file/load.ts';
import type { Manifest } from '../../file/manifests.ts';
import { fileOrProject } from '../../file/project-scenario.ts';
import { namespaceOf, templateOf } from '../../file/surroundings/objects.ts';
import { withImagesIf } from '../images/run-images.ts';
import { checkAction } from './actions.ts';
import type { Action } from './actions.ts';
import { hasContents, HostFolders, isLasting } from './mounts.ts';
import type { MountSource } from './mounts.ts';
import { planProject } from './project.ts';
import type { Project } from './project.ts';
import { usageOf } from './usage.ts';

export interface Subject {
  readonly name: string;
  readonly seed: number;
  readonly settings: VolumeSettings;
  readonly folders: HostFolders;
  /** The first start, the steps, a restart, and the upgrade if there is one. */
  readonly phases: readonly Phase[];
  readonly looks: readonly Action[];
  readonly required: NonNullable<CrashSettings['require']>;
  /** Damage whose report has one of these texts is no finding. */
  readonly accepted: readonly string[];
  /** It is a compose project whose pods show whether Docker would restart them. */
  readonly isAsUnderDocker: boolean;
  /** The containers' own files are recorded too, for the restarts on Docker. */
  readonly recordsLayers: boolean;
  /** The service that holds the tests, and only runs as a step. */
  readonly suite: string | undefined;
}

export interface Phase {
  readonly kind: 'first start' | 'step' | 'restart' | 'upgrade';
  /** Such as "step 2". */
  readonly title: string;
  readonly project: Project;
  /** Only a step has one. */
  readonly action?: Action;
  /** No crash interrupts it. */
  readonly isSpared?: boolean;
}

/** The scenario has its images. Rejects with `BadInput` if a step, a look or the second version is wrong. */
export async function subjectOf(scenario: Scenario, seed: number = scenario.seed): Promise<Subject> {
  const { suite } = scenario;
  const project = planProject(scenario.manifests, present(scenario.linux, 'the images'));
  const { setup, steps, looks, required } = usageOf(scenario);
  if (suite !== undefined)
    steps.push({ kind: 'suite', text: suite.service, service: suite.service, timeoutMs: scenario.durationMs });
  if (required.length > 0 && (looks.length === 0 || steps.length === 0))
    throw new BadInput(`${required.join(' and ')} can only be judged with a step and a look; add --step and --look`);
  for (const action of [...setup, ...steps, ...looks]) checkAction(project, action);
  const next = await nextVersionOf(scenario);
  if (next !== undefined) checkLooksAfterUpgrade(next, looks);
  const phases: Phase[] = [
    { kind: 'first start', title: 'the first start', project },
    ...setup.map((action): Phase => ({ kind: 'step', title: 'the set-up', project, action, isSpared: true })),
    ...steps.map((action, index): Phase => ({ kind: 'step', title: `step ${index + 1}`, project, action })),
    { kind: 'restart', title: 'a restart', project },
    ...(next === undefined ? [] : [{ kind: 'upgrade', title: 'the upgrade', project: next } as const]),
  ];
  const sources = [project, next ?? []].flat().flatMap(sourcesOf);
  return {
    name: scenario.name,
    seed,
    settings: { model: scenario.fileSystem ?? 'ext4', epochMs: scenario.dateMs ?? worldEpochMs },
    folders: new HostFolders(sources, scenario.containerFiles === 'docker'),
    phases,
    looks,
    required,
    accepted: scenario.crashStates?.accept ?? [],
    isAsUnderDocker: isAsUnderDocker(scenario),
    recordsLayers: recordsLayers(scenario),
    suite: suite?.service,
  };
}

function checkLooksAfterUpgrade(next: Project, looks: readonly Action[]): void {
  try {
    for (const look of looks) checkAction(next, look);
  } catch (error) {
    if (!(error instanceof BadInput)) throw error;
    throw new BadInput(`a look must work in both versions, but after the upgrade, ${error.message}`);
  }
}

const isAsUnderDocker = ({ project, containerFiles }: Scenario): boolean =>
  project !== undefined && containerFiles === 'docker';

/** Findings from before 0.11.0 name no restart, and count only the operations on volumes. */
function recordsLayers(scenario: Scenario): boolean {
  const saved = scenario.crashStates?.state;
  return isAsUnderDocker(scenario) && (saved === undefined || saved.restart !== undefined);
}

export const hasLastingMounts = ({ phases }: Subject): boolean =>
  phases.some(({ project }) => sourcesOf(project).some(isLasting));

const sourcesOf = ({ pods }: Project): MountSource[] =>
  pods.flatMap(({ containers }) => containers).flatMap(({ sources }) => [...sources.values()]);

async function nextVersionOf(scenario: Scenario): Promise<Project | undefined> {
  const { crashStates, baseDir, changes, linux } = scenario;
  if (crashStates?.upgrade === undefined) {
    const step = changes.find(({ action }) => action === 'upgrade');
    return step && linux && planProject(step.manifests, linux);
  }
  const path = resolve(baseDir, crashStates.upgrade);
  if (!existsSync(path)) throw new BadInput(`there is no ${path} to upgrade to`);
  const images = scenario.images.map(({ match, image, executable }) => ({ match, image, executable }));
  const isProject = fileOrProject(path) !== path;
  const source = isProject ? { root: baseDir, nodes: [], compose: path, images, crashStates: {} } : path;
  const next = await withImagesIf(true, await loadScenario(source));
  const manifests = next.manifests.map((manifest) => onSameData(manifest, next, scenario));
  return planProject(manifests, present(next.linux, 'the images'));
}

/** A second version in another folder has another project's name, and its bind mounts lack the first one's data. */
function onSameData(manifest: Manifest, { project: next }: Scenario, first: Scenario): Manifest {
  const workload = first.manifests.find(({ object }) => templateOf(object) !== undefined);
  if (next === undefined || first.project === undefined || workload === undefined) return manifest;
  const from = realpathSync(next.folder);
  const to = realpathSync(first.project.folder);
  function moved(volume: unknown): unknown {
    const path = textAt(volume, 'hostPath.path');
    if (!path.startsWith(`${from}/`) || hasContents(path)) return volume;
    return withAt(volume as object, 'hostPath.path', join(to, relative(from, path)));
  }
  const object = withAt(manifest.object, 'metadata.namespace', namespaceOf(workload.object));
  const volumes = listAt(object, 'spec.template.spec.volumes').map(moved);
  return { ...manifest, object: volumes.length === 0 ? object : withAt(object, 'spec.template.spec.volumes', volumes) };
}
