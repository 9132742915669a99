// The `PeerServices` of a worker's agents. Writes and tokens go through the member that serves it.

import { nodeName } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { Op } from '../../cluster/objects/commands.ts';
import { isFenceLeaseKey } from '../../cluster/objects/fencing.ts';
import { workerLabel } from '../../cluster/objects/workers.ts';
import { encodeCommand } from '../../cluster/wire.ts';
import type { RuntimeCalls } from '../agents/runtime.ts';
import { uuid } from '../core/core.ts';
import type { Core } from '../core/core.ts';
import type { ActorClock, HostServices, PeerServices, SignedTokens, SubmitOutcome } from '../core/services.ts';
import type { Link } from './link.ts';
import type { Answer } from './requests.ts';
import { tokenId } from './store.ts';
import type { Store } from './store.ts';

export interface WorkerSources extends Pick<Required<PeerServices>, 'liveness' | 'isStale'> {
  readonly link: Pick<Link, 'ask'>;
  readonly store: Pick<Store, 'token'>;
  readonly runtime: RuntimeCalls;
  readonly host: HostServices;
}

export function createWorkerServices(core: Core, clock: ActorClock, sources: WorkerSources): PeerServices {
  const { link, runtime, host, liveness, isStale } = sources,
    { config } = core;

  function submit(ops: readonly Op[], _fence: unknown, done: (outcome: SubmitOutcome) => void): void {
    const command = encodeCommand({ id: { origin: core.self, incarnation: 0, sequence: 0 }, ops });
    if (command.length > limits.entryBytesMax) {
      const message = `the object is too large: ${command.length} bytes, at most ${limits.entryBytesMax}`;
      return core.defer(() => done({ ok: false, refusal: { reason: 'Invalid', message } }));
    }
    link.ask(
      { what: 'write', command },
      ops.some(({ key }) => isFenceLeaseKey(key)),
      (answer) => done(outcomeOf(answer)),
    );
  }

  return {
    self: {
      id: core.self,
      name: nodeName(config.name),
      hostIP: config.hostIP,
      version: config.version,
      capacity: config.capacity,
      labels: { ...config.labels, [workerLabel]: 'true' },
      kubelet: config.kubelet,
      nodeInfo: config.nodeInfo,
      isWorker: true,
    },
    clock,
    host,
    liveness,
    isStale,
    submit,
    signedTokens: createSignedTokens(sources),
    state: () => core.state,
    nowMs: core.now,
    wallMs: () => core.ports.clock.wallMs(),
    random: core.random,
    newUid: () => uuid(core.random),
    runtime: runtime.call,
    cancelRuntime: runtime.cancel,
    traffic: (routes) => core.ports.traffic.apply(routes),
    trace: core.trace,
    failures: core.failures,
    electionTimeoutMs: config.electionTimeoutMs,
  };
}

function outcomeOf(answer: Answer): SubmitOutcome {
  if (typeof answer !== 'string' && ('revision' in answer || 'refusal' in answer)) return answer;
  return answer === 'unsent'
    ? { ok: false, refusal: { reason: 'Unavailable', message: 'no member serves this worker; nothing was changed' } }
    : {
        ok: false,
        refusal: {
          reason: 'Unavailable',
          message: 'no member confirmed the write in time; it may still be applied',
          uncertain: true,
        },
      };
}

function createSignedTokens({ link, store }: WorkerSources): SignedTokens {
  const asking = new Set<string>();
  /** Why the last request for a token failed. It is told once, to the next caller. */
  const problems = new Map<string, string>();
  return {
    held: store.token,
    request(request) {
      const id = tokenId(request),
        problem = problems.get(id) ?? null;
      problems.delete(id);
      if (request.audience.length > workerLimits.audienceLengthMax)
        return `its audience is longer than ${workerLimits.audienceLengthMax} characters`;
      if (asking.has(id)) return problem;
      asking.add(id);
      link.ask({ what: 'token', ...request }, false, (answer) => {
        asking.delete(id);
        if (typeof answer !== 'string' && answer.ok) return;
        if (problems.size >= workerLimits.requestsWaitingMax) problems.clear();
        problems.set(
          id,
          typeof answer !== 'string' && 'message' in answer ? answer.message : 'no member is reachable to sign it',
        );
      });
      return problem;
    },
  };
}
