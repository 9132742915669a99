// Connects a peer's image store to its agent, its engine and its API. The store's code is loaded on first use.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { mastersGroup } from '../../cluster/api/access/authorize.ts';
import { clientAuthorities, joinPem, trustIn } from '../../cluster/api/certificates/trust.ts';
import type { Trust } from '../../cluster/api/certificates/trust.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { ImageStoreEvent, ImageStorePort } from '../../cluster/ports/image-store.ts';
import { pushedImage } from '../../cluster/state/images.ts';
import type { State } from '../../cluster/state/state.ts';
import { issueWithNewKey, renewalMs } from '../api/http/certificates.ts';
import { peerUnit } from '../api/http/revocation.ts';
import type { ServeTransfer } from '../api/http/transfers.ts';
import type { ClusterImages } from '../engines/images/pod-images.ts';
import type { NodeIdentity } from '../engines/images/store/nodes.ts';
import type { Lender } from '../engines/images/store/serve.ts';
import type { Store } from '../engines/images/store/store.ts';
import { messageOf } from '../engines/shared/errors.ts';
import { thresholdOf } from '../host/pressure.ts';
import type { Settings } from './settings.ts';

export interface ImageStoreOptions {
  readonly dir: string;
  readonly settings: Pick<Settings, 'name' | 'evictionHard'>;
  readonly peerId: string;
  state(): State;
  deliver(event: HostEvent<'imageStore'>): void;
  warn(line: string): void;
}

export interface PeerImageStore extends ImageStorePort, ClusterImages {
  readonly serve: ServeTransfer;
  close(): void;
}

export function createImageStore(options: ImageStoreOptions): PeerImageStore {
  const { settings: { name: node, evictionHard }, state, deliver, warn } = options;
  const dir = join(options.dir, 'image-store'), architecture = process.arch === 'x64' ? 'amd64' : process.arch;
  const closing = new AbortController();
  let opened: Promise<Store> | null = null, lender: Lender | null = null;

  const store = (): Promise<Store> => opened ??= import('../engines/images/store/store.ts').then(({ openStore }) => openStore({
    dir, node, architecture, state, warn,
    identity: memberIdentity(options),
    lender: () => lender,
    reservedBytes: (capacity) => thresholdOf(evictionHard, 'nodefs.available', capacity),
    changed: () => deliver({ type: 'host', port: 'imageStore', event: { type: 'changed' } }),
  }));

  function reply(op: string, result: Promise<ImageStoreEvent>): void {
    void result.catch((error: unknown): ImageStoreEvent => ({ type: 'failed', message: messageOf(error) }))
      .then((event) => deliver({ type: 'host', port: 'imageStore', op, event }));
  }

  async function sweep(keep: readonly string[]): Promise<ImageStoreEvent> {
    return { type: 'swept', present: opened === null && !existsSync(dir) ? [] : await (await store()).sweep(keep) };
  }

  return {
    node, architecture, store,
    pushed: (image) => pushedImage(state(), image),
    lend(engine) { lender = engine; },
    sweep: (op, keep) => reply(op, sweep(keep)),
    copy: (op, image) => reply(op, store().then((open) => open.copy(image, closing.signal)).then(() => ({ type: 'copied' }))),
    serve: async (transfer, client) => (await store()).serve(transfer, client),
    close: () => closing.abort(),
  };
}

/** A member signs its own certificate. It is accepted only while this peer is a member, and names it in audit logs. */
function memberIdentity({ settings, peerId, state }: ImageStoreOptions): () => NodeIdentity {
  let issued: { readonly trust: Trust; readonly atMs: number; readonly identity: NodeIdentity } | null = null;
  return () => {
    const trust = trustIn(state());
    if (trust === null) throw new Error("this peer does not have the cluster's CA yet");
    if (issued?.trust !== trust || Math.abs(Date.now() - issued.atMs) >= renewalMs) {
      const leaf = { usage: 'client auth', name: `system:shoal:peer:${settings.name}`, groups: [mastersGroup], units: [peerUnit(peerId)] } as const;
      issued = { trust, atMs: Date.now(), identity: { ca: joinPem(clientAuthorities(trust)), ...issueWithNewKey(trust.authority, leaf) } };
    }
    return issued.identity;
  };
}
