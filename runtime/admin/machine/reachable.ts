// Checks, before a machine joins, that the members can reach it at its node address.

import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { limits } from '../../../cluster/limits.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import { isOwnAddress } from '../../host/free-port.ts';
import { vxlanPort, wireguardPort } from '../../network/podnetwork/names.ts';
import { hasWireguardTools } from '../../network/wireguard.ts';
import type { Settings } from '../../peer/settings.ts';
import { createNetwork } from '../../replication/libp2p.ts';
import { hostOf } from '../../replication/libp2p/addresses.ts';
import type { CallBackReply } from '../../replication/libp2p/call-back.ts';
import { findingsOf } from '../doctor/finding.ts';
import type { Finding } from '../doctor/finding.ts';

type Joiner = Pick<Settings, 'hostIP' | 'hostIPSource' | 'listen' | 'role'>;

export interface CallBack extends CallBackReply {
  /** `seenAs` is one of this machine's addresses. */
  readonly isOwn: boolean;
  readonly arrived: boolean;
}

const { ok, warn, fail } = findingsOf('address');

/**
 * Checks that a member can reach this machine. Null if there is nothing to tell: the member is on this machine, or
 * doesn't answer.
 */
export async function checkReachable(member: string, joiner: Joiner): Promise<Finding | null> {
  const ip = await lookup(hostOf(member), 4).then(
    ({ address }) => address,
    () => null,
  );
  if (ip === null || (await isOwnAddress(ip))) return null;
  const { hostIP } = joiner,
    fix = 'give an address at which the members reach this machine with --node-ip, or pass --node-ip auto';
  if (isLoopback(hostIP))
    return fail(`the node address ${hostIP} is a loopback address, which ${member} can't reach`, fix);
  if (hostIP === ip) return fail(`the node address ${hostIP} is that of the member ${member}`, fix);
  const callBack = await askToCallBack(member, joiner.listen);
  return callBack && judgeCallBack(member, joiner, callBack, hasWireguardTools());
}

export function judgeCallBack(
  member: string,
  joiner: Joiner,
  callBack: CallBack,
  hasWireguard = false,
): Finding | null {
  const { hostIP, hostIPSource, listen, role } = joiner;
  const { seenAs, isDirect, isOwn, arrived } = callBack,
    port = portOf(listen),
    host = hostOf(listen);
  const ports = `${port}/TCP${hasWireguard ? `, ${wireguardPort}/UDP` : ''} and ${vxlanPort}/UDP`;
  if (!isOwn && seenAs !== hostIP) {
    const seen = `${member} sees this machine as ${seenAs}, not as ${hostIP}, so it seems to be behind NAT`;
    if (hasWireguard) return ok(`${seen}; its pods will be reached through WireGuard`);
    const message = `${seen}, where other nodes reach its pods only through WireGuard`;
    const fix =
      `install the package wireguard-tools, or forward ${ports} to this machine and pass --node-ip ${seenAs}; ` +
      `if the members do reach it at ${hostIP}, say so with --node-ip ${hostIP}`;
    // A proxy in front of the member hides the caller too, and an address that was given may be routed another way.
    return isDirect && hostIPSource === 'detected' ? fail(message, fix) : warn(message, fix);
  }
  // No peer ever dials a worker.
  if (role === 'worker') return null;
  if (arrived) return ok(`${member} can connect to ${seenAs}:${port}`);
  const message = `${member} can't connect to this machine at ${seenAs}:${port}`;
  if (isLoopback(host))
    return warn(`${message}, because the peer listens on ${host}`, `pass --listen ${hostIP}:${port}`);
  // The peer listens on another interface than the one that leads to this member.
  if (isOwn && ![seenAs, '0.0.0.0', '::'].includes(host)) return null;
  return warn(
    message,
    isOwn ? `allow ${ports} from the other nodes in the firewalls` : `forward ${ports} to this machine`,
  );
}

/** Listens where the peer will. A port that is taken is left for the peer to report. */
async function askToCallBack(member: string, listen: string): Promise<CallBack | null> {
  const call = Promise.withResolvers<boolean>();
  const server = createServer((socket) => {
    socket.destroy();
    call.resolve(true);
  });
  try {
    await once(server.listen(portOf(listen), hostOf(listen)), 'listening');
    const network = await createNetwork({
      privateKey: await generateKeyPair('Ed25519'),
      listen: [],
      hasFeed: false,
      deliver: () => undefined,
    });
    const reply = await network.askToCallBack(member, portOf(listen)).finally(() => network.close());
    if (reply === null || isLoopback(reply.seenAs)) return null;
    const timer = setTimeout(call.resolve, limits.dialTimeoutMs, false),
      arrived = await call.promise;
    clearTimeout(timer);
    return { ...reply, arrived, isOwn: await isOwnAddress(reply.seenAs) };
  } catch {
    return null;
  } finally {
    server.close();
  }
}

const portOf = (address: string): number => Number(address.split(':').at(-1));
