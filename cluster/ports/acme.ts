// The port to an ACME authority (RFC 8555), for the checks that come before an order, and to read the DNS zone.

import type { AcmeSettings } from '../objects/network/acme.ts';
import type { ZoneSettings } from '../objects/network/zone.ts';

/** Each call gets one reply. All are safe to repeat. */
export interface AcmePort {
  call(op: string, call: AcmeCall): void;
}

export type AcmeCall = CheckCall | LookupCall | SignCall | RenewalInfoCall | OrderCall;

/** The answer to `NS` is the name of the subzone that holds this name, if that is delegated. */
export type DnsQuestion = `${'A' | 'AAAA' | 'CNAME' | 'NS' | 'TXT'} ${string}`;
/** A name without such records has an empty list, and an unanswered question has no entry. */
export type DnsAnswers = Readonly<Record<DnsQuestion, readonly string[]>>;

/** Asks the zone's own name servers, which it finds through the resolver. */
export interface LookupCall {
  readonly type: 'lookup';
  readonly zone: Pick<ZoneSettings, 'zone' | 'server'>;
  readonly resolver: string | undefined;
  readonly questions: readonly DnsQuestion[];
}

/** Asks when the authority wants a certificate renewed (RFC 9773). One that doesn't say is `unavailable`. */
export interface RenewalInfoCall {
  readonly type: 'renewal-info';
  readonly settings: AcmeSettings;
  readonly chain: string;
}

/** Makes a certificate signing request. */
export interface SignCall {
  readonly type: 'sign';
  readonly names: readonly string[];
  readonly key: string;
}

/** Looks up the names, and asks each proxy for the answer to a challenge of each name. */
export interface CheckCall {
  readonly type: 'check';
  readonly names: readonly string[];
  readonly resolver: string | undefined;
  readonly proxies: readonly { readonly node: string; readonly ip: string; readonly port: number }[];
  readonly thumbprint: string;
}

/** The adapter registers the account if the authority doesn't know it. */
export type OrderCall = { readonly settings: AcmeSettings; readonly accountKey: string } & OrderStep;

export type OrderStep =
  /** Returns the account's unfinished order for these names, if it has one. */
  | { readonly type: 'create'; readonly names: readonly string[] }
  | { readonly type: 'inspect'; readonly url: string }
  /** Asks the authority to validate the challenges that it has not begun with. */
  | { readonly type: 'accept'; readonly url: string }
  | { readonly type: 'finalize'; readonly url: string; readonly names: readonly string[]; readonly key: string }
  /** Refused unless the certificate is for this key and these names. */
  | { readonly type: 'download'; readonly url: string; readonly names: readonly string[]; readonly key: string }
  /** The same by the certificate's own URL. */
  | { readonly type: 'fetch'; readonly url: string; readonly names: readonly string[]; readonly key: string };

/** `pending` needs `accept`. While an order is `validating` or `processing`, it is the authority's turn. */
export type OrderStatus = 'pending' | 'validating' | 'ready' | 'processing' | 'valid';

export type AcmeReply =
  | {
      readonly type: 'checked';
      /** The names for which DNS says that they have no address. */
      readonly missing: readonly string[];
      /** Those of all names, as far as DNS answers. */
      readonly addresses: readonly string[];
      /** A node whose proxy gave no answer or a wrong one, and what happened. */
      readonly unanswered: { readonly node: string; readonly detail: string } | null;
    }
  | { readonly type: 'records'; readonly answers: DnsAnswers }
  | { readonly type: 'window'; readonly startMs: number; readonly endMs: number }
  | { readonly type: 'request'; readonly csr: string }
  | { readonly type: 'order'; readonly url: string; readonly status: OrderStatus }
  | { readonly type: 'certificate'; readonly chain: string; readonly notBeforeMs: number; readonly notAfterMs: number }
  /**
   * The order has failed for good. With `challenge`, the authority didn't get a challenge's answer. With `record`, it
   * has lost the order.
   */
  | {
      readonly type: 'refused';
      readonly of: 'challenge' | 'request' | 'record';
      readonly detail: string;
      /** The names that the authority objects to, if it says which. */
      readonly culprits?: readonly string[];
      readonly retryAfterMs?: number;
    }
  /** The authority can't find the order, a part of it, or the account. It may have read from a replica that lags. */
  | { readonly type: 'not-found'; readonly detail: string }
  /** The call may or may not have had its effect. */
  | { readonly type: 'unavailable'; readonly detail: string; readonly retryAfterMs?: number };
