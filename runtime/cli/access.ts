// `shoal access grant|list|revoke`.

import { accessSync, constants, existsSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { yamlText } from '../../cluster/api/output/yaml.ts';
import { textAt } from '../../cluster/objects/fields.ts';
import { userNameOf } from '../../cluster/objects/records/grants.ts';
import { isLoopback } from '../../cluster/objects/values/ipv4.ts';
import { labelValueError, nameError } from '../../cluster/objects/values/names.ts';
import { createClient } from '../../sdk/client.ts';
import type { Client } from '../../sdk/client.ts';
import { grantAccess, listAccess, revokeAccess } from '../admin/access.ts';
import type { Grant } from '../admin/access.ts';
import { chooseContext } from '../client/kubeconfig-choice.ts';
import { pemOf } from '../client/kubeconfig-files.ts';
import { endpointOf, peersOf } from '../client/kubeconfig.ts';
import type { ClientFlags } from '../client/requests.ts';
import { createHttpTransport } from '../client/transport.ts';
import { WrongCall } from './terminal/arguments.ts';
import { table } from '../client/table.ts';
import type { OutputFlag } from '../../sdk/output-option.ts';
import type { PreviewTerms } from '../../cluster/objects/records/previews.ts';

export interface GrantFlags extends ClientFlags {
  readonly role?: string;
  readonly confine?: boolean;
  readonly gpus?: boolean;
  readonly namespace?: readonly string[];
  readonly allNamespaces?: boolean;
  readonly previews?: string;
  readonly maxPreviews?: number;
  readonly previewDomains?: readonly string[];
  readonly previewCpus?: string;
  readonly previewMemory?: string;
  readonly previewStorage?: string;
  readonly previewLifetime?: number;
  readonly ttl: number;
  readonly apiServer?: string;
  readonly out?: string;
}

interface ClusterEntry {
  readonly name: string;
  readonly cluster: { readonly server: string } & Readonly<Record<string, string>>;
}

/** The range of a TokenRequest. */
const ttlMsMin = 600_000,
  ttlMsMax = 2 ** 32 * 1000;

export async function grant(name: string, flags: GrantFlags): Promise<void> {
  const { confine, out: output = `${name}.kubeconfig` } = flags;
  refuseWrongName(name);
  if (flags.ttl < ttlMsMin || flags.ttl > ttlMsMax) throw new WrongCall('--ttl must be from 10m to 49000d');
  if (flags.apiServer !== undefined && URL.parse(flags.apiServer)?.protocol !== 'https:')
    throw new WrongCall('--api-server takes a URL, such as https://api.example.com:6443');
  if (output !== '-' && existsSync(output))
    throw new Error(`${output} exists; delete it, or name another file with --out`);
  if (output !== '-') accessSync(dirname(output), constants.W_OK);
  const clusters = clustersOf(flags);
  const request = {
    name,
    confine,
    gpus: flags.gpus,
    role: flags.role,
    previews: previewTermsIn(flags),
    namespaces: flags.allNamespaces === true ? null : flags.namespace,
    servers: clusters.map((entry) => ({
      host: URL.parse(entry.cluster.server)?.hostname ?? '',
      label: entry.name.replace(/^shoal\/?/, ''),
    })),
  };
  const { role, namespaces, token, expiresAt, notes, previews } = await grantAccess(
    clientFor(flags),
    request,
    flags.ttl,
  );

  const text = kubeconfigFor({ name, role, namespaces }, token, clusters);
  if (output === '-') process.stdout.write(text);
  else writeFileSync(output, text, { mode: 0o600, flag: 'wx', flush: true });
  const where = namespaces === null ? 'everywhere' : `in ${namespaces.join(', ')}`;
  const right = previews === null ? `has the role ${role} ${where}` : `may open previews as ${previews.pattern}`;
  console.error(`${name} ${right} until ${expiresAt}.`);
  if (previews !== null) console.error(describeTerms(previews));
  for (const note of notes) console.error(note);
  if (output !== '-') console.error(`Send ${output} as you would a password. \`shoal access revoke ${name}\` ends it.`);
  if (clusters.every(isLocal)) console.error('It works only on this machine; give another address with --api-server.');
}

/** Those that the flags set. Undefined if they set none. */
function previewTermsIn(flags: GrantFlags): Partial<PreviewTerms> | undefined {
  const given = Object.entries({
    pattern: flags.previews,
    previewsMax: flags.maxPreviews,
    domains: flags.previewDomains,
    cpus: flags.previewCpus,
    memory: flags.previewMemory,
    storage: flags.previewStorage,
    lifetimeMs: flags.previewLifetime,
  }).filter(([, value]) => value !== undefined);
  return given.length === 0 ? undefined : Object.fromEntries(given);
}

function describeTerms({ previewsMax, domains, cpus, memory, storage, lifetimeMs }: PreviewTerms): string {
  const hours = Number((lifetimeMs / 3_600_000).toFixed(1));
  const hosts = domains.length === 0 ? 'no domains (--preview-domains adds some)' : domains.join(', ');
  return `Up to ${previewsMax} at a time, each for ${hours} h, with ${cpus} CPUs, ${memory} of memory, ${storage} of volumes, and ${hosts}.`;
}

export async function list(flags: ClientFlags & OutputFlag): Promise<void> {
  const grants = await listAccess(clientFor(flags));
  if (flags.output === 'json') return console.log(JSON.stringify(grants, null, 2));
  const rows = grants.map(({ name, rights, expiresAt, hasEnded }) => [
    name,
    rights.join(', ') || '-',
    Date.parse(expiresAt) < Date.now()
      ? 'expired'
      : hasEnded
        ? 'ended by a restore or rotation; grant it again'
        : expiresAt || '-',
  ]);
  console.log(rows.length === 0 ? 'Nobody was granted access.' : table(['NAME', 'ROLE', 'EXPIRES'], rows));
}

export async function revoke(name: string, flags: ClientFlags): Promise<void> {
  refuseWrongName(name);
  if (!(await revokeAccess(clientFor(flags), name)))
    throw new Error(`${name} was granted no access; see \`shoal access list\``);
  console.log(
    `Revoked the kubeconfigs of ${name}. Passwords and tokens that ${name} has read remain valid until you change them.`,
  );
}

const clientFor = (flags: ClientFlags): Client =>
  createClient(createHttpTransport(endpointOf(flags), { repeatsWrites: true }), 'shoal-access');

function refuseWrongName(name: string): void {
  // Every namespace has a ServiceAccount `default`.
  if (name === 'default' || (nameError(name, 'subdomain') ?? labelValueError(name)) !== null)
    throw new WrongCall(
      `${JSON.stringify(name)} can't be used; choose up to 63 lowercase letters, digits, dots and dashes, such as ada`,
    );
}

const isLocal = ({ cluster }: ClusterEntry): boolean => isLoopback(URL.parse(cluster.server)?.hostname ?? '');

/** As `shoal add` names them: `shoal` for the best address, and `shoal/NODE` for each. Only public fields are copied. */
function clustersOf(flags: GrantFlags): ClusterEntry[] {
  const { config, context: chosen } = chooseContext(flags);
  const all = [chosen, ...peersOf(config, chosen)].map(({ name }): ClusterEntry => {
    const { cluster } = config.context(name),
      ca = pemOf(cluster, 'certificate-authority');
    // Every member's certificate has the name `kubernetes`.
    const tlsName =
      flags.apiServer !== undefined && ca !== undefined ? 'kubernetes' : textAt(cluster.fields, 'tls-server-name');
    return {
      name: `shoal/${name.split('/').at(-1)}`,
      cluster: {
        server: flags.apiServer ?? textAt(cluster.fields, 'server'),
        ...(ca !== undefined && { 'certificate-authority-data': ca.toString('base64') }),
        ...(tlsName !== '' && { 'tls-server-name': tlsName }),
      },
    };
  });
  const usable = all.every(isLocal) ? all : all.filter((entry) => !isLocal(entry));
  const main = usable.find(({ name }) => name === 'shoal/virtual-ip') ?? usable[0];
  // Of two entries for one server, the later is the member's own.
  const members =
    flags.apiServer === undefined ? new Map(usable.map((entry) => [entry.cluster.server, entry])).values() : [];
  return main === undefined ? [] : [{ ...main, name: 'shoal' }, ...members];
}

function kubeconfigFor({ name, role, namespaces }: Grant, token: string, clusters: readonly ClusterEntry[]): string {
  const user = `${name}@shoal`,
    namespace = namespaces?.[0] ?? 'default';
  // Shoal's own routes are for the group system:masters, which this role may act as.
  const asAdministrator = role === 'cluster-admin' && namespaces === null;
  return yamlText({
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'shoal',
    clusters,
    contexts: clusters.map((entry) => ({ name: entry.name, context: { cluster: entry.name, user, namespace } })),
    users: [
      {
        name: user,
        user: { token, ...(asAdministrator && { as: userNameOf(name), 'as-groups': ['system:masters'] }) },
      },
    ],
  });
}
