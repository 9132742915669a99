// Tells which nodes others can't dial.

import { objectKey } from '../../ids.ts';
import { isBehindNat } from '../../objects/network/node-network.ts';
import { resources } from '../../objects/objects.ts';
import type { Node } from '../../objects/types.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';

export function isNodeBehindNat(state: State, name: string): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  return node !== null && isBehindNat(node);
}
