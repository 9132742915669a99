// A node's GPUs and the state of their driver, as an annotation of its Node.

import { memoize } from '../../../memoize.ts';
import { shoalKey } from '../../keys.ts';
import type { Node } from '../../types.ts';
import { count, having, listOf, oneOf, optional, text } from '../../values/shape.ts';

export const nodeGpusAnnotation = shoalKey('gpus');

export interface NodeGpus {
  /** NVIDIA's come first, in the order of their indexes. They stay listed while their driver doesn't answer. */
  readonly cards: readonly GpuCard[];
  /** Absent on a node without an NVIDIA card. */
  readonly nvidia?: NvidiaDriver | undefined;
  /** The device files of Intel's and AMD's interfaces, such as /dev/dri/renderD128 and /dev/kfd. */
  readonly files: readonly string[];
  /** Other vendors' CDI devices, such as `amd.com/gpu=0`. */
  readonly cdi: readonly string[];
}

export interface GpuCard {
  /** `nvidia`, `amd`, `intel`, or else the name of the kernel's driver. */
  readonly vendor: string;
  /** NVIDIA's UUID, or its PCI address until the driver has answered. For others, the render device's path. */
  readonly id: string;
  readonly model: string;
  /** Absent if it is unknown, or the card uses the node's memory. */
  readonly memoryBytes?: number | undefined;
}

export const driverStates = [
  'ready',
  /** The node has a card, but no `nvidia-smi`. */
  'missing',
  /** The kernel module isn't loaded, or not yet. */
  'late',
  /** The libraries were upgraded, and the loaded module is still the old one. */
  'mismatch',
  /** `nvidia-smi` doesn't return. */
  'hung',
  /** `nvidia-smi` fails in another way, as when a card has fallen off the bus. */
  'failed',
  /** The node has no `nvidia-ctk`. */
  'toolkit-missing',
  /** `nvidia-ctk` fails, or its file can't be written. */
  'toolkit-failed',
  /** The engine has no CDI, or has it turned off. */
  'cdi-off',
] as const;

export type DriverState = (typeof driverStates)[number];

export interface NvidiaDriver {
  /** New containers get cards only while it is `ready`. Running ones stay in every state. */
  readonly state: DriverState;
  /** The driver's version when it last answered. */
  readonly version?: string | undefined;
  /** It was `ready` before this trouble, so the node may hold the volumes of GPU services. */
  readonly wasReady?: true | undefined;
  /** What the failing tool said. */
  readonly detail?: string | undefined;
  /** Set if a device plugin offers `nvidia.com/gpu` in the peer's place. Its time slices hold no card. */
  readonly plugin?: 'cards' | 'slices' | undefined;
}

export const noGpus: NodeGpus = { cards: [], files: [], cdi: [] };

const isNodeGpus = having({
  cards: listOf(having({ vendor: text, id: text, model: text, memoryBytes: optional(count) })),
  nvidia: optional(
    having({
      state: oneOf(...driverStates),
      version: optional(text),
      wasReady: optional(oneOf(true)),
      detail: optional(text),
      plugin: optional(oneOf('cards', 'slices')),
    }),
  ),
  files: listOf(text),
  cdi: listOf(text),
});

/** Users can edit a Node, so an annotation that isn't valid counts as none. */
export const gpusOn = memoize(({ metadata }: Pick<Node, 'metadata'>): NodeGpus => {
  const annotation = metadata.annotations?.[nodeGpusAnnotation];
  if (annotation === undefined) return noGpus;
  try {
    const parsed: unknown = JSON.parse(annotation);
    return isNodeGpus(parsed) ? (parsed as NodeGpus) : noGpus;
  } catch {
    return noGpus;
  }
});

/** A card's position in this list is its index. */
export const nvidiaCardsOf = ({ cards }: NodeGpus): GpuCard[] => cards.filter(({ vendor }) => vendor === 'nvidia');

/** Whether the peer itself offers `nvidia.com/gpu`. Until it can hand a card over, an amount patched into the Node stays. */
export const offersOwnCards = ({ nvidia }: NodeGpus): boolean =>
  (nvidia?.state === 'ready' || nvidia?.wasReady === true) && nvidia.plugin === undefined;

export const hasGpus = ({ cards, nvidia, files, cdi }: NodeGpus): boolean =>
  cards.length > 0 || nvidia !== undefined || files.length > 0 || cdi.length > 0;
