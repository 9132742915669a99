// Works out why a lease has expired, from what the peer saw while its renewals went unanswered.

import type { PeerServices } from '../../core/services.ts';

export interface LapseDiagnosis {
  /** Call before each renewal is sent. */
  renewing(): void;
  /** Call when a renewal has extended the lease. */
  renewed(): void;
  /** Completes "its lease expired because". */
  cause(): string;
}

/** A pause or a write this long uses up a quarter of the shortest lease. A busy host has shorter ones. */
const notableMs = 2_000;

const inSeconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

/** For a container that was killed although no lease of this run of the peer has expired. */
export const stoppedPeerCause = (node: string): string => `the peer on ${node} was stopped`;

export function createLapseDiagnosis(services: PeerServices, intervalMs: number): LapseDiagnosis {
  const node = services.self.name;
  let sentMs = services.nowMs();
  let isAnswered = true;
  let pausedMs = 0;
  let slowWriteMs = 0;
  let wasLeaderless = false;

  function observe(): void {
    pausedMs = Math.max(pausedMs, services.nowMs() - sentMs - intervalMs);
    const health = isAnswered ? undefined : services.logHealth?.();
    if (health === undefined) return;
    slowWriteMs = Math.max(slowWriteMs, health.slowWriteMs);
    wasLeaderless ||= !health.hasLeader;
  }

  return {
    renewing() {
      observe();
      sentMs = services.nowMs();
      isAnswered = false;
    },
    renewed() {
      isAnswered = true;
      pausedMs = 0;
      slowWriteMs = 0;
      wasLeaderless = false;
    },
    cause() {
      observe();
      if (pausedMs >= notableMs) return `the peer on ${node} was paused or starved of CPU for ${inSeconds(pausedMs)}`;
      if (slowWriteMs >= notableMs) return `the disk of ${node} is slow (a write took ${inSeconds(slowWriteMs)})`;
      if (wasLeaderless) return `${node} could not reach a quorum`;
      if (services.self.isWorker) return `${node} could not reach a quorum, or the voters' disks are slow`;
      return `the cluster was slow to commit the renewals of ${node}, as when the voters' disks are slow`;
    },
  };
}
