// Takes one step of an order with the ACME library, and says where the order then stands.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import acme from 'acme-client';
import type { Client, Order } from 'acme-client';
import { acmeLimits } from '../../../cluster/limits/acme.ts';
import { brief } from '../../../cluster/objects/network/acme.ts';
import { textAt, textsAt } from '../../../cluster/objects/fields.ts';
import type { AcmeReply, OrderCall } from '../../../cluster/ports/acme.ts';
import { AuthorityError, connection } from './transport.ts';
import { messageOf } from '../../../cluster/error-message.ts';

interface Session {
  readonly client: Client;
  /** Where the authority lists the account's orders. Let's Encrypt doesn't. */
  readonly ordersUrl: string;
}

/** Dropped after an error, in case the authority has forgotten the account. */
let last: { readonly id: string; readonly session: Session } | undefined;

export async function takeStep(call: OrderCall, signal: AbortSignal): Promise<AcmeReply> {
  try {
    return await connection.run({ ca: call.settings.ca, signal }, async () => step(await sessionFor(call), call));
  } catch (error) {
    last = undefined;
    const detail = brief(messageOf(error));
    if (!(error instanceof AuthorityError)) return { type: 'unavailable', detail };
    const { status, retryAfterMs } = error;
    if (error.isUnknownAccount || (status === 404 && call.type !== 'create')) return { type: 'not-found', detail };
    // An order that exists outlasts a rate limit.
    const isFinal = status < 500 && (status !== 429 || call.type === 'create');
    // With only one culprit, authorities name it in the text.
    const named = [...error.names, ...error.message.split(/[^\w.*-]+/)];
    const culprits = 'names' in call && status !== 429 ? call.names.filter((name) => named.includes(name)) : [];
    return isFinal
      ? { type: 'refused', of: 'request', detail, retryAfterMs, ...(culprits.length > 0 && { culprits }) }
      : { type: 'unavailable', detail, retryAfterMs };
  }
}

/** Registering a key that the authority knows finds its account, and updates the address. */
async function sessionFor({ settings: { directory, email }, accountKey }: OrderCall): Promise<Session> {
  const id = [directory, email, accountKey].join('\n');
  if (last?.id === id) return last.session;
  const client = new acme.Client({ directoryUrl: directory, accountKey });
  const account = await client.createAccount({ termsOfServiceAgreed: true, contact: [`mailto:${email}`] });
  last = { id, session: { client, ordersUrl: textAt(account, 'orders') } };
  return last.session;
}

async function step(session: Session, call: OrderCall): Promise<AcmeReply> {
  const { client } = session;
  if (call.type === 'create') {
    const identifiers = call.names.map((value) => ({ type: 'dns', value }));
    const { url } = (await unfinishedOrder(session, call.names)) ?? (await client.createOrder({ identifiers }));
    // The leader records the URL before it looks at the status.
    return { type: 'order', url, status: 'pending' };
  }
  if (call.type === 'fetch') {
    return verified(
      await client.getCertificate({ status: 'valid', certificate: call.url } as Order),
      call.names,
      call.key,
    );
  }
  const order = await orderAt(client, call.url);
  if (call.type === 'inspect') return progressOf(client, order);
  if (call.type === 'download') return verified(await client.getCertificate(order), call.names, call.key);
  const failure = await (call.type === 'accept' ? accept(client, order) : finalize(client, order, call)).then(
    () => null,
    (error: Error) => error,
  );
  // A refusal may only mean that an earlier leader's request got there first.
  const reply = await progressOf(client, await orderAt(client, call.url));
  if (reply.type !== 'order' || reply.status !== (call.type === 'accept' ? 'pending' : 'ready')) return reply;
  if (failure !== null) throw failure;
  // Some authorities call a challenge pending until it is decided.
  return { ...reply, status: 'validating' };
}

const orderAt = (client: Client, url: string): Promise<Order> => client.getOrder({ url } as Order);

/** Finds an order whose URL was lost with a leader. Let's Encrypt returns that order by itself when asked for another. */
async function unfinishedOrder({ client, ordersUrl }: Session, names: readonly string[]): Promise<Order | null> {
  const read = (url: string): Promise<Order | null> =>
    orderAt(client, url).catch((error: unknown) => {
      if (error instanceof AuthorityError && [403, 404, 405, 501].includes(error.status)) return null;
      throw error;
    });
  const urls: string[] = [];
  // The library has no call for the list, but its pages are fetched like orders.
  for (let next = ordersUrl, pages = 0; next !== '' && pages < acmeLimits.searchedOrdersMax; pages++) {
    const page = await read(next);
    urls.push(...textsAt(page, 'orders'));
    next = textAt(page, 'nextPage');
  }
  for (const url of urls.slice(-acmeLimits.searchedOrdersMax).reverse()) {
    const order = await read(url);
    const ordered = order?.identifiers.map(({ value }) => value).sort();
    if (ordered?.join() === names.join() && (order?.status === 'pending' || order?.status === 'ready')) return order;
  }
  return null;
}

/** The HTTP challenges of the authorizations that are not valid. */
async function openChallenges(client: Client, order: Order) {
  return (await client.getAuthorizations(order))
    .filter(({ status }) => status !== 'valid')
    .map(({ identifier, challenges }) => ({
      name: identifier.value,
      challenge: challenges.find(({ type }) => type === 'http-01'),
    }));
}

async function accept(client: Client, order: Order): Promise<void> {
  for (const { challenge } of await openChallenges(client, order)) {
    if (challenge?.status === 'pending') await client.completeChallenge(challenge);
  }
}

async function finalize(client: Client, order: Order, { names, key }: { names: readonly string[]; key: string }) {
  await client.finalizeOrder(order, await signingRequest(names, key));
}

export async function signingRequest(names: readonly string[], key: string): Promise<string> {
  return (await acme.crypto.createCsr({ altNames: [...names] }, key))[1].toString();
}

async function progressOf(client: Client, order: Order): Promise<AcmeReply> {
  const { url, status } = order;
  if (status === 'ready' || status === 'processing' || status === 'valid') return { type: 'order', url, status };
  const open = await openChallenges(client, order),
    challenges = open.map(({ challenge }) => challenge);
  const failed = open.filter(({ challenge }) => textAt(challenge, 'error.detail') !== '');
  if (failed.length > 0) {
    const detail = brief(textAt(failed[0]?.challenge, 'error.detail'));
    return { type: 'refused', of: 'challenge', detail, culprits: failed.map(({ name }) => name) };
  }
  if (status !== 'pending') return refused(textAt(order, 'error.detail') || 'the order is no longer valid');
  if (challenges.includes(undefined)) return refused('it offers no HTTP challenge');
  return {
    type: 'order',
    url,
    status: challenges.some((each) => each?.status === 'pending') ? 'pending' : 'validating',
  };
}

/** A certificate that doesn't work must not replace one that does. */
function verified(chain: string, names: readonly string[], key: string): AcmeReply {
  const leaf = new X509Certificate(chain);
  if (!leaf.checkPrivateKey(createPrivateKey(key)) || names.some((name) => leaf.checkHost(name) === undefined)) {
    return refused('it issued a certificate for another key or other hosts');
  }
  return { type: 'certificate', chain, notBeforeMs: Number(leaf.validFromDate), notAfterMs: Number(leaf.validToDate) };
}

const refused = (detail: string): AcmeReply => ({ type: 'refused', of: 'request', detail: brief(detail) });
