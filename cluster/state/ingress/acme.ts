// Reads from the state which certificates the Ingresses ask for, and what the cluster has of each.

import { objectKey } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import { acmeLimits } from '../../limits/acme.ts';
import {
  acmeAccounts,
  acmeCertificates,
  asksForCertificates,
  challengePath,
  tlsEntriesOf,
} from '../../objects/network/acme.ts';
import type { AcmeAccount, AcmeSettings, CertificateRecord } from '../../objects/network/acme.ts';
import { heldIn } from '../../objects/network/acme-secret.ts';
import type { HeldCertificate } from '../../objects/network/acme-secret.ts';
import { ingresses, ingressNames } from '../../objects/network/ingress.ts';
import { resources } from '../../objects/objects.ts';
import type { ConfigMap, KubeObject, Secret } from '../../objects/types.ts';
import { isInZone } from '../../objects/network/zone.ts';
import { confinementOf } from '../images/images.ts';
import { createSubset } from '../grouping.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';
import { gatewayRoutesIn } from './gateway-routes.ts';
import { activeZone, dnsCredentialKey, zoneSettingsKey } from './zone.ts';

export const acmeSettingsKey = objectKey(resources.configMaps, ingressNames.namespace, ingressNames.settings);
export const acmeAccountKey = objectKey(acmeAccounts, '', 'account');

/** The settings of ACME. Null unless certificates are turned on. `version` changes with any setting. */
export function acmeSettingsOf(state: State): (AcmeSettings & { readonly version: string }) | null {
  const stored = get<ConfigMap>(state, acmeSettingsKey);
  const { email, directory, ca, resolver, limits } = stored?.data ?? {};
  if (stored === null || !email || !directory) return null;
  const version = [acmeSettingsKey, zoneSettingsKey, dnsCredentialKey]
    .flatMap((key) => get(state, key)?.metadata.resourceVersion ?? [])
    .join();
  return { email, directory, ca: ca || undefined, resolver, limits, version };
}

/**
 * The answer to the challenge at this path, or null. Any token gets one, so no member has to learn of a challenge
 * first. The answer is of use only to whoever has the account's key.
 */
export function challengeAnswer(state: State, path: string): string | null {
  const token = path.startsWith(challengePath) ? path.slice(challengePath.length) : '';
  const account = /^[\w-]{1,256}$/.test(token) ? get<AcmeAccount>(state, acmeAccountKey) : null;
  return account && `${token}.${account.thumbprint}`;
}

export interface WantedCertificate {
  readonly namespace: string;
  readonly secretName: string;
  /** The oldest one that asks for it. */
  readonly ingress: KubeObject;
  /** Sorted. */
  readonly names: readonly string[];
  /** Why it can't be ordered, and the fix. */
  readonly refusal: string | null;
}

/** A namespace has no dot, so this is unique. */
export const recordName = (namespace: string, secretName: string): string => `${namespace}.${secretName}`;
export const recordKey = (name: string): ObjectKey => objectKey(acmeCertificates, '', name);

/** By the record's name. Ingresses that name the same Secret share a certificate. */
export function wantedCertificates(state: State): ReadonlyMap<string, WantedCertificate> {
  const age = ({ metadata }: KubeObject): number => Date.parse(metadata.creationTimestamp);
  const requests = [...askingIngresses(state).values(), ...gatewayRoutesIn(state).all.filter(asksForCertificates)]
    .filter((ingress) => isStaying(state, ingress))
    .sort((a, b) => age(a) - age(b))
    .flatMap((ingress) =>
      tlsEntriesOf(ingress).map((entry) => ({ ...entry, ingress, namespace: ingress.metadata.namespace ?? '' })),
    );
  const wanted = new Map<string, WantedCertificate>();
  let room: number = acmeLimits.namesMax;
  let confinedRoom = room * acmeLimits.allConfinedShare;
  for (const [name, group] of Map.groupBy(requests, (each) => recordName(each.namespace, each.secretName))) {
    const names = [...new Set(group.flatMap(({ hosts }) => hosts))].sort();
    const isConfined = confinementOf(state, group[0]?.namespace ?? '') !== undefined;
    const refusal = refusalOf(names, isConfined ? Math.min(room, confinedRoom) : room, activeZone(state)?.zone);
    if (refusal === null) room -= names.length;
    if (refusal === null && isConfined) confinedRoom -= names.length;
    for (const { namespace, secretName, ingress } of group.slice(0, 1)) {
      wanted.set(name, { namespace, secretName, ingress, names, refusal });
    }
  }
  return wanted;
}

const askingIngresses = createSubset(ingresses, asksForCertificates);

function isStaying(state: State, { metadata }: KubeObject): boolean {
  const namespace = get(state, objectKey(resources.namespaces, '', metadata.namespace ?? ''));
  return metadata.deletionTimestamp === undefined && namespace?.metadata.deletionTimestamp === undefined;
}

function refusalOf(names: readonly string[], room: number, zone: string | undefined): string | null {
  const { certificateNamesMax, namesMax } = acmeLimits,
    wildcard = names.find((name) => name.startsWith('*'));
  if (names.length === 0) return 'Its Ingress names no host. Give its rules one.';
  if (wildcard !== undefined) {
    if (zone === undefined || !isInZone(wildcard, zone)) {
      return `${wildcard} is a wildcard, which can't be proved over HTTP. List the hosts, or run \`shoal ingress enable\` with --dns and its --zone.`;
    }
    const outside = names.find((name) => !isInZone(name, zone));
    if (outside !== undefined)
      return `${outside} is outside the zone ${zone}, so it can't share a wildcard's certificate. Give it another Secret in spec.tls.`;
  }
  if (names.length > certificateNamesMax) {
    return `It has more than ${certificateNamesMax} hosts. Spread them over several entries of spec.tls.`;
  }
  return names.length > room
    ? `Shoal keeps certificates for at most ${namesMax} hosts, ${namesMax * acmeLimits.allConfinedShare} of them in confined namespaces. Use cert-manager for more.`
    : null;
}

export interface Standing {
  readonly secret: Secret | null;
  /** Null if there is no Secret, or it is not Shoal's. */
  readonly held: HeldCertificate | null;
  readonly record: CertificateRecord | null;
}

export function standingOf(state: State, { namespace, secretName }: WantedCertificate): Standing {
  const secret = get<Secret>(state, objectKey(resources.secrets, namespace, secretName));
  const record = get<CertificateRecord>(state, recordKey(recordName(namespace, secretName)));
  const held = secret && heldIn(secret);
  return { secret, held: held && { ...held, renewAtMs: record?.renewAtMs }, record };
}
