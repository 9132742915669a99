// Decides which architectures an image is built for: those of the nodes that can run its services. `build-images.ts`
// runs the builds.

import { whyNeverRuns } from '../../../../actors/agents/pod/node-fit.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { claimNamesOf } from '../../../../cluster/objects/kinds/storage.ts';
import { memoryBytes } from '../../../../cluster/objects/quantity.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';
import type { KubeObject, Node, Pod, PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { homeOf } from '../live/installed.ts';
import { mayRun } from '../live/stop.ts';
import type { Builder } from '../request.ts';
import { objectName } from '../translate/context.ts';
import { claimsNamedBy } from '../translate/deployed.ts';
import { runsIn } from '../translate/workload.ts';
import type { Unit } from '../translate/workload.ts';

export interface PlacementFacts {
  /** Empty for a user who may not list them. */
  readonly nodes: readonly Node[];
  /** From a translation that hasn't seen the images, so that only the file limits where they run. */
  readonly units: readonly Unit[];
  readonly installed: readonly KubeObject[];
  readonly pods: readonly Pod[];
}

/** Each list of architectures is sorted. */
export interface BuildPlan {
  /**
   * The architectures of the deployed image. Building for them first shows whether the service has changed. Null if
   * the first attempt has the same ones, or the deployed image can't be kept.
   */
  readonly current: readonly string[] | null;
  /** The builds to try in turn, until one succeeds. An empty list leaves the architecture to Compose. */
  readonly attempts: readonly (readonly string[])[];
}

export const planOfCompose: BuildPlan = { current: null, attempts: [[]] };

/** Plans the build of the image that `services` use. `running` has the architectures of the one that they have now. */
export function planBuild(
  services: readonly string[],
  running: readonly string[],
  builder: Builder,
  facts: PlacementFacts,
): BuildPlan {
  const ranked = rankedArchitectures(services, running, facts);
  const [best] = ranked;
  if (best === undefined) return planOfCompose;
  const suitsAll = (architectures: readonly string[]): boolean =>
    services.every((service) => nodesFor(service, facts).some((node) => architectures.includes(architectureOf(node))));

  const attempts = builder.keepsSeveral && ranked.length > 1 ? [ranked.toSorted(), [best]] : [[best]];
  // Docker may lack an emulator, so its own architecture is the last resort. A running service never falls back from
  // another one, because a transient failure would then move it to other nodes.
  const own = builder.architecture;
  if (own !== best && suitsAll([own]) && (running.length === 0 || running.join() === own)) attempts.push([own]);

  const current = running.toSorted();
  const canRebuild = current.length === 1 || builder.keepsSeveral;
  const mayStay = canRebuild && suitsAll(current) && current.join() !== attempts[0]?.join();
  return { current: mayStay ? current : null, attempts };
}

/** The architectures of the services' nodes. The first is the best for an image that can have only one. */
function rankedArchitectures(services: readonly string[], running: readonly string[], facts: PlacementFacts): string[] {
  const nodesByService = services.map((service) => nodesFor(service, facts));
  const holders = services.flatMap((service) => volumeHoldersFor(service, facts));
  const ranks = [...Map.groupBy(new Set(nodesByService.flat()), architectureOf)].map(([architecture, nodes]) => ({
    architecture,
    services: nodesByService.filter((own) => own.some((node) => nodes.includes(node))).length,
    holdsVolume: Number(nodes.some(({ metadata }) => holders.includes(metadata.name))),
    nodes: nodes.length,
    isRunning: Number(running.includes(architecture)),
    memory: nodes.reduce((sum, { status }) => sum + memoryBytes(status?.capacity ?? {}), 0),
  }));
  ranks.sort(
    (a, b) =>
      b.services - a.services ||
      b.holdsVolume - a.holdsVolume ||
      b.nodes - a.nodes ||
      b.isRunning - a.isRunning ||
      b.memory - a.memory ||
      (a.architecture < b.architecture ? -1 : 1),
  );
  return ranks.map(({ architecture }) => architecture);
}

/** The nodes that can run the service and those that share its volumes, once they are up and not cordoned. */
export function nodesFor(service: string, { nodes, units, installed }: PlacementFacts): Node[] {
  const servers = nodes.filter((node) => !isWitnessNode(node) && architectureOf(node) !== '');
  const nodesOfUnits = unitsOf(service, units).flatMap((unit) => {
    const claims = claimsNamedBy(unit.workload);
    const together = units.filter(
      (other) => other === unit || claimsNamedBy(other.workload).some((claim) => claims.includes(claim)),
    );
    const templates = together.map(({ workload }) => at(workload, 'spec.template') as PodTemplateSpec);
    const homes = installed.flatMap((each) => (claims.includes(each.metadata.name) ? homeOf(each) : []));
    return servers.filter(
      (node) =>
        homes.every((home) => home === node.metadata.name) &&
        templates.every((template) => whyNeverRuns(template, node) === null),
    );
  });
  return [...new Set(nodesOfUnits)];
}

/** The nodes on which other services use this one's volumes. Its next pod can start only there. */
function volumeHoldersFor(service: string, { units, pods }: PlacementFacts): string[] {
  return unitsOf(service, units).flatMap(({ name, workload }) => {
    const claims = claimsNamedBy(workload);
    const others = pods.filter((pod) => mayRun(pod) && composeServiceOf(pod) !== name);
    const sharers = others.filter((pod) => claimNamesOf(pod).some((claim) => claims.includes(claim)));
    return sharers.flatMap(({ spec }) => spec.nodeName ?? []);
  });
}

const unitsOf = (service: string, units: readonly Unit[]): Unit[] =>
  units.filter((unit) => runsIn(unit, objectName(service)));

export const architectureOf = ({ status }: Node): string => status?.nodeInfo?.['architecture'] ?? '';
