// Calls to the CSI port.

import { csiLimits } from '../../../../../cluster/limits/csi.ts';
import type { CsiCall, CsiReply } from '../../../../../cluster/ports/csi.ts';
import type { PeerServices } from '../../../../core/services.ts';

export const hasCsiPort = ({ host }: PeerServices): boolean => host?.ports.csi !== undefined;

export function callCsi({ host }: PeerServices, call: CsiCall, done: (reply: CsiReply) => void): void {
  if (host?.ports.csi === undefined) return done({ ok: false, message: "this node can't run CSI drivers" });
  const op = host.expect('csi', csiLimits.callTimeoutMs, (reply) =>
    done(
      reply !== null && 'ok' in reply ? reply : { ok: false, message: "timed out waiting for the node's file system" },
    ),
  );
  host.ports.csi.call(op, call);
}

export const notRegistered = (driver: string): string =>
  `driver name ${driver} not found in the list of registered CSI drivers`;
