// A volume whose `driver_opts` name an NFS export, as a PersistentVolume for one claim. Only an administrator can create that.

import type { ObjectInput } from '../../../../sdk/client.ts';
import { hashOf, managedByLabel, manager, sourceAnnotation, unlessEmpty } from './context.ts';
import type { Manifest } from './context.ts';
import type { Volume } from './project.ts';

export interface NfsExport {
  /** The value of its claim's source annotation. */
  readonly source: string;
  readonly server: string;
  readonly path: string;
  readonly options: readonly string[];
}

/** The API wants a size, which limits nothing on an export. */
export const nfsSize = '1Gi';

/**
 * The NFS export that a volume's `driver_opts` name. Null unless the options are those of an export, and nothing else.
 */
export function nfsExportOf({ driver_opts: given = {} }: Volume): NfsExport | null {
  const { type, o = '', device = '', ...others } = given;
  const all = String(o)
    .split(',')
    .map((each) => each.trim())
    .filter(Boolean);
  const [, host, path] = /^(?:([^/]*):)?(\/.*)$/.exec(String(device)) ?? [];
  const server = (all.find((each) => each.startsWith('addr='))?.slice('addr='.length) ?? host)?.replaceAll(
    /^\[|]$/g,
    '',
  );
  if (!/^nfs4?$/.test(String(type)) || unlessEmpty(others) || !path || !server || !/^[\w:][\w.:-]*$/.test(server))
    return null;
  const version = type === 'nfs4' && !all.some((each) => /^(nfs)?vers=/.test(each)) ? ['vers=4'] : [];
  const options = [...all.filter((each) => !each.startsWith('addr=')), ...version];
  return { source: `nfs:${server}:${path}`, server, path, options };
}

export const nfsVolumeOf = (
  { source, server, path, options }: NfsExport,
  namespace: string,
  claim: string,
): Manifest => ({
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name: `${namespace}.${claim}.${hashOf(source)}`, labels: { [managedByLabel]: manager } },
  spec: {
    capacity: { storage: nfsSize },
    accessModes: ['ReadWriteMany'],
    persistentVolumeReclaimPolicy: 'Retain',
    claimRef: { namespace, name: claim },
    mountOptions: unlessEmpty(options),
    nfs: { server, path },
  },
});

export const isNfs = (claim: ObjectInput | undefined): boolean =>
  claim?.metadata.annotations?.[sourceAnnotation]?.startsWith('nfs:') === true;
