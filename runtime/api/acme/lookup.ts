// Reads records from a zone's own name servers, so that no cache is in between.

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { isIPv4 } from 'node:net';
import packet from 'dns-packet';
import { acmeLimits } from '../../../cluster/limits/acme.ts';
import { zoneLimits } from '../../../cluster/limits/zone.ts';
import { isInZone } from '../../../cluster/objects/network/zone.ts';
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
        if (type === 'NS') {
          const ask = (server = ''): Promise<string[]> => subzonesAt(server, name, call.zone.zone);
          answers[question] = await ask(servers[0]).catch(() => ask(servers.at(-1)));
          return;
        }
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

/** Node's resolver takes a referral for an empty answer. */
async function subzonesAt(server: string, name: string, zone: string): Promise<string[]> {
  const [address, port] = server.split(':');
  const socket = createSocket('udp4');
  const query = packet.encode({ id: randomInt(2 ** 16), questions: [{ type: 'NS', name }] });
  try {
    socket.once('connect', () => socket.send(query)).connect(Number(port), address);
    const [reply] = (await once(socket, 'message', { signal: AbortSignal.timeout(acmeLimits.checkMs) })) as [Buffer];
    const { answers = [], authorities = [] } = packet.decode(reply);
    return [...answers, ...authorities]
      .flatMap((record) => (record.type === 'NS' ? record.name.toLowerCase() : []))
      .filter((owner) => owner.endsWith(`.${zone}`) && isInZone(name, owner));
  } finally {
    socket.close();
  }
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
