// Works out why a fencing lease has expired, from what the peer saw while its renewals went unanswered.

import type { PeerServices } from '../../core/services.ts';

export interface LapseDiagnosis {
  /** Call before each renewal is sent. */
  renewing(): void;
  /** Call instead of `renewing` if the lease is left to expire. */
  withholding(): void;
  /** Call when a renewal has extended the lease. */
  renewed(): void;
  /** Returns the text that follows "its lease expired because". */
  cause(): string;
}

/**
 * The shortest pause or slow write to report as a cause: a quarter of the shortest lease. Shorter ones are normal on a
 * busy host.
 */
const notableMs = 2_000;

const inSeconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

/** The cause to report if the watchdog killed a container, but no lease has expired since the peer started. */
export const stoppedPeerCause = (node: string): string => `the peer on ${node} was stopped`;

export function createLapseDiagnosis(services: PeerServices, intervalMs: number): LapseDiagnosis {
  const node = services.self.name;
  let sentMs = services.nowMs();
  let isAnswered = true;
  let pausedMs = 0;
  let slowWriteMs = 0;
  let wasLeaderless = false;
  let wasWithheld = false;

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
    withholding() {
      wasWithheld = true;
    },
    renewed() {
      isAnswered = true;
      wasWithheld = false;
      pausedMs = 0;
      slowWriteMs = 0;
      wasLeaderless = false;
    },
    cause() {
      if (wasWithheld) return `${node} was not ready, and had not stopped the pod in time`;
      observe();
      if (pausedMs >= notableMs) return `the peer on ${node} was paused or starved of CPU for ${inSeconds(pausedMs)}`;
      if (slowWriteMs >= notableMs) return `the disk of ${node} is slow (a write took ${inSeconds(slowWriteMs)})`;
      if (wasLeaderless) return `${node} could not reach a quorum`;
      if (services.self.isWorker) return `${node} could not reach a quorum, or the voters' disks are slow`;
      return `the cluster was slow to commit the renewals of ${node}, as when the voters' disks are slow`;
    },
  };
}
