// Installs, inspects and removes what keeps the DNS zone.

import { brief } from '../../../cluster/objects/network/acme.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import type { ConfigMap, Deployment, Pod, Secret } from '../../../cluster/objects/types.ts';
import { dnsEndpoint, dnsWriterLabel, zoneNames } from '../../../cluster/objects/network/zone.ts';
import type { ZoneSettings } from '../../../cluster/objects/network/zone.ts';
import type { Client } from '../../../sdk/client.ts';
import { credentialFor } from './dns-flags.ts';
import type { Credential, DnsRequest } from './dns-flags.ts';
import { dnsAccess, dnsConfigMap, dnsDefinition, dnsDeployment, dnsProgram, dnsSecret } from './dns-manifest.ts';
import { reasonOf } from './installation.ts';

export interface DnsPlan {
  readonly settings: ZoneSettings;
  readonly image: string;
  readonly credential: Credential;
}

/** Resolves once `look` finds no obstacle. */
type Wait = (look: () => Promise<string | null>, done: string) => Promise<void>;

const converted = (values: Credential, convert: (text: string) => string): Credential =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [key, convert(value)]));

/** Changes nothing. */
export async function planDns(client: Client, { image, ...request }: DnsRequest): Promise<DnsPlan> {
  const { zone = request.zone, owner } = (await client.get<ConfigMap>(dnsConfigMap))?.data ?? {};
  // The running external-dns would delete the old zone's records.
  if (zone !== request.zone)
    throw new Error(`this cluster keeps the zone ${zone}; run \`shoal ingress enable --no-dns\` first`);
  const stored = converted((await client.get<Secret>(dnsSecret))?.data ?? {}, atob);
  const credential = credentialFor(request.provider, process.env, stored);
  // Its uid survives a restore, so the restored cluster can take the records over.
  const system = await client.get({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'kube-system' } });
  const settings = {
    ...request,
    owner: owner ?? `shoal-${system?.metadata.uid}`,
    server: credential['RFC2136_NAMESERVER'],
  };
  return { settings, image, credential };
}

export async function installDns(client: Client, { settings, image, credential }: DnsPlan, wait: Wait): Promise<void> {
  await client.apply(dnsDefinition);
  const secret = await client.apply({ ...dnsSecret, data: converted(credential, btoa) });
  await client.apply({ ...dnsConfigMap, data: settings });
  // Without the DNSEndpoint, external-dns would delete the records of an earlier installation.
  const unread = `the leader has not read the zone ${settings.zone}, which needs its name servers and feature level 5`;
  await wait(async () => ((await client.get(dnsEndpoint)) === null ? unread : null), 'Saved the DNS settings.');
  for (const object of [...dnsAccess, dnsProgram(settings, image, secret.metadata.resourceVersion)])
    await client.apply(object);
}

/** Why external-dns is not running yet, or null. */
export async function dnsProgramObstacle(client: Client): Promise<string | null> {
  const { metadata, status } = (await client.get<Deployment>(dnsDeployment)) ?? {};
  const selection = {
    namespace: dnsDeployment.metadata.namespace,
    labelSelector: `${dnsWriterLabel}=${zoneNames.program}`,
  };
  const { items } = await client.list<Pod>({ apiVersion: 'v1', kind: 'Pod' }, selection);
  const unready = items.find((pod) => !isTerminating(pod) && !isReady(pod));
  if (unready !== undefined) {
    const lastLine = unready.status?.containerStatuses?.[0]?.lastState?.terminated?.message?.trim().split('\n').at(-1);
    return `external-dns is not ready: ${brief(lastLine?.replace(/^time=.*? msg=/, '') || reasonOf(unready))}`;
  }
  const isUpdated = status?.observedGeneration === metadata?.generation && status?.updatedReplicas === 1;
  return isUpdated ? null : 'external-dns is being updated';
}

/** The records stay, because external-dns loses its access before the DNSEndpoint goes. Resolves to whether DNS was on. */
export async function uninstallDns(client: Client): Promise<boolean> {
  if ((await client.get(dnsDefinition)) === null) return false;
  for (const object of [...dnsAccess.toReversed(), dnsDeployment, dnsConfigMap, dnsSecret, dnsDefinition])
    await client.delete(object);
  return true;
}
