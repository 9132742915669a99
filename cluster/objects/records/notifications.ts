// Where notifications go, and the record of those that were sent.

import { objectKey } from '../../ids.ts';
import { notificationLimits } from '../../limits/notifications.ts';
import { memoize } from '../../memoize.ts';
import { hashText } from '../../random.ts';
import { textAt, withAt } from '../fields.ts';
import { resources } from '../objects.ts';
import type { KubeObject } from '../types.ts';
import { recordResource } from '../record-kinds.ts';

export const notifySecret = { namespace: 'kube-system', name: 'shoal-notify' } as const;
export const notifySecretKey = objectKey(resources.secrets, notifySecret.namespace, notifySecret.name);
/** POST `{ receiver, url, name }`: the peer calls that URL once, and answers whether it worked. */
export const notifyTestPath = '/shoal/v1/notify/test';

export const receivers = ['webhook', 'heartbeat'] as const;
export type Receiver = (typeof receivers)[number];

/** The Secret's keys. An empty one is not set. The URLs must never appear in a status, a log or an error. */
export interface NotifySettings extends Readonly<Record<Receiver | 'name', string>> {
  /** Changes with the webhook, so that a new one hears of the problems that the old one knew. */
  readonly webhookGeneration: number;
  /** "true" if the webhook hears of deployments and rollbacks too. */
  readonly releases?: string;
  /** "true" in a restored cluster, which may be a test beside the original, until the owner resumes. */
  readonly paused?: string;
}

export const notifySettingsIn = memoize((secret: KubeObject): NotifySettings => {
  const read = (key: string): string =>
    new TextDecoder().decode(Uint8Array.fromBase64(textAt(secret, `data.${key}`))).trim();
  const webhook = read('webhook');
  const name = read('name').slice(0, notificationLimits.nameCharsMax);
  return {
    webhook,
    heartbeat: read('heartbeat'),
    name,
    releases: read('releases'),
    paused: read('paused'),
    webhookGeneration: hashText(secret.metadata.uid + webhook),
  };
});

export const arePaused = (secret: KubeObject | null): boolean =>
  secret !== null && notifySettingsIn(secret).paused === 'true';

/** Leaves a Secret without URLs as it is. */
export function withPause(secret: KubeObject): KubeObject {
  const isInUse = receivers.some((receiver) => notifySettingsIn(secret)[receiver] !== '');
  return isInUse ? withAt(secret, 'data.paused', btoa('true')) : secret;
}

/** Reads a receiver's address. Null unless it is an HTTP or HTTPS URL. */
export function receiverUrl(text: string): URL | null {
  return /^https?:\/\/\S+$/i.test(text) ? URL.parse(text) : null;
}

/** The header for a URL with a user and a password. */
export function basicAuthorization({ username, password }: URL): Record<string, string> {
  if (username === '' && password === '') return {};
  const bytes = `${username}:${password}`.replace(/%([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(parseInt(hex, 16)),
  );
  return { authorization: `Basic ${btoa(bytes)}` };
}

export const notificationRecords = recordResource('notifications');
export const notificationRecordName = 'sent';
export const notificationRecordKey = objectKey(notificationRecords, '', notificationRecordName);

/** Only the leader writes it. No API path returns it. */
export interface NotificationRecord extends KubeObject {
  readonly sent: Sent;
}

export interface Sent {
  /** The `webhookGeneration` that this record is about. The key is stored, so it keeps its name. */
  readonly audience: number;
  /** The problems whose start has gone into a message, but not their end. */
  readonly open: readonly OpenProblem[];
  /** The message that the webhook has yet to accept. */
  readonly outbox: { readonly text: string; readonly problems: readonly Notice[] } | null;
  /** What the webhook has refused, oldest first. Absent in records of 0.4.0. */
  readonly setAside?: readonly Refused[];
  /** By namespace uid, a hash of the last release event that went into a message. Absent unless those are asked for. */
  readonly announced?: Readonly<Record<string, number>> | undefined;
  /** Why the last call to each receiver failed, or null. */
  readonly failures: Readonly<Record<Receiver, string | null>>;
}

/** The start or the end of a problem. */
export interface Notice extends OpenProblem {
  readonly state: 'firing' | 'resolved';
  /** Only a start has one. */
  readonly message?: string;
}

export interface Refused {
  readonly notice: Notice;
  readonly failure: string;
  /** How often it was refused in a message of its own. */
  readonly count: number;
}

/** The reason of the problem that tells the owner of refused messages. */
export const refusedReason = 'NotificationRefused';

export interface OpenProblem {
  readonly reason: string;
  readonly subject: string;
  /** The lost node that it follows from, as `node/NAME`. Absent in records of 0.10.0. */
  readonly causedBy?: string;
  /** When the sender first saw it, in RFC 3339. */
  readonly since: string;
}
