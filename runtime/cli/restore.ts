// `shoal restore`: creates the first peer of a new cluster from a backup. Every check comes before the first write.

import { existsSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { index, peerId } from '../../cluster/ids.ts';
import {
  networkConfigKey,
  networkConfigObject,
  parseNetworkConfig,
} from '../../cluster/objects/network/network-config.ts';
import { keyOf, newborn } from '../../cluster/objects/objects.ts';
import { volumeKey } from '../../cluster/objects/kinds/storage.ts';
import { get } from '../../cluster/state/query.ts';
import { encodeState } from '../../cluster/state/snapshot.ts';
import type { State } from '../../cluster/state/state.ts';
import { authorityObject, keepAuthority, tokenKeysObject } from '../peer/authority.ts';
import { createEmptyVolume } from '../admin/machine/empty-volume.ts';
import { eraseSecrets } from '../admin/machine/erase.ts';
import { withSavedAddresses } from '../admin/machine/floating-ip-settings.ts';
import { openBackup } from '../admin/backup/open.ts';
import { restoredClaims } from '../../cluster/backup/restored-claims.ts';
import { withLayout } from '../admin/backup/layout.ts';
import { downloadImages, restoredImages } from '../admin/backup/restored-images.ts';
import { bornNow, restoredState } from '../admin/backup/restored-state.ts';
import { createAuthority } from '../api/http/certificates.ts';
import { initialNetworkConfig } from '../peer/network-settings.ts';
import { holdsPeer, refuseForeignFiles } from '../host/ownership.ts';
import { openDisk } from '../replication/disk.ts';
import { loadIdentity } from '../replication/libp2p/identity.ts';
import { readSettings, writeSettings } from '../peer/settings.ts';
import type { Settings } from '../peer/settings.ts';
import { describeBackup, localVolumes, noClaim, withSource } from './backup/backup.ts';
import type { VerifyFlags } from './backup/backup.ts';
import { merged, start } from './start.ts';
import type { StartFlags } from './start.ts';
import { notifySecretKey } from '../../cluster/objects/records/notifications.ts';
import { restoredSchedule } from '../../cluster/backup/saved-schedule.ts';
import { withoutCredentials } from '../../cluster/objects/records/backups/volume-task.ts';

export interface RestoreFlags extends StartFlags, VerifyFlags {
  readonly start: boolean;
  readonly allowEmptyVolumes?: boolean;
}

export async function restore(file: string | undefined, given: RestoreFlags): Promise<void> {
  const flags = { ...given, dir: resolve(given.dir) };
  await prepare(file, flags);
  console.log(`Restored into ${flags.dir} as a new cluster. Old kubeconfigs and tokens don't work with it.`);
  const first = flags.start ? 'Add' : 'Run it with `shoal start` or `shoal install`, then add';
  if (process.env['SHOAL_IN_CHORE'] !== '1') console.log(`${first} machines with \`shoal add\` or \`shoal join\`.`);
  if (flags.start) await start(flags);
}

async function prepare(file: string | undefined, flags: RestoreFlags): Promise<void> {
  const { dir } = flags;
  const origin = withSource(file, flags);
  // First, so that nobody is told to erase a peer for the sake of a backup that turns out to be useless.
  const { title, backup, contents, lost, key } = await openBackup(file, origin);
  console.log(describeBackup(title, backup));
  if (lost.length > 0) console.log(`warning: the repository no longer has ${lost.join(', ')}. The rest is restored.`);
  if (holdsPeer(dir) && readSettings(dir)?.isRestoring) eraseSecrets(dir);
  else if (holdsPeer(dir)) {
    throw new Error(`${dir} already holds a peer; choose another --dir, or erase it with \`shoal reset --dir ${dir}\``);
  }
  const network = parseNetworkConfig(get(backup.state, networkConfigKey));
  const chosen = await merged(
    {
      ...(network && {
        clusterCidr: network.clusterCIDR,
        podNetwork: network.backend,
        loadBalancer: network.loadBalancer,
      }),
      ...flags,
    },
    null,
  );
  const settings = {
    ...(network === null ? chosen : withSavedAddresses(chosen, network, console.log)),
    restoredFrom: origin.repository && withoutCredentials(origin.repository),
  };
  refuseForeignFiles(dir, settings);
  const sized = [];
  for (const claim of contents?.claims ?? [])
    if (contents)
      sized.push(
        await withLayout(backup.state, { ...claim, snapshot: claim.empty ?? claim.snapshot }, contents.repository),
      );
  const claims = restoredClaims(
    backup.state,
    { contents: contents && { ...contents, claims: sized }, allowsEmpty: flags.allowEmptyVolumes === true },
    bornNow,
  );
  const missing = localVolumes(backup.state)
    .filter(({ directory }) => !claims.has(volumeKey(basename(directory))))
    .filter(({ node, directory }) => node === settings.name && !existsSync(join(dir, directory)))
    // No pod would start on a volume without a claim, such as the one that a move has left behind.
    .filter(({ claim }) => flags.allowEmptyVolumes === true || claim !== noClaim)
    // Its pods wait, and `shoal volume restore` can fill it from another backup.
    .filter(({ claim }) => flags.allowEmptyVolumes === true || !lost.includes(`claim ${claim}`));
  if (missing.length > 0 && flags.allowEmptyVolumes !== true) {
    throw new Error(
      `${missing.map(({ claim }) => claim).join(', ')} would start empty; ` +
        `copy the data into ${join(dir, 'volumes')} first, or pass --allow-empty-volumes`,
    );
  }

  const authority = await createAuthority(settings.name);
  const fresh = [
    authorityObject(authority),
    tokenKeysObject(),
    networkConfigObject(initialNetworkConfig(dir, settings)),
  ].map(({ resource, object }) => ({ key: keyOf(resource, object), object: newborn(object, bornNow()) }));
  const source = {
    key: key.toString('base64'),
    repository: contents?.repository ?? null,
    isScheduled: file === undefined,
  };
  const schedule = restoredSchedule(backup.state, source, bornNow());
  console.log(
    schedule.length > 0
      ? 'The backup schedule is paused until you run `shoal backup schedule --resume`.'
      : 'This backup names no schedule. Set one with `shoal backup schedule`.',
  );
  if (get(backup.state, notifySecretKey) !== null)
    console.log('Notifications are paused until you run `shoal notify --resume`.');
  const state = restoredState(
    backup.state,
    [...fresh, ...schedule],
    settings.name,
    new Map([...claims, ...restoredImages(backup.state, contents)]),
  );
  writeSettings(dir, { ...settings, membership: 'member', isRestoring: true });
  for (const { directory } of missing) await createEmptyVolume(join(dir, directory));
  await downloadImages(dir, contents).catch(({ message }: Error) =>
    console.log(`warning: pushed images could not be restored, so push them again: ${message}`),
  );
  await writeLog(dir, settings, state);
  keepAuthority(dir, authority);
  writeSettings(dir, { ...settings, membership: 'member', isRestoring: undefined });
}

/** The peer records its addresses itself when it starts. */
async function writeLog(dir: string, { name, encryptionKeyFile: keyFile }: Settings, state: State): Promise<void> {
  const id = peerId(peerIdFromPrivateKey(await loadIdentity(dir)).toString());
  const meta = { index: index(state.revision), term: state.term, members: [{ id, name, addresses: [], voter: true }] };
  const written = Promise.withResolvers<void>();
  const disk = await openDisk(
    dir,
    (event) => {
      if (event.type !== 'disk-failed') return written.resolve();
      written.reject(new Error(`${event.message}; fix that, and run this again`));
    },
    keyFile === null ? {} : { keyFile },
  );
  const snapshot = { meta, data: encodeState(state) };
  disk.port.write({ token: 1, hard: { term: state.term, vote: null }, entries: [], snapshot });
  await written.promise.finally(() => disk.close());
}
