// Keeps a peer's HTTPS listeners, its kubeconfig and its copy of the CA in line with the cluster state.

import { join } from 'node:path';
import type { Peer } from '../../actors/member/member.ts';
import { keyRingOf } from '../../cluster/api/access/keys.ts';
import { clientAuthorities, joinPem, trustIn } from '../../cluster/api/certificates/trust.ts';
import type { Trust } from '../../cluster/api/certificates/trust.ts';
import { floatingIpSettingsOf } from '../../cluster/state/network/floating-ips.ts';
import { workersIn } from '../../cluster/state/nodes/workers.ts';
import { adminCertificate, keepTrust, servingCertificate } from './authority.ts';
import { renewalMs } from '../api/http/certificates.ts';
import type { KeyPair } from '../api/http/certificates.ts';
import { withRoom } from '../host/room.ts';
import { writeKubeconfig } from '../api/http/kubeconfig.ts';
import type { KubeconfigPeer } from '../api/http/kubeconfig.ts';
import { revocationsOf } from '../api/http/revocation.ts';
import type { Clients } from '../api/http/server.ts';
import { memberContexts, virtualIpContext } from '../api/member-contexts.ts';
import type { Settings } from './settings.ts';
import { thawed } from '../host/thawed.ts';

export interface ApiOptions {
  readonly dir: string;
  readonly settings: Settings;
  readonly peer: Pick<Peer, 'id' | 'state' | 'log'>;
  readonly clients: Clients;
  readonly kubeletPort?: number | undefined;
  /** The CA on disk, if there is a usable one. */
  readonly trust: Trust | null;
  readonly log: (line: string) => void;
}

export interface Api {
  /** Resolves once the API is served. */
  readonly serving: Promise<void>;
  /** Call after each event. Until the peer has caught up, its state may have an older CA than its disk. */
  observe(caughtUp: boolean): void;
  close(): Promise<void>;
}

/** How often the age of the certificates is checked, and a failed renewal retried. */
const checkMs = 60_000;
/** How often the kubeconfig's contexts are compared with the members. */
const contextsMs = 1_000;

export function createApi({ dir, settings, peer, clients, trust, log, kubeletPort }: ApiOptions): Api {
  const serving = Promise.withResolvers<void>();
  const isJoining = settings.join !== null;
  let listening = false,
    issuedAtMs = -Infinity,
    work = Promise.resolve();
  let credentials: { readonly ca: string; readonly admin: KeyPair } | null = null,
    savedContexts = '';

  let served: KeyPair | null = null;

  const stateChanged = changeDetector(),
    trustChanged = changeDetector(),
    accessChanged = changeDetector(),
    upcomingChanged = changeDetector();

  function observe(caughtUp: boolean): void {
    const state = peer.state(),
      { members } = peer.log();
    if (!stateChanged(state, state.revision, members, caughtUp)) return;
    if (caughtUp || (trust === null && !isJoining)) trust = trustIn(state) ?? trust;
    if (trust === null) return;
    const ring = keyRingOf(state),
      workers = workersIn(state);
    if (accessChanged(trust, members, ring, workers)) {
      const peers = [peer.id, ...members.map(({ id }) => id), ...workers.map((worker) => worker.peer)];
      clients.revoke(revocationsOf(trust, peers, [...(ring?.publicKeys.keys() ?? [])]));
    }
    const { virtualIP } = floatingIpSettingsOf(state);
    if (trustChanged(trust.authority.cert, trust.previous.length, trust.crossSigned.length, virtualIP)) reissue();
    if (upcomingChanged(trust.upcoming) && served !== null) clients.renew(joinPem(clientAuthorities(trust)), served);
  }

  function reissue(): void {
    issuedAtMs = -Infinity;
    work = work.then(issue).then(serving.resolve, (error: unknown) => {
      serving.reject(error);
      if (listening) log(`warning: can't renew the certificates: ${String(error)}; retrying in a minute`);
    });
  }

  async function issue(): Promise<void> {
    const current = trust;
    if (current === null) return;
    const { authority, previous, crossSigned } = current,
      ca = joinPem([authority.cert, ...previous]);
    const leaf = await servingCertificate(authority, settings, floatingIpSettingsOf(peer.state()).virtualIP);
    const chain = { key: leaf.key, cert: joinPem([leaf.cert, ...crossSigned]) };
    // The listeners come first: a full disk must not keep the old CA in force.
    const listener = { ca: joinPem(clientAuthorities(current)), serving: chain };
    clients.renew(listener.ca, (served = chain));
    for (const host of listening ? [] : settings.apiHosts) {
      await clients.listen({ host, port: settings.apiPort, ...listener });
      if (kubeletPort) await clients.listen({ host, port: kubeletPort, ...listener, kubeletOf: settings.name });
    }
    keepTrust(dir, current);
    credentials = { ca, admin: await adminCertificate(authority, peer.id) };
    saveKubeconfig();
    issuedAtMs = Date.now();
    if (listening) return log('renewed the certificates of the API and of the kubeconfig');
    listening = true;
    log(`API on ${ownServer(settings)}`);
  }

  function contexts(): readonly KubeconfigPeer[] {
    return [{ name: settings.name, server: ownServer(settings) }, ...virtualIpContext(peer), ...memberContexts(peer)];
  }

  function saveKubeconfig(): void {
    if (credentials === null) return;
    savedContexts = JSON.stringify(contexts());
    const { ca, admin } = credentials;
    withRoom(dir, () => writeKubeconfig(join(dir, 'kubeconfig'), ca, admin, contexts(), settings.name));
  }

  let contextsState: 'idle' | 'waiting' | 'closed' = 'idle';
  async function updateContexts(): Promise<void> {
    try {
      if (contextsState !== 'idle' || JSON.stringify(contexts()) === savedContexts) return;
      contextsState = 'waiting';
      await thawed(dir);
      if (contextsState !== 'waiting') return;
      contextsState = 'idle';
      saveKubeconfig();
    } catch (error) {
      log(`warning: can't update the members in the kubeconfig: ${String(error)}`);
    }
  }
  const contextsTimer = setInterval(() => void updateContexts(), contextsMs).unref();

  // The clock can jump either way: a machine may start in 1970.
  const timer = setInterval(() => {
    if (listening && Math.abs(Date.now() - issuedAtMs) >= renewalMs) reissue();
  }, checkMs).unref();

  return {
    serving: serving.promise,
    observe,
    close() {
      clearInterval(timer);
      clearInterval(contextsTimer);
      contextsState = 'closed';
      return work;
    },
  };
}

function ownServer({ apiHosts, hostIP, apiPort, lacksHairpin }: Settings): string {
  const [listening = ''] = apiHosts,
    local = ['0.0.0.0', '::'].includes(listening) ? '127.0.0.1' : listening;
  return `https://${apiHosts.includes('127.0.0.1') ? '127.0.0.1' : lacksHairpin === true ? local : hostIP}:${apiPort}`;
}

/** Returns a function that tells whether its arguments differ from those of its previous call. */
function changeDetector(): (...values: readonly unknown[]) => boolean {
  let last: readonly unknown[] = [];
  return (...values) => {
    const changed = values.some((value, at) => value !== last[at]);
    last = values;
    return changed;
  };
}
