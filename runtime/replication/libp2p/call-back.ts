// Lets a machine that is about to join learn whether members can connect to it.
//
// The member tells the caller the address that it came from, and connects to a port of that address. Anyone may ask,
// so the member goes to no other address, sends nothing there, and doesn't say whether it got through.

import { connect, isIPv4 } from 'node:net';
import { limits } from '../../../cluster/limits.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import { deviceOf } from '../../host/interfaces.ts';
import { formatAddress, hostOf } from './addresses.ts';
import { exchange, read, write } from './json-exchange.ts';
import type { Connection, Stream } from './types.ts';

/** One JSON frame each way: a `CallBackRequest`, answered with a `CallBackReply`. */
export const callBackProtocol = '/shoal/call-back/1';

interface CallBackRequest {
  readonly port: number;
  readonly dialled: string;
}

export interface CallBackReply {
  /** The caller's IP address, as the member sees it. */
  readonly seenAs: string;
  /** The address that the caller dialled is the member's own, and not that of a proxy or NAT in front of it. */
  readonly isDirect: boolean;
}

/** Each connection gets one call, so the limits on strangers also limit the calls. */
const answered = new WeakSet<Connection>();

export async function answerCallBack(stream: Stream, connection: Connection): Promise<void> {
  if (answered.has(connection)) return stream.abort(new Error('one call per connection'));
  answered.add(connection);
  const signal = AbortSignal.timeout(limits.dialTimeoutMs),
    seenAs = remoteHost(connection);
  const { port = 0, dialled = '' } = ((await read(stream, signal)) ?? {}) as Partial<CallBackRequest>;
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return stream.abort(new Error('not a port'));
  write(stream, { seenAs, isDirect: deviceOf(dialled) !== undefined } satisfies CallBackReply);
  // A caller on loopback is on this host, or behind a proxy here.
  if (isIPv4(seenAs) && !isLoopback(seenAs)) {
    const socket = connect({ host: seenAs, port, timeout: limits.dialTimeoutMs });
    for (const event of ['connect', 'timeout', 'error']) socket.on(event, () => socket.destroy());
  }
  await stream.close({ signal });
}

/**
 * Asks a member to connect back to this machine. Null if the member doesn't answer.
 */
export async function requestCallBack(connection: Connection, port: number): Promise<CallBackReply | null> {
  const request: CallBackRequest = { port, dialled: remoteHost(connection) };
  const reply = await exchange(connection, callBackProtocol, request, limits.dialTimeoutMs);
  const { seenAs, isDirect } = (reply ?? {}) as Partial<CallBackReply>;
  return typeof seenAs === 'string' && isIPv4(seenAs) ? { seenAs, isDirect: isDirect === true } : null;
}

export const remoteHost = ({ remoteAddr }: Connection): string =>
  hostOf(formatAddress(remoteAddr)).replace(/^::ffff:/, '');
