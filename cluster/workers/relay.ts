// Which of the members' messages are passed to and from workers. Only a member opens a stream or asks a question.

import type { PeerMessage } from '../messages.ts';

const toWorker = [
  'logs-open',
  'logs-credit',
  'logs-close',
  'flow-open',
  'flow-input',
  'flow-credit',
  'flow-close',
  'usage-ask',
  'page-ask',
  'actors-ask',
  'routes-ask',
] as const satisfies readonly PeerMessage['kind'][];

const fromWorker = [
  'logs-chunk',
  'logs-end',
  'flow-output',
  'flow-credit',
  'flow-close',
  'usage-reply',
  'page-reply',
  'actors-reply',
  'routes-reply',
] as const satisfies readonly PeerMessage['kind'][];

export type StreamMessage = Extract<
  PeerMessage,
  { kind: `${'logs' | 'flow' | 'usage' | 'page' | 'actors' | 'routes'}-${string}` }
>;

export type RelayedToWorker = Extract<PeerMessage, { kind: (typeof toWorker)[number] }>;

export const passesToWorker = (message: PeerMessage): message is RelayedToWorker =>
  toWorker.some((kind) => kind === message.kind);

export const passesFromWorker = (message: PeerMessage): message is StreamMessage =>
  fromWorker.some((kind) => kind === message.kind);
