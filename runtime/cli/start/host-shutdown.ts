// Tells a shutdown of the host from a stop of the peer alone, and works out how long pods get in a shutdown.

import { existsSync } from 'node:fs';
import type { ShutdownGrace } from '../../../actors/agents/shutdown.ts';
import { shutdownLimits } from '../../../cluster/limits/shutdown.ts';
import { servicePaths } from '../../admin/service/service-unit.ts';
import type { Settings } from '../../peer/settings.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { keepSlicesAtShutdown } from '../../host/pod-slices.ts';
import { hasSystemd, isSystemdStopping, isSystemService } from '../../host/command.ts';

/** The unit is ordered after the container runtime and the network, so both still work when systemd stops it. */
export async function isHostShuttingDown(): Promise<boolean> {
  return hasSystemd() && isSystemdStopping();
}

/** Why a peer that is told to stop must stop its pods first, or null if they keep running. */
export async function reasonToStopPods(): Promise<string | null> {
  if (existsSync(servicePaths.stopPods)) return 'the container engine is about to restart';
  return (await isHostShuttingDown()) ? 'the host is shutting down' : null;
}

/**
 * Lets the peer stop its pods at a shutdown. Only a service outlasts the start of a shutdown, so other peers leave
 * their pods to systemd.
 */
export async function takeOverShutdown(log: (line: string) => void): Promise<void> {
  if (!isSystemService()) return;
  await keepSlicesAtShutdown().catch(({ message }: Error) =>
    log(`warning: at a shutdown, systemd may stop pods before their preStop hooks have run: ${message}`),
  );
}

/** How long pods get at a shutdown. Null if graceful shutdown is turned off. */
export function shutdownGrace(settings: Settings): ShutdownGrace | null {
  const totalMs = settings.shutdownGraceMs ?? shutdownLimits.graceMs;
  if (totalMs === 0) return null;
  const criticalMs = settings.shutdownCriticalGraceMs ?? Math.round(totalMs * shutdownLimits.criticalShare);
  if (criticalMs > totalMs) {
    throw new WrongCall(
      `--shutdown-grace-period-critical-pods (${criticalMs / 1000}s) is a part of ` +
        `--shutdown-grace-period (${totalMs / 1000}s), so it can't be longer`,
    );
  }
  return { ordinaryMs: totalMs - criticalMs, criticalMs };
}
