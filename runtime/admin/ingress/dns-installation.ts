// Installs, inspects and removes what keeps the DNS zone.

import { randomUUID } from 'node:crypto';
import { sameContent } from '../../../cluster/canonical.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { brief } from '../../../cluster/objects/network/acme.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import type { ConfigMap, Deployment, Pod, Secret } from '../../../cluster/objects/types.ts';
import {
  credentialVersionAnnotation,
  dnsEndpoint,
  dnsWriterLabel,
  explainTest,
  testRecordName,
  zoneNames,
} from '../../../cluster/objects/network/zone.ts';
import type { DnsEndpoint, ZoneSettings } from '../../../cluster/objects/network/zone.ts';
import type { Client } from '../../../sdk/client.ts';
import { apply } from './apply.ts';
import { credentialFor } from './dns-credential.ts';
import type { Credential } from './dns-credential.ts';
import { dnsAccess, dnsConfigMap, dnsDefinition, dnsDeployment, dnsProgram, dnsSecret } from './dns-manifest.ts';
import { externalDnsImage, legoImage, updatedImage } from './images.ts';
import { reasonOf } from './installation.ts';
import { PermanentFailure } from './wait.ts';
import type { Wait } from './wait.ts';

export interface DnsRequest extends Pick<ZoneSettings, 'provider' | 'zone'> {
  /** Without them, the images that the owner chose earlier stay. */
  readonly image?: string | undefined;
  readonly legoImage?: string | undefined;
}

export interface DnsPlan {
  readonly settings: ZoneSettings;
  readonly image: string;
  readonly credential: Credential;
  /** What to put back if this plan doesn't work. */
  readonly previous?: DnsPlan;
}

const restartsMax = 2;

const converted = (values: Credential, convert: (text: string) => string): Credential =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [key, convert(value)]));

/**
 * The installed DNS settings. Null if DNS is off. It is paused if the settings are there without external-dns, as after
 * a restore.
 */
export async function installedDns(client: Client): Promise<(DnsPlan & { readonly isPaused: boolean }) | null> {
  const data = (await client.get<ConfigMap>(dnsConfigMap))?.data as (ZoneSettings & { image?: string }) | undefined;
  if (data === undefined) return null;
  const { image = externalDnsImage, ...settings } = data;
  const program = await client.get<Deployment>(dnsDeployment);
  return {
    settings,
    image: program?.spec.template.spec.containers[0]?.image ?? image,
    credential: converted((await client.get<Secret>(dnsSecret))?.data ?? {}, atob),
    isPaused: program === null,
  };
}

/** Changes nothing. The variables in `env` replace those of the stored credential. */
export async function planDns(client: Client, request: DnsRequest, env: NodeJS.ProcessEnv): Promise<DnsPlan> {
  const previous = await installedDns(client);
  const { zone = request.zone, owner } = previous?.settings ?? {};
  // The running external-dns would delete the old zone's records.
  if (zone !== request.zone)
    throw new Error(`this cluster keeps the zone ${zone}; run \`shoal ingress enable --no-dns\` first`);
  const credential = credentialFor(request.provider, env, previous?.credential ?? {});
  // Its uid survives a restore, so the restored cluster can take the records over.
  const system = await client.get({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'kube-system' } });
  const settings = {
    provider: request.provider,
    zone,
    legoImage: request.legoImage || updatedImage(previous?.settings.legoImage, legoImage),
    owner: owner ?? `shoal-${system?.metadata.uid}`,
    ...('RFC2136_NAMESERVER' in credential && { server: credential['RFC2136_NAMESERVER'] }),
  };
  const plan = { settings, credential, image: request.image || updatedImage(previous?.image, externalDnsImage) };
  return previous === null || sameContent(previous, { ...previous, ...plan }) ? plan : { ...plan, previous };
}

export async function installDns(client: Client, { settings, image, credential }: DnsPlan, wait: Wait): Promise<void> {
  await apply(client, dnsDefinition);
  await apply(client, { ...dnsSecret, data: converted(credential, btoa) });
  await apply(client, { ...dnsConfigMap, data: { ...settings, image } });
  // Without the DNSEndpoint, external-dns would delete the records of an earlier installation.
  const unread = `the leader is reading ${settings.zone} from its name servers (all members must know this provider)`;
  await wait(async () => ((await client.get(dnsEndpoint)) === null ? unread : null), 'Saved the DNS settings.');
  for (const object of [...dnsAccess, dnsProgram(settings, image, randomUUID())]) await apply(client, object);
}

/** If external-dns doesn't start or can't change the zone, the previous settings are put back. */
export async function awaitDnsProgram(client: Client, { previous, settings }: DnsPlan, wait: Wait): Promise<void> {
  try {
    await wait(() => dnsProgramObstacle(client), 'external-dns is running.');
    await wait(
      () => testObstacle(client, settings),
      `Changed the record ${testRecordName(settings)}, and read it back.`,
    );
  } catch (error) {
    if (previous === undefined) throw error;
    await installDns(client, previous, () => Promise.resolve());
    throw new Error(`${messageOf(error)}. The previous DNS settings and credential are back in place`);
  }
}

async function testObstacle(client: Client, settings: ZoneSettings): Promise<string | null> {
  const program = await client.get<Deployment>(dnsDeployment);
  const version = program?.spec.template.metadata?.annotations?.[credentialVersionAnnotation];
  const test = (await client.get<DnsEndpoint>(dnsEndpoint))?.spec.test;
  if (test === undefined || test.version !== version || test.isRunning)
    return (await dnsProgramObstacle(client)) ?? 'the credential is being tested';
  if (test.fault !== null) throw new PermanentFailure(explainTest(test, settings));
  return null;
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
    if (isNewest && restartCount >= restartsMax) throw new PermanentFailure(`external-dns keeps failing: ${cause}`);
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
