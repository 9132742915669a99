// Opens a rig with a scenario's nodes and images.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { witnessLabel } from '../../cluster/objects/records/nodes/witness.ts';
import { workerLabel } from '../../cluster/objects/records/nodes/workers.ts';
import { shellWord } from '../../cluster/shell-word.ts';
import { openRig } from '../../runtime/rig/rig.ts';
import type { ReportFile, Rig, RigImages, RigNode, RigOptions } from '../../runtime/rig/types.ts';
import type { Scenario } from '../scenario/file/load.ts';
import { hostnameLabel, isWitness, isWorker, reservedLabels } from '../scenario/file/nodes.ts';
import type { ScenarioNode } from '../scenario/file/nodes.ts';
import { isPodTarget } from '../scenario/file/pod-target.ts';
import { allManifests } from '../scenario/runner/images/used-images.ts';
import { hiddenLibrary, sdkFiles, sdkVariables } from '../world/antithesis/environment.ts';
import { allFaults } from './all-faults.ts';
import { imagesOf, usesReplication, withTag } from './manifests.ts';
import { buildProgramImages } from './program-images.ts';

export { listKept, removeKept } from '../../runtime/rig/leftovers.ts';
export type { Rig };

const reportFile: ReportFile = { paths: sdkFiles, variables: sdkVariables, hiddenLibrary };

/** The notes say how the programs' images differ from what the manifests expect. */
export async function openRigFor(
  scenario: Scenario,
  options: Pick<RigOptions, 'signal' | 'onProgress'>,
): Promise<{ rig: Rig; notes: readonly string[] }> {
  const images = imagesOf(scenario);
  const objects = allManifests(scenario).map(({ object }) => object);
  const commands = scenario.expect.flatMap(({ command }) => (command === undefined ? [] : [command]));
  const notes: string[] = [];
  async function prepareImages(scratch: string): Promise<RigImages> {
    const programs = await buildProgramImages(scenario.images, images, scratch, objects, commands);
    notes.push(...programs.notes);
    const names = images.filter((image) => !programs.built.includes(image)).map(withTag);
    return { names, archives: programs.archives };
  }
  const hasFuse = existsSync('/dev/fuse');
  if (!hasFuse) notes.push("this computer has no /dev/fuse, so programs' assertions were not checked");
  const needs = {
    reportFile: hasFuse ? reportFile : undefined,
    nodes: rigNodesOf(scenario),
    images: prepareImages,
    hasSlowLinks: hasSlowLinks(scenario),
    hasReplicatedClaims: usesReplication(scenario),
  };
  return { rig: await openRig({ ...options, ...needs }), notes };
}

const hasSlowLinks = (scenario: Scenario): boolean =>
  allFaults(scenario).some(
    ({ fault: { by, targets } }) => by?.latency !== undefined || (by?.loss !== undefined && !targets.some(isPodTarget)),
  );

export function removalCommand(id: string): string {
  const folder = process.env['SHOAL_RIG_DIR'];
  return `sudo ${folder ? `SHOAL_RIG_DIR=${shellWord(resolve(folder))} ` : ''}shoal sim kept --remove ${id}`;
}

/** The first to join are the first to vote. */
export function rigNodesOf({ nodes, laterNodes = [], voters, scheduler }: Scenario): RigNode[] {
  const votes = ({ name }: ScenarioNode): number => Number(voters.includes(name));
  return [...nodes.toSorted((a, b) => votes(b) - votes(a)), ...laterNodes].map((node) => ({
    name: node.name,
    isWorker: isWorker(node),
    isWitness: isWitness(node),
    startsLater: laterNodes.includes(node),
    peerFlags: [
      ...capacityFlags(node),
      ...labelFlags(node),
      // It then registers with a taint, which keeps waiting pods away until the node's own taints replace it.
      ...(laterNodes.includes(node) && node.taints.length > 0 ? ['--cloud-provider=external'] : []),
      ...(typeof scheduler === 'string' && !isWorker(node) ? ['--scheduler-policy', scheduler] : []),
    ],
  }));
}

const capacityFlags = ({ capacity: { cpuMilli, memoryBytes } }: ScenarioNode): string[] => [
  `--cpu=${cpuMilli}m`,
  `--memory=${memoryBytes}`,
  '--system-reserved=cpu=0,memory=0',
];

function labelFlags(node: ScenarioNode): string[] {
  const reserved = reservedLabels(node);
  const own = Object.entries(node.labels).filter(
    ([key, value]) =>
      !(key in reserved) &&
      ![workerLabel, witnessLabel].includes(key) &&
      !(key === hostnameLabel && value === node.name),
  );
  return own.length === 0 ? [] : ['--node-labels', own.map(([key, value]) => `${key}=${value}`).join(',')];
}
