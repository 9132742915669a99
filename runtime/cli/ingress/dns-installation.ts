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
  /** What runs now, if it is ready. */
  readonly previous?: DnsPlan;
}

/** Waiting won't help. */
export class CrashLoop extends Error {}

const restartsMax = 2;

/** Resolves once `look` finds no obstacle. */
type Wait = (look: () => Promise<string | null>, done: string) => Promise<void>;

const converted = (values: Credential, convert: (text: string) => string): Credential =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [key, convert(value)]));

/** Changes nothing. */
export async function planDns(client: Client, { image, ...request }: DnsRequest): Promise<DnsPlan> {
  const installed = (await client.get<ConfigMap>(dnsConfigMap))?.data as ZoneSettings | undefined;
  const { zone = request.zone, owner } = installed ?? {};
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
  const program = await client.get<Deployment>(dnsDeployment);
  const runningImage = program?.status?.readyReplicas && program.spec.template.spec.containers[0]?.image;
  const previous = installed && runningImage && { settings: installed, image: runningImage, credential: stored };
  return { settings, image, credential, ...(previous && { previous }) };
}

export async function installDns(client: Client, { settings, image, credential }: DnsPlan, wait: Wait): Promise<void> {
  await client.apply(dnsDefinition);
  const secret = await client.apply({ ...dnsSecret, data: converted(credential, btoa) });
  await client.apply({ ...dnsConfigMap, data: settings });
  // Without the DNSEndpoint, external-dns would delete the records of an earlier installation.
  const unread = `the leader is reading ${settings.zone} from its name servers (all members must run 0.5.0 or newer)`;
  await wait(async () => ((await client.get(dnsEndpoint)) === null ? unread : null), 'Saved the DNS settings.');
  for (const object of [...dnsAccess, dnsProgram(settings, image, secret.metadata.resourceVersion)])
    await client.apply(object);
}

/** If external-dns doesn't start, the settings that worked are put back, because renewals use them too. */
export async function awaitDnsProgram(client: Client, { previous }: DnsPlan, wait: Wait): Promise<void> {
  try {
    await wait(() => dnsProgramObstacle(client), 'external-dns is running.');
  } catch (error) {
    if (previous === undefined) throw error;
    await installDns(client, previous, () => Promise.resolve());
    throw new Error(`${(error as Error).message}. The previous DNS settings and credential are back in place`);
  }
}

/** Why external-dns is not running yet, or null. */
async function dnsProgramObstacle(client: Client): Promise<string | null> {
  const { metadata, status } = (await client.get<Deployment>(dnsDeployment)) ?? {};
  const selection = {
    namespace: dnsDeployment.metadata.namespace,
    labelSelector: `${dnsWriterLabel}=${zoneNames.program}`,
  };
  const { items } = await client.list<Pod>({ apiVersion: 'v1', kind: 'Pod' }, selection);
  const isUpdated = status?.observedGeneration === metadata?.generation && status?.updatedReplicas === 1;
  const unready = items.find((pod) => !isTerminating(pod) && !isReady(pod));
  if (unready !== undefined) {
    const { lastState, restartCount = 0 } = unready.status?.containerStatuses?.[0] ?? {};
    const lastLine = lastState?.terminated?.message?.trim().split('\n').at(-1);
    const cause = brief(lastLine?.replace(/^time=.*? msg=/, '') || reasonOf(unready));
    const isNewest =
      isUpdated && items.every((pod) => pod.metadata.creationTimestamp <= unready.metadata.creationTimestamp);
    if (isNewest && restartCount >= restartsMax) throw new CrashLoop(`external-dns keeps failing: ${cause}`);
    return `external-dns is not ready: ${cause}`;
  }
  return isUpdated ? null : 'external-dns is being updated';
}

/** The records stay, because external-dns loses its access before the DNSEndpoint goes. Resolves to whether DNS was on. */
export async function uninstallDns(client: Client): Promise<boolean> {
  if ((await client.get(dnsDefinition)) === null) return false;
  for (const object of [...dnsAccess.toReversed(), dnsDeployment, dnsConfigMap, dnsSecret, dnsDefinition])
    await client.delete(object);
  return true;
}
