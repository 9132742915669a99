// Tells whether anything in a pod could take a new connection or a datagram.

import { runTool } from '../../host/command.ts';
import type { OpenNamespace } from '../podnetwork/sandboxes.ts';

/** Null if the pod's sockets can't be listed. */
export async function isListening(open: OpenNamespace | undefined): Promise<boolean | null> {
  const namespace = await open?.();
  if (!namespace) return null;
  try {
    const enter = `--net=/proc/${process.pid}/fd/${namespace.fd}`;
    const { ok, output } = await runTool('nsenter', [
      enter,
      'ss',
      '--no-header',
      '--listening',
      '--numeric',
      '--tcp',
      '--udp',
    ]);
    return ok ? output.trim() !== '' : null;
  } finally {
    await namespace.close();
  }
}
