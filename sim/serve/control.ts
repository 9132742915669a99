// The routes by which `shoal sim inject` and `shoal sim skip` steer a served cluster.

import { z } from 'zod';
import type { ApiRequest, ApiResponse } from '../../cluster/protocol/request.ts';
import { failure } from '../../cluster/protocol/status.ts';
import { rfc3339 } from '../../cluster/objects/values/time.ts';
import { BadInput } from '../world/artefact.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { createInjector } from '../scenario/runner/faults/inject.ts';
import { expandFaults, faultRule, targetError } from '../scenario/file/faults.ts';
import { check, locator } from '../scenario/file/read.ts';
import { isPodTarget } from '../scenario/file/pod-target.ts';
import { positiveDuration } from '../scenario/file/values.ts';
import { serveLimits } from './limits.ts';
import type { Pace } from './pace.ts';
import { strike } from '../scenario/runner/faults/strike.ts';

export const controlPrefix = '/shoal/v1/sim/';

const skipRequest = z.strictObject({
  duration: positiveDuration.refine((ms) => ms <= serveLimits.skipMsMax, 'must be at most 1d'),
});

/** Returns a function that answers a request under `controlPrefix`. `log` hears of everything that it does. */
export function createControl(
  cluster: Cluster,
  pace: Pace,
  log: (message: string) => void,
): (request: ApiRequest) => Promise<ApiResponse> {
  const inject = createInjector(cluster);
  const active = new Set<() => void>();
  const locate = locator(() => 'request');
  let injected = 0;

  async function injectFault(body: object): Promise<string> {
    const rule = check({ at: 0, ...body }, faultRule, locate),
      { nodes, seed } = cluster.spec;
    if (rule.atMs !== 0 || (rule.everyMs ?? rule.when ?? rule.by) !== undefined)
      throw new BadInput('put faults with "at", "every", "when" or "by" in the scenario');
    if (rule.aim !== undefined) throw new BadInput('put a fault with "aim" in the scenario');
    const [error] = [...rule.targets, ...(rule.apartFrom ?? [])].flatMap((target) =>
      isPodTarget(target) ? [] : (targetError(target, nodes) ?? []),
    );
    if (error !== undefined) throw new BadInput(error);
    const [fault = rule] = expandFaults([rule], nodes, seed + (injected += 1), Infinity);
    const { targets, forMs } = fault;
    const { hit, undo } = await strike(cluster, inject, fault);
    if (hit.length === 0) throw new BadInput(`there is no ${targets.join(', ')} to ${rule.action} now`);
    const name = `${rule.action} ${hit.join(', ')}`;
    if (undo === null) return `Injected: ${name}`;
    const end = (): void => {
      if (!active.delete(end)) return;
      undo();
      log(`Ended: ${name}`);
    };
    active.add(end);
    if (forMs !== null) cluster.loop.after(forMs, end);
    return `Injected: ${name}, ${forMs === null ? 'until `shoal sim heal`' : `for ${forMs / 1000} s`}`;
  }

  async function heal(): Promise<string> {
    const { size } = active;
    for (const end of active) end();
    return size === 0 ? 'No injected fault was in force' : 'All injected faults have ended';
  }

  async function skip(body: object): Promise<string> {
    const { duration } = check(body, skipRequest, locate);
    pace.skipTo(cluster.nowMs() + duration);
    await cluster.sleep(duration);
    return `Skipped ${duration / 1000} s; the cluster's clock shows ${rfc3339(cluster.loop.now())}`;
  }

  const routes = new Map([
    ['inject', injectFault],
    ['heal', heal],
    ['skip', skip],
  ]);
  return async ({ method, path, body, user }) => {
    if (!user.groups.includes('system:masters'))
      return failure(403, 'Forbidden', 'only administrators steer the simulation');
    const action = routes.get(path.slice(controlPrefix.length));
    if (action === undefined || method !== 'POST') return failure(404, 'NotFound', 'POST to inject, heal or skip');
    try {
      const message = await action(JSON.parse(new TextDecoder().decode(body ?? undefined) || '{}'));
      log(message);
      return { status: 200, headers: { 'content-type': 'application/json' }, body: JSON.stringify({ message }) };
    } catch (error) {
      if (!(error instanceof BadInput || error instanceof SyntaxError)) throw error;
      return failure(400, 'BadRequest', error.message.replace(/^request: /gm, ''));
    }
  };
}
