// Decides what `shoal add` does to each machine, and in which order.

import { previousRelease } from '../../../cluster/release.ts';
import { withoutCredentials } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Repository } from '../../../cluster/objects/records/backups/volume-task.ts';
import { differingKeys, networkFlags, networkSettingsIn } from '../chores/network.ts';
import { problemOf } from '../chores/health.ts';
import type { ClusterStatus } from '../chores/health.ts';
import { gpuWarnings } from './gpus.ts';
import { compareVersions } from './releases.ts';
import type { ReleaseFile } from './releases.ts';
import { engineFor, installPaths, missingPackages } from './software.ts';
import type { Packages } from './software.ts';
import type { Survey } from './survey.ts';

export interface Wanted {
  readonly worker: boolean;
  /** The machine is a witness, or is to become one. */
  readonly isWitness?: boolean | undefined;
  readonly openFirewall: boolean;
  /** The peer flags that were given, and the value of `--runtime` among them. */
  readonly peerArguments: readonly string[];
  readonly runtime: string | undefined;
  readonly releases: readonly ReleaseFile[];
  /** A new cluster starts from this. */
  readonly backup?: BackupSource | undefined;
}

export interface BackupSource {
  readonly repository: Repository;
  readonly key: Buffer;
  /** Flags of `shoal restore` that choose a backup. */
  readonly choice: readonly string[];
}

export interface Plan {
  readonly packages: Packages | null;
  readonly release: ReleaseFile | null;
  /** The firewall to open. */
  readonly firewall: string | null;
  /** What becomes of its peer. `reunite` is a restart that is left out if the others have found it by then. */
  readonly peer: 'create' | 'join' | 'restart' | 'reunite' | 'keep';
  /** Flags that tell it the new addresses. */
  readonly reunion?: readonly string[];
  readonly backup?: BackupSource | undefined;
}

export const hasJoined = ({ settings }: Survey): boolean => settings?.membership === 'member';

/** `status` is that of the cluster, if it answers. Throws if the machine can't be set up. */
export function planMachine(
  survey: Survey,
  wanted: Wanted,
  isFirst: boolean,
  status: ClusterStatus | null,
  reunion: readonly string[] = [],
): Plan {
  const { settings, shoal } = survey,
    release = chooseRelease(survey, wanted.releases);
  const packages = missingPackages(softwareOf(survey), wantedRuntime(survey, wanted));
  const firewall = wanted.openFirewall ? survey.firewall : null;
  if (isFirst && wanted.worker)
    throw new Error('a worker needs a cluster to join; add a member first, or name one too');
  if (
    survey.networks?.length === 0 &&
    !hasJoined(survey) &&
    !wanted.peerArguments.some((flag) => /^--node-ip=\d/.test(flag))
  )
    throw new Error('it has no IPv4 address, which nodes need to reach each other; a private one is enough');
  if (isFirst && wanted.backup !== undefined && hasJoined(survey))
    return { packages, release, firewall, peer: 'create', backup: settings?.isRestoring && wanted.backup };
  if (isFirst && settings !== null && (settings.membership !== 'none' || settings.join !== null)) {
    throw new Error(
      'it belongs or belonged to a cluster; name a member of that cluster too, or run `shoal uninstall` there first',
    );
  }
  if (isFirst) return { packages, release, firewall, peer: 'create', backup: wanted.backup };
  if (!hasJoined(survey)) return { packages, release, firewall, peer: 'join' };
  // An interrupted upgrade can leave the old release running from the new one's files.
  const running =
    [...(status?.members ?? []), ...(status?.workers ?? [])].find(({ name }) => name === settings?.name)?.version ??
    shoal?.version;
  const restarts =
    release !== null ||
    running !== shoal?.version ||
    !survey.isServing ||
    changesPeer(survey, wanted.peerArguments) ||
    // The ports of volumes' copies are opened only where QEMU is installed.
    (firewall !== null && (!survey.isFirewallOpen || packages?.names.some((name) => name.startsWith('qemu')) === true));
  if (restarts) return { packages, release, firewall, peer: 'restart', reunion };
  return { packages, release, firewall: null, peer: reunion.length > 0 ? 'reunite' : 'keep', reunion };
}

/** The cluster's own settings need no restart, except to replace a value that the peer would keep warning about. */
function changesPeer({ settings }: Survey, peerArguments: readonly string[]): boolean {
  const stored = settings?.network ?? {};
  return (
    peerArguments.some((argument) => !Object.values(networkFlags).includes(argument.replace(/=.*/s, ''))) ||
    differingKeys(networkSettingsIn(peerArguments), stored).some((key) => stored[key] !== undefined)
  );
}

/** A peer keeps the Docker that it runs on, wherever that came from. */
const softwareOf = (survey: Survey): ReadonlySet<string> =>
  hasJoined(survey) && runtimeOf(survey) === 'docker' ? new Set([...survey.has, 'dockerd']) : survey.has;

const wantedRuntime = (survey: Survey, wanted: Wanted): string =>
  wanted.isWitness === true ? 'none' : (wanted.runtime ?? runtimeOf(survey));

/** What to know about a machine's GPU before agreeing to change that machine. */
export function planWarnings(survey: Survey, wanted: Wanted): string[] {
  const [daemon] = engineFor(softwareOf(survey), wantedRuntime(survey, wanted));
  if (daemon === undefined) return gpuWarnings(survey.gpu, null);
  return gpuWarnings(survey.gpu, daemon === 'containerd' ? daemon : 'docker');
}

function runtimeOf(survey: Survey): string {
  const { runtime = 'auto', engine = null } = survey.settings ?? {};
  if (runtime === 'none' && !hasJoined(survey)) return 'auto';
  if (runtime !== 'auto' || !hasJoined(survey)) return runtime;
  return engine === null ? 'process' : engine.startsWith('containerd') ? 'containerd' : 'docker';
}

/** Null if the machine has this version or a newer one. It stays with the format that it has. */
function chooseRelease({ arch, has, shoal }: Survey, releases: readonly ReleaseFile[]): ReleaseFile | null {
  const version = releases[0]?.version;
  if (shoal !== null && compareVersions(shoal.version, version ?? previousRelease.version) >= 0) return null;
  const formats =
    shoal?.path === installPaths.deb
      ? ['deb']
      : shoal?.path === installPaths.archive || !has.has('apt-get')
        ? ['archive']
        : ['deb', 'archive'];
  const [found] = formats.flatMap((format) => releases.filter((file) => file.arch === arch && file.format === format));
  if (found !== undefined) return found;
  const name =
    formats[0] === 'deb'
      ? `shoal_${version ?? 'VERSION'}_${arch}.deb`
      : `shoal-${version ?? 'VERSION'}-linux-${arch}.tar.gz`;
  throw new Error(
    `it needs ${name}; build that with \`npm run release -- --arch ${arch}\`, or name its folder with --release`,
  );
}

/**
 * Lower goes first. A node that is down already comes before any that is up, the leader is the last member so that
 * there is one election, and newcomers join a cluster that is done with its restarts.
 */
export function rankOf(
  { settings, isServing, isWorker }: Survey,
  { peer }: Plan,
  status: ClusterStatus | null,
): number {
  if (peer === 'create') return 0;
  if (peer === 'join') return 6;
  if (isWorker && status?.quorum !== true) return 5;
  const node = settings?.name ?? '',
    member = status?.members.find(({ name }) => name === node);
  // Without a quorum all look unhealthy, but those that run may recover before their turn.
  if (!isServing) return 1;
  if (status === null || problemOf(status, node) !== null) return 2;
  return member === undefined ? 5 : member.leader ? 4 : 3;
}

export function describePlan(
  { shoal, has }: Survey,
  { packages, release, firewall, peer, reunion = [], backup }: Plan,
  cluster: string,
  isWorker: boolean,
  isWitness: boolean = false,
): string[] {
  const role = isWorker ? 'worker' : 'member';
  const last = {
    create: [
      `create the cluster "${cluster}"${backup ? ` from a backup in ${withoutCredentials(backup.repository.location)}` : ''}`,
    ],
    reunite: ['restart its peer, unless it has found the others by then; its pods keep running'],
    join: [`join "${cluster}" as a ${isWitness ? 'witness, which votes and runs nothing' : role}`],
    restart: ['restart its peer; its pods keep running'],
    keep: [],
  }[peer];
  return [
    ...(packages === null ? [] : [`install ${packages.names.join(', ')}`]),
    ...(has.has('other-arping') && packages?.names.includes('iputils-arping') === true
      ? ['remove arping, which conflicts with iputils-arping']
      : []),
    ...(release === null
      ? []
      : [
          `${shoal === null ? 'install Shoal' : `upgrade Shoal ${shoal.version} to`} ${release.version} from ${release.path.replace(`${process.cwd()}/`, '')}`,
        ]),
    ...(firewall === null ? [] : [`allow Shoal's ports and its pods' traffic in ${firewall}`]),
    ...(reunion.length === 0 ? [] : [`give its peer the new addresses: ${reunion.join(' ')}`]),
    ...last,
  ];
}
