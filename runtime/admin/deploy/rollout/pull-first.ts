// Pulls the new image of a GPU service while its old pod still serves. Such a service stops first, and its image often
// has many gigabytes.

import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { nodesFor } from '../images/build-platforms.ts';
import { inspectOnNode } from '../images/inspect-image.ts';
import { findIn } from '../live/installed.ts';
import { mayRun, podsOf } from '../live/stop.ts';
import { listIfAllowed, nodeKind } from '../preflight/preflight.ts';
import { imageIn, viewsOf } from '../translate/deployed.ts';
import { runsOnGpu } from '../translate/gpus.ts';
import type { Plan } from '../translate/translate.ts';
import type { Unit } from '../translate/workload.ts';
import type { RolloutOptions } from './rollout.ts';

/** Beyond the nodes that run the service, so that a large cluster doesn't pull on every node. */
const otherNodesMax = 4;

/** A pull that fails here only costs time, since a node has already shown that it can get the image. */
export async function pullBeforeStopping(client: Client, plan: Plan, options: RolloutOptions): Promise<void> {
  const { installed, pods, timeoutMs } = options;
  const updates = plan.units.flatMap((unit) => {
    const live = findIn(installed, unit.workload);
    if (live === undefined || !isServer(live) || !runsOnGpu(unit.workload)) return [];
    const holders = podsOf(live, pods).flatMap((pod) => (mayRun(pod) && pod.spec.nodeName) || []);
    const running = viewsOf(live).map(imageIn);
    const images = viewsOf(unit.workload).map(imageIn);
    return holders.length === 0
      ? []
      : images.flatMap((image) => (running.includes(image) ? [] : { unit, image, holders }));
  });
  if (updates.length === 0) return;
  const nodes = (await listIfAllowed<Node>(client, nodeKind)) ?? [];

  /** The scheduler may choose any node that fits. */
  function targetsOf({ name }: Unit, holders: readonly string[]): string[] {
    const others = nodesFor(name, { nodes, units: plan.units, installed, pods })
      .filter((node) => isReadyNode(node) && node.spec?.unschedulable !== true)
      .map(({ metadata }) => metadata.name)
      .filter((node) => !holders.includes(node));
    return [...new Set(holders), ...others.slice(0, otherNodesMax)];
  }

  const pulled = new Set<string>();
  for (const { unit, image, holders } of updates) {
    const targets = targetsOf(unit, holders).filter((node) => !pulled.has(`${image} ${node}`));
    if (targets.length === 0) continue;
    for (const node of targets) pulled.add(`${image} ${node}`);
    options.step(`${unit.name}: pulling its image on ${targets.join(', ')}`);
    const inspection = {
      image,
      namespace: plan.namespace,
      workload: unit.workload,
      pull: false,
      retry: false,
      timeoutMs,
    };
    const answers = await Promise.all(targets.map((node) => inspectOnNode(client, { ...inspection, node })));
    const problem = answers.find((answer) => typeof answer === 'string');
    if (problem !== undefined)
      options.warn(
        `services.${unit.name}.image: not pulled beforehand, so the service may be down for longer: ${problem}`,
      );
  }
}
