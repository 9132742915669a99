// `shoal certs status|renew|rotate`.

import { generateKeyPairSync } from 'node:crypto';
import type { PeerStatus } from '../../../actors/member/status/status.ts';
import type { CertificatesAnswer } from '../../../actors/member/serving/routes/cluster/certificates.ts';
import { certificateLimits } from '../../../cluster/limits/certificates.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { OutputFlag } from '../../../sdk/output-option.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { within } from '../../client/waiting.ts';
import { findCredentials, openCredentials } from './credentials.ts';
import { credentialHolder } from '../../client/credential-holder.ts';
import { computer } from '../../client/computer.ts';

const route = '/shoal/v1/certificates';
const pollMs = 500;
/** How long after the grace period `rotate` waits for the leader to end the rotation. */
const overdueMs = 120_000;

const describe = (flags: ClientFlags): Promise<CertificatesAnswer> => openClient(flags).json('GET', route);

export async function showCertificates(flags: ClientFlags & OutputFlag): Promise<void> {
  if (flags.output === 'json') return printDates(flags);
  const credentials = findCredentials(flags),
    expiryMs = Number(credentials?.certificate.validToDate ?? Infinity);
  if (credentials !== null)
    computer().console.log(`The certificate in ${credentials.path} is valid until ${rfc3339(expiryMs)}.`);
  const answer = await describe(flags);
  computer().console.log(`The cluster's CA is valid until ${answer.caExpiresAt}.`);
  for (const warning of expiryWarnings(answer, expiryMs, computer().wallMs())) computer().console.log(warning);
}

async function printDates(flags: ClientFlags): Promise<void> {
  const validTo = findCredentials(flags)?.certificate.validToDate;
  const kubeconfigExpiresAt = validTo === undefined ? null : rfc3339(validTo.getTime());
  const { caExpiresAt, rotationEndsAt } = await describe(flags);
  computer().console.log(JSON.stringify({ kubeconfigExpiresAt, caExpiresAt, rotationEndsAt }, null, 2));
}

/** For `shoal status`. */
export async function certificateWarnings(flags: ClientFlags): Promise<readonly string[]> {
  const answer = await describe(flags).catch(() => null);
  return expiryWarnings(
    answer,
    Number(findCredentials(flags)?.certificate.validToDate ?? Infinity),
    computer().wallMs(),
  );
}

export function expiryWarnings(answer: CertificatesAnswer | null, ownExpiryMs: number, nowMs: number): string[] {
  const soonMs = nowMs + certificateLimits.expiryWarningMs,
    warnings: string[] = [];
  if (ownExpiryMs < soonMs) {
    warnings.push(`This kubeconfig expires at ${rfc3339(ownExpiryMs)}. Run \`shoal certs renew\`.`);
  }
  if (answer !== null && Date.parse(answer.caExpiresAt) < soonMs) {
    warnings.push(`The cluster's CA expires at ${answer.caExpiresAt}. Run \`shoal certs rotate\`.`);
  }
  if (answer?.rotationEndsAt) {
    warnings.push(
      `The cluster's keys are being rotated. Older credentials stop working at ${answer.rotationEndsAt}; ` +
        'run `shoal certs renew` on each copy of a kubeconfig before then.',
    );
  }
  return warnings;
}

export async function renewCertificate(flags: ClientFlags): Promise<void> {
  const { managed, path } = openCredentials(flags);
  if (managed) throw new Error(`${path} belongs to a peer, which renews it; copy it and renew the copy`);
  await requestCertificate(flags, 'renew', {});
}

export async function rotateCertificates(
  flags: ClientFlags & { readonly grace: number; readonly wait: boolean },
): Promise<void> {
  const { members } = await openClient(flags).json<PeerStatus>('GET', '/shoal/v1/status');
  const request = { graceSeconds: flags.grace / 1000, replacesCa: (await describe(flags)).ca };
  const { rotationEndsAt } = await requestCertificate(flags, 'rotate', request);
  computer().console.log(
    `The new CA and token key are in use. The old ones are trusted until ${rotationEndsAt ?? 'now'}.`,
  );
  for (const { name } of members.filter(({ liveness }) => liveness !== 'alive')) {
    computer().console.log(
      `Warning: ${name} is unreachable. It trusts the old keys until it is back, and then gets the new ones. ` +
        `If it is lost, run \`shoal leave ${name}\` and rotate again.`,
    );
  }
  if (!flags.wait) return;
  const { caBundle } = await rotationEnded(flags, flags.grace + overdueMs);
  const credentials = openCredentials(flags);
  if (!credentials.managed) credentials.replace(caBundle);
  computer().console.log('Rotation complete. Older certificates, ServiceAccount tokens and join tokens are revoked.');
}

/** The private key is made here and never leaves this machine. */
async function requestCertificate(flags: ClientFlags, action: string, body: object): Promise<CertificatesAnswer> {
  const credentials = openCredentials(flags),
    client = openClient(flags);
  if (credentials.managed) return client.json('POST', `${route}/${action}`, body);
  credentials.checkWritable();
  const { publicKey, privateKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'der' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const answer = await client.json<Required<CertificatesAnswer>>('POST', `${route}/${action}`, {
    ...body,
    holder: credentialHolder(),
    replaces: rfc3339(Number(credentials.certificate.validToDate)),
    publicKey: publicKey.toString('base64'),
  });
  credentials.replace(answer.caBundle, { cert: answer.certificate, key: privateKey });
  computer().console.log(`Renewed the certificate in ${credentials.path}.`);
  return answer;
}

async function rotationEnded(flags: ClientFlags, timeoutMs: number): Promise<CertificatesAnswer> {
  const ended = await within({ pollMs, timeoutMs }, async () => {
    const answer = await describe(flags).catch(() => null);
    return answer?.rotationEndsAt === null && answer;
  });
  if (ended !== null) return ended;
  throw new Error('the rotation has not ended yet; the leader ends it by itself, see `shoal status`');
}
