// The names that a peer creates in its data directory. Whatever has another name, at any level, is someone else's.

import { existsSync } from 'node:fs';
import { join } from 'node:path';

export interface Entry {
  readonly name: RegExp | ((name: string, parent: string) => boolean);
  /** `file`: never a directory. `tree`: a directory with all that is in it. A layout: a directory that others may use too. */
  readonly holds: 'file' | 'tree' | Layout;
}

export type Layout = readonly Entry[];

const uid = '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}';
const exactly = (patterns: readonly string[]): RegExp => new RegExp(`^(${patterns.join('|').replaceAll('.', '\\.')})$`);

/** Includes the drafts that `replaceFile` leaves in a crash. */
const files = (...patterns: string[]): Entry => ({
  name: exactly(patterns.flatMap((each) => [each, `.${each}.shoal-\\d+`])),
  holds: 'file',
});
const trees = (...patterns: string[]): Entry => ({ name: exactly(patterns), holds: 'tree' });
const folder = (pattern: string, ...holds: Entry[]): Entry => ({ name: exactly([pattern]), holds });

/** A worker's own credentials. They have another name than a member's, because they are no administrator's. */
export const workerKubeconfig = (dir: string): string => join(dir, 'worker.kubeconfig');

/** Where a drill restores a claim. It may have a file system mounted in it. */
export const drillScratch = (dir: string): string => join(dir, 'volumes', 'shoal-drill');

export const logLayout: Layout = [
  files('\\d{12}.log', '\\d{15}.snapshot(.tmp)?', '(next|reserve).tmp', '(spare|reserve|slack)-\\d+'),
];

export const podUidPattern = exactly([uid]);
/** Marks the directory of a pod whose uid is no UUID. */
export const podMarker = '.shoal-pod';

export const isPodDirectory = (name: string, parent: string): boolean =>
  podUidPattern.test(name) || existsSync(join(parent, name, podMarker));

/** Leads to a pod's folder in the kubelet's root directory, if its volumes are there. */
export const kubeletPodLink = 'kubelet';

export const podLayout: Layout = [trees('volumes', 'subpaths', 'etc', 'ready'), files(podMarker, kubeletPodLink)];
export const podsLayout: Layout = [{ name: isPodDirectory, holds: podLayout }, trees('.probe')];

/** In a kubelet's directory outside the data directory, this file names the data directory of the peer that uses it. */
export const kubeletDirMarker = '.shoal-owner';
export const kubeletRootFolders: readonly string[] = ['pods', 'plugins', 'plugins_registry', 'device-plugins'];
export const kubeletRootLayout: Layout = [trees(...kubeletRootFolders, 'pod-resources')];
export const podLogsLayout: Layout = [trees('[a-z\\d-]+_[^_]+_[\\w%-]+')];
export const containerLinksLayout: Layout = [files('[^_]+_[a-z\\d-]+_[a-z\\d-]+-[0-9a-f]{64}.log')];
/** Stands in for the kubelet's directories where those are taken. */
export const ownKubeletLayout: Layout = [
  ...kubeletRootLayout,
  folder('logs', folder('pods', ...podLogsLayout), folder('containers', ...containerLinksLayout)),
];

export const disksLayout: Layout = [files('[0-9a-f]{16}')];

/** The mount points of a replicated volume. Whatever is mounted there stays. */
const attachmentEntry = folder(`pvc-${uid}.[\\w-]+`, files('disk'), folder('mount'));

const runtimeLayout: Layout = [
  files(
    'tiny',
    'shim.sh',
    'peer',
    'docker-socket',
    'pulled-images.json',
    'image-journal.json',
    'registry-pulls.json',
    'pod-addresses',
    'volume-tasks(-\\d+)?.lock',
  ),
  files('kubelet-dirs.json', 'devices.json', 'exchange', 'io-cost.json'),
  folder('containers|sandboxes', trees('[0-9a-f]{64}')),
  folder('messages', files('shoal_[^/]+')),
  folder('hostnames|images-set-aside', files('[0-9a-f]{64}')),
  folder('logs', trees('[\\w-]+_\\d+')),
  folder('disks|filesystems', ...disksLayout),
  folder('csi', files('[0-9a-f]{64}.json')),
  trees('fence', 'trial'),
];

/** The parts of a data directory, each of which is erased as a whole. */
export const parts = {
  settings: [files('settings.json')],
  identity: [files('identity.key')],
  /** The log comes before its key, so that an interrupted erasure never leaves a log that can't be opened. */
  secrets: [
    folder('tls', files('ca.crt', 'ca.key', 'previous.crt', 'cross-signed.crt')),
    files('(worker.)?kubeconfig', 'wireguard.key'),
    folder('log(.new|.replaced)?', ...logLayout),
    files('disk.key'),
  ],
  images: [folder('image-store', files('[0-9a-f]{64}-\\d+.zst', `${uid}.tmp`), trees('backup'))],
  process: [files('pid', `lock(.${uid})?`)],
  pods: [
    folder('runtime', ...runtimeLayout),
    folder('kept-logs', files('[0-9a-f]{32}.(json|log|tmp)')),
    folder('usage-history', trees('day-\\d+')),
    folder('pods', ...podsLayout),
    folder('attachments', attachmentEntry),
    folder('kubelet', ...ownKubeletLayout),
  ],
  volumes: [
    folder(
      'volumes',
      trees(`(pvc|point)-${uid}(~|~erased)?`, 'shoal-snapshot(-\\d+)?', 'shoal-drill'),
      files(
        `pvc-${uid}.[\\w-]+.(img~?|state)`,
        `point-${uid}(~erased)?`,
        `(pvc|point)-${uid}~deleted`,
        'shoal-disk-speed',
      ),
    ),
  ],
} as const satisfies Record<string, Layout>;

export type Part = keyof typeof parts;

/** The fencing watchdog's records, which root keeps in memory. */
export const watchdogLayout: Layout = [files('(heartbeat|[^/]+.(json|killed))(.\\d+)?')];

/** What Node's compile cache puts into a directory. */
export const compileCacheLayout: Layout = [trees('v\\d+.\\d+.\\d+-[\\w-]+')];
