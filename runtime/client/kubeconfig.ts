// Finds the API servers and credentials that a kubeconfig, or a pod's service account, provides.

import { existsSync, readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { dirname, resolve } from 'node:path';
import { at, fieldsOf, listAt, textAt } from '../../cluster/objects/fields.ts';
import { parseProxy, proxyForUrl } from '../host/http/proxy-settings.ts';
import { readTextFile } from '../host/text-file.ts';
import { createExecPlugin } from './exec-plugin.ts';
import type { ExecPlugin } from './exec-plugin.ts';
import { chooseContext, isShoalContext } from './kubeconfig-choice.ts';
import type { KubeconfigFlags } from './kubeconfig-choice.ts';
import { isShoalAuthority, pemOf, readKubeconfig } from './kubeconfig-files.ts';
import type { Context, Entry, MergedKubeconfig } from './kubeconfig-files.ts';
import { createLevelCheck } from './old-cluster.ts';
import type { LevelCheck } from './old-cluster.ts';

export interface Endpoint {
  /** The first is tried first. */
  readonly servers: readonly string[];
  /** Read for each request, because tokens and certificates are rotated. */
  credentials(): Credentials;
  /** Call after a 401, so that a credential plugin is asked again. */
  rejected?(): void;
  /** Set for Shoal's own commands. The library and the tools that read any Kubernetes have none. */
  readonly checkLevel?: LevelCheck;
}

export interface KubeconfigEndpoint extends Endpoint {
  /** The chosen context, then those of the cluster's other peers. */
  readonly contexts: readonly string[];
}

export interface Credentials {
  readonly ca: Buffer | undefined;
  readonly cert?: Buffer | undefined;
  readonly key?: Buffer | undefined;
  readonly servername?: string | undefined;
  readonly token: string;
  readonly insecure?: boolean;
  readonly proxyUrl?: string;
  /** For basic authentication and impersonation. */
  readonly headers?: Readonly<Record<string, string | string[]>>;
}

const serviceAccountDir = '/var/run/secrets/kubernetes.io/serviceaccount';

/**
 * The API endpoint of a kubeconfig. It leads to the cluster's other peers too, unless `flags` names a context or a
 * server.
 */
export function endpointOf(flags: KubeconfigFlags): KubeconfigEndpoint {
  const { paths, config, context } = chooseContext(flags);
  const server = flags.server ?? serverOf(context);
  if (!/^https?:\/\//.test(server)) {
    throw new Error(`${context.cluster.path}: the server of "${context.name}" must be an http or https URL`);
  }
  const peers = peersOf(config, context);
  const isPinned = flags.context !== undefined || flags.server !== undefined;
  const plugin = createExecPlugin();
  // Shoal's commands reach their own clusters directly.
  const isForeign = flags.orKubectl === true && !isShoalContext(context);
  const proxy = isForeign ? (proxyForUrl(new URL(server), process.env)?.href ?? '') : '';
  return {
    servers: [...new Set([server, ...(isPinned ? [] : peers.map(serverOf))])],
    contexts: [context, ...peers].map(({ name }) => name),
    // A peer deletes its kubeconfig when it leaves.
    credentials: () =>
      credentialsOf(paths.every(existsSync) ? readKubeconfig(paths).context(context.name) : context, plugin, proxy),
    rejected: plugin.forget,
    ...(flags.anyCluster !== true && flags.orKubectl !== true && { checkLevel: createLevelCheck() }),
  };
}

/** The contexts of the cluster's other peers. */
export const peersOf = (config: MergedKubeconfig, context: Context): Context[] =>
  config.contexts.filter((other) => other !== context && isSameCluster(context, other));

/** As for kubectl, a bare `host:port` means HTTPS if the context has TLS settings. */
function serverOf({ cluster, user }: Context): string {
  const server = textAt(cluster.fields, 'server');
  if (!/^[\w.[\]:-]+$/.test(server)) return server;
  const hasTls = Object.entries({ ...fieldsOf(cluster.fields), ...fieldsOf(user?.fields) }).some(
    ([field, value]) => /certificate|^insecure-skip-tls-verify$/.test(field) && Boolean(value),
  );
  return `${hasTls ? 'https' : 'http'}://${server}`;
}

/**
 * Shoal writes a context for each peer, and each cluster has a CA of its own. Any other CA may sign for several
 * clusters, which must not get each other's tokens.
 */
function isSameCluster(context: Context, other: Context): boolean {
  const [authority = '', theirs] = [context, other].map(({ cluster }) =>
    textAt(cluster.fields, 'certificate-authority-data'),
  );
  if (authority === '' || authority !== theirs) return false;
  return (
    isShoalAuthority(authority) ||
    (other.user === context.user && textAt(context.user?.fields, 'client-certificate-data') !== '')
  );
}

function credentialsOf({ cluster, user }: Context, plugin: ExecPlugin, defaultProxy: string): Credentials {
  const ca = pemOf(cluster, 'certificate-authority'),
    servername = textAt(cluster.fields, 'tls-server-name') || undefined;
  const insecure = at(cluster.fields, 'insecure-skip-tls-verify') === true,
    ownProxy = textAt(cluster.fields, 'proxy-url');
  const proxyUrl = ownProxy === '' ? defaultProxy : parseProxy(ownProxy, `${cluster.path}: proxy-url`).href;
  const connection = { ca, servername, insecure, proxyUrl };
  if (user === undefined) return { ...connection, token: '' };
  const own = { cert: pemOf(user, 'client-certificate'), key: pemOf(user, 'client-key'), token: tokenOf(user) };
  const usesPlugin = Boolean(at(user.fields, 'exec')) && own.token === '' && own.cert === undefined;
  const identity = !usesPlugin
    ? own
    : plugin.credentials(user, {
        server: textAt(cluster.fields, 'server'),
        'certificate-authority-data': ca?.toString('base64'),
        'tls-server-name': servername,
        'insecure-skip-tls-verify': insecure,
        config: at(
          listAt(cluster.fields, 'extensions').find(
            (each) => textAt(each, 'name') === 'client.authentication.k8s.io/exec',
          ),
          'extension',
        ),
      });
  return { ...connection, ...identity, headers: headersOf(user.fields) };
}

function tokenOf({ name, path, fields }: Entry): string {
  const file = textAt(fields, 'tokenFile'),
    provider = at(fields, 'auth-provider');
  if (file !== '') return readTextFile(resolve(dirname(path), file)).trim();
  const token = textAt(fields, 'token') || textAt(at(provider, 'config'), 'id-token');
  if (provider && token === '')
    throw new Error(`${path}: the auth-provider of user "${name}" has no id-token; run kubectl once to get one`);
  return token.trim();
}

function headersOf(user: unknown): Record<string, string | string[]> {
  const username = textAt(user, 'username');
  const extras = Object.entries(at(user, 'as-user-extra') ?? {}).map(
    ([key, values]) => [`impersonate-extra-${encodeURIComponent(key)}`, [values].flat().map(String)] as const,
  );
  return Object.fromEntries(
    [
      [
        'authorization',
        username && `Basic ${Buffer.from(`${username}:${textAt(user, 'password')}`).toString('base64')}`,
      ] as const,
      ['impersonate-user', textAt(user, 'as')] as const,
      ['impersonate-uid', textAt(user, 'as-uid')] as const,
      ['impersonate-group', listAt(user, 'as-groups').map(String)] as const,
      ...extras,
    ].filter(([, value]) => value.length > 0),
  );
}

/** The API endpoint of the pod that this process runs in. Null outside a pod. */
export function inClusterEndpoint(): Endpoint | null {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = process.env;
  if (!host) return null;
  return {
    servers: [`https://${isIPv6(host) ? `[${host}]` : host}:${port}`],
    credentials: () => ({
      ca: readFileSync(`${serviceAccountDir}/ca.crt`),
      token: readFileSync(`${serviceAccountDir}/token`, 'utf8').trim(),
    }),
  };
}
