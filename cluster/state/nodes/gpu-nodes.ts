// The servers that have GPUs.

import { memoize } from '../../memoize.ts';
import { gpusOn, hasGpus } from '../../objects/records/nodes/gpus.ts';
import type { Node } from '../../objects/types.ts';
import type { State } from '../state.ts';
import { serversIn } from './servers.ts';

/** By name. The same array until a Node changes. */
export const gpuNodesIn = (state: State): readonly Node[] => gpuNodesAmong(serversIn(state));

const gpuNodesAmong = memoize((servers: readonly Node[]): readonly Node[] =>
  servers.filter((node) => hasGpus(gpusOn(node))),
);
