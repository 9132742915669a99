// Turns decisions about a certificate into writes. Each is one command, so a new leader sees all of it or none.

import { newSiteKey } from '../../../../cluster/api/certificates/key-pair.ts';
import { encodeBase64 } from '../../../../cluster/api/resources/shared/base64.ts';
import { acmeAccounts, acmeCertificates, acmeOrders } from '../../../../cluster/objects/network/acme.ts';
import type { AcmeOrder, CertificateRecord } from '../../../../cluster/objects/network/acme.ts';
import { issuedMark } from '../../../../cluster/objects/network/acme-secret.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { Secret } from '../../../../cluster/objects/types.ts';
import { recordName } from '../../../../cluster/state/ingress/acme.ts';
import type { Standing, WantedCertificate } from '../../../../cluster/state/ingress/acme.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import type { Note, ReconcileContext, Step } from '../controller.ts';
import { legoJobOp } from './lego.ts';
import type { Decision, Situation } from './order.ts';

type Decided<Do> = Extract<Decision, { do: Do }>;

export function stepFor(
  situation: Situation,
  decision: Exclude<Decision, { do: 'call' | 'wait' }>,
  context: ReconcileContext,
): Step {
  switch (decision.do) {
    case 'open':
      return open(situation, decision, context);
    case 'record-url':
      return {
        ops: [amend(decision.order, { url: decision.url }), ...note(situation, { obstacle: undefined }, context)],
      };
    case 'start-lego': {
      const { order, csr, zone } = decision;
      return { ops: [amend(order, { lego: 'started' }), legoJobOp(order, csr, situation.settings, zone, context)] };
    }
    case 'store':
      return store(situation, decision, context);
    case 'fail':
      return fail(situation, decision, context);
  }
}

/** Changes the certificate's record. `undefined` removes a field. */
export function note(
  { wanted, record }: Pick<Standing, 'record'> & { readonly wanted: WantedCertificate },
  changes: Pick<CertificateRecord, 'issuedFor' | 'renewAtMs' | 'obstacle' | 'failure'>,
  { newUid, nowWallMs }: ReconcileContext,
): readonly Op[] {
  if (Object.entries(changes).every(([field, value]) => record?.[field as keyof typeof changes] === value)) return [];
  const metadata = { name: recordName(wanted.namespace, wanted.secretName) };
  const base = record ?? newborn({ apiVersion: 'v1', kind: 'AcmeCertificate', metadata }, { uid: newUid(), nowWallMs });
  const fields = Object.entries({ ...base, ...changes }).filter(([, value]) => value !== undefined);
  const next = Object.fromEntries(fields) as unknown as CertificateRecord;
  return [record === null ? createOp(acmeCertificates, next) : updateOp(acmeCertificates, record, next)];
}

const amend = (order: AcmeOrder, changes: Partial<AcmeOrder>): Op =>
  updateOp(acmeOrders, order, { ...order, ...changes });

export const event = ({ wanted }: Situation, type: Note['type'], reason: string, message: string): readonly Note[] => [
  { object: wanted.ingress, type, reason, message },
];

function open(
  situation: Situation,
  { names, purpose, foreignAddresses }: Decided<'open'>,
  context: ReconcileContext,
): Step {
  const { wanted, settings, account, nowWallMs } = situation,
    orders = account.orders + 1;
  const order: AcmeOrder = newborn(
    {
      apiVersion: 'v1',
      kind: 'AcmeOrder',
      metadata: { name: String(orders) },
      certificate: recordName(wanted.namespace, wanted.secretName),
      purpose,
      phase: 'open',
      directory: settings.directory,
      names,
      key: newSiteKey(context.newUid),
      foreignAddresses,
      ...(situation.zone && { lego: 'due' as const }),
    } as const,
    { uid: context.newUid(), nowWallMs },
  );
  return {
    ops: [
      createOp(acmeOrders, order),
      updateOp(acmeAccounts, account, { ...account, orders }),
      ...note(situation, { obstacle: undefined }, context),
    ],
    notes: event(situation, 'Normal', 'OrderingCertificate', `Ordering a certificate for Secret ${wanted.secretName}`),
  };
}

/** The write fails if someone has made or changed the Secret in the meantime. */
function store(situation: Situation, { order, certificate }: Decided<'store'>, context: ReconcileContext): Step {
  const { wanted, secret: old, nowWallMs } = situation,
    { chain, notBeforeMs, notAfterMs } = certificate;
  const metadata = { namespace: wanted.namespace, name: wanted.secretName };
  const base: Secret =
    old ??
    newborn(
      { apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/tls', metadata },
      { uid: context.newUid(), nowWallMs },
    );
  const data = { ...base.data, 'tls.crt': encodeBase64(chain), 'tls.key': encodeBase64(order.key) };
  const annotations = { ...base.metadata.annotations, ...issuedMark({ ...order, notBeforeMs, notAfterMs }, data) };
  const secret = { ...base, data, metadata: { ...base.metadata, annotations } };
  // The names that were left out are tried again when their pause is over.
  const last = situation.record?.failure,
    failure = last?.culprits?.some((name) => wanted.names.includes(name) && !order.names.includes(name))
      ? last
      : undefined;
  const message = `Stored a certificate in Secret ${wanted.secretName}, valid until ${rfc3339(notAfterMs)}`;
  return {
    ops: [
      old === null ? createOp(resources.secrets, secret) : updateOp(resources.secrets, old, secret),
      amend(order, { phase: 'issued', key: '', lifetimeMs: notAfterMs - notBeforeMs }),
      ...note(situation, { issuedFor: order.names, renewAtMs: undefined, obstacle: undefined, failure }, context),
    ],
    notes: event(situation, 'Normal', 'CertificateIssued', message),
  };
}

function fail(
  situation: Situation,
  { order, message, pauseMs, culprits }: Decided<'fail'>,
  context: ReconcileContext,
): Step {
  const { count: before = 0, culprits: known = [] } = situation.record?.failure ?? {},
    count = before + 1;
  const leftOut = known.filter((name) => situation.wanted.names.includes(name) && !order.names.includes(name));
  const failure = {
    message,
    count,
    retryAtMs: situation.nowWallMs + pauseMs,
    names: situation.wanted.names,
    ...(culprits.length > 0 && { culprits: [...leftOut, ...culprits] }),
    foreignAddresses: order.foreignAddresses,
    settingsVersion: situation.settings.version,
  };
  return {
    ops: [
      amend(order, { phase: 'failed', key: '', ...(culprits.length > 0 && { culprits }) }),
      ...note(situation, { failure, obstacle: undefined }, context),
    ],
    notes: event(situation, 'Warning', 'OrderFailed', message),
  };
}
