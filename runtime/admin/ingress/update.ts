// Brings an installed ingress up to this release with its owner's choices, and resumes DNS after a restore.

import type { DaemonSet } from '../../../cluster/objects/kinds/workloads.ts';
import { isIngressOutdated } from '../../../cluster/objects/network/ingress-revision.ts';
import { proxyCountersFlag } from '../../../cluster/objects/network/ingress.ts';
import type { Client } from '../../../sdk/client.ts';
import { awaitDnsProgram, installDns, installedDns, planDns } from './dns-installation.ts';
import type { DnsPlan } from './dns-installation.ts';
import { gatewayWarning, planGateway } from './gateway.ts';
import { allGatewayArgs } from './gateway-flags.ts';
import { traefikImage, updatedImage } from './images.ts';
import { install, installedAcme, mayBeDefault, obstacleOf } from './installation.ts';
import { earlierArgs, ingressDaemonSet, ownArgs } from './manifest.ts';
import type { ManifestOptions } from './manifest.ts';
import { chosenBoundOf, openRequestsArgs } from './open-requests.ts';
import type { Wait } from './wait.ts';

export interface InstalledIngress extends Omit<ManifestOptions, 'isDefault'> {
  readonly isOutdated: boolean;
}

/** The options that an update installs, or null if the ingress is not enabled. Changes nothing. */
export async function installedIngress(client: Client): Promise<InstalledIngress | null> {
  const set = await client.get<DaemonSet>(ingressDaemonSet);
  const container = set?.spec.template.spec.containers.find(({ name }) => name === set.metadata.name);
  if (container === undefined) return null;
  const acme = await installedAcme(client);
  const isOutdated = isIngressOutdated(set);
  const own = ownArgs({ image: traefikImage, isDefault: await mayBeDefault(client), acme });
  const replaced = isOutdated ? earlierArgs : [];
  return {
    image: isOutdated ? updatedImage(container.image, traefikImage) : container.image,
    extraArgs: extraArgsIn(container.args ?? [], [...own, ...replaced, ...allGatewayArgs]),
    openRequests: chosenBoundOf(container),
    acme,
    isOutdated,
  };
}

/** The owner's flags. Without Shoal's counters, all flags for metrics are the owner's, even if Shoal would set the same. */
function extraArgsIn(args: readonly string[], own: readonly string[]): string[] {
  const isOwnersMetric = (arg: string): boolean => arg.startsWith('--metrics.') && !args.includes(proxyCountersFlag);
  return args
    .filter((arg) => !own.includes(arg) || isOwnersMetric(arg))
    .filter((arg) => !openRequestsArgs.includes(arg.toLowerCase()));
}

/**
 * Also follows the CRDs of the Gateway API, which may have come or gone. Resolves to false if there was nothing to
 * update. Paused DNS stays paused.
 */
export async function updateIngress(
  client: Client,
  wait: Wait,
  print: (line: string) => void = () => {},
): Promise<boolean> {
  const installed = await installedIngress(client);
  if (installed === null) return false;
  const gateway = await planGateway(client, installed.extraArgs);
  if (!installed.isOutdated && gateway.isInstalled) {
    if (gateway.obstacle !== null) print(gatewayWarning(gateway.obstacle));
    return false;
  }
  // Traefik carries the revision, so it comes last: an interrupted update can then be run again.
  const dns = await installedDns(client);
  if (installed.isOutdated && dns?.isPaused === false) await reinstallDns(client, dns, wait);
  const { gatewayNote } = await install(client, installed);
  if (gatewayNote !== null) print(gatewayNote);
  await wait(() => obstacleOf(client), `Updated the ingress, which runs ${installed.image}.`);
  return true;
}

/** Uses the restored credential, never the environment's. Resolves to false unless DNS was paused. */
export async function takeOverDns(client: Client, wait: Wait): Promise<boolean> {
  const dns = await installedDns(client);
  if (dns?.isPaused !== true) return false;
  await awaitDnsProgram(client, await reinstallDns(client, dns, wait), wait);
  return true;
}

async function reinstallDns(client: Client, { settings: { provider, zone } }: DnsPlan, wait: Wait): Promise<DnsPlan> {
  const plan = await planDns(client, { provider, zone }, {});
  await installDns(client, plan, wait);
  return plan;
}
