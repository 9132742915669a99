// Notices when a reply sets out for a program that is a client, and when it arrives. The server has then done what was
// asked, such as handing out a job or a lock, and the client has yet to act on it.

import type { PodIdentity } from '../../../../cluster/ports.ts';
import type { Kernel } from '../../../programs/kernel/kernel.ts';
import type { Socket } from '../../../programs/kernel/socket.ts';
import type { AnyCluster } from '../any-cluster.ts';

export interface ReplyWatcher {
  isWanted(): boolean;
  /** Both points come before the program can read it. */
  onReply(reply: Reply): void;
}

interface Reply {
  readonly point: 'before reply' | 'after reply';
  /** The client. */
  readonly pod: PodIdentity;
  readonly node: string;
  /** The name of its request. */
  readonly shape: string;
  /** The name of the connection's request before. */
  readonly previous: string;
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

/** Returns a function that tells whether any pod has got a reply from another so far. */
export function watchReplies(kernel: Kernel, events: AnyCluster['events'], watcher: ReplyWatcher): () => boolean {
  let hasClients = false;
  const bySocket = new WeakMap<Socket, Requests>();

  function notify(point: Reply['point'], { end }: Socket, { last, previous }: Requests): void {
    const client = watcher.isWanted() && kernel.programs().find(({ pod }) => pod.metadata.uid === end.pod);
    if (!client) return;
    const { uid, namespace = '', name } = client.pod.metadata;
    const names = { shape: nameOfRequest(last), previous: nameOfRequest(previous) };
    watcher.onReply({ point, pod: { uid, namespace, name }, node: end.node, ...names });
  }

  events.on('activity', (activity) => {
    if (activity.kind !== 'send' && activity.kind !== 'receive') return;
    const { kind, socket, data } = activity;
    const client = socket.isClient ? socket : socket.peer;
    if (client?.state !== 'open' || client.end.isOutside || client.end.isKubelet) return;
    const requests = bySocket.get(client) ?? { last: '', previous: '', isAnswered: true };
    bySocket.set(client, requests);
    const isRemote = client.peer?.end.ip !== client.end.ip;
    if (socket !== client) {
      if (kind === 'send' && isRemote) notify('before reply', client, requests);
    } else if (kind === 'receive') {
      requests.isAnswered = true;
      hasClients ||= isRemote;
      notify('after reply', client, requests);
    } else if (requests.isAnswered) {
      requests.isAnswered = false;
      requests.previous = requests.last;
      requests.last = Buffer.from(data.subarray(0, requestBytesKept)).toString('latin1');
    }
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
