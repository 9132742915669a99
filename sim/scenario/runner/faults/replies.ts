// Notices when a reply reaches a program that is a client. The server has then done what was asked, such as handing
// out a job or a lock, and the client has yet to act on it.

import type { PodIdentity } from '../../../../cluster/ports.ts';
import type { Kernel } from '../../../programs/kernel/kernel.ts';
import type { Socket } from '../../../programs/kernel/socket.ts';
import type { AnyCluster } from '../any-cluster.ts';

export interface ReplyWatcher {
  isWanted(): boolean;
  /** Called before the program can read it. `shape` names its request, and `previous` the one before. */
  onReply(reply: { pod: PodIdentity; node: string; shape: string; previous: string }): void;
}

/** The beginnings of a connection's last two requests. */
interface Requests {
  last: string;
  previous: string;
  isAnswered: boolean;
}

const requestBytesKept = 160;
const requestWords = 3;
const tlsApplicationData = '\x17\x03\x03';

/** Returns a function that tells whether any pod has got a reply so far. */
export function watchReplies(kernel: Kernel, events: AnyCluster['events'], watcher: ReplyWatcher): () => boolean {
  let hasClients = false;
  const bySocket = new WeakMap<Socket, Requests>();
  events.on('activity', (activity) => {
    if ((activity.kind !== 'send' && activity.kind !== 'receive') || !activity.socket.isClient) return;
    const { socket, data } = activity;
    if (socket.end.isOutside || socket.end.isKubelet) return;
    const requests = bySocket.get(socket) ?? { last: '', previous: '', isAnswered: true };
    bySocket.set(socket, requests);
    if (activity.kind === 'send' && requests.isAnswered) {
      requests.previous = requests.last;
      requests.last = Buffer.from(data.subarray(0, requestBytesKept)).toString('latin1');
    }
    requests.isAnswered = activity.kind === 'receive';
    hasClients ||= requests.isAnswered;
    if (!requests.isAnswered || !watcher.isWanted()) return;
    const client = kernel.programs().find(({ pod }) => pod.metadata.uid === socket.end.pod);
    if (client === undefined) return;
    const { uid, namespace = '', name } = client.pod.metadata;
    const names = { shape: nameOfRequest(requests.last), previous: nameOfRequest(requests.previous) };
    watcher.onReply({ pod: { uid, namespace, name }, node: socket.end.node, ...names });
  });
  return () => hasClients;
}

/** Most protocols begin with a verb and its object. Words with a digit vary from one request to the next. */
function nameOfRequest(start: string): string {
  if (start.startsWith(tlsApplicationData)) return '';
  const words = start.match(/[a-z\d_]{3,}/gi) ?? [];
  return words
    .filter((word) => !/\d/.test(word))
    .slice(0, requestWords)
    .join(' ');
}
