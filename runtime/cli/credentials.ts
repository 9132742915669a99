// Reads and replaces the credentials of one context of a kubeconfig. The rest of the file stays as it is.

import { X509Certificate } from 'node:crypto';
import { accessSync, constants, existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { parseDocument } from 'yaml';
import type { KeyPair } from '../api/http/certificates.ts';
import { replaceFile } from '../host/replace-file.ts';
import { readYamlFile } from '../host/yaml-file.ts';
import { findKubeconfig, openClient } from '../client/requests.ts';
import type { ClientFlags, Kubeconfig } from '../client/requests.ts';

export interface Credentials {
  readonly path: string;
  readonly certificate: X509Certificate;
  /** The file is in a peer's directory, and that peer keeps it up to date. */
  readonly managed: boolean;
  /** Throws if `replace` would fail. */
  checkWritable(): void;
  replace(caBundle: string, user?: KeyPair): void;
}

const caField = 'certificate-authority-data';
const base64 = (text: string): string => Buffer.from(text).toString('base64');

export function openCredentials(flags: ClientFlags): Credentials {
  const [contextName] = openClient(flags).contexts;
  const path = realpathSync(findKubeconfig(flags)), config = readYamlFile(path) as unknown as Kubeconfig;
  const context = config.contexts.find(({ name }) => name === contextName)?.context;
  const userAt = config.users.findIndex(({ name }) => name === context?.user);
  const ca = config.clusters.find(({ name }) => name === context?.cluster)?.cluster[caField];
  const document = parseDocument(readFileSync(path, 'utf8'));
  return {
    path,
    certificate: new X509Certificate(Buffer.from(config.users[userAt]?.user['client-certificate-data'] ?? '', 'base64')),
    managed: basename(path) === 'kubeconfig' && existsSync(join(dirname(path), 'identity.key')),
    checkWritable() {
      accessSync(dirname(path), constants.W_OK);
      if (document.errors.length > 0 || !document.hasIn(['users', userAt, 'user', 'client-key-data'])) {
        throw new Error(`can't edit ${path}; use a copy made with \`kubectl config view --flatten\``);
      }
    },
    replace(caBundle, user) {
      // Each peer has an entry. They are told from those of other clusters by their CA.
      for (const [at, { cluster }] of config.clusters.entries()) {
        if (cluster[caField] === ca) document.setIn(['clusters', at, 'cluster', caField], base64(caBundle));
      }
      if (user !== undefined) {
        document.setIn(['users', userAt, 'user', 'client-certificate-data'], base64(user.cert));
        document.setIn(['users', userAt, 'user', 'client-key-data'], base64(user.key));
      }
      replaceFile(path, document.toString({ lineWidth: 0 }));
    },
  };
}
