// The StorageClass `replicated`, its parameters, and the PersistentVolumes that it provisions.

import { replicatedLimits } from '../../limits/replicated-volumes.ts';
import { compareQuantities, quantityValue } from '../quantity.ts';
import { awaitsDataDeletion, classNameOf, requestedSize } from './storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from './storage.ts';
import type { KubeObject, Node } from '../types.ts';
import { shoalKey } from '../keys.ts';

export const replicatedProvisioner = 'replicated.shoal.dev';
export const replicatedClassName = 'replicated';
/** Keeps a PersistentVolume until the nodes that are up have deleted its copies. */
export const replicatedDataFinalizer = 'shoal.dev/replicated-data';
/** On a PersistentVolume, these start as the class's parameters. An administrator may change them. */
export const copiesAnnotation = 'shoal.dev/copies';
export const minCopiesAnnotation = 'shoal.dev/min-copies';
/** On a PersistentVolume, this starts as a parameter too. A claim may also have it, and then takes precedence. */
export const writeThroughAnnotation = 'shoal.dev/write-through';
/** On a claim. With `false`, its file system journals only metadata, and with `true` also a database's data. */
export const dataJournalAnnotation = shoalKey('data-journal');
/** On a claim. With `true`, its size is no limit, and its volume grows before it is full. */
export const autoGrowAnnotation = shoalKey('auto-grow');

/**
 * On the temporary claim through which a move or a restore fills a volume. The copy is synced as a whole, so syncing or
 * journaling each write would only slow it. The claim that gets the volume doesn't inherit these.
 */
export const fillingAnnotations = { [writeThroughAnnotation]: 'never', [dataJournalAnnotation]: 'false' } as const;

const writeThroughSettings = ['auto', 'always', 'never'] as const;
export type WriteThroughSetting = (typeof writeThroughSettings)[number];

/** The minimum that the volume gets back once the cluster has enough servers. */
export const formerMinCopiesAnnotation = shoalKey('former-min-copies');

export interface Redundancy {
  readonly copies: number;
  /** Writes wait while fewer copies take them. */
  readonly minCopies: number;
}

/** Reads a class's parameters. Returns a message if they are invalid. */
export function parseRedundancy(parameters: Readonly<Record<string, string | undefined>> = {}): Redundancy | string {
  const { copies: copiesText, minCopies: minText, writeThrough, ...others } = parameters;
  const [unknown] = Object.keys(others).sort();
  if (unknown !== undefined)
    return `unknown parameter "${unknown}"; the parameters are copies, minCopies and writeThrough`;
  if (!isWriteThroughSetting(writeThrough ?? 'auto'))
    return `writeThrough must be auto, always or never, not "${writeThrough}"`;
  const copies = countOf(copiesText, replicatedLimits.copiesDefault);
  if (!(copies >= 1 && copies <= replicatedLimits.copiesMax)) {
    return `copies must be a whole number from 1 to ${replicatedLimits.copiesMax}, not "${copiesText}"`;
  }
  const minCopies = countOf(minText, Math.min(copies, replicatedLimits.minCopiesDefault));
  if (!(minCopies >= 1 && minCopies <= copies))
    return `minCopies must be a whole number from 1 to ${copies}, not "${minText}"`;
  return { copies, minCopies };
}

const countOf = (text: string | undefined, fallback: number): number =>
  text === undefined ? fallback : /^\d+$/.test(text) ? Number(text) : NaN;

export const redundancyOf = ({ metadata: { annotations = {} } }: PersistentVolume): Redundancy | string =>
  parseRedundancy({ copies: annotations[copiesAnnotation], minCopies: annotations[minCopiesAnnotation] });

const isWriteThroughSetting = (text: string | undefined): text is WriteThroughSetting =>
  writeThroughSettings.some((setting) => setting === text);

export const writeThroughOf = (claim: KubeObject | null, volume: KubeObject | null): WriteThroughSetting =>
  [claim, volume].map((each) => each?.metadata.annotations?.[writeThroughAnnotation]).find(isWriteThroughSetting) ??
  'auto';

export const growsByItself = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[autoGrowAnnotation] === 'true';

export const skipsDataJournal = (claim: KubeObject | null): boolean =>
  claim?.metadata.annotations?.[dataJournalAnnotation] === 'false';

/** Whether the volume is a replicated one. Its name is also that of its record, and is safe to use as a file name. */
export const isReplicatedVolume = ({ metadata, spec: { csi } }: PersistentVolume): boolean =>
  csi?.driver === replicatedProvisioner && csi.volumeHandle === metadata.name;

/** With the value `none`, the node gets no new copies. Its pods can still mount volumes. */
export const volumeCopiesLabel = 'shoal.dev/volume-copies';

export const refusesCopies = ({ metadata }: Node): boolean => metadata.labels?.[volumeCopiesLabel] === 'none';

/** A cordoned node gets no new copies, and hands over those for which another node has room. */
export const isHandingOver = (node: Node): boolean => node.spec?.unschedulable === true;

/** The only state in which its copies may be deleted. */
export const awaitsCopyDeletion = (volume: PersistentVolume): boolean =>
  isReplicatedVolume(volume) && awaitsDataDeletion(volume, replicatedDataFinalizer);

/** The bytes that each copy takes for a claim of this size. */
export function copySize(quantity: string): number {
  const { sizeBytesMin, sizeStepBytes } = replicatedLimits;
  return Math.max(sizeBytesMin, Math.ceil((quantityValue(quantity) ?? 0) / sizeStepBytes) * sizeStepBytes);
}

/** The size that a new volume needs for the claim's data. A replicated one may have grown beyond its request. */
export function heldSize(claim: PersistentVolumeClaim): string {
  const capacity = claim.status?.capacity?.['storage'] ?? '0';
  const mayHaveGrown = growsByItself(claim) || classNameOf(claim) === replicatedClassName;
  return mayHaveGrown && (compareQuantities(capacity, requestedSize(claim)) ?? 0) > 0 ? capacity : requestedSize(claim);
}
