// Keeps the images of the pods that this node may have to take over, and reports whether it has them.
//
// Each round asks the engine about them, and then starts one fetch. So spares never take the pulls' places from pods.

import { sameContent } from '../../../cluster/canonical.ts';
import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { spareLimits } from '../../../cluster/limits/spare-images.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { spareImages } from '../../../cluster/objects/records/images/spare-images.ts';
import type { SpareHolder, SpareImage, SpareImages } from '../../../cluster/objects/records/images/spare-images.ts';
import type { RuntimeCall } from '../../../cluster/ports.ts';
import type { PullAccess, SpareRequest } from '../../../cluster/ports/containers.ts';
import { pullsImages, sparesOnNode } from '../../../cluster/state/images/spare-images.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent } from '../agent.ts';
import { accessOf, readSecretsNamed } from '../pod/pull-secrets.ts';
import { roomAbove } from '../pressure/conditions.ts';
import { readPressure } from '../pressure/measure.ts';

interface Spare {
  readonly wanted: SpareImage;
  record: SpareImages;
  /** An update waits for it. */
  isAwaited: boolean;
  isHeld: boolean;
  checkAtMs: number;
  fetchAtMs: number;
  attempts: number;
  reason?: string | undefined;
}

const { checkMs, retryMsMin, retryMsMax, fetchAbove, dropBelow, reasonLengthMax } = spareLimits;
/** Changes that come close together share a round. */
const settleMs = 200;
const diskIsFull = 'its disk is too full';

const keyOf = ({ image, policy, ref, secretsId }: SpareImage): string => [image, policy, ref, secretsId].join(' ');

export function createSpareAgent(services: PeerServices): Agent {
  const { clock } = services,
    node = services.self.name;
  /** Workloads with the same image and access share an entry. */
  let spares = new Map<string, Spare>();
  let fetching: { readonly spare: Spare; call?: RuntimeCall } | null = null;
  let timer: unknown = null,
    dueMs = Infinity,
    isActive = false,
    isBusy = false;

  function wake(delayMs: number = settleMs): void {
    if (!isActive || services.nowMs() + delayMs >= dueMs) return;
    if (timer !== null) clock.clearTimeout(timer);
    dueMs = services.nowMs() + delayMs;
    timer = clock.setTimeout(round, delayMs);
  }

  function round(): void {
    [timer, dueMs] = [null, Infinity];
    if (services.isStale?.() === true) return;
    if (isBusy) return wake();
    const known = spares;
    spares = new Map();
    for (const record of sparesOnNode(services.state(), node)) {
      for (const wanted of record.images) {
        const fresh = { wanted, isHeld: false, checkAtMs: -Infinity, fetchAtMs: -Infinity, attempts: 0 };
        const isAwaited = record.isAwaited === true || spares.get(keyOf(wanted))?.isAwaited === true;
        spares.set(keyOf(wanted), Object.assign(known.get(keyOf(wanted)) ?? fresh, { record, isAwaited }));
      }
    }
    if (spares.size === 0) return;
    isBusy = true;
    check([...spares.values()].filter(({ checkAtMs }) => checkAtMs <= services.nowMs()));
  }

  function check([spare, ...rest]: readonly Spare[]): void {
    if (!isActive) return;
    if (spare === undefined) {
      fetchNext();
      return report(new Set());
    }
    services.runtime({ call: 'image', ...requestFor(spare) }, (result) => {
      spare.isHeld = result.ok && result.value !== '';
      spare.checkAtMs = services.nowMs() + checkMs;
      if (spare.isHeld) spare.reason = undefined;
      check(rest);
    });
  }

  /** Writes one record at a time. After a conflict, the change that caused it brings another round. */
  function report(written: Set<string>): void {
    for (const record of isActive ? sparesOnNode(services.state(), node) : []) {
      const holders = record.holders.map((holder) => (holder.node === node ? reportOn(record) : holder));
      if (written.has(record.metadata.name) || sameContent(holders, record.holders)) continue;
      const op = updateOp(spareImages, record, { ...record, holders });
      return services.submit([op], null, () => report(written.add(record.metadata.name)));
    }
    isBusy = false;
    wake(retryMsMin);
  }

  function reportOn({ images }: SpareImages): SpareHolder {
    const missing = images.map((image) => spares.get(keyOf(image))).filter((spare) => spare?.isHeld !== true);
    const failed = missing.find((spare) => spare?.reason !== undefined);
    if (failed?.reason === undefined) return { node, isReady: missing.length === 0 };
    return { node, isReady: false, failure: { image: failed.wanted.image, reason: failed.reason } };
  }

  function requestFor(
    { wanted: { image, policy, ref, secretsId }, record }: Spare,
    bytesMax: number = Infinity,
  ): PullAccess & { image: string; spare: SpareRequest } {
    const access = accessOf(readSecretsNamed(services.state(), record.namespace, record.pullSecrets, image));
    return { image, spare: { policy, ref, bytesMax }, ...(secretsId !== undefined && { secretsId }), ...access };
  }

  function fetchNext(): void {
    const [spare] = [...spares.values()]
      .filter(({ isHeld, fetchAtMs }) => !isHeld && fetchAtMs <= services.nowMs())
      .sort((a, b) => Number(b.isAwaited) - Number(a.isAwaited) || a.attempts - b.attempts);
    if (fetching !== null || spare === undefined) return;
    fetching = { spare };
    readPressure(services, [], (reading) => {
      const room = spare.isAwaited ? Infinity : roomAbove(reading, fetchAbove);
      if (room <= 0 || !isActive) return endFetch(diskIsFull);
      const call = { call: 'pull', ...requestFor(spare, room) } as const;
      fetching = { spare, call };
      services.runtime(call, (result) => endFetch(result.ok ? undefined : result.failure.message));
      watchFetch(spare, call);
    });
  }

  /** A registry doesn't tell an image's size beforehand. */
  function watchFetch(spare: Spare, call: RuntimeCall): void {
    readPressure(services, [], (reading) => {
      if (fetching?.call !== call) return;
      const isWanted = spares.get(keyOf(spare.wanted)) === spare;
      if (!isWanted || (!spare.isAwaited && roomAbove(reading, dropBelow) < 0)) return endFetch(diskIsFull);
      clock.setTimeout(() => watchFetch(spare, call), pressureLimits.intervalMs / 4);
    });
  }

  function endFetch(reason: string | undefined): void {
    if (fetching === null) return;
    const { spare, call } = fetching;
    fetching = null;
    if (call !== undefined) services.cancelRuntime?.(call);
    // A success counts too, or a spare that is dropped for lack of space would be fetched in a loop.
    if (services.nowMs() - spare.fetchAtMs > retryMsMax) spare.attempts = 0;
    if (call !== undefined || spare.attempts === 0) spare.attempts += 1;
    spare.fetchAtMs = services.nowMs() + backoffMs(spare.attempts, retryMsMin, retryMsMax);
    spare.checkAtMs = -Infinity;
    spare.reason = reason?.slice(0, reasonLengthMax).toWellFormed();
    wake();
  }

  return {
    start() {
      isActive = pullsImages(services.self.nodeInfo);
      wake();
    },
    caughtUp: () => wake(),
    changes(_, changes) {
      if (isActive && changes.some(({ key }) => key.startsWith(spareImages))) wake();
    },
    stop() {
      isActive = false;
      endFetch(undefined);
      if (timer !== null) clock.clearTimeout(timer);
    },
  };
}
