// Routes Shoal's administrative API under `/shoal/v1/`: operations that the Kubernetes API lacks, such as cluster
// status, membership changes, certificates, upgrades, backups and volume management.
//
// Only administrators (`system:masters`) may call these routes, with three exceptions:
// - Some GET routes are open to users who may list the objects that they describe (observers.ts).
// - The routes for restore points check the caller's permissions in the namespace (points.ts).
// - A worker may ask what depends on it, and remove itself from the cluster.

import { workerOf } from '../../../cluster/api/access/workers.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { failure } from '../../../cluster/protocol/status.ts';
import type { ApiRequest, ApiResponse } from '../../../cluster/protocol/request.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import { deployFactsNamespace, deployFactsOf } from '../../../cluster/state/deploy-facts.ts';
import type { Op } from '../../../cluster/state/types.ts';
import type { HostServices, SubmitOutcome } from '../../core/services.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import { recoveryOf } from '../membership/recovery.ts';
import { notifyTestPath } from '../../../cluster/objects/records/notifications.ts';
import type { Caller } from '../notifier/calls.ts';
import { serveTestCall } from '../notifier/test-call.ts';
import { describeCertificates, renewCertificate, rotateCertificates } from './certificates.ts';
import { rotateTokenKeys } from './rotation.ts';
import { everyValue } from '../../../cluster/api/model/query.ts';
import { dependenciesOf } from '../dependencies/dependencies.ts';
import { givenUpText, leaveRefusal } from '../dependencies/leaving.ts';
import type { LeaveConsent } from '../dependencies/leaving.ts';
import { dependenciesPath } from '../../../cluster/protocol/dependencies.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import type { PeerStatus } from '../status/status.ts';
import { setUpgradeMode } from './upgrade.ts';
import { backupResponse } from './backup.ts';
import { decideBackupRequest } from './backup-schedule.ts';
import { serveDecision } from './decisions.ts';
import { allVolumeHealth } from '../../../cluster/state/replicated-volumes.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import { cordonBeforeLeaving, leaveObstacle } from '../../../cluster/state/last-copies.ts';
import { serveVolumes } from './volumes.ts';
import { domainsAt, domainsNamespace, mayObserve, statusFor } from './observers.ts';
import { createPageRequests, pageNamedBy } from './page-requests.ts';
import { memoryRouteOf } from '../../../cluster/protocol/memory.ts';
import type { Usages } from '../../node-api/usage.ts';
import { serveMemory } from './memory.ts';
import { decidePointRequest } from './points.ts';
import { pointsPath } from '../../../cluster/protocol/restore-points.ts';
import { promote } from './workers.ts';
import { deleteOp } from '../../../cluster/objects/objects.ts';
import type { Birth } from '../../../cluster/objects/objects.ts';
import { workerRecords } from '../../../cluster/objects/records/workers.ts';
import { workerNamed, workersIn } from '../../../cluster/state/workers.ts';
import { grantsPath } from '../../../cluster/objects/records/grants.ts';
import { endedGrants } from '../status/credential-problems.ts';

export interface AdminHooks {
  status(): PeerStatus;
  readonly callouts?: Caller['callouts'];
  readonly host?: HostServices | undefined;
  readonly measure?: Usages['find'];
  members(): readonly LogMember[];
  remove(peer: PeerId): void;
  /** The log goes on with these members, this peer their only voter. */
  recover(left: readonly LogMember[]): void;
  /** Why this member can't be taken out just now; null if it can. */
  obstacle(peer: PeerId): string | null;
  /** The names of the voters that can't be reached. */
  unreachable(): readonly string[];
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void): void;
  /** Calls back once the state is the newest; false where nobody could say. */
  fresh(done: (fresh: boolean) => void): void;
}

/** True where the request was one of these. */
export type Admin = (request: ApiRequest, respond: (response: ApiResponse) => void) => boolean;

/** The other nodes that go away together with the one that is asked about. */
function companionsIn(query: string): string[] {
  return everyValue(query, 'with').flatMap((names) => names.split(','));
}

export function createAdmin(core: Core, hooks: AdminHooks): Admin {
  const { loop } = core.config;
  const servePage = createPageRequests(hooks.host);
  const { measure } = hooks;
  const birth = (): Birth => ({ uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() });

  const dependenciesOn = (node: string, query: string): Dependency[] =>
    dependenciesOf({ state: core.state, members: hooks.status().members, policy: core.config.schedulingPolicy }, node,
      companionsIn(query));

  /** Null if the request must be decided again, once `write` has committed. */
  function leave(name: string, fresh: boolean, consent: LeaveConsent, write: (op: Op, then?: ApiResponse) => void): ApiResponse | null {
    const wanted = name === '' ? core.config.name : name;
    const member = hooks.members().find((each) => each.name === wanted);
    const worker = workerNamed(core.state, wanted);
    // A worker may have joined through another peer a moment ago.
    if (member === undefined && worker === null && (fresh || workersIn(core.state).length === 0)) return failure(404, 'NotFound', `no member is named "${wanted}"`);
    if (!fresh) {
      return failure(503, 'ServiceUnavailable',
        `no leader; unreachable voters: ${hooks.unreachable().join(', ') || 'none known'}`);
    }
    const obstacle = (member && hooks.obstacle(member.id)) ?? leaveRefusal(core.state, wanted, consent);
    if (obstacle !== null) return failure(409, 'Conflict', `${wanted} cannot leave: ${obstacle}`);
    const copies = consent.force ? null : leaveObstacle(core.state, wanted);
    const op = consent.force ? null : cordonBeforeLeaving(core.state, wanted);
    if (op !== null) {
      write(op);
      return null;
    }
    if (copies !== null) {
      return failure(429, 'TooManyRequests', `${wanted} is cordoned, and waits for another node to take over: ${copies.message}`);
    }
    const accepted = json({ message: `${wanted} leaves the cluster${givenUpText(core.state, wanted)}` }, 202);
    if (worker === null) {
      if (member !== undefined) hooks.remove(member.id);
      return accepted;
    }
    // A peer that is being promoted is both, and its record would let it join again.
    write(deleteOp(workerRecords, worker), member === undefined ? accepted : undefined);
    return null;
  }

  function answerLeave(name: string, consent: LeaveConsent, respond: (response: ApiResponse) => void): void {
    hooks.fresh((fresh) => {
      const response = leave(name, fresh, consent, (op, then) => hooks.submit([op], ({ ok }) => {
        if (ok && then !== undefined) respond(then);
        else if (ok) answerLeave(name, consent, respond);
        else respond(failure(429, 'TooManyRequests', op.op === 'delete' ? 'the worker could not be removed yet' : 'the node could not be cordoned yet'));
      }));
      if (response !== null) respond(response);
    });
  }

  function recover(names: readonly string[]): ApiResponse {
    const found = recoveryOf(hooks.status(), hooks.members(), names);
    if ('obstacle' in found) return failure(409, 'Conflict', `not recovered: ${found.obstacle}`);
    core.trace('log', 'recover', { members: found.members.map(({ name }) => name).join(',') });
    const before = hooks.status().epoch;
    hooks.recover(found.members);
    const { epoch } = hooks.status();
    // The log has the last word: it may have heard of a leader, or not be caught up.
    if (epoch === before) {
      return failure(409, 'Conflict', 'not recovered: this peer has heard from a leader or never caught up; see `shoal status`');
    }
    return json({ message: `${core.config.name} is now the only voter, in epoch ${epoch}` }, 202);
  }

  return (request, respond) => {
    if (!request.path.startsWith('/shoal/v1/')) return false;
    const worker = request.path === '/shoal/v1/leave' && request.method === 'POST' ? workerOf(request.user) : null;
    const dependent = request.method === 'GET' && request.path.startsWith(`${dependenciesPath}/`)
      ? request.path.slice(dependenciesPath.length + 1) : null;
    const memory = request.method === 'GET' ? memoryRouteOf(request.path) : null;
    // These paths are the cluster administrator's alone, whatever roles there are. A worker may only remove itself.
    if (worker !== null && (nameIn(request.body) === '' || nameIn(request.body) === worker) && workerNamed(core.state, worker) !== null) {
      if (Object.values(consentIn(request.body)).includes(true)) respond(failure(403, 'Forbidden', 'only an administrator may pass --force; run this on a member'));
      else answerLeave(worker, consentIn(null), respond);
    } else if (dependent !== null && (dependent === workerOf(request.user) || request.user.groups.includes('system:masters'))) {
      hooks.fresh(() => respond(json({ items: dependenciesOn(dependent, request.query) }, 200)));
    } else if (request.path.startsWith(`${pointsPath}/`)) {
      serveDecision(hooks, () => decidePointRequest(core.state, request, objectIn(request.body), birth), respond);
    } else if (!request.user.groups.includes('system:masters') && !mayObserve(core.state, request)) {
      respond(failure(403, 'Forbidden', `forbidden: User ${JSON.stringify(request.user.name)} cannot `
        + `${request.method.toLowerCase()} path ${JSON.stringify(request.path)}`));
    } else if (request.path === '/shoal/v1/status' && request.method === 'GET') {
      respond(json(statusFor(core.state, request.user, hooks.status()), 200));
    } else if (domainsNamespace(request.path) !== null && request.method === 'GET') {
      hooks.fresh(() => respond(json({ items: domainsAt(request.path, hooks.status()) }, 200)));
    } else if (pageNamedBy(request.path) !== null && request.method === 'GET') {
      hooks.fresh(() => servePage(core.state, request.path, respond));
    } else if (memory !== null && measure !== undefined) {
      hooks.fresh(() => serveMemory(core, measure, memory, (answer) => respond(json(answer, 200))));
    } else if (request.path === grantsPath && request.method === 'GET') {
      hooks.fresh(() => respond(json({ ended: endedGrants(core.state) }, 200)));
    } else if (request.path === '/shoal/v1/loop' && request.method === 'GET' && loop !== undefined) {
      respond(json(loop(), 200));
    } else if (request.path === '/shoal/v1/leave' && request.method === 'POST') {
      const name = nameIn(request.body);
      if (name === null) respond(failure(400, 'BadRequest', 'the body must be a JSON object with a "name"'));
      else answerLeave(name, consentIn(request.body), respond);
    } else if (request.path === '/shoal/v1/promote' && request.method === 'POST') {
      const name = nameIn(request.body);
      if (name === null || name === '') respond(failure(400, 'BadRequest', 'the body must be a JSON object with a "name"'));
      else promote(core, hooks, name, respond);
    } else if (request.path === '/shoal/v1/recover' && request.method === 'GET') {
      respond(json({ volumes: allVolumeHealth(core.state) }, 200));
    } else if (request.path === '/shoal/v1/recover' && request.method === 'POST') {
      const names = namesIn(request.body);
      if (names === null) respond(failure(400, 'BadRequest', 'the body must be a JSON object with "members"'));
      else respond(recover(names));
    } else if (request.path === '/shoal/v1/rotate-token-keys' && request.method === 'POST') {
      rotateTokenKeys(core, hooks.submit, respond);
    } else if (request.path === '/shoal/v1/certificates' && request.method === 'GET') {
      respond(describeCertificates(core));
    } else if (request.path === '/shoal/v1/certificates/renew' && request.method === 'POST') {
      renewCertificate(core, hooks, objectIn(request.body), respond);
    } else if (request.path === '/shoal/v1/certificates/rotate' && request.method === 'POST') {
      rotateCertificates(core, hooks, objectIn(request.body), respond);
    } else if (request.path === '/shoal/v1/upgrade' && request.method === 'POST') {
      setUpgradeMode(core, hooks, objectIn(request.body)?.['mode'], respond);
    } else if (request.path === notifyTestPath && request.method === 'POST') {
      serveTestCall({ callouts: hooks.callouts, newUid: () => uuid(core.random) }, objectIn(request.body), respond);
    } else if (request.path === '/shoal/v1/backup' && request.method === 'GET') {
      hooks.fresh((fresh) => respond(backupResponse(core.state, fresh)));
    } else if (request.path.startsWith('/shoal/v1/backup/')) {
      serveDecision(hooks, () => decideBackupRequest(core.state, request, objectIn(request.body), birth()), respond);
    } else if (deployFactsNamespace(request.path) !== null && request.method === 'GET') {
      hooks.fresh(() => respond(json(deployFactsOf(core.state, deployFactsNamespace(request.path) ?? ''), 200)));
    } else if (request.path.startsWith(volumesPath)) {
      serveVolumes(core, hooks, request, objectIn(request.body), respond);
    } else respond(failure(404, 'NotFound', `no such path: ${request.method} ${request.path}`));
    return true;
  };
}

const json = (value: unknown, status: number): ApiResponse =>
  ({ status, headers: { 'content-type': 'application/json' }, body: `${JSON.stringify(value)}\n` });

/** Empty where none is given; null for what can't be read. */
function nameIn(body: Uint8Array | null): string | null {
  const value = objectIn(body);
  if (value === null || value['name'] === undefined) return value === null ? null : '';
  return typeof value['name'] === 'string' ? value['name'] : null;
}

function consentIn(body: Uint8Array | null): LeaveConsent {
  const { force, abandonLocalData } = objectIn(body) ?? {};
  return { force: force === true, abandonLocalData: abandonLocalData === true };
}

function namesIn(body: Uint8Array | null): readonly string[] | null {
  const value = objectIn(body), names: unknown = value?.['members'] ?? [];
  if (value === null || !Array.isArray(names)) return null;
  return names.every((name): name is string => typeof name === 'string') ? names : null;
}

/** No body says as much as an empty object. */
function objectIn(body: Uint8Array | null): Readonly<Record<string, unknown>> | null {
  if (body === null || body.length === 0) return {};
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(body));
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? value as Record<string, unknown> : null;
  } catch {
    return null;
  }
}
