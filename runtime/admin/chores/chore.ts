// Runs a chore under the cluster's lock, with a record that outlasts the command.

import { messageOf } from '../../../cluster/error-message.ts';
import { choresPath } from '../../../cluster/objects/records/nodes/chores.ts';
import type {
  ChoreRecord,
  ChoreSpec,
  Reboot,
  Served,
  ListedChore,
} from '../../../cluster/objects/records/nodes/chores.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Lock } from '../../client/lock.ts';
import type { WriteGuard } from '../../client/transport.ts';
import { applicationsOf, asBefore, baselineOf, BrokenApplication, shortfallOf } from './applications.ts';
import type { Baseline } from './applications.ts';
import { awaitOthersGone, displaceOthers, lockChores, refuseDuringPatch } from './lock.ts';
import { bestOf, choreNameOf, endAttempt, fittingRecord, isRepeatOf, listChores, servedBefore } from './records.ts';
import { statusOf, waitFor } from './site.ts';
import type { ChoreContext } from './site.ts';

export interface RepeatFlags {
  /** Forget what served before earlier attempts. */
  readonly acceptBroken?: boolean | undefined;
}

export interface ChoreRequest extends RepeatFlags, Pick<ChoreSpec, 'kind' | 'command' | 'nodes' | 'restartsNodes'> {
  /** It makes its plan without the lock, and takes the lock from any holder once the user has agreed. */
  readonly isEmergency?: boolean;
}

export interface Chore {
  /** Its writes carry the lock's fence. */
  readonly site: ChoreContext;
  /** For any other client that the chore writes with. */
  readonly guard?: WriteGuard;
  /** Another chore may have changed the machines since this command looked at them. */
  readonly followsAnother: boolean;
  /** What served before this attempt or an earlier one. */
  readonly before: Baseline;
  /** The reboots of earlier attempts. */
  readonly reboots: readonly Reboot[];
  /** Records the chore. Call it before the first change. What `mayStop` names isn't remembered as serving. */
  begin(mayStop?: (subject: string) => boolean): Promise<void>;
  /** Rejects unless everything that served before an earlier attempt serves now. */
  refuseBroken(expect?: typeof asBefore): Promise<void>;
  /** No fence reaches a machine, so call this before each step over ssh. */
  confirmLock(): Promise<void>;
  /** Call it before a script that outlives this command. The node's reboot ends it, and so does `undefined`. */
  recordPatching(node: string | undefined): Promise<void>;
  recordReboot(reboot: Reboot): Promise<void>;
  /** For a command that has lost its access to the cluster on purpose. The lock expires, and the leader tidies up. */
  detach(): void;
}

/** A chore without a lock, a fence or a memory. */
export async function unrecordedChore(site: ChoreContext): Promise<Chore> {
  const skip = async (): Promise<void> => undefined;
  const before = await baselineOf(site);
  return {
    site,
    before,
    followsAnother: false,
    reboots: [],
    begin: skip,
    refuseBroken: skip,
    confirmLock: skip,
    recordPatching: skip,
    recordReboot: skip,
    detach: () => undefined,
  };
}

export async function runChore<T>(
  unguarded: ChoreContext,
  request: ChoreRequest,
  work: (chore: Chore) => Promise<T>,
): Promise<T> {
  const { kind, command, nodes, isEmergency = false } = request;
  const name = choreNameOf(request);
  let lock = isEmergency ? null : await lockChores(unguarded, kind, false);
  const guard = guardOf(() => lock);
  const site = { ...unguarded, api: unguarded.api.with({ guard }), choreName: name };
  /** What this attempt has recorded. */
  let saved: ChoreSpec | null = null;
  let unfinished: readonly ListedChore[] = [];

  async function save(spec: ChoreSpec): Promise<void> {
    saved = spec;
    await site.api.request('PUT', `${choresPath}/${name}`, spec);
  }

  function begun(): ChoreSpec {
    if (saved === null) throw new Error("a machine's turn comes after the beginning of its chore");
    return saved;
  }

  async function preempt(): Promise<void> {
    try {
      lock = await lockChores(unguarded, kind, true);
    } catch (error) {
      // A webhook on the dead machine may stand in the way of the Lease.
      if (!(error instanceof ApiError)) throw error;
      site.print(`warning: going on without the chores' lock, and without a record: ${error.message}`);
    }
    await displaceOthers(site, name, await listChores(site.api));
  }

  function detach(): void {
    lock?.stopRenewing();
    lock = null;
  }

  async function open(): Promise<Chore> {
    const { epoch } = await statusOf(site);
    const earlier = unfinished.find(({ metadata }) => metadata.name === name)?.spec;
    if (lock !== null) {
      if (kind !== 'add' || request.restartsNodes === true) await refuseDuringPatch(site, nodes, unfinished);
      // The plan relies on the earlier attempt's cordons and minimums, so their hold must not end meanwhile.
      if (earlier !== undefined) await save({ ...earlier, epoch });
      await displaceOthers(site, name, unfinished);
      await awaitOthersGone(site, name);
    }
    const binding = recordsBinding(request, unfinished);
    const remembered = rememberedIn(binding);
    const present = await baselineOf(site);
    const before = bestOf([remembered, present]);
    const restartsNodes = request.restartsNodes === true || earlier?.restartsNodes === true;
    const reboots = earlier?.reboots ?? [];
    return {
      site,
      guard,
      before,
      reboots,
      detach,
      followsAnother: lock?.hasWaited === true || unfinished.some(({ metadata }) => metadata.name !== name),
      async begin(mayStop) {
        if (isEmergency) await preempt();
        // What other records remember isn't copied, so that it ends when they are cancelled.
        const own = rememberedIn(binding.filter(({ metadata }) => metadata.name === name));
        const isKept = (subject: string): boolean => own.has(subject) || mayStop?.(subject) !== true;
        const served = servedIn(site, bestOf([own, present]), isKept);
        if (lock !== null) await save({ kind, command, nodes, restartsNodes, served, reboots, epoch });
      },
      refuseBroken: (expect) => refuseBroken(site, remembered, expect),
      confirmLock: async () => lock?.renew(),
      recordPatching: (patching) => save({ ...begun(), patching }),
      async recordReboot(reboot) {
        const others = begun().reboots.filter(({ node }) => node !== reboot.node);
        await save({ ...begun(), patching: undefined, reboots: [...others, reboot] });
      },
    };
  }

  async function finish(): Promise<void> {
    if (lock === null) return;
    const covered = unfinished.filter(
      ({ spec }) => spec.kind === kind && spec.nodes.every((node) => nodes.includes(node)),
    );
    for (const { metadata, holder } of covered)
      if (metadata.name !== name) await endAttempt(site.api, metadata.name, holder, 'succeeded');
    await endAttempt(site.api, name, lock.identity, 'succeeded');
  }

  try {
    unfinished = await listChores(site.api);
    const result = await work(await open());
    await finish();
    return result;
  } catch (error) {
    if (lock !== null && saved !== null) await endAttempt(site.api, name, lock.identity, 'failed').catch(detach);
    throw withAdvice(error, request, unfinished);
  } finally {
    await lock?.release();
  }
}

/**
 * For a command that ran without the lock, because it had nothing left to change or found no quorum. If it repeated an
 * unfinished chore, this makes that chore's last check. Only the same command line ends it, because other flags
 * may have left work undone. With `mayBeRenewal`, other chores are ignored, so that none fails a kubeconfig's renewal.
 */
export async function finishRepeated(site: ChoreContext, request: ChoreRequest, mayBeRenewal: boolean): Promise<void> {
  const status = await statusOf(site);
  if (!status.quorum) return;
  const repeated = (await listChores(site.api)).filter((chore) => isRepeatOf(request, chore));
  const same = repeated.find(({ spec }) => spec.command === request.command);
  // Its command may still be alive, which only the lock shows.
  if (same?.phase === 'running') return runChore(site, request, (chore) => chore.refuseBroken());
  if (same === undefined && mayBeRenewal) return;
  const remembered = rememberedIn(recordsBinding(request, repeated));
  await refuseBroken(site, remembered).catch((error) => Promise.reject(withAdvice(error, request, repeated)));
  if (same !== undefined) await endAttempt(site.api, same.metadata.name, same.holder, 'succeeded');
}

/** Reads stop too once the lock is lost, because a chore may wait for minutes between two writes. */
function guardOf(currentLock: () => Lock | null): WriteGuard {
  return {
    async prepare(request) {
      currentLock()?.throwIfLost();
      await currentLock()?.guard.prepare(request);
    },
    write: (request, attempt) => currentLock()?.guard.write(request, attempt) ?? attempt(request),
  };
}

/** The records whose applications must serve before the request may go on. */
function recordsBinding(request: ChoreRequest, unfinished: readonly ListedChore[]): ListedChore[] {
  if (request.acceptBroken === true) return [];
  return unfinished.filter((chore) => isRepeatOf(request, chore) || continuesPatching(request, chore));
}

const rememberedIn = (chores: readonly ChoreRecord[]): Baseline => bestOf(chores.map(servedBefore));

/** Owners also patch one machine per command, and what broke the last machine would break the next. */
function continuesPatching({ kind, restartsNodes, isEmergency }: ChoreRequest, chore: ListedChore): boolean {
  if (isEmergency === true || chore.isObsolete) return false;
  return chore.spec.kind === kind && restartsNodes === true && chore.spec.restartsNodes === true;
}

function servedIn(site: ChoreContext, before: Baseline, isKept: (subject: string) => boolean): Served[] {
  const served = [...before]
    .filter(([subject, { ready }]) => ready > 0 && isKept(subject))
    .map(([subject, { ready, wanted, workload }]) => ({ subject, ready, wanted, workload }));
  const fitting = fittingRecord(served);
  if (fitting.length < served.length)
    site.print(
      `warning: if you repeat this command, it remembers only ${fitting.length} of ${served.length} applications`,
    );
  return fitting;
}

/** A container that keeps crashing is ready for a moment after each start, so the applications must stay up for a while. */
async function refuseBroken(site: ChoreContext, remembered: Baseline, expect = asBefore): Promise<void> {
  if (remembered.size === 0) return;
  let downAtMs = site.clock.nowMs();
  let lastShortfall: string | null = null;
  const obstacle = await waitFor(site, async () => {
    const shortfall = shortfallOf(await applicationsOf(site, remembered), expect(remembered));
    if (shortfall !== null) {
      downAtMs = site.clock.nowMs();
      lastShortfall = shortfall;
      return shortfall;
    }
    return site.clock.nowMs() - downAtMs >= site.timing.settleMs ? null : 'the applications must stay up for a moment';
  });
  if (obstacle !== null)
    throw new BrokenApplication(
      `an application that served before the first attempt no longer does: ${lastShortfall ?? obstacle}`,
    );
}

/** If the error is about a broken application, adds how to go on, and which other chores the request continues. */
export function withAdvice(error: unknown, request: ChoreRequest, unfinished: readonly ListedChore[] = []): unknown {
  let cause = error;
  while (cause instanceof Error && !(cause instanceof BrokenApplication)) cause = cause.cause;
  if (!(cause instanceof BrokenApplication)) return error;
  const advice = 'Repair the application and run this command again. To go on without it, pass --accept-broken.';
  const others = recordsBinding(request, unfinished)
    .filter(({ metadata }) => metadata.name !== choreNameOf(request))
    .map(
      ({ metadata, spec }) =>
        `The unfinished \`${spec.command}\` counts as an earlier attempt. To forget it, run \`shoal chore cancel ${metadata.name}\`.`,
    );
  return new Error([messageOf(error), advice, ...others].join('\n'), { cause: error });
}
