// Nodes whose NVIDIA GPUs can't be handed to new containers. Such a node stays Ready, and its pods keep running.

import { conditionOf, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { shoalKey } from '../../../../cluster/objects/keys.ts';
import { gpuDefect } from '../../../../cluster/objects/records/nodes/gpu-fixes.ts';
import { gpusOn } from '../../../../cluster/objects/records/nodes/gpus.ts';
import type { DriverState } from '../../../../cluster/objects/records/nodes/gpus.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { gpuNodesIn } from '../../../../cluster/state/nodes/gpu-nodes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { PeerStatus, Problem } from '../../../peer/status.ts';
import { heldAfter } from './maintenance.ts';

const unusedLabel = shoalKey('unused-gpus');

/** After a boot, the module may load later than the peer starts, or be built first. */
const loadingMs = 5 * 60_000;

/** The owner has never set the node up for its card, and may not mean to. */
const notSetUp: readonly DriverState[] = ['missing', 'toolkit-missing', 'cdi-off'];

export function withGpus(status: PeerStatus, state: State, nowWallMs: number): PeerStatus {
  const nodes = gpuNodesIn(state);
  if (nodes.length === 0) return status;
  // What a node that is away last said about its driver is out of date.
  const problems = nodes.filter(isReadyNode).flatMap((node) => problemOf(node, nowWallMs) ?? []);
  return { ...status, gpuNodes: nodes.length, problems: [...status.problems, ...problems] };
}

function problemOf(node: Node, nowWallMs: number): Problem | null {
  const { name, labels } = node.metadata;
  const { nvidia } = gpusOn(node);
  const runtime = node.status?.nodeInfo?.['containerRuntimeVersion'] ?? '';
  // A node without an engine has the problem ProcessRuntime.
  if (nvidia === undefined || labels?.[unusedLabel] === 'true' || runtime.startsWith('process:')) return null;
  const defect = gpuDefect(nvidia, runtime);
  if (defect === null) return null;
  const subject = `node/${name}`;
  const advice = `${defect.problem}. ${defect.fix.charAt(0).toUpperCase()}${defect.fix.slice(1)}.`;
  if (notSetUp.includes(nvidia.state)) {
    // A device plugin hands the cards over by its own means.
    if (nvidia.plugin !== undefined) return null;
    const accept = `To leave it unused, run \`kubectl label node ${name} ${unusedLabel}=true\`.`;
    return { reason: 'GpuNotSetUp', subject, message: `${name} can't use its GPU: ${advice} ${accept}` };
  }
  const readySince = conditionOf(node.status?.conditions, 'Ready')?.lastTransitionTime;
  return {
    reason: 'GpuUnavailable',
    subject,
    message: `No new container gets a GPU on ${name}: ${advice}`,
    ...(nvidia.state === 'late' && heldAfter(readySince, nowWallMs, loadingMs)),
  };
}
