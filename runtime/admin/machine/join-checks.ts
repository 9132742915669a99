// What `shoal join` finds out from the given address before it changes anything.

import { once } from 'node:events';
import { connect } from 'node:tls';
import { revision } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { lastMembers } from '../../../cluster/log/record.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import { decodeMessage, encodeMessage, isRefusal } from '../../../cluster/wire.ts';
import { openDisk } from '../../replication/disk.ts';
import { createNetwork } from '../../replication/libp2p.ts';
import { hostOf } from '../../replication/libp2p/addresses.ts';
import { peerPortDefault } from '../../peer/settings.ts';
import type { Settings } from '../../peer/settings.ts';
import { createLog } from '../../host/logging.ts';
import { checkReachable } from './reachable.ts';

/** The peer port doesn't begin with a TLS handshake, so a port that completes one is the wrong port. */
export async function refuseApiPort(address: string): Promise<void> {
  // Nothing is sent over this connection, so the certificate doesn't matter.
  const socket = connect({ host: hostOf(address), port: Number(address.split(':').at(-1)), rejectUnauthorized: false });
  socket.on('error', () => undefined);
  const signal = AbortSignal.timeout(limits.dialTimeoutMs);
  const isHttps = await once(socket, 'secureConnect', { signal }).then(
    () => true,
    () => false,
  );
  socket.destroy();
  if (!isHttps) return;
  throw new Error(
    `${address} is the API's port; peers listen on ${peerPortDefault} by default, ` +
      `so try ${address.replace(/\d+$/, String(peerPortDefault))}`,
  );
}

/** Throws if the members surely can't reach this machine at its node address, and warns if they may not. */
export async function refuseUnreachable(member: string, settings: Settings): Promise<void> {
  const finding = await checkReachable(member, settings),
    text = `${finding?.message}; ${finding?.fix}`;
  if (finding?.status === 'fail') throw new Error(text);
  if (finding?.status === 'warn') createLog(settings.name, settings)(`warning: ${text}`);
}

/** Whether the peer at `address` is a fellow member that has gone on without this one, through `shoal recover`. */
export async function wasGivenUp(dir: string, settings: Settings, address: string): Promise<boolean> {
  const { encryptionKeyFile: keyFile } = settings;
  const disk = await openDisk(dir, () => undefined, keyFile === null ? {} : { keyFile });
  await disk.close();
  const { hard } = disk.recovery.log,
    members = lastMembers(disk.recovery.log).map(({ id }) => id);
  return members.length > 1 && (await epochWithoutUs(dir, address, members)) > epochOf(hard.term);
}

/** Returns 0 unless one of `members` answers there, and reports a recovery that left this peer out. */
async function epochWithoutUs(dir: string, address: string, members: readonly PeerId[]): Promise<number> {
  const answer = Promise.withResolvers<number>();
  const question = encodeMessage({ kind: 'join', message: { type: 'ask', revision: revision(0) } });
  const network = await createNetwork({
    dir,
    listen: [],
    deliver(event) {
      if (event.type === 'dialled' && event.peer !== null && members.includes(event.peer)) {
        return network.sendJoin(event.peer, question);
      }
      const reply = event.type === 'join-message' ? decodeMessage(event.frame) : null;
      const message = reply !== null && !isRefusal(reply) && reply.kind === 'join' ? reply.message : null;
      answer.resolve(message?.type === 'recovered' ? message.epoch : 0);
    },
  });
  const timer = setTimeout(answer.resolve, limits.joinTimeoutMs, 0);
  network.dial(address);
  const epoch = await answer.promise;
  clearTimeout(timer);
  await network.close();
  return epoch;
}
