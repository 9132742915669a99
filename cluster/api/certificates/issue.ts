// Certificates signed by the cluster's authority, for what a request asks: made in the core, so that whoever
// leads can do it and the simulator does the very same.
//
// What always holds: no certificate made here is an authority itself, or outlives the one that signed it; its
// subject holds only attributes that are known, written anew.
// Source: RFC 5280; Kubernetes, pkg/controller/certificates/authority (Sign, PermissiveSigningPolicy).

import { AsnIpConverter } from '@peculiar/asn1-x509';
import type { Name } from '@peculiar/asn1-x509';
import { OctetString } from 'asn1js';
import type { Authority } from '../access/authority.ts';
import { leafExtensions } from './leaf.ts';
import type { Usage } from './leaf.ts';
import type { CertificateRequest } from './request.ts';
import { nameOf, readSigner, signCertificate } from './x509.ts';

export type { Usage };
export { serial } from './x509.ts';

export interface Issue {
  readonly request: CertificateRequest;
  readonly usages: readonly Usage[];
  readonly seconds: number;
  readonly nowWallMs: number;
  /** Fresh random text, from which the serial number follows. */
  readonly chance: string;
}

/** The certificate as PEM, or why the authority can't sign it. */
export function issueCertificate(authority: Authority, issue: Issue): { readonly pem: string } | string {
  const signer = readSigner(authority);
  if (signer === null) return "the cluster's CA can't be read";
  const { request, usages, nowWallMs } = issue, { notBefore, notAfter } = validity(issue, signer.notAfter);
  if (nowWallMs >= signer.notAfter) return 'refusing to sign a certificate that expired in the past';
  const ips = request.ips.map((valueHex) => AsnIpConverter.fromASN(new OctetString({ valueHex })));
  const template = {
    subject: subjectOf(request), publicKey: request.publicKey, notBefore, notAfter,
    extensions: leafExtensions(usages, { ...request, ips }),
  };
  return { pem: signCertificate(signer, template, issue.chance) };
}

const minuteMs = 60_000, hourMs = 60 * minuteMs;
/** Clocks differ: a certificate holds from a little before it was made; short ones are not cut for it. */
export const backdateMs = 5 * minuteMs;
const shortMs = 8 * hourMs;

function validity({ seconds, nowWallMs }: Issue, latest: number): { notBefore: number; notAfter: number } {
  const wanted = nowWallMs + seconds * 1000 - (seconds * 1000 < shortMs ? 0 : backdateMs);
  return { notBefore: nowWallMs - backdateMs, notAfter: Math.min(wanted, latest) };
}

/** Country, organisation, unit, locality, province, street, postal code, common name, serial number. */
const subjectOids = [
  '2.5.4.6', '2.5.4.10', '2.5.4.11', '2.5.4.7', '2.5.4.8', '2.5.4.9', '2.5.4.17', '2.5.4.3', '2.5.4.5',
] as const;
/** Of these there is one, the last that was named. */
const single = new Set<string>(['2.5.4.3', '2.5.4.5']);

function subjectOf({ subject }: CertificateRequest): Name {
  return nameOf(subjectOids.flatMap((name) => {
    const all = subject.get(name) ?? [], values = single.has(name) ? all.slice(-1) : all;
    return values.map((value) => [name, value] as const);
  }));
}
