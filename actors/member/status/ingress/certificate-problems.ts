// The certificates of Ingresses, and what is wrong with them.

import { decodeBase64Text } from '../../../../cluster/api/resources/shared/base64.ts';
import { readCertificate } from '../../../../cluster/api/certificates/x509.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { acmeLimits } from '../../../../cluster/limits/acme.ts';
import { certificateLimits } from '../../../../cluster/limits/certificates.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { tlsAcmeAnnotation, tlsEntriesOf } from '../../../../cluster/objects/network/acme.ts';
import { dueAtMs, whenLeft } from '../../../../cluster/objects/network/acme-secret.ts';
import { isGatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { Secret } from '../../../../cluster/objects/types.ts';
import { acmeSettingsOf, standingOf, wantedCertificates } from '../../../../cluster/state/ingress/acme.ts';
import type { Standing, WantedCertificate } from '../../../../cluster/state/ingress/acme.ts';
import { servedIngresses, usersIngresses } from '../../../../cluster/state/ingress/ingress.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { CertificateStatus, Problem } from '../../../peer/status.ts';

export function certificateStatuses(state: State, nowWallMs: number): readonly CertificateStatus[] {
  const ordered = orderedCertificates(state, nowWallMs);
  return [...ordered, ...usersCertificates(state, new Set(ordered.map(({ secret }) => secret)), nowWallMs)];
}

function orderedCertificates(state: State, nowWallMs: number): readonly CertificateStatus[] {
  const settings = acmeSettingsOf(state);
  return [...wantedCertificates(state).values()].map((wanted) => {
    const standing = standingOf(state, wanted),
      { held } = standing;
    const isDue = dueAtMs(held, wanted.names, settings?.directory) <= nowWallMs;
    const isLate = held !== null && whenLeft(held, acmeLimits.warningShare) <= nowWallMs;
    const message = (isDue ? obstacleOf(wanted, standing, settings !== null) : null) ?? (isLate ? unexplained : '');
    const isRenewalDue = held === null || whenLeft(held, acmeLimits.renewalShare) <= nowWallMs;
    const leftOut = isRenewalDue || message === '' ? [] : wanted.names.filter((name) => !held.names.includes(name));
    const progress = !isDue ? 'Ready' : held === null ? 'Ordering' : 'Renewing';
    return {
      secret: `${wanted.namespace}/${wanted.secretName}`,
      names: wanted.names.slice(0, acmeLimits.certificateNamesMax),
      ...(leftOut.length > 0 && { leftOut: leftOut.slice(0, acmeLimits.certificateNamesMax) }),
      expiresAt: held && rfc3339(held.notAfterMs),
      state: held !== null && held.notAfterMs <= nowWallMs ? 'Expired' : message === '' ? progress : 'Failing',
      message,
    };
  });
}

const unexplained = "Its renewal is overdue. Check the leader's clock, and the events of its Ingress.";

function obstacleOf(wanted: WantedCertificate, { secret, held, record }: Standing, isOn: boolean): string | null {
  const { name } = wanted.ingress.metadata;
  const removal = isGatewayRoute(wanted.ingress)
    ? `annotate HTTPRoute ${name} with ${tlsAcmeAnnotation}=false`
    : `remove the annotation ${tlsAcmeAnnotation} from Ingress ${name}`;
  if (wanted.refusal !== null) return wanted.refusal;
  if (secret !== null && held === null) {
    return `Shoal did not write what its Secret holds, and leaves it alone. Delete the Secret or name another, or ${removal}.`;
  }
  if (!isOn) return `Certificates are turned off. Run \`shoal ingress enable --acme EMAIL\`, or ${removal}.`;
  const { failure, obstacle } = record ?? {};
  if (failure === undefined) return obstacle ?? null;
  return `${failure.message} ${obstacle ?? `Shoal tries again by ${rfc3339(failure.retryAtMs)}.`}`;
}

/** That of the certificate in the chain that expires first. A root, or one that the chain also has a newer copy of, doesn't count. */
const validityIn = memoize(({ data }: Secret) => {
  const blocks = decodeBase64Text(data?.['tls.crt'] ?? '')?.match(
    /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g,
  );
  const chain = blocks?.slice(0, acmeLimits.chainReadMax).flatMap((block) => readCertificate(block) ?? []) ?? [];
  const [leaf] = chain;
  if (leaf === undefined) return null;
  const path = [leaf];
  for (const { issuer } of path) {
    const [next] = chain.filter(({ subject }) => isSameName(subject, issuer)).sort((a, b) => b.notAfter - a.notAfter);
    if (next !== undefined && !path.includes(next) && !isSameName(next.subject, next.issuer)) path.push(next);
  }
  const [first = leaf] = path.sort((a, b) => a.notAfter - b.notAfter);
  return { notBeforeMs: first.notBefore, notAfterMs: first.notAfter, isIntermediate: first !== leaf };
});

const isSameName = (a: object, b: object): boolean => JSON.stringify(a) === JSON.stringify(b);

const intermediate =
  "That date is of an intermediate certificate. Put its issuer's current chain into tls.crt of its Secret.";
const replaceIt = `Replace it in its Secret, or delete the Secret and annotate its Ingress with ${tlsAcmeAnnotation}=true.`;

/** Those that Shoal doesn't renew. The warning comes after cert-manager would have. */
function usersCertificates(state: State, listed: Set<string>, nowWallMs: number): readonly CertificateStatus[] {
  const found: CertificateStatus[] = [],
    sizeMax = listed.size + acmeLimits.listedMax;
  // Another controller may read other keys of a Secret.
  const served = new Set(servedIngresses(state));
  for (const ingress of usersIngresses(state)) {
    const { namespace = '' } = ingress.metadata;
    for (const { secretName, hosts } of tlsEntriesOf(ingress)) {
      const secret = `${namespace}/${secretName}`,
        stored = get<Secret>(state, objectKey(resources.secrets, namespace, secretName));
      if (stored === null || listed.has(secret) || listed.size >= sizeMax) continue;
      listed.add(secret);
      const names = hosts.slice(0, acmeLimits.certificateNamesMax);
      const lacking = ['tls.crt', 'tls.key'].filter((key) => !stored.data?.[key]).join(' or ');
      if (lacking !== '') {
        const message = `Its Secret has no ${lacking}. Make it with \`kubectl create secret tls\`, or correct spec.tls.`;
        if (served.has(ingress)) found.push({ secret, names, expiresAt: null, state: 'Failing', message });
        continue;
      }
      const validity = validityIn(stored);
      if (validity === null) continue;
      const leftMs = validity.notAfterMs - nowWallMs;
      const isLate =
        leftMs < certificateLimits.expiryWarningMs && whenLeft(validity, acmeLimits.warningShare) <= nowWallMs;
      found.push({
        secret,
        names,
        expiresAt: rfc3339(validity.notAfterMs),
        state: leftMs <= 0 ? 'Expired' : isLate ? 'Failing' : 'Ready',
        message: !isLate ? '' : validity.isIntermediate ? intermediate : replaceIt,
      });
    }
  }
  return found;
}

/** The certificates' problems. Those that expire first come first, and those that were never issued last. */
export function certificateProblems(certificates: readonly CertificateStatus[]): readonly Problem[] {
  const expiry = ({ expiresAt }: CertificateStatus): number => (expiresAt === null ? 2 ** 50 : Date.parse(expiresAt));
  return certificates
    .filter(({ message }) => message !== '')
    .sort((a, b) => expiry(a) - expiry(b))
    .map(({ secret, names, leftOut, expiresAt: heldUntil, state, message }) => {
      const [first, ...others] = leftOut ?? names,
        expiresAt = leftOut === undefined ? heldUntil : null;
      const hosts = first === undefined ? '' : ` for ${first}${others.length > 0 ? ` and ${others.length} more` : ''}`;
      const what =
        expiresAt === null
          ? 'has not been issued'
          : state === 'Expired'
            ? `expired at ${expiresAt}`
            : `has not been renewed, and expires at ${expiresAt}`;
      return {
        reason: expiresAt === null ? 'CertificateNotIssued' : 'CertificateExpiring',
        subject: `certificate/${secret}`,
        message: `The certificate ${secret}${hosts} ${what}. ${message}`,
      };
    });
}
