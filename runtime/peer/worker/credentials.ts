// A worker's certificates. It gets new ones from a member at each start, when the CA changes, and every 30 days.

import { generateKeyPairSync } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../../../actors/core/backoff.ts';
import { certificateLimits } from '../../../cluster/limits/certificates.ts';
import { workerHostLimits } from '../../../cluster/limits/worker-host.ts';
import type { CertificateResult } from '../../../cluster/protocol/workers.ts';
import type { KeyPair } from '../../api/http/certificates.ts';
import type { CertificateRequest, WorkerCertificates } from '../worker-certificates.ts';

export interface Credentials {
  readonly client: KeyPair;
  readonly serving: KeyPair;
}

export interface RenewalOptions {
  readonly address: string;
  request(text: string, done: (issued: CertificateResult) => void): void;
  renewed(credentials: Credentials): void;
  warn(line: string): void;
}

export interface Renewal {
  /** Call regularly with the certificate of the CA that signs, while a member serves this worker. */
  check(authority: string): void;
  /** Waits a moment if there are none yet. */
  current(): Promise<Credentials>;
}

const { retryMsMin, retryMsMax, firstCertificateMs } = workerHostLimits;

export function createRenewal({ address, request, renewed, warn }: RenewalOptions): Renewal {
  const first = Promise.withResolvers<void>();
  let held: { readonly credentials: Credentials; readonly authority: string; readonly atMs: number } | null = null;
  let retryAtMs = 0,
    failures = 0;

  function check(authority: string): void {
    // The clock can jump either way: a machine may start in 1970.
    const isFresh = held?.authority === authority && Math.abs(Date.now() - held.atMs) < certificateLimits.renewalMs;
    if (isFresh || performance.now() < retryAtMs) return;
    retryAtMs = Infinity;
    const { publicKey, privateKey: key } = generateKeyPairSync('ec', {
      namedCurve: 'P-256',
      publicKeyEncoding: { type: 'spki', format: 'der' },
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    });
    request(
      JSON.stringify({ publicKey: publicKey.toString('base64'), address } satisfies CertificateRequest),
      (issued) => {
        if (!issued.ok) return backOff(issued.message);
        const { client, serving } = JSON.parse(issued.text) as WorkerCertificates;
        held = {
          credentials: { client: { cert: client, key }, serving: { cert: serving, key } },
          authority,
          atMs: Date.now(),
        };
        retryAtMs = failures = 0;
        first.resolve();
        renewed(held.credentials);
      },
    );
  }

  function backOff(why: string): void {
    const last = backoffMs(failures, retryMsMin, retryMsMax),
      next = backoffMs((failures += 1), retryMsMin, retryMsMax);
    if (next === retryMsMax && last < next) warn(`can't get this worker's certificates: ${why}; trying again`);
    retryAtMs = performance.now() + (next * (1 + Math.random())) / 2;
  }

  return {
    check,
    async current() {
      if (held === null) await Promise.race([first.promise, sleep(firstCertificateMs, null, { ref: false })]);
      if (held === null) throw new Error('this worker has no certificate yet, because no member has answered');
      return held.credentials;
    },
  };
}
