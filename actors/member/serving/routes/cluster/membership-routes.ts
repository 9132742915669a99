// The routes that change who belongs to the cluster: leaving, promoting a worker, and recovering from a lost quorum.

import { workerOf } from '../../../../../cluster/api/access/workers.ts';
import { everyValue } from '../../../../../cluster/api/model/query.ts';
import { deleteOp } from '../../../../../cluster/objects/objects.ts';
import { workerRecords } from '../../../../../cluster/objects/records/nodes/workers.ts';
import { dependenciesPath } from '../../../../../cluster/protocol/dependencies.ts';
import type { ApiResponse } from '../../../../../cluster/protocol/request.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { cordonBeforeLeaving, leaveObstacle } from '../../../../../cluster/state/volumes/last-copies.ts';
import { recoveryFacts, newestRecordAtMs, noteRecovery } from '../../../../../cluster/state/recovery.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { Op } from '../../../../../cluster/state/types.ts';
import { workerNamed, workersIn } from '../../../../../cluster/state/nodes/workers.ts';
import { dependenciesOf } from '../../../dependencies/dependencies.ts';
import { givenUpText, leaveRefusal } from '../../../dependencies/leaving.ts';
import type { LeaveConsent } from '../../../dependencies/leaving.ts';
import { recoveryOf } from '../../../membership/recovery.ts';
import { administrators, administratorsOr } from '../callers.ts';
import { json } from '../decisions.ts';
import { reading } from '../route.ts';
import type { AccessCheck, Route, RouteCall } from '../route.ts';
import { promote } from './workers.ts';
import { refusalIfRevoked } from '../../fenced-requests.ts';
import { choreWithFence } from '../../../../../cluster/state/nodes/chores.ts';

const orThatWorker = 'Administrators, and that worker itself';

export const membershipRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: `${dependenciesPath}/{name}`,
    callers: administratorsOr(orThatWorker, ({ request, params }) => workerOf(request.user) === params.name),
    summary: 'Lists what depends on a node. `?with=NODE,NODE` names other nodes that leave at the same time.',
    handle: reading(listDependencies),
  },
  {
    method: 'POST',
    path: '/shoal/v1/leave',
    callers: administratorsOr(orThatWorker, (call) => leavingWorker(call) !== null),
    summary:
      'Removes the node `name`, or else this one. With `id`, only if it is still that peer. Only administrators may set `force` and `abandonLocalData`.',
    handle: serveLeave,
  },
  {
    method: 'POST',
    path: '/shoal/v1/promote',
    callers: administrators,
    summary: 'Makes the worker `name` a member.',
    handle: servePromotion,
  },
  {
    method: 'GET',
    path: '/shoal/v1/recover',
    callers: administrators,
    summary: 'Lists the volumes as this member last knew them. It needs no quorum.',
    handle: ({ core, hooks, respond }) => respond(json({ ...recoveryFacts(core.state), ageMs: hooks.ageMs?.() })),
  },
  {
    method: 'POST',
    path: '/shoal/v1/recover',
    callers: administrators,
    summary: 'Continues after a lost quorum with `members`, and with this member as the only voter.',
    handle: (call) => call.respond(recover(call)),
  },
];

function listDependencies({ core, hooks, request, params }: RouteCall): ApiResponse {
  const companions = everyValue(request.query, 'with').flatMap((names) => names.split(','));
  const cluster = { state: core.state, members: hooks.status().members, policy: core.config.schedulingPolicy };
  return json({ items: dependenciesOf(cluster, params.name, companions) });
}

/** The caller's name, if it is a current worker that asks to remove itself. */
function leavingWorker({ state, request, body }: AccessCheck): string | null {
  const worker = workerOf(request.user);
  if (worker === null || workerNamed(state, worker) === null) return null;
  const name = nameIn(body);
  return name === '' || name === worker ? worker : null;
}

function serveLeave(call: RouteCall): void {
  const { core, body, respond } = call;
  const worker = leavingWorker({ ...call, state: core.state });
  const name = worker ?? nameIn(body);
  if (name === null) return respond(nameMissing());
  const consent = { force: body?.['force'] === true, abandonLocalData: body?.['abandonLocalData'] === true };
  if (worker !== null && (consent.force || consent.abandonLocalData))
    return respond(failure(403, 'Forbidden', 'only an administrator may pass --force; run this on a member'));
  leave(call, name === '' ? core.config.name : name, consent);
}

function leave(call: RouteCall, name: string, consent: LeaveConsent): void {
  const { hooks, respond } = call;
  hooks.fresh((isFresh) => {
    const step = lateRefusal(call, name) ?? nextLeaveStep(call, name, isFresh, consent);
    if (!('op' in step)) return respond(step);
    hooks.submit([step.op], ({ ok }) => {
      if (!ok) {
        const why =
          step.op.op === 'delete' ? 'the worker could not be removed yet' : 'the node could not be cordoned yet';
        respond(failure(429, 'TooManyRequests', why));
      } else if (step.response === null) leave(call, name, consent);
      else respond(step.response);
    });
  });
}

/** A request may arrive after its command has ended, and after another machine has taken the name. */
function lateRefusal({ core, hooks, request, body }: RouteCall, name: string): ApiResponse | null {
  const revoked = refusalIfRevoked(core.state, request);
  const id = body?.['id'];
  if (revoked !== null || id === undefined) return revoked;
  const { members, workers = [] } = hooks.status();
  const peer = [...members, ...workers].find((each) => each.name === name);
  if (peer === undefined || peer.id === id) return null;
  return failure(404, 'NotFound', `another machine has joined as "${name}" since this request was made`);
}

/** An operation to commit first. Without a response, the request is then decided again. */
interface LeaveWrite {
  readonly op: Op;
  readonly response: ApiResponse | null;
}

function nextLeaveStep(
  { core: { state }, hooks, request }: RouteCall,
  name: string,
  isFresh: boolean,
  consent: LeaveConsent,
): ApiResponse | LeaveWrite {
  const member = hooks.members().find((each) => each.name === name);
  const worker = workerNamed(state, name);
  // A worker may have joined through another peer a moment ago.
  if (member === undefined && worker === null && (isFresh || workersIn(state).length === 0))
    return failure(404, 'NotFound', `no member is named "${name}"`);
  if (!isFresh) {
    const voters = hooks.unreachable().join(', ') || 'none known';
    return failure(503, 'ServiceUnavailable', `no leader; unreachable voters: ${voters}`);
  }
  const obstacle = (member && hooks.obstacle(member.id)) ?? leaveRefusal(state, name, consent);
  if (obstacle !== null) return failure(409, 'Conflict', `${name} cannot leave: ${obstacle}`);
  const unfinished = consent.force ? null : handOverCopies(state, name, choreWithFence(state, request.projectFence));
  if (unfinished !== null) return unfinished;
  const accepted = json({ message: `${name} leaves the cluster${givenUpText(state, name)}` }, 202);
  // A peer that is being promoted is both a member and a worker, and its record would let it join again.
  if (worker !== null) return { op: deleteOp(workerRecords, worker), response: member === undefined ? accepted : null };
  if (member !== undefined) hooks.remove(member.id);
  return accepted;
}

/** Null once the node holds no copy that the cluster still needs. */
function handOverCopies(state: State, name: string, chore: string | undefined): ApiResponse | LeaveWrite | null {
  const op = cordonBeforeLeaving(state, name, chore);
  if (op !== null) return { op, response: null };
  const copies = leaveObstacle(state, name);
  if (copies === null) return null;
  return failure(
    429,
    'TooManyRequests',
    `${name} is cordoned, and waits for another node to take over: ${copies.message}`,
  );
}

function servePromotion({ core, hooks, body, respond }: RouteCall): void {
  const name = nameIn(body);
  if (name === null || name === '') respond(nameMissing());
  else promote(core, hooks, name, respond);
}

function recover(call: RouteCall): ApiResponse {
  const { core, hooks, body } = call;
  const names: unknown = body?.['members'] ?? [];
  if (body === null || !Array.isArray(names) || !names.every((name) => typeof name === 'string'))
    return failure(400, 'BadRequest', 'the body must be a JSON object with "members"');
  const found = recoveryOf(hooks.status(), hooks.members(), names);
  if ('obstacle' in found) return failure(409, 'Conflict', `not recovered: ${found.obstacle}`);
  core.trace('log', 'recover', { members: found.members.map(({ name }) => name).join(',') });
  const before = hooks.status().epoch;
  const ageMs = hooks.ageMs?.() ?? null;
  const asOfMs = ageMs === null ? newestRecordAtMs(core.state) : core.ports.clock.wallMs() - ageMs;
  hooks.recover(found.members);
  const { epoch } = hooks.status();
  // The log has the last word: it may have heard of a leader, or not be caught up.
  if (epoch === before) {
    return failure(
      409,
      'Conflict',
      'not recovered: this peer has heard from a leader or never caught up; see `shoal status`',
    );
  }
  if (asOfMs !== null) saveNote(call, { epoch, asOfMs });
  return json({ message: `${core.config.name} is now the only voter, in epoch ${epoch}` }, 202);
}

/** Together as long as `shoal recover` waits for a leader. */
const noteAttemptsMax = 120;
const noteRetryMs = 250;

/** Retries until a leader is elected. If the note is lost, a later `shoal recover` says that the age is unknown. */
function saveNote(call: RouteCall, note: { epoch: number; asOfMs: number }, attempt = 1): void {
  const { core, hooks, birth } = call;
  hooks.submit([noteRecovery(core.state, note, birth())], ({ ok }) => {
    if (!ok && attempt < noteAttemptsMax)
      core.arm('recovery/note', noteRetryMs, () => saveNote(call, note, attempt + 1));
  });
}

/** Empty if the body names no node, and null if it can't be read. */
function nameIn(body: RouteCall['body']): string | null {
  if (body === null) return null;
  const { name = '' } = body;
  return typeof name === 'string' ? name : null;
}

const nameMissing = (): ApiResponse => failure(400, 'BadRequest', 'the body must be a JSON object with a "name"');
