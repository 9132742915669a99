// What a member's join has to know about workers: their names are taken, and a promoted one has a token of its own.

import { objectKey } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import type { JoinToken } from '../../../cluster/join.ts';
import type { JoinMessage } from '../../../cluster/messages.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Secret } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { workerById, workerNamed, workersIn } from '../../../cluster/state/nodes/workers.ts';
import { workerTokenIn } from '../../../cluster/workers/tokens.ts';

const secretOf = (state: State, id: string): Secret | null =>
  get<Secret>(state, objectKey(resources.secrets, 'kube-system', `bootstrap-token-${id}`));

export function promotionToken(state: State, id: string): JoinToken | null {
  const token = workersIn(state).find(({ promotion }) => promotion?.id === id)?.promotion;
  return token === undefined ? null : { ...token, expiresAtMs: Number.MAX_SAFE_INTEGER };
}

/** Why the greeting's token admits no member, if it is a worker's. */
export function workerTokenRefusal(state: State, message: JoinMessage): string | null {
  const secret = message.type === 'hello' ? secretOf(state, message.tokenId) : null;
  return secret === null || workerTokenIn(secret) === null
    ? null
    : 'that token admits only workers; pass it exactly as `shoal token create --worker` printed it';
}

/** Why a peer that has proved this token can't become a member under this name. */
export function workerObstacle(state: State, peer: PeerId, name: string, tokenId: string): string | null {
  const namesake = workerNamed(state, name),
    own = workerById(state, peer);
  if (namesake !== null && namesake.peer !== peer) {
    return `the node name "${name}" is taken by a worker; choose one with --name, or remove that worker first: shoal leave ${name}`;
  }
  if (own !== null && own.promotion === undefined)
    return `this peer is the worker ${own.metadata.name}; \`shoal role ${own.metadata.name} member\` makes it a member`;
  if (own !== null && own !== namesake) return `this worker was promoted as ${own.metadata.name}`;
  return secretOf(state, tokenId) === null && own?.promotion?.id !== tokenId ? 'unknown or expired token' : null;
}
