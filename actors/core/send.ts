// Encodes messages and hands them to the network port.

import type { PeerId } from '../../cluster/ids.ts';
import type { JoinMessage, PeerMessage } from '../../cluster/messages.ts';
import { encodeMessage } from '../../cluster/wire.ts';
import type { Core } from './core.ts';

/** Sends to a member. */
export function senderOf({ once, ports }: Core): (to: PeerId, message: PeerMessage) => void {
  return (to, message) => {
    const frame = encodeMessage(message);
    once.wrote(frame, message);
    ports.network.send(to, frame);
  };
}

/** Sends on the join protocol, the only one open to peers that are not members. */
export function joinSenderOf({ ports }: Core): (to: PeerId, message: JoinMessage) => void {
  return (to, message) => ports.network.sendJoin(to, encodeMessage({ kind: 'join', message }));
}
