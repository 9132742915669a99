// Turns the members' own kubeconfigs into entries that work from this computer, which may know a machine by another
// address than its cluster does.

import { isIPv4, isIPv6 } from 'node:net';
import { parse } from 'yaml';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { ClusterEntries, SavedCluster, Server } from './user-kubeconfig.ts';
import { computer } from '../../client/computer.ts';

export interface MemberAccess {
  readonly ca: string;
  readonly user: NonNullable<ClusterEntries['user']>;
  /** The node that wrote it. */
  readonly name: string;
  /** By node, and `virtual-ip`. */
  readonly urls: ReadonlyMap<string, string>;
}

export interface Member {
  readonly access: MemberAccess;
  /** Where ssh found it. */
  readonly hostname: string;
}

/** Every member's certificate has this name. */
const apiName = 'kubernetes';

/** Takes only addresses and certificates: a kubeconfig can also name programs to run. */
export function parseMemberKubeconfig(text: string, hostIP: string): MemberAccess {
  const config: unknown = parse(text, { schema: 'failsafe' }),
    clusters = listAt(config, 'clusters');
  const user = at(listAt(config, 'users')[0], 'user'),
    urlOf = (entry: unknown): string => textAt(at(entry, 'cluster'), 'server');
  return {
    ca: textAt(at(clusters[0], 'cluster'), 'certificate-authority-data'),
    user: { cert: textAt(user, 'client-certificate-data'), key: textAt(user, 'client-key-data') },
    name: textAt(config, 'current-context'),
    urls: new Map(
      clusters.map((entry) => [
        textAt(entry, 'name'),
        urlOf(entry).replace(/\/\/(127\.0\.0\.1|localhost):/, `//${hostIP}:`),
      ]),
    ),
  };
}

/** A CA that is being rotated is a bundle of two. */
export function sharesAuthority(a: string, b: string): boolean {
  const certificates = (ca: string): string[] =>
    Buffer.from(ca, 'base64')
      .toString()
      .match(/-----BEGIN[^]+?-----END/g) ?? [];
  return certificates(a).some((pem) => certificates(b).includes(pem));
}

/** Whether a server is a node's own address, which may change, and then even be another member's. */
export const isNodeAddress = ({ url, tlsName }: Server): boolean =>
  tlsName === undefined && isIPv4(URL.parse(url)?.hostname ?? '');

/** `members` is not empty. A context follows its node's address, but keeps any other server for as long as that answers. */
export async function chooseServers(
  cluster: string,
  members: readonly Member[],
  saved: SavedCluster | null,
  isUp: typeof answers = answers,
): Promise<Map<string, Server>> {
  const ca = members[0]?.access.ca ?? '',
    urls = new Map(members.flatMap(({ access }) => [...access.urls]));
  const probes = new Map<string, Promise<boolean>>();
  function probe(server: Server): Promise<boolean> {
    const key = `${server.url} ${server.tlsName}`,
      result = probes.get(key) ?? isUp(server, ca);
    probes.set(key, result);
    return result;
  }
  async function firstUp(candidates: readonly (Server | undefined)[], fallback: Server): Promise<Server> {
    const known = candidates.filter((server) => server !== undefined),
      up = await Promise.all(known.map(probe));
    return known[up.indexOf(true)] ?? fallback;
  }
  const servers = new Map(
    await Promise.all(
      [...urls].map(async ([node, url]) => {
        const context = `${cluster}/${node}`,
          kept = saved?.servers.get(context),
          host = members.find(({ access }) => access.name === node)?.hostname;
        const preferred = kept === undefined || isNodeAddress(kept) ? { url } : kept;
        return [context, await firstUp([preferred, { url }, kept, serverBySsh(host ?? '', url)], preferred)] as const;
      }),
    ),
  );
  const current = [...servers.values()].find(({ url }) => url === saved?.servers.get(cluster)?.url);
  const first = servers.get(`${cluster}/${members[0]?.access.name}`) ?? { url: '' };
  return new Map([
    [
      cluster,
      await firstUp([servers.get(`${cluster}/virtual-ip`), current, first, ...servers.values()], current ?? first),
    ],
    ...servers,
  ]);
}

/** A member's API under the name by which ssh knows its machine. A URL can't hold the zone of a link-local address. */
export function serverBySsh(host: string, ownUrl: string): Server | undefined {
  if (host === '' || host.includes('%')) return undefined;
  return { url: `https://${isIPv6(host) ? `[${host}]` : host}:${new URL(ownUrl).port || 443}`, tlsName: apiName };
}

/** Whether a member of the cluster with this CA is there. */
export const answers = (server: Server, ca: string): Promise<boolean> => computer().handshake(server, ca);
