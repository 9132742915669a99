// The write path of controllers, the scheduler and kubelets: field ownership, then admission, then the log.
// In a cluster without webhooks and policies, a command is submitted in the same event.

import { admitOp, hasAdmissionRules } from '../../cluster/api/internal/admission.ts';
import { withOwnership } from '../../cluster/api/internal/ownership.ts';
import type { Author } from '../../cluster/api/internal/write.ts';
import { requestId } from '../../cluster/ids.ts';
import type { RequestId, Term } from '../../cluster/ids.ts';
import { workloadLimits } from '../../cluster/limits/workloads.ts';
import type { Op } from '../../cluster/objects/commands.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { isWanted } from '../../cluster/protocol/call.ts';
import type { Callout } from '../../cluster/protocol/call.ts';
import { deadlineExceeded, isProblem, problem } from '../../cluster/protocol/status.ts';
import type { Problem } from '../../cluster/protocol/status.ts';
import { get } from '../../cluster/state/query.ts';
import { newThinking } from './callouts.ts';
import type { Thinking } from './callouts.ts';
import type { PeerServices, SubmitOutcome } from './services.ts';

export interface Writer {
  /**
   * If admission refuses an operation, `done` gets that refusal. The others are then dropped, unless they are
   * `independent`. If admission throws, now or after a webhook's answer, nothing is written and `threw` is called
   * instead of `done`.
   */
  submit(
    ops: readonly Op[],
    done: (outcome: SubmitOutcome) => void,
    independent?: boolean,
    threw?: (error: unknown) => void,
  ): void;
  stop(): void;
}

/** One operation on its way through admission. */
interface Review {
  readonly op: Op;
  readonly old: KubeObject | null;
  readonly progress: Thinking;
  readonly done: (result: Op | Problem) => void;
  /** Runs a step of the review, unless a step for the same command has thrown. */
  readonly guard: (work: () => void) => void;
}

/** `name` must be unique among this peer's writers. */
export function createWriter(services: PeerServices, term: Term, name: string, author: Author): Writer {
  const { callouts } = services;
  /** Bounded by the commands that the caller has in flight. */
  const waiting: { readonly review: Review; readonly calls: readonly Callout[] }[] = [];
  const asking = new Set<RequestId>();
  let reviews = 0,
    stopped = false;

  const submit: Writer['submit'] = (ops, done, independent = false, threw) => {
    let hasThrown = false;
    function guard(work: () => void): void {
      try {
        if (!hasThrown) work();
      } catch (error) {
        if (threw === undefined) throw error;
        hasThrown = true;
        threw(error);
      }
    }
    guard(() => admit(ops, done, independent, guard));
  };

  function admit(
    given: readonly Op[],
    done: (outcome: SubmitOutcome) => void,
    independent: boolean,
    guard: Review['guard'],
  ): void {
    const state = services.state(),
      ops = owned(services, given, author);
    if (author.user === undefined || ops.length === 0 || !hasAdmissionRules(state))
      return services.submit(ops, term, done);
    const results: (Op | Problem)[] = [];
    let open = ops.length;
    ops.forEach((op, at) =>
      evaluate({
        op,
        old: get(state, op.key),
        progress: newProgress(),
        guard,
        done(result) {
          results[at] = result;
          open -= 1;
          if (open === 0) conclude(results, done, independent);
        },
      }),
    );
  }

  function conclude(
    results: readonly (Op | Problem)[],
    done: (outcome: SubmitOutcome) => void,
    independent: boolean,
  ): void {
    const refusal = results.find(isProblem),
      allowed = results.filter((result): result is Op => !isProblem(result));
    if (refusal === undefined) services.submit(allowed, term, done);
    else if (!independent || allowed.length === 0) done(refusalOf(refusal));
    else services.submit(allowed, term, (outcome) => done(outcome.ok ? refusalOf(refusal) : outcome));
  }

  const newProgress = (): Thinking =>
    newThinking(
      requestId(`${name}/${term}/review-${(reviews += 1)}`),
      () => ({
        nowWallMs: services.wallMs(),
        uid: () => services.newUid(),
        suffix: () => '',
        peer: { ready: true, notReadyReason: '', serverAddress: '' },
      }),
      callouts !== undefined,
    );

  function evaluate(review: Review): void {
    const result = admitOp(services.state(), review.op, review.old, author, review.progress.context());
    if (!isWanted(result) || callouts === undefined) return review.done(result);
    waiting.push({ review, calls: result.calls });
    askNext();
  }

  function askNext(): void {
    while (!stopped && asking.size < workloadLimits.reviewsInFlightMax) {
      const next = waiting.shift();
      if (next === undefined) return;
      const { review, calls } = next,
        { id } = review.progress;
      asking.add(id);
      callouts?.ask(review.progress, calls, (result) => {
        asking.delete(id);
        if (stopped) return;
        review.guard(() => {
          if (result === 'answered') evaluate(review);
          else review.done(problem(504, 'Timeout', deadlineExceeded));
        });
        askNext();
      });
    }
  }

  return {
    submit,
    stop() {
      stopped = true;
      for (const id of asking) callouts?.close(id);
    },
  };
}

/** The services of a node's agents, whose writes belong to the field manager `kubelet`. */
export const asKubelet = (services: PeerServices): PeerServices => ({
  ...services,
  submit: (ops, fence, done) => services.submit(owned(services, ops, { manager: 'kubelet' }), fence, done),
});

function owned(services: PeerServices, ops: readonly Op[], author: Author): readonly Op[] {
  const state = services.state(),
    nowWallMs = services.wallMs();
  return ops.map((op) => withOwnership(state, op, author, nowWallMs));
}

/** A refusal by admission, in the form of one by the log. Both make a controller back off. */
export function refusalOf({ problem: { reason, message = '' } }: Problem): SubmitOutcome {
  return { ok: false, refusal: { reason: reason === 'Invalid' ? 'Invalid' : 'Forbidden', message } };
}
