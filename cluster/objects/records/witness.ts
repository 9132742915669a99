// How the state shows a witness: a member that votes, and holds no pod, volume copy, image or address.

import type { KubeObject } from '../types.ts';

/**
 * On a witness's Node, with the value `true`. It mirrors the member's role in the log, so that whatever reads Nodes
 * knows the role. The API refuses to change it.
 */
export const witnessLabel = 'shoal.dev/witness';

export const isWitnessNode = ({ metadata }: Pick<KubeObject, 'metadata'>): boolean =>
  metadata.labels?.[witnessLabel] === 'true';
