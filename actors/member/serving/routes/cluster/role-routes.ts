// The route that makes a member a witness, or a server again.

import { isActive } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf, resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import { isWitnessNode } from '../../../../../cluster/objects/records/nodes/witness.ts';
import type { Node } from '../../../../../cluster/objects/types.ts';
import { noRuntime } from '../../../../../cluster/ports/engine-capabilities.ts';
import type { LogMember } from '../../../../../cluster/protocol/log.ts';
import type { ApiResponse } from '../../../../../cluster/protocol/request.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { leaveObstacle } from '../../../../../cluster/state/volumes/last-copies.ts';
import { podsOnNode } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { runtimeOf } from '../../../../agents/pod/runtime-fit.ts';
import { leaveRefusal } from '../../../dependencies/leaving.ts';
import { nodeOf } from '../../../status/nodes/member-nodes.ts';
import { administrators } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { deciding } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';
import { refusalIfRevoked } from '../../fenced-requests.ts';
import { withCordon } from '../../../../../cluster/objects/records/nodes/chores.ts';
import { choreWithFence } from '../../../../../cluster/state/nodes/chores.ts';

export const roleRoutes: readonly Route[] = [
  {
    method: 'POST',
    path: '/shoal/v1/role',
    callers: administrators,
    summary: 'Gives the member `name` the `role` `witness` or `server`. Repeat it until it answers 200.',
    handle: deciding(decideRole),
  },
];

function decideRole(state: State, { hooks, body, request }: RouteCall): Decision {
  const revoked = refusalIfRevoked(state, request);
  if (revoked !== null) return { response: revoked };
  const { name, role } = body ?? {};
  if (typeof name !== 'string' || (role !== 'witness' && role !== 'server'))
    return {
      response: failure(
        400,
        'BadRequest',
        'the body must be a JSON object with a "name", and a "role" of witness or server',
      ),
    };
  const member = hooks.members().find((each) => each.name === name);
  const node = nodeOf(state, name);
  if (member === undefined || node === null)
    return { response: failure(404, 'NotFound', `no member is named "${name}"`) };
  const isWitness = role === 'witness';
  const changing = json({ message: `${name} is becoming a ${role}`, isDone: false }, 202);
  if ((member.witness === true) === isWitness)
    return {
      response: isWitnessNode(node) === isWitness ? json({ message: `${name} is a ${role}`, isDone: true }) : changing,
    };

  const refusal = isWitness ? witnessRefusal(state, hooks.members(), name) : serverRefusal(node);
  if (refusal !== null) return { response: failure(409, 'Conflict', `${name} cannot become a ${role}: ${refusal}`) };
  if (isWitness && node.spec?.unschedulable !== true) {
    // Nothing may arrive between the check that the node is empty and the change of its role.
    const cordoned = withCordon(node, choreWithFence(state, request.projectFence));
    return { ops: [updateOp(resources.nodes, node, cordoned)], response: waiting(name, 'its pods and copies to move') };
  }
  const awaited = isWitness ? awaitedMove(state, name) : null;
  if (awaited !== null) return { response: waiting(name, awaited) };
  hooks.setRole(member.id, isWitness);
  return { response: changing };
}

const waiting = (name: string, what: string): ApiResponse =>
  failure(429, 'TooManyRequests', `${name} is cordoned, and waits for ${what}`);

function witnessRefusal(state: State, members: readonly LogMember[], name: string): string | null {
  if (members.filter((member) => !member.witness && member.name !== name).length < 2)
    return 'a witness needs two other members that are servers';
  return leaveRefusal(state, name, { force: false, abandonLocalData: false });
}

function serverRefusal(node: Node): string | null {
  if (runtimeOf(node.status?.nodeInfo) !== noRuntime) return null;
  return 'it has no container runtime; use `shoal add --server`, or install one and restart its peer with --runtime';
}

/** A DaemonSet removes its own pods once the node is a witness. */
function awaitedMove(state: State, name: string): string | null {
  const pod = podsOnNode(state, name).find((each) => isActive(each) && controllerOf(each)?.kind !== 'DaemonSet');
  if (pod !== undefined) return `pod ${pod.metadata.namespace}/${pod.metadata.name} to be moved or deleted`;
  const obstacle = leaveObstacle(state, name);
  return obstacle === null ? null : `another node to take over: ${obstacle.message}`;
}
