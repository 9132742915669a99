// Puts the status together from its parts. In a large cluster they take too long for one event, so each has its own.

import type { Core } from '../../core/core.ts';
import { attempt } from '../../core/supervisor.ts';
import { isReviewedInSlices } from './applications/application-review.ts';
import type { PeerStatus } from './status.ts';

/** Each adds to the status. One that throws is left out. */
export type Additions = Readonly<Record<string, (status: PeerStatus) => PeerStatus>>;

export interface StatusBuilder {
  status(): PeerStatus;
  /** Calls `read`, in a large cluster once the status has been built. Until `read` returns, `status` costs nothing. */
  prepare(read: () => void, isWanted?: () => boolean): void;
}

interface Reader {
  readonly read: () => void;
  readonly isWanted: () => boolean;
}

export function createStatusBuilder(core: Core, begin: () => PeerStatus, additions: Additions): StatusBuilder {
  const parts = Object.entries(additions).map(
    ([key, add]) =>
      (before: PeerStatus): PeerStatus =>
        attempt(core, { name: 'status', key }, () => add(before)) ?? before,
  );
  /** Readers share the next status. They are open requests, which are bounded, and the notifier. */
  let waiting: Reader[] = [];
  let isBuilding = false;
  let prepared: PeerStatus | undefined;
  const next = (work: () => void): void => core.arm('status/parts', 0, work);

  function build(): void {
    const readers = waiting;
    waiting = [];
    isBuilding = readers.length > 0;
    if (!isBuilding) return;
    // If this throws, each reader meets the same error and reports it in its own way.
    const first = attempt(core, { name: 'status', key: 'members' }, begin);
    next(() => proceed(first, 0, readers));
  }

  function proceed(status: PeerStatus | undefined, at: number, readers: Reader[]): void {
    const part = parts[at];
    if (part !== undefined) {
      const longer = status && part(status);
      return next(() => proceed(longer, at + 1, readers));
    }
    const read = readers.shift()?.read;
    if (read === undefined) return build();
    prepared = status;
    attempt(core, { name: 'status', key: 'reader' }, read);
    prepared = undefined;
    next(() => proceed(status, at, readers));
  }

  return {
    status: () => prepared ?? parts.reduce((before, part) => part(before), begin()),
    prepare(read, isWanted = (): boolean => true) {
      if (!isReviewedInSlices(core.state)) return read();
      waiting = [...waiting.filter((reader) => reader.isWanted()), { read, isWanted }];
      if (!isBuilding) next(build);
      isBuilding = true;
    },
  };
}
