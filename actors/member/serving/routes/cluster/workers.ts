// What administrators see of workers and do with them: their status, and promotion.

import type { PeerId } from '../../../../../cluster/ids.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { releaseOfNode } from '../../../../../cluster/objects/records/nodes/node-release.ts';
import { updateOp } from '../../../../../cluster/objects/objects.ts';
import { workerRecords } from '../../../../../cluster/objects/records/nodes/workers.ts';
import type { Liveness } from '../../../../../cluster/protocol/gossip.ts';
import type { LogMember } from '../../../../../cluster/protocol/log.ts';
import type { ApiResponse } from '../../../../../cluster/protocol/request.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import type { Readiness } from '../../../../../cluster/protocol/workers.ts';
import { hexOf } from '../../../../../cluster/random.ts';
import { budgetOfNode, tooSmallToJoin } from '../../../../../cluster/state/capacity.ts';
import { workerNamed, workersIn } from '../../../../../cluster/state/nodes/workers.ts';
import { limits } from '../../../../../cluster/limits.ts';
import type { Core } from '../../../../core/core.ts';
import { nodeOf } from '../../../status/nodes/member-nodes.ts';
import type { LivenessOf, PeerStatus } from '../../../status/status.ts';
import type { SubmitOutcome } from '../../../../core/services.ts';
import { ofMember } from '../../../status/problems.ts';
import { upgradeStatus } from '../../../status/nodes/upgrade-status.ts';

/** Undefined for a peer that is no worker. */
export type WorkerLookup = (
  peer: PeerId,
) => { readonly status: Liveness; readonly readiness: Readiness | null; readonly servedBy: PeerId | null } | undefined;

export function withWorkers(status: PeerStatus, core: Core, lookup: WorkerLookup, livenessOf: LivenessOf): PeerStatus {
  const records = workersIn(core.state);
  if (records.length === 0) return status;
  const names = new Map(status.members.map(({ id, name }) => [id, name]));
  const workers = records
    .filter(({ peer }) => !names.has(peer))
    .map(({ peer: id, metadata: { name }, promotion }) => {
      const { status: liveness = 'alive', readiness, servedBy } = lookup(id) ?? {},
        release = releaseOfNode(nodeOf(core.state, name));
      return {
        id,
        name,
        liveness,
        ready: liveness === 'alive' && readiness?.ready === true,
        servedBy: (servedBy && names.get(servedBy)) ?? null,
        promoting: promotion !== undefined,
        version: release?.version,
        maxLevel: release?.maxLevel,
      };
    });
  const found = workers.flatMap(
    (worker) => ofMember(core.state, { ...worker, voter: false, keepsUp: true }, livenessOf, 'worker') ?? [],
  );
  return {
    ...status,
    workers,
    problems: [...status.problems, ...found],
    upgrade: upgradeStatus(core.state, [
      ...status.members,
      ...workers.map(({ name }) => ({ name, liveness: 'alive' as const })),
    ]),
  };
}

export interface PromotionHooks {
  members(): readonly LogMember[];
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void): void;
  fresh(done: (fresh: boolean) => void): void;
}

/** Gives the worker a token of its own, with which it joins as a member. 202 until it has, then 200. */
export function promote(
  core: Core,
  hooks: PromotionHooks,
  name: string,
  respond: (response: ApiResponse) => void,
): void {
  const say = (status: number, message: string): void =>
    respond({ status, headers: { 'content-type': 'application/json' }, body: `${JSON.stringify({ message })}\n` });
  hooks.fresh((fresh) => {
    const record = workerNamed(core.state, name),
      members = hooks.members();
    if (!fresh) return respond(failure(503, 'ServiceUnavailable', 'the cluster has no leader right now'));
    if (members.some((member) => member.name === name)) return say(200, `${name} is a member`);
    if (record === null) return respond(failure(404, 'NotFound', `no worker is named "${name}"`));
    if (members.length >= limits.membersMax)
      return respond(failure(409, 'Conflict', `a cluster has at most ${limits.membersMax} members`));
    if (record.promotion !== undefined) return say(202, `${name} is becoming a member`);
    const tooSmall = tooSmallToJoin(core.state, budgetOfNode(core.state, name));
    if (tooSmall !== null) return respond(failure(409, 'Conflict', `${name} stays a worker. It has ${tooSmall}`));
    const draw = (): string => hexOf(core.random.u32()),
      promotion = { id: draw().slice(0, 6), secret: draw() + draw() };
    hooks.submit([updateOp(workerRecords, record, { ...record, promotion })], (outcome) =>
      outcome.ok
        ? say(202, `${name} is becoming a member`)
        : respond(failure(429, 'TooManyRequests', outcome.refusal.message)),
    );
  });
}
