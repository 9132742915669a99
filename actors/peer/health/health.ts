// Runs this node's self-checks. Their findings make it NotReady through its heartbeat, which needs neither the disk
// nor the log, and fail its /readyz.

import type { PeerId } from '../../../cluster/ids.ts';
import { healthLimits } from '../../../cluster/limits/health.ts';
import { checksIn, describeFinding, fixes } from '../../../cluster/objects/records/nodes/node-checks.ts';
import type { Finding, NodeCheck } from '../../../cluster/objects/records/nodes/node-checks.ts';
import type { Beat } from '../../../cluster/protocol/gossip.ts';
import type { Agents } from '../../agents/agents.ts';
import type { RuntimeCalls } from '../../agents/runtime.ts';
import type { Core } from '../../core/core.ts';
import type { PeerServices } from '../../core/services.ts';
import type { LogProgress } from '../link.ts';
import { agentFinding } from './agent-check.ts';
import { createDescriptorCheck } from './descriptor-check.ts';
import { createDiskCheck } from './disk-check.ts';
import type { DiskCheck } from './disk-check.ts';
import { createEngineCheck } from './engine-check.ts';

export interface Health {
  readonly disk: Pick<DiskCheck, 'event'>;
  start(): void;
  /** Collects the findings now, rather than at the next tick. */
  review(): void;
  findings(): readonly Finding[];
  /** Whether pods can run here and, if not, why. */
  readiness(): Pick<Beat, 'ready' | 'reason'>;
  /** A member's heartbeat arrived, or this peer made its own. */
  heartbeat(peer: PeerId): void;
}

export interface HealthSources {
  readonly gossip: Pick<PeerServices, 'liveness'> & { beatNow(): void };
  readonly progress: LogProgress | undefined;
  readonly agents: Pick<Agents, 'kubelet' | 'findings' | 'liveness'>;
  readonly runtime: Pick<RuntimeCalls, 'call' | 'answers'>;
}

export function createHealth(core: Core, { gossip, progress, agents, runtime }: HealthSources): Health {
  const disk = createDiskCheck(core.ports.disk);
  const engine = createEngineCheck(runtime, agents.kubelet.ready);
  const descriptors = createDescriptorCheck(() => core.config.canOpenFiles?.() ?? true);
  const failingSinceMs = new Map<NodeCheck, number>();
  const failingPeers = new Set<PeerId>();
  let findings: readonly Finding[] = [];

  function tick(): void {
    core.arm('health', healthLimits.tickMs, tick, 'routine');
    descriptors.tick();
    disk.tick();
    engine.tick();
    progress?.tick();
    review();
  }

  function review(): void {
    const before = textOf(findings);
    findings = [
      descriptors.finding() ?? disk.finding(),
      engine.finding(),
      ...agents.findings(),
      agentFinding(core),
      progress?.finding() ?? null,
    ].filter((finding) => finding !== null);
    if (textOf(findings) === before) return;
    logChanges();
    gossip.beatNow();
  }

  function logChanges(): void {
    for (const finding of findings) {
      if (failingSinceMs.has(finding.check)) continue;
      failingSinceMs.set(finding.check, core.now());
      core.trace('health', 'failed', { problem: describeFinding(finding), fix: fixes[finding.check] });
    }
    for (const [check, sinceMs] of failingSinceMs) {
      if (findings.some((finding) => finding.check === check)) continue;
      failingSinceMs.delete(check);
      core.trace('health', 'recovered', { check, seconds: Math.round((core.now() - sinceMs) / 1000) });
    }
  }

  return {
    disk,
    review,
    start: () => core.arm('health', healthLimits.tickMs, tick, 'routine'),
    findings: () => findings,
    readiness() {
      if (findings.length > 0) return { ready: false, reason: textOf(findings) };
      const { ready, reason } = agents.kubelet.ready();
      return { ready, reason };
    },
    heartbeat(peer) {
      const fails = checksIn(gossip.liveness(peer).beat?.reason ?? '').length > 0;
      if (fails === failingPeers.has(peer)) return;
      if (fails) failingPeers.add(peer);
      else failingPeers.delete(peer);
      agents.liveness(peer);
    },
  };
}

const textOf = (findings: readonly Finding[]): string => findings.map(describeFinding).join('; ');
