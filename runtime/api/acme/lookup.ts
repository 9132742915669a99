// Reads records from a zone's own name servers, so that no cache is in between.

import { Resolver } from 'node:dns/promises';
import { isIPv4 } from 'node:net';
import { acmeLimits } from '../../../cluster/limits/acme.ts';
import { zoneLimits } from '../../../cluster/limits/zone.ts';
import type { AcmeReply, DnsQuestion, LookupCall } from '../../../cluster/ports/acme.ts';

export async function lookup(call: LookupCall): Promise<AcmeReply> {
  const servers = await nameServers(call).catch(() => []);
  const answers: Record<DnsQuestion, string[]> = {};
  if (servers.length === 0) return { type: 'records', answers };
  const resolver = resolverAt(servers);
  await Promise.all(
    call.questions.map(async (question) => {
      const [type = '', name = ''] = question.split(' ');
      try {
        // A TXT record comes in pieces.
        answers[question] = ((await resolver.resolve(name, type)) as string[] | string[][]).map((each) =>
          [each].flat().join(''),
        );
      } catch (error) {
        if (['ENOTFOUND', 'ENODATA'].includes((error as NodeJS.ErrnoException).code ?? '')) answers[question] = [];
      }
    }),
  );
  return { type: 'records', answers };
}

async function nameServers({ zone: { zone, server }, resolver }: LookupCall): Promise<string[]> {
  const recursive = resolverAt(resolver ? [resolver] : []);
  const [primary, port = '53'] = server?.split(':') ?? [];
  const names = primary ? [primary] : (await recursive.resolveNs(zone)).slice(0, zoneLimits.serversMax);
  const found = await Promise.all(
    names.map(async (name) => (isIPv4(name) ? [name] : recursive.resolve4(name).catch(() => []))),
  );
  return found.flatMap(([ip]) => (ip === undefined ? [] : `${ip}:${port}`));
}

/** Without servers, it uses the host's. */
function resolverAt(servers: readonly string[]): Resolver {
  const resolver = new Resolver({ timeout: acmeLimits.checkMs, tries: 2 });
  if (servers.length > 0) resolver.setServers(servers);
  return resolver;
}
