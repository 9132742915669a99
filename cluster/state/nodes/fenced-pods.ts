// Finds the nodes that run fenced pods.

import { fenceLeaseKey } from '../../objects/records/nodes/fencing.ts';
import { get, podsOnNode } from '../query.ts';
import type { State } from '../state.ts';

export const holdsFencingLease = (state: State, node: string): boolean =>
  podsOnNode(state, node).some(({ metadata }) => get(state, fenceLeaseKey(metadata.uid)) !== null);
