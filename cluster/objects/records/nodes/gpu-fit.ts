// Whether a node has the GPUs that a pod needs, whatever else runs there.

import { gpusOn, nvidiaCardsOf, offersOwnCards } from './gpus.ts';
import type { DriverState, NodeGpus } from './gpus.ts';
import type { Node } from '../../types.ts';
import { concernsGpus, gpuRequestOf } from '../../kinds/gpu-requests.ts';
import type { GpuNeed, GpuPod } from '../../kinds/gpu-requests.ts';

export interface GpuLack {
  /** Follows "has" or "had". */
  readonly what: string;
  /** The node has the card, and its driver may answer again. */
  readonly isPassing: boolean;
}

/** Null if the node has all that the pod shares, and all that the pods beside it need. */
export function gpuLackFor(pod: GpuPod, node: Pick<Node, 'metadata'>): GpuLack | null {
  if (!concernsGpus(pod)) return null;
  const { shared, beside } = gpuRequestOf(pod);
  const gpus = gpusOn(node);
  const own = [...shared.values()].flatMap((need) => lackOf(need, gpus) ?? []);
  // A driver's trouble must not keep a database from starting.
  const others = [...beside].flatMap(([name, need]) => {
    const lack = lackOf(need, gpus);
    if (lack === null || lack.isPassing) return [];
    return [{ ...lack, what: `${lack.what} for ${name}` }];
  });
  const lacks = [...own, ...others];
  return lacks.find(({ isPassing }) => !isPassing) ?? lacks[0] ?? null;
}

/** Whoever installs NVIDIA's device plugin on a node offers its cards to all namespaces, as on Kubernetes. */
export function needsGrantFor(pod: GpuPod, gpus: NodeGpus): boolean {
  const { shared, isExclusive } = gpuRequestOf(pod);
  return shared.size > 0 || (isExclusive && offersOwnCards(gpus));
}

const lasting = (what: string): GpuLack => ({ what, isPassing: false });
const passing = (what: string): GpuLack => ({ what, isPassing: true });

const driverLacks: Readonly<Record<DriverState, GpuLack | null>> = {
  ready: null,
  missing: lasting('no NVIDIA driver'),
  late: passing("an NVIDIA driver that isn't loaded"),
  mismatch: passing('an upgraded NVIDIA driver that needs a reboot'),
  hung: passing("an NVIDIA driver that doesn't answer"),
  failed: passing('an NVIDIA driver that fails'),
  'toolkit-missing': lasting('no NVIDIA Container Toolkit'),
  'toolkit-failed': passing('an NVIDIA Container Toolkit that fails'),
  'cdi-off': lasting('a container engine without CDI'),
};

export function lackOf({ nvidia, files = [], cdi = [] }: GpuNeed, gpus: NodeGpus): GpuLack | null {
  const absentFile = files.map(sourceOf).find((source) => filesUnder(source, gpus).length === 0);
  if (absentFile !== undefined) return lasting(`no GPU at ${absentFile}`);
  const absentName = cdi.find((name) => !gpus.cdi.includes(name));
  if (absentName !== undefined) return lasting(`no CDI device ${absentName}`);
  return nvidia === undefined ? null : nvidiaLackOf(nvidia, gpus);
}

function nvidiaLackOf(wanted: NonNullable<GpuNeed['nvidia']>, gpus: NodeGpus): GpuLack | null {
  if (gpus.nvidia === undefined) return lasting('no NVIDIA GPU');
  const { state, wasReady = false } = gpus.nvidia;
  const trouble = wasReady && driverLacks[state] !== null ? passing(driverLacks[state].what) : driverLacks[state];
  const ids = nvidiaCardsOf(gpus).map(({ id }) => id);
  // Until the driver has answered, the list of cards is a guess.
  if (trouble !== null && gpus.nvidia.version === undefined) return trouble;
  if (typeof wanted === 'object') {
    const absent = wanted.find((id) => cardNamed(id, ids) === undefined);
    return absent === undefined ? trouble : lasting(`no NVIDIA GPU ${absent}`);
  }
  const count = cardCountOf(wanted);
  return ids.length < count ? lasting(`fewer than ${count} NVIDIA GPUs`) : trouble;
}

/** The UUID of the card with this index or UUID. */
export const cardNamed = (name: string, uuids: readonly string[]): string | undefined =>
  uuids.find((uuid, index) => uuid === name || String(index) === name);

/** The fewest NVIDIA cards that satisfy the need. */
export function cardCountOf(wanted: GpuNeed['nvidia']): number {
  if (wanted === 'all') return 1;
  return typeof wanted === 'object' ? wanted.length : (wanted ?? 0);
}

const sourceOf = (entry: string): string => entry.slice(0, entry.indexOf(':'));

/** The node's device files at or in `source`. */
const filesUnder = (source: string, { files }: NodeGpus): string[] =>
  files.filter((file) => file === source || file.startsWith(`${source}/`));

/** A folder becomes the files in it, which is all that containerd accepts. */
export function deviceFilesFor(
  entries: readonly string[],
  gpus: NodeGpus,
): { source: string; target: string; permissions: string }[] {
  return entries.flatMap((entry) => {
    const [from = '', to = '', permissions = ''] = entry.split(':');
    return filesUnder(from, gpus).map((source) => ({ source, target: to + source.slice(from.length), permissions }));
  });
}
