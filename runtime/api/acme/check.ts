// What the leader checks before it orders: that the names are in DNS, and that the cluster's proxies answer for them.

import { randomUUID } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { acmeLimits } from '../../../cluster/limits/acme.ts';
import { challengePath } from '../../../cluster/objects/network/acme.ts';
import type { AcmeReply, CheckCall } from '../../../cluster/ports/acme.ts';
import { fetchUrl } from '../../host/http/fetch.ts';

export async function check(call: CheckCall, signal: AbortSignal): Promise<AcmeReply> {
  const found = await Promise.all(call.names.map((name) => addressesOf(name, call.resolver)));
  const missing = call.names.filter((_, at) => found[at]?.length === 0);
  const failures =
    missing.length < call.names.length ? await Promise.all(call.proxies.map((proxy) => ask(proxy, call, signal))) : [];
  const addresses = [...new Set(found.flatMap((each) => each ?? []))];
  return { type: 'checked', missing, addresses, unanswered: failures.find((each) => each !== null) ?? null };
}

/** Null if DNS doesn't say, as on a network that reaches the internet only through a proxy. */
async function addressesOf(name: string, server: string | undefined): Promise<readonly string[] | null> {
  const resolver = new Resolver({ timeout: acmeLimits.checkMs, tries: 1 });
  if (server) resolver.setServers([server]);
  const none = ({ code }: NodeJS.ErrnoException): [] | null => (code === 'ENOTFOUND' || code === 'ENODATA' ? [] : null);
  const [v4, v6] = await Promise.all([resolver.resolve4(name).catch(none), resolver.resolve6(name).catch(none)]);
  return v4 && [...v4, ...(v6 ?? [])];
}

async function ask(
  { node, ip, port }: CheckCall['proxies'][number],
  { names, thumbprint }: CheckCall,
  signal: AbortSignal,
): Promise<{ node: string; detail: string } | null> {
  const token = randomUUID(),
    options = {
      signal,
      env: {},
      redirectsMax: 0,
      timeoutMs: acmeLimits.checkMs,
      bodyBytesMax: acmeLimits.answerBytesMax,
    };
  for (const host of names) {
    const detail = await fetchUrl(`http://${ip}:${port}${challengePath}${token}`, {
      ...options,
      headers: { host },
    }).then(
      ({ status, body }) =>
        body.toString() === `${token}.${thumbprint}` ? null : `a wrong answer, with status ${status}`,
      (error: Error) => error.message,
    );
    if (detail !== null) return { node, detail };
  }
  return null;
}
