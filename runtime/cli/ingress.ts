// `shoal ingress`: runs Traefik as the cluster's Ingress controller, and shows and releases domains.

import { Argument, Option } from 'commander';
import type { Command } from 'commander';
import { stringify } from 'yaml';
import { ingressLoadLimits } from '../../cluster/limits/ingress-load.ts';
import { tlsAcmeAnnotation } from '../../cluster/objects/network/acme.ts';
import { internalAddress } from '../../cluster/objects/network/node-network.ts';
import type { Node } from '../../cluster/objects/types.ts';
import { isPrivate } from '../../cluster/objects/values/ipv4.ts';
import { publicAddressAnnotation } from '../../cluster/objects/network/zone.ts';
import { ApiError, createClient } from '../../sdk/client.ts';
import type { Client } from '../../sdk/client.ts';
import { installedIngress, updateIngress } from '../admin/ingress/update.ts';
import { createWait } from '../admin/ingress/wait.ts';
import type { Wait } from '../admin/ingress/wait.ts';
import { describeDomain, listDomains } from '../client/domains.ts';
import { chooseContext } from '../client/kubeconfig-choice.ts';
import { endpointOf } from '../client/kubeconfig.ts';
import { createHttpTransport } from '../client/transport.ts';
import { turnIpv6Off, turnIpv6On } from './ingress/ipv6.ts';
import { between, duration, WrongCall } from './terminal/arguments.ts';
import type { ClientFlags } from '../client/requests.ts';
import { acmeSettings, addAcmeFlags } from './ingress/acme-flags.ts';
import type { AcmeFlags } from './ingress/acme-flags.ts';
import { addDnsFlags, dnsRequest } from './ingress/dns-flags.ts';
import type { DnsFlags } from './ingress/dns-flags.ts';
import { awaitDnsProgram, installDns, planDns, uninstallDns } from '../admin/ingress/dns-installation.ts';
import {
  addressesOf,
  install,
  installedAcme,
  obstacleOf,
  listPublicPorts,
  uninstall,
} from '../admin/ingress/installation.ts';
import { ingressClass, ingressManifest, ingressNamespace, traefikImage } from '../admin/ingress/manifest.ts';
import { hidesMiddleware } from '../admin/ingress/open-requests.ts';
import { releaseDomain } from '../admin/ingress/release.ts';
import { createProgress } from '../client/progress.ts';
import { outputOption } from '../../sdk/output-option.ts';
import type { OutputFlag } from '../../sdk/output-option.ts';
import { isWitnessNode } from '../../cluster/objects/records/nodes/witness.ts';

interface WaitFlags extends ClientFlags {
  readonly wait: boolean;
  readonly timeout: number;
}
interface EnableFlags extends WaitFlags, AcmeFlags, DnsFlags {
  readonly image?: string;
  readonly openRequests?: number | 'auto';
  readonly print?: boolean;
}

/** Returns the subcommands, which still need the flags that select a cluster. */
export function addIngress(program: Command): readonly Command[] {
  const ingress = program
    .command('ingress')
    .description('serve Ingresses with Traefik on ports 80 and 443 of the virtual IP and every node');
  addDnsFlags(addAcmeFlags(ingress.command('enable')))
    .description('install or update Traefik')
    .argument('[traefik-flags...]', 'extra flags for Traefik, after --')
    .option('--image <image>', `the Traefik 3 image (default: the one you chose before, or ${traefikImage})`)
    .option(
      '--open-requests <count>',
      "how many requests each route may have open on a node, or `auto` to follow the node's memory " +
        '(default: what you chose before, or auto)',
      openRequestsBound,
    )
    .option('--print', 'print the manifest instead of applying it')
    .action(enable);
  ingress
    .command('update')
    .description("update the ingress to this release and to the Gateway API's CRDs, and keep your settings")
    .action(update);
  ingress
    .command('ipv6')
    .description('serve visitors over IPv6, and let pods connect to IPv6 addresses')
    .addArgument(new Argument('<state>', 'whether to turn it on or off').choices(['on', 'off']))
    .option('-y, --yes', "don't ask for confirmation")
    .action(setIpv6);
  ingress.command('disable').description('remove Traefik, and keep the Ingresses').action(disable);
  for (const command of ingress.commands) {
    command
      .addOption(
        new Option('--timeout <duration>', 'how long to wait').argParser(duration).default(duration('5m'), '5m'),
      )
      .option('--no-wait', 'return without waiting for the pods');
  }
  ingress
    .command('domains')
    .description('show what visitors of each domain get')
    .option('-n, --namespace <name>', 'only those of this namespace', namespaceName)
    .addOption(outputOption())
    .action(showDomains);
  ingress
    .command('middlewares')
    .description("show the middlewares that every project's labels may name, or replace them")
    .argument('[file]', "a YAML file of Traefik's dynamic configuration, with http.middlewares")
    .option('-y, --yes', "don't ask before a site loses a guard")
    .action(async (file: string | undefined, flags: ClientFlags & { readonly yes?: boolean }) => {
      const client = clientFor(flags);
      await requireIngress(client);
      const { replaceMiddlewares, showMiddlewares } = await import('./ingress/middlewares.ts');
      await (file === undefined ? showMiddlewares(client) : replaceMiddlewares(client, file, flags.yes === true));
    });
  ingress
    .command('release')
    .description('let another namespace use a domain that its owner no longer uses')
    .argument('<domain>')
    .action(async (domain: string, flags: ClientFlags) => {
      const host = domain.toLowerCase();
      console.log(`${host} no longer belongs to namespace ${await releaseDomain(clientFor(flags), host)}.`);
      console.log('A certificate that it has for the domain stays valid until it expires.');
    });
  return ingress.commands;
}

function openRequestsBound(text: string): number | 'auto' {
  return text === 'auto' ? text : between(text, 1, ingressLoadLimits.openRequestsMax);
}

/** The bound to install. It is undefined if it should follow each node's memory. */
function boundOf({ openRequests }: EnableFlags, installed?: number): number | undefined {
  return openRequests === 'auto' ? undefined : (openRequests ?? installed);
}

/** The bound is changed in the middle of an outage, so doing only that keeps the owner's flags. */
function traefikFlagsOf(
  given: readonly string[],
  { openRequests }: EnableFlags,
  installed: readonly string[] = [],
): readonly string[] {
  return openRequests !== undefined && given.length === 0 ? installed : given;
}

function namespaceName(text: string): string {
  if (/^[a-z\d-]{1,63}$/.test(text)) return text;
  throw new WrongCall('Expected the name of a namespace.');
}

async function showDomains(flags: OutputFlag & ClientFlags & { readonly namespace?: string }): Promise<void> {
  const client = clientFor(flags);
  const domains = await listDomains(client, flags.namespace).catch((error: unknown) => {
    if (flags.namespace !== undefined || !(error instanceof ApiError) || error.code !== 403) throw error;
    return listDomains(client, chooseContext(flags).context.namespace || 'default');
  });
  if (flags.output === 'json') return console.log(JSON.stringify(domains, null, 2));
  console.log(domains.map(describeDomain).join('\n') || 'No domain is served.');
}

async function enable(givenArgs: readonly string[], flags: EnableFlags): Promise<void> {
  const options = { image: flags.image ?? traefikImage, extraArgs: givenArgs, acme: acmeSettings(flags) };
  const request = dnsRequest(flags);
  if (flags.print === true) {
    if (request) throw new WrongCall('--print does not work with --dns, whose objects depend on the cluster');
    const objects = ingressManifest({ ...options, openRequests: boundOf(flags), isDefault: true });
    return console.log(objects.map((object) => stringify(object, { aliasDuplicateObjects: false })).join('---\n'));
  }
  const client = clientFor(flags),
    className = ingressClass.metadata.name;
  const dns = request && (await planDns(client, request, process.env));
  const replaced = Object.entries(dns?.previous?.credential ?? {}).flatMap(([key, value]) =>
    (dns?.credential[key] ?? value) === value ? [] : key,
  );
  if (replaced.length > 0)
    console.log(`The DNS credential changes: the environment replaces the stored ${replaced.join(', ')}.`);
  const installed = await installedIngress(client);
  const image = flags.image ?? installed?.image ?? traefikImage;
  const extraArgs = traefikFlagsOf(givenArgs, flags, installed?.extraArgs);
  const dropped = installed?.extraArgs.filter((arg) => !extraArgs.includes(arg)) ?? [];
  if (dropped.length > 0)
    console.log(`Removing the Traefik flags that you didn't repeat after --: ${dropped.join(' ')}`);
  // Renewals must not end just because a flag was left out.
  const acme = options.acme === undefined ? await installedAcme(client) : options.acme;
  const openRequests = boundOf(flags, installed?.openRequests);
  if (hidesMiddleware(extraArgs))
    console.log('Warning: with your own --providers.file.directory, nothing bounds the open requests of a hung site.');
  const { isDefault, gatewayNote } = await install(client, { image, extraArgs, acme, openRequests });
  console.log(
    isDefault
      ? `Installed Traefik with the default IngressClass, ${className}.`
      : `Installed Traefik. Another IngressClass is the default, so set ingressClassName: ${className}.`,
  );
  if (gatewayNote !== null) console.log(gatewayNote);
  await listPublicPorts(client);
  if (acme) console.log(`Ingresses annotated with ${tlsAcmeAnnotation}=true get certificates from ${acme.directory}.`);
  else if (await asksForCertificates(client))
    console.log('Warning: some Ingresses ask for certificates, but none is ordered or renewed without --acme EMAIL.');
  const wait = waitFor.bind(null, flags);
  if (dns) await installDns(client, dns, wait);
  if (dns === null) await stopDns(client);
  if (!flags.wait) return;
  await waitFor(flags, () => obstacleOf(client), 'Traefik is ready.');
  const addresses = await addressesOf(client);
  console.log(`Ingresses are served on ports 80 and 443 of ${addresses.join(', ')}.`);
  if (!dns) return;
  await awaitDnsProgram(client, dns, wait);
  const { items: nodes } = await client.list<Node>({ apiVersion: 'v1', kind: 'Node' });
  if (
    nodes.some(
      (node) =>
        !isWitnessNode(node) &&
        !node.metadata.annotations?.[publicAddressAnnotation] &&
        isPrivate(internalAddress(node) ?? ''),
    )
  ) {
    console.log(
      `For a node with a private address, name the public one: kubectl annotate node NODE ${publicAddressAnnotation}=ADDRESS`,
    );
  }
}

async function update(flags: WaitFlags): Promise<void> {
  const client = clientFor(flags);
  await requireIngress(client);
  const wait: Wait = flags.wait ? waitFor.bind(null, flags) : () => Promise.resolve();
  const isUpdated = await updateIngress(client, wait, console.log);
  if (!flags.wait) console.log(isUpdated ? 'Updating the ingress.' : "The ingress's settings are up to date.");
  // An earlier run may have been interrupted before the new pods were ready.
  else if (!isUpdated) await wait(() => obstacleOf(client), 'The ingress is up to date.');
}

async function setIpv6(state: 'on' | 'off', flags: WaitFlags & { readonly yes?: boolean }): Promise<void> {
  const client = clientFor(flags);
  if (state === 'off') return turnIpv6Off(client);
  await requireIngress(client);
  await turnIpv6On(client, flags.yes === true, flags.wait ? waitFor.bind(null, flags) : null);
}

async function requireIngress(client: Client): Promise<void> {
  if ((await installedIngress(client)) === null) throw new Error('ingress is not enabled; run `shoal ingress enable`');
}

async function asksForCertificates(client: Client): Promise<boolean> {
  const { items } = await client.list({ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' });
  return items.some(({ metadata }) => metadata.annotations?.[tlsAcmeAnnotation] === 'true');
}

async function stopDns(client: Client): Promise<void> {
  if (await uninstallDns(client))
    console.log(
      'Shoal no longer writes to DNS. Its records stay as they are, and wildcard certificates are not renewed.',
    );
}

async function disable(flags: WaitFlags): Promise<void> {
  const client = clientFor(flags);
  await stopDns(client);
  const acme = await installedAcme(client);
  if (!(await uninstall(client))) return console.log('Ingress is not enabled.');
  if (acme)
    console.log(`Certificates are no longer renewed. To resume, enable the ingress with --acme ${acme.email} again.`);
  if (!flags.wait) return console.log('Removing Traefik.');
  const obstacle = async (): Promise<string | null> =>
    (await client.get(ingressNamespace)) === null ? null : 'the pods have not stopped yet';
  await waitFor(flags, obstacle, 'Removed Traefik.');
}

const clientFor = (flags: ClientFlags): Client =>
  createClient(createHttpTransport(endpointOf(flags), { repeatsWrites: true }), 'shoal-ingress');

const waitFor = ({ timeout }: WaitFlags, ...step: Parameters<Wait>): Promise<void> =>
  createWait(timeout, createProgress())(...step);
