// Fetches a kubelet's metrics and statistics from the peer that runs it, and answers such requests from other peers.

import { pageResponse } from '../../cluster/api/verbs/kubelet-pages.ts';
import type { PeerId } from '../../cluster/ids.ts';
import { kubeletPageLimits } from '../../cluster/limits/kubelet-pages.ts';
import type { PeerMessage } from '../../cluster/messages.ts';
import type { ApiResponse } from '../../cluster/protocol/request.ts';
import type { PageDone, StatsPages } from '../agents/stats/pages.ts';
import type { Core } from '../core/core.ts';
import { senderOf } from '../core/send.ts';
import { peerOf } from './streams.ts';
import { utf8Length } from '../../cluster/objects/values/text.ts';

export interface KubeletPages {
  get(node: string, path: string, respond: (response: ApiResponse) => void): void;
  message(from: PeerId, message: Extract<PeerMessage, { kind: `page-${string}` }>): void;
}

/** `local` renders this node's pages. */
export function createKubeletPages(core: Core, local: StatsPages, lives: (peer: PeerId) => boolean): KubeletPages {
  const send = senderOf(core),
    pending = new Map<string, PageDone>();
  let asked = 0;

  function ask(node: string, path: string, done: PageDone): void {
    if (node === core.config.name) return local(path, done);
    const peer = peerOf(core, node);
    if (peer === null || !lives(peer)) return done(503, `node ${node} has no running peer`);
    if (pending.size >= kubeletPageLimits.waitersMax) return done(429, 'too many requests; try again later');
    asked += 1;
    const id = `${core.incarnation}/${asked}`,
      key = `page/${peer}/${id}`;
    pending.set(key, (status, text) => {
      pending.delete(key);
      core.disarm(key);
      done(status, text);
    });
    core.arm(key, kubeletPageLimits.answerMs, () =>
      pending.get(key)?.(503, `node ${node} did not answer; check that it is reachable and runs this release`),
    );
    send(peer, { kind: 'page-ask', id, path });
  }

  function serve(to: PeerId, id: string, path: string): void {
    local(path, (status, text) => {
      const fits = utf8Length(text) <= kubeletPageLimits.pageBytesMax;
      const tooLarge = { status: 502, text: "the page is too large to relay; get it from the node's own peer" };
      send(to, { kind: 'page-reply', id, ...(fits ? { status, text } : tooLarge) });
    });
  }

  return {
    get: (node, path, respond) => ask(node, path, (status, body) => respond(pageResponse(path, status, body))),
    message(from, message) {
      if (message.kind === 'page-ask') return serve(from, message.id, message.path);
      const status = message.status >= 200 && message.status < 600 ? message.status : 502;
      pending.get(`page/${from}/${message.id}`)?.(status, message.text);
    },
  };
}
