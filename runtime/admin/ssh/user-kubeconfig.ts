// A cluster's entries in the user's kubeconfig: the user and context NAME, and a context NAME/NODE for each member.
// Everything else in the file stays as it is.

import { existsSync, mkdirSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import { YAMLMap, YAMLSeq, isMap, isSeq, parseDocument } from 'yaml';
import { textAt } from '../../../cluster/objects/fields.ts';
import { isShoalAuthority, readKubeconfig } from '../../client/kubeconfig-files.ts';
import { replaceFile } from '../../host/replace-file.ts';
import { readTextFile } from '../../host/text-file.ts';

export interface Server {
  readonly url: string;
  /** Set if the URL's host is not in the server's certificate. */
  readonly tlsName?: string | undefined;
  /** The user has given it a proxy, so a direct connection says nothing about it. */
  readonly hasProxy?: boolean;
}

export interface SavedCluster {
  /** In base64, as a kubeconfig has it. */
  readonly ca: string;
  /** By context. */
  readonly servers: ReadonlyMap<string, Server>;
  readonly isCurrent: boolean;
}

export interface ClusterEntries extends Pick<SavedCluster, 'ca' | 'servers'> {
  /** Null keeps the saved user. */
  readonly user: { readonly cert: string; readonly key: string } | null;
}

const caField = 'certificate-authority-data';
const belongsTo = (cluster: string, name: string): boolean => name === cluster || name.startsWith(`${cluster}/`);

/** The file that kubectl would write to, unless a peer or `shoal dev` owns that and would overwrite it. */
export function kubeconfigPath(cluster: string, env: NodeJS.ProcessEnv = process.env): string {
  const listed = (env['KUBECONFIG'] ?? '')
    .split(delimiter)
    .filter((path) => path !== '' && !['identity.key', 'peer-1'].some((name) => existsSync(join(dirname(path), name))));
  const existing = listed.filter((path) => existsSync(path));
  const defining = existing.find((path) => readKubeconfig([path]).contexts.some(({ name }) => name === cluster));
  return resolve(defining ?? existing[0] ?? listed[0] ?? join(homedir(), '.kube', 'config'));
}

/**
 * What the user's kubeconfig has saved about a cluster. Null if there is no such context. Throws if saving the cluster
 * would overwrite something else.
 */
export function readSavedCluster(path: string, cluster: string): SavedCluster | null {
  if (!existsSync(path)) return null;
  const { clusters, contexts, users, contextNames, currentContext } = readKubeconfig([path]);
  const ours = clusters.filter(
    ({ name, fields }) => belongsTo(cluster, name) && isShoalAuthority(textAt(fields, caField)),
  );
  const isTaken =
    clusters.some((entry) => belongsTo(cluster, entry.name) && !ours.includes(entry)) ||
    contexts.some(
      (context) =>
        !ours.includes(context.cluster) && (belongsTo(cluster, context.name) || context.user?.name === cluster),
    ) ||
    (ours.length === 0 && [...users.map(({ name }) => name), ...contextNames].includes(cluster));
  if (isTaken) throw new Error(`${path} uses the name "${cluster}" for something else; choose another with --cluster`);
  const main = contexts.find(({ name }) => name === cluster);
  return main === undefined
    ? null
    : {
        ca: textAt(main.cluster.fields, caField),
        isCurrent: belongsTo(cluster, currentContext ?? ''),
        servers: new Map(
          ours.map(({ name, fields }) => [
            name,
            {
              url: textAt(fields, 'server'),
              tlsName: textAt(fields, 'tls-server-name') || undefined,
              hasProxy: textAt(fields, 'proxy-url') !== '',
            },
          ]),
        ),
      };
}

/** Returns whether the cluster is the current context. It becomes that only if there is none. */
export function saveCluster(path: string, cluster: string, { ca, servers, user }: ClusterEntries): boolean {
  readSavedCluster(path, cluster);
  // The failsafe schema keeps every value as it is spelled.
  const document = parseDocument(existsSync(path) ? readTextFile(path) : '', { schema: 'failsafe' });
  const root: YAMLMap = isMap(document.contents) ? document.contents : new YAMLMap();
  Object.assign(document, { contents: Object.assign(root, { flow: false }) });
  if (!root.has('kind'))
    for (const [key, value] of [
      ['apiVersion', 'v1'],
      ['kind', 'Config'],
    ])
      root.set(key, value);

  for (const [name, { url, tlsName }] of servers) {
    setFields(root, 'cluster', name, { server: url, [caField]: ca, 'tls-server-name': tlsName });
    setFields(root, 'context', name, { cluster: name, user: cluster });
  }
  if (user !== null)
    setFields(root, 'user', cluster, { 'client-certificate-data': user.cert, 'client-key-data': user.key });

  const isGone = (entry: YAMLMap): boolean => belongsTo(cluster, nameOf(entry)) && !servers.has(nameOf(entry));
  const contexts = listOf(root, 'context'),
    clusters = listOf(root, 'cluster'),
    current = String(root.get('current-context') ?? '');
  const losesCurrent = contexts.items.some((entry) => isGone(entry) && nameOf(entry) === current);
  contexts.items = contexts.items.filter((entry) => !isGone(entry));
  clusters.items = clusters.items.filter(
    (entry) =>
      !isGone(entry) || contexts.items.some((context) => context.getIn(['context', 'cluster']) === nameOf(entry)),
  );
  if (losesCurrent || ['', 'null'].includes(current)) root.set('current-context', document.createNode(cluster));

  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  replaceFile(
    existsSync(path) ? realpathSync(path) : path,
    document.toString({ lineWidth: 0, indentSeq: false, defaultKeyType: 'PLAIN', defaultStringType: 'QUOTE_DOUBLE' }),
  );
  return belongsTo(cluster, String(root.get('current-context')));
}

const nameOf = (entry: YAMLMap): string => (isMap(entry) ? String(entry.get('name')) : '');

function listOf(root: YAMLMap, section: string): YAMLSeq<YAMLMap> {
  const found = root.get(`${section}s`),
    list = isSeq<YAMLMap>(found) ? found : new YAMLSeq<YAMLMap>();
  root.set(`${section}s`, Object.assign(list, { flow: false }));
  return list;
}

/** Fields that the user has added, such as a namespace or a proxy, stay. */
function setFields(
  root: YAMLMap,
  section: string,
  name: string,
  fields: Readonly<Record<string, string | undefined>>,
): void {
  const list = listOf(root, section),
    entry = list.items.find((each) => nameOf(each) === name) ?? new YAMLMap();
  if (!list.items.includes(entry)) {
    entry.set('name', name);
    list.add(entry);
  }
  const found = entry.get(section),
    map = isMap(found) ? found : new YAMLMap();
  entry.set(section, map);
  for (const [key, value] of Object.entries(fields)) {
    if (value === undefined) map.delete(key);
    else map.set(key, value);
  }
}
