// What a node knows and does about one deleted volume that it holds: measure it, erase it, and tell the cluster.

import { sameContent } from '../../../cluster/canonical.ts';
import { deletedVolumeLimits } from '../../../cluster/limits/deleted-volumes.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { deletedVolumes, holderOn, isHeld } from '../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume, Holder } from '../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { Amounts } from '../../../cluster/ports/disk-space.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { PeerServices } from '../../core/services.ts';
import { eraseData, hasData, isTakenOver, measureData } from './data.ts';
import { noAmounts } from './shortage.ts';

export interface Holding {
  /** The agent sets it whenever the state has changed. */
  record: DeletedVolume;
  /** What erasing it would free, as far as that is known. Null if it must not be erased, or can't be just now. */
  offered(): Amounts | null;
  isErasing(): boolean;
  /** It has been asked to go, and can. */
  isDue(): boolean;
  needsMeasuring(): boolean;
  measure(done: () => void): void;
  /** Looks for the data if somebody waits to hear that it is there. Otherwise `done` is not called. */
  confirm(done: () => void): void;
  erase(done: (failure: string | null) => void): void;
  /** Writes what the record lacks, unless that is under way. */
  report(done: () => void): void;
}

export function createHolding(services: PeerServices, first: DeletedVolume): Holding {
  const { name: node } = services.self;
  const holder = (): Holder => holderOn(holding.record, node) as Holder;
  let stage: 'present' | 'erasing' | 'failed' | 'gone' = 'present';
  /** An earlier run of the peer may have erased the data without a report, so each run looks again. */
  let found: Holder['report'] = null;
  /** The data was found while the record was held, as it has been ever since. */
  let isConfirmed = false;
  /** The disk says that nobody has asked for the data, so a stored state is right to call it deleted. */
  let isMarked = false;
  let erasures = 0;
  let misses = 0;
  let isConfirming = false;
  let isReporting = false;
  const notBeforeMs = { measure: -Infinity, confirm: -Infinity, erase: -Infinity, report: -Infinity };
  const mayTry = (step: keyof typeof notBeforeMs): boolean => services.nowMs() >= notBeforeMs[step];
  const putOff = (step: keyof typeof notBeforeMs): void => {
    notBeforeMs[step] = services.nowMs() + deletedVolumeLimits.retryMs;
  };
  const isAtRest = (): boolean => stage === 'present' || stage === 'failed';
  const isStale = (): boolean => services.isStale?.() === true;
  const mayErase = (): boolean => isAtRest() && mayTry('erase') && (isMarked || !isStale());

  function nextHolders(): readonly Holder[] {
    const { hasConfirmed: _, ...own } = holder();
    const others = holding.record.holders;
    if (stage === 'gone') return others.filter((each) => each.node !== node);
    isConfirmed &&= isHeld(holding.record);
    const next: Holder = {
      ...own,
      report: found ?? (isConfirmed && own.report === 'missing' ? null : own.report),
      ...(isConfirmed && { hasConfirmed: true }),
    };
    return others.map((each) => (each.node === node ? next : each));
  }

  const holding: Holding = {
    record: first,
    offered() {
      const known = found ?? holder().report ?? noAmounts;
      if (known === 'missing' || (stage !== 'erasing' && (isHeld(holding.record) || !mayErase()))) return null;
      return known;
    },
    isErasing: () => stage === 'erasing',
    // A failure may have come halfway, so what is left is of no use.
    isDue: () => mayErase() && (holding.record.phase === 'erasing' || (stage === 'failed' && found === 'missing')),
    needsMeasuring() {
      if (!isAtRest() || (holding.record.phase === 'erasing' && !isStale()) || isHeld(holding.record)) return false;
      // The disk of missing data may be mounted later.
      return mayTry('measure') && (found === null || found === 'missing');
    },
    measure(done) {
      measureData(services, holding.record, holder(), (report, hasMark = false) => {
        isMarked = hasMark;
        misses = report === null || report === 'missing' ? misses + 1 : 0;
        const { retryMs, lookAgainMsMax } = deletedVolumeLimits;
        if (misses > 0) notBeforeMs.measure = services.nowMs() + backoffMs(misses, retryMs, lookAgainMsMax);
        if (isAtRest()) found = report ?? found;
        done();
      });
    },
    confirm(done) {
      if (!isAtRest() || !isHeld(holding.record) || isConfirmed || isConfirming || !mayTry('confirm')) return;
      const erasuresBefore = erasures;
      isConfirming = true;
      isMarked = false;
      hasData(services, holding.record, holder(), (isPresent) => {
        isConfirming = false;
        isConfirmed = isPresent === true && erasures === erasuresBefore;
        if (!isConfirmed) putOff('confirm');
        if (isPresent === false) found = 'missing';
        else if (isConfirmed && found === 'missing') found = null;
        done();
      });
    },
    erase(done) {
      function ended(failure: string | null): void {
        stage = failure === null ? 'gone' : 'failed';
        if (failure !== null) putOff('erase');
        done(failure);
      }
      stage = 'erasing';
      erasures += 1;
      found = null;
      isConfirmed = false;
      if (isTakenOver(services, holding.record, holder())) services.clock.setTimeout(() => ended(null), 0);
      else eraseData(services, holding.record, holder(), ended);
    },
    report(done) {
      const { record } = holding;
      const holders = nextHolders();
      if (isReporting || isStale() || !mayTry('report') || sameContent(holders, record.holders)) return;
      isReporting = true;
      services.submit([updateOp(deletedVolumes, record, { ...record, holders })], null, (outcome) => {
        const isRace = outcome.ok || outcome.refusal.reason === 'Conflict';
        if (!isRace) putOff('report');
        // A worker's state may lag behind the answer, and the same write would only conflict again.
        services.clock.setTimeout(() => {
          isReporting = false;
          done();
        }, deletedVolumeLimits.readIntervalMsMin);
      });
    },
  };
  return holding;
}
