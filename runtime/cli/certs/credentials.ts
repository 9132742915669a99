// Reads and replaces the client certificate of one context of a kubeconfig. The rest of its files stays as it is.

import { X509Certificate } from 'node:crypto';
import { accessSync, constants, existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { parseDocument } from 'yaml';
import { kubeconfigKey } from '../../api/http/key-format.ts';
import type { Document } from 'yaml';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { KeyPair } from '../../api/http/certificates.ts';
import { chooseContext } from '../../client/kubeconfig-choice.ts';
import { pemOf } from '../../client/kubeconfig-files.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { replaceFile } from '../../host/replace-file.ts';
import { readTextFile } from '../../host/text-file.ts';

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
  const credentials = findCredentials(flags);
  if (credentials !== null) return credentials;
  throw new Error("this command needs a kubeconfig with a client certificate, such as the one in a member's directory");
}

/** The client certificate of the chosen context. Null if the context signs in another way, such as with a token. */
export function findCredentials(flags: ClientFlags): Credentials | null {
  const { config, context } = chooseContext(flags),
    { cluster, user } = context;
  const pem = user && pemOf(user, 'client-certificate');
  if (user === undefined || pem === undefined) return null;
  const path = realpathSync(user.path);
  // Each peer has an entry. They are told from those of other clusters by their CA.
  const clusters = config.clusters.filter(({ fields }) => textAt(fields, caField) === textAt(cluster.fields, caField));
  const readDocuments = (): Map<string, Document> =>
    new Map([user, ...clusters].map((entry) => [entry.path, parseDocument(readTextFile(entry.path))]));
  return {
    path,
    certificate: new X509Certificate(pem),
    managed: basename(path) === 'kubeconfig' && existsSync(join(dirname(path), 'identity.key')),
    checkWritable() {
      const documents = readDocuments();
      const isInline =
        textAt(cluster.fields, caField) !== '' &&
        documents.get(user.path)?.hasIn(['users', user.index, 'user', 'client-key-data']) === true;
      for (const [file, { errors }] of documents) {
        accessSync(dirname(realpathSync(file)), constants.W_OK);
        if (errors.length > 0 || !isInline)
          throw new Error(`can't edit ${file}; use a copy made with \`kubectl config view --flatten\``);
      }
    },
    replace(caBundle, keys) {
      const documents = readDocuments();
      for (const entry of clusters)
        documents.get(entry.path)?.setIn(['clusters', entry.index, 'cluster', caField], base64(caBundle));
      if (keys !== undefined) {
        documents.get(user.path)?.setIn(['users', user.index, 'user', 'client-certificate-data'], base64(keys.cert));
        documents
          .get(user.path)
          ?.setIn(['users', user.index, 'user', 'client-key-data'], base64(kubeconfigKey(keys.key)));
      }
      for (const [file, document] of documents) replaceFile(realpathSync(file), document.toString({ lineWidth: 0 }));
    },
  };
}
