// Encodes messages and hands them to the network port.

import type { PeerId } from '../../cluster/ids.ts';
import type { JoinMessage, PeerMessage } from '../../cluster/messages.ts';
import { encodeMessage } from '../../cluster/wire.ts';
import type { Core } from './core.ts';

/** Sends to a member, or through one to or from a worker. */
export function senderOf(core: Core): (to: PeerId, message: PeerMessage, canWait?: boolean) => void {
  return (to, message, canWait) => {
    const frame = encodeMessage(message);
    core.once.wrote(frame, message);
    if (core.relay?.(to, frame) !== true) core.ports.network.send(to, frame, canWait);
  };
}

/** Sends on the join protocol, the only one open to peers that are not members. */
export function joinSenderOf({ ports }: Core): (to: PeerId, message: JoinMessage) => void {
  return (to, message) => ports.network.sendJoin(to, encodeMessage({ kind: 'join', message }));
}
