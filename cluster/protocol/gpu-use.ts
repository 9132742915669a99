// The use of GPUs, as nodes report it to members, and members to users. It is measured on request and never stored.
//
//     GET /shoal/v1/gpus  → GpuList

import type { DriverState, GpuCard } from '../objects/records/nodes/gpus.ts';
import { bytesText } from '../objects/values/amounts.ts';

export const gpusPath = '/shoal/v1/gpus';

/** A node's own page. Only peers can ask for it. */
export const gpuUsePage = '/stats/gpus';

export interface NodeGpuUse {
  readonly cards: readonly CardSample[];
  /** Absent if the driver didn't list its processes. */
  readonly holdings?: readonly GpuHolding[] | undefined;
}

/** A figure is absent if the card doesn't report it. */
export interface CardSample {
  readonly id: string;
  /** The part of the driver's last sampling period in which the card worked. */
  readonly loadPercent?: number | undefined;
  readonly usedBytes?: number | undefined;
}

/** The memory that one container holds on one card. */
export interface GpuHolding {
  readonly card: string;
  /** The pod's uid. */
  readonly pod: string;
  readonly container: string;
  /** Absent if the card doesn't report it. */
  readonly bytes?: number | undefined;
}

export interface GpuList {
  readonly cards: readonly CardUse[];
  /** The nodes with GPUs that weren't asked, because there are too many. */
  readonly omittedNodes: number;
}

export interface CardUse extends GpuCard, CardSample {
  readonly node: string;
  /** NVIDIA's index, or the name of the render device. */
  readonly name: string;
  /** Only for NVIDIA's cards. */
  readonly driver?: DriverState | undefined;
  /** Largest first, and only those whose pods the caller may list. */
  readonly users: readonly CardUser[];
}

/** A compose service or another workload, with the sum over its replicas. */
export interface CardUser {
  readonly namespace: string;
  readonly name: string;
  readonly bytes?: number | undefined;
}

/** The cells that the commands and the dashboard show for a card. `unknown` stands for what wasn't measured. */
export function cardTexts(card: CardUse, unknown: string): { load: string; memory: string; users: string[] } {
  const { loadPercent, usedBytes, memoryBytes, users } = card;
  const used = usedBytes === undefined ? unknown : bytesText(usedBytes);
  return {
    load: loadPercent === undefined ? unknown : `${loadPercent}%`,
    memory: memoryBytes === undefined ? used : `${used} of ${bytesText(memoryBytes)}`,
    users: users.map(({ namespace, name, bytes }) =>
      bytes === undefined ? `${namespace}/${name}` : `${namespace}/${name} ${bytesText(bytes)}`,
    ),
  };
}

/** The sum, or undefined if one of the amounts is unknown. */
export const totalBytes = (parts: readonly { readonly bytes?: number | undefined }[]): number | undefined =>
  parts.reduce<number | undefined>(
    (sum, { bytes }) => (sum === undefined || bytes === undefined ? undefined : sum + bytes),
    0,
  );
