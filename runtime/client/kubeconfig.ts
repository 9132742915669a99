// Finds the API servers and credentials that a kubeconfig, or a pod's service account, provides.

import { readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { dirname, resolve } from 'node:path';
import { at, listAt, textAt } from '../../cluster/objects/fields.ts';
import { readYamlFile } from '../host/yaml-file.ts';

export interface Endpoint {
  /** The first is tried first. */
  readonly servers: readonly string[];
  /** Read for each request, because tokens and certificates are rotated. */
  credentials(): Credentials;
}

interface Credentials {
  readonly ca: Buffer | undefined;
  readonly cert?: Buffer | undefined;
  readonly key?: Buffer | undefined;
  readonly servername?: string | undefined;
  readonly token: string;
}

const unsupported = ['exec', 'auth-provider', 'username', 'as', 'proxy-url', 'insecure-skip-tls-verify'];
const serviceAccountDir = '/var/run/secrets/kubernetes.io/serviceaccount';

export function kubeconfigEndpoint(path: string, contextName: string | undefined): Endpoint {
  const config = readYamlFile(path);
  const name = contextName ?? textAt(config, 'current-context');
  const { cluster, user } = contextOf(config, name);
  const server = textAt(cluster, 'server');
  if (cluster === undefined) throw new Error(`${path} has no context "${name}"; choose one with --context`);
  if (!/^https?:\/\//.test(server)) throw new Error(`${path}: the server of "${name}" must be an http or https URL`);
  const field = unsupported.find((key) => at(user, key) || at(cluster, key));
  if (field !== undefined) {
    throw new Error(`${path}: "${field}" is not supported; use a client certificate, a token, or \`kubectl proxy\``);
  }
  // Shoal writes a context for each peer. They share the CA and the client certificate.
  const authority = textAt(cluster, 'certificate-authority-data');
  const canFailOver = contextName === undefined && authority !== '' && textAt(user, 'client-certificate-data') !== '';
  const peers = listAt(config, 'contexts').map((context) => contextOf(config, textAt(context, 'name')))
    .filter((other) => canFailOver && other.user === user)
    .filter((other) => at(other.cluster, 'certificate-authority-data') === authority)
    .map((other) => textAt(other.cluster, 'server'));
  return { servers: [...new Set([server, ...peers])], credentials: () => readCredentials(path, name) };
}

function contextOf(config: unknown, name: string): { cluster: unknown; user: unknown } {
  const entry = (section: string, wanted: string): unknown =>
    at(listAt(config, `${section}s`).find((each) => textAt(each, 'name') === wanted), section);
  const context = entry('context', name);
  return { cluster: entry('cluster', textAt(context, 'cluster')), user: entry('user', textAt(context, 'user')) };
}

function readCredentials(path: string, contextName: string): Credentials {
  const { cluster, user } = contextOf(readYamlFile(path), contextName);
  function bytes(section: unknown, key: string): Buffer | undefined {
    const inline = textAt(section, `${key}-data`), file = textAt(section, key);
    if (inline !== '') return Buffer.from(inline, 'base64');
    return file === '' ? undefined : readFileSync(resolve(dirname(path), file));
  }
  return {
    ca: bytes(cluster, 'certificate-authority'),
    cert: bytes(user, 'client-certificate'),
    key: bytes(user, 'client-key'),
    servername: textAt(cluster, 'tls-server-name') || undefined,
    token: bytes(user, 'tokenFile')?.toString().trim() ?? textAt(user, 'token'),
  };
}

/** Null outside a pod. */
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
