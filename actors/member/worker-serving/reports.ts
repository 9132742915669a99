// Members tell each other which workers they serve. A report carries only what changed; a member that finds a gap asks
// for the whole list. A member that serves no worker sends nothing.

import type { PeerId } from '../../../cluster/ids.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import type { AmongMembers, Claim } from '../../../cluster/protocol/workers.ts';
import type { Core } from '../../core/core.ts';
import type { Roster } from './roster.ts';

type Report = Extract<AmongMembers, { type: 'report' }>;

export interface Reports {
  /** This member's own claim. */
  claim(claim: Claim): void;
  report(from: PeerId, report: Report): void;
  asked(from: PeerId): void;
  /** This peer has applied a worker's admission. Its member may have reported it already. */
  admitted(worker: PeerId): void;
  tick(): void;
}

export interface ReportHooks {
  send(to: PeerId, message: AmongMembers): void;
  /** The other members that are not known to be dead. */
  audience(): readonly PeerId[];
}

interface Heard {
  readonly run: number;
  version: number;
  silentMs: number;
  readonly claims: Map<PeerId, Claim>;
}

export function createReports(core: Core, roster: Roster, hooks: ReportHooks): Reports {
  const own = new Map<PeerId, Claim>(),
    unsent = new Map<PeerId, Claim>(),
    heard = new Map<PeerId, Heard>();
  let version = 1,
    quietMs = 0;

  function publish(): void {
    const from = version,
      claims = [...unsent.values()];
    if (claims.length > 0) version += 1;
    unsent.clear();
    quietMs = 0;
    const report = { type: 'report', run: core.incarnation, from, to: version, claims } as const;
    for (const member of hooks.audience()) hooks.send(member, report);
  }

  function report(member: PeerId, { run, from, to, claims }: Report): void {
    let known = heard.get(member);
    if (known?.run === run && to < known.version) return;
    if (from === 0) {
      const listed = new Set(claims.map(({ worker }) => worker));
      release(member, (worker) => !listed.has(worker));
      heard.set(member, (known = { run, version: 0, silentMs: 0, claims: new Map() }));
    }
    if (known?.run !== run || known.version !== from) return hooks.send(member, { type: 'report-ask' });
    known.version = to;
    known.silentMs = 0;
    for (const claim of claims) {
      if (claim.state === 'attached') known.claims.set(claim.worker, claim);
      else known.claims.delete(claim.worker);
      roster.claim(member, claim);
    }
  }

  function release(member: PeerId, which: (worker: PeerId) => boolean): void {
    for (const claim of heard.get(member)?.claims.values() ?? [])
      if (which(claim.worker)) roster.claim(member, { ...claim, state: 'released' });
  }

  return {
    report,
    claim(claim) {
      if (claim.state === 'attached') own.set(claim.worker, claim);
      else if (!own.delete(claim.worker)) return;
      if (unsent.size === 0) core.arm('workers/report', workerLimits.reportDelayMs, publish);
      unsent.set(claim.worker, claim);
      roster.claim(core.self, claim);
    },
    // Claims that are not yet published follow in the next report, where they do no harm.
    asked: (from) =>
      hooks.send(from, { type: 'report', run: core.incarnation, from: 0, to: version, claims: [...own.values()] }),
    admitted(worker) {
      for (const [member, { claims }] of heard) {
        const claim = claims.get(worker);
        if (claim !== undefined) roster.claim(member, claim);
      }
    },
    tick() {
      quietMs += workerLimits.tickMs;
      if (own.size > 0 && quietMs >= workerLimits.heartbeatMs) publish();
      for (const [member, known] of heard) {
        known.silentMs += workerLimits.tickMs;
        if (known.silentMs < workerLimits.reportSilenceMs) continue;
        release(member, () => true);
        heard.delete(member);
      }
    },
  };
}
