// The record of an unfinished chore, and the marks by which it owns cordons and lowered minimums of copies.

import { addLimits } from '../../../limits/add.ts';
import { shoalKey } from '../../keys.ts';
import type { ControllerName } from '../../kinds/applications.ts';
import { recordResource } from '../../record-kinds.ts';
import type { KubeObject, Node } from '../../types.ts';
import { maintenanceAnnotation } from '../applications/outages.ts';

export const choreRecords = recordResource('chores');
export const choresPath = '/shoal/v1/chores';

/** `shoal upgrade` is an `add`. */
export const choreKinds = ['add', 'leave', 'reboot', 'role'] as const;

export type ChorePhase = 'running' | 'interrupted' | 'abandoned' | 'failed';

/** The part of a record that its command writes. */
export interface ChoreSpec {
  readonly kind: (typeof choreKinds)[number];
  /** The command line, without anything that may be secret. */
  readonly command: string;
  readonly nodes: readonly string[];
  /** It reboots or upgrades nodes, whereas an `add` may only join new ones. */
  readonly restartsNodes?: boolean;
  /** What served before any of its attempts. */
  readonly served: readonly Served[];
  /** The node on which it has started an upgrade or a command, and which it hasn't rebooted yet. */
  readonly patching?: string | undefined;
  /** The machines that it has told to reboot. */
  readonly reboots: readonly Reboot[];
  /** How often the cluster had been recovered when this attempt made its plan. */
  readonly epoch: number;
}

export interface Served {
  /** As in a problem: `deployment/NAMESPACE/NAME`, `domain/HOST` or `page/HOST`. */
  readonly subject: string;
  readonly ready: number;
  readonly wanted: number;
  readonly workload?: ControllerName | undefined;
}

export interface Reboot {
  readonly node: string;
  /** Identifies the command line. */
  readonly run: string;
  readonly atMs: number;
  /** The boot that was told to end. A machine with another one has rebooted. */
  readonly boot: string;
}

export interface ChoreRecord extends KubeObject {
  readonly spec: ChoreSpec;
  readonly phase: ChorePhase;
  /** When the phase began. */
  readonly sinceMs: number;
  /** The lock's holder during the latest attempt. */
  readonly holder: string;
  /** Tells its nodes from later ones of the same names. */
  readonly nodeUids: readonly string[];
  /** The lock's `resourceVersion` when the command fell silent. */
  readonly lockVersion?: string;
}

export interface ListedChore extends ChoreRecord {
  /** All of its nodes have left the cluster. */
  readonly isObsolete: boolean;
}

/** Whether the chore keeps its cordons and lowered minimums. */
export const keepsMarks = (chore: ChoreRecord | null): boolean =>
  chore?.phase === 'running' || chore?.phase === 'interrupted';

/** A script on a machine goes on without its chore, and only the machine knows when it has ended. */
export function patchingWarning(chore: ChoreRecord): string | null {
  const { patching } = chore.spec;
  if (patching === undefined || !keepsMarks(chore)) return null;
  return `Its upgrade or --run command may still be running on ${patching}. Let that end before you take another machine down.`;
}

export const cordonedByAnnotation = shoalKey('cordoned-by');
export const loweredByAnnotation = shoalKey('lowered-by');
/** Marks a node in a reboot, and is the key of the taint on those that await their turn, with the chore's name as its value. */
export const rebootAnnotation = shoalKey('reboot');

export const cordonOwnerOf = (node: Node): string | undefined => node.metadata.annotations?.[cordonedByAnnotation];

export function withCordon(node: Node, chore: string | undefined): Node {
  const cordoned = { ...node, spec: { ...node.spec, unschedulable: true } };
  if (chore === undefined) return cordoned;
  const annotations = { ...node.metadata.annotations, [cordonedByAnnotation]: chore };
  return { ...cordoned, metadata: { ...node.metadata, annotations } };
}

/**
 * A reboot sets only `chore` and `atMs`, and only during the node's turn. The other fields are the progress that one
 * without a record has left, below feature level 9.
 */
export interface RebootMark extends Partial<Omit<Reboot, 'node'>> {
  /** The chore that holds the node's alarms. */
  readonly chore?: string;
  /** The cordon is the reboot's, not the owner's. */
  readonly hasCordoned?: boolean;
}

export function rebootMarkOf(node: Node | undefined): RebootMark {
  try {
    return { ...(JSON.parse(node?.metadata.annotations?.[rebootAnnotation] ?? '{}') as RebootMark) };
  } catch {
    return {};
  }
}

/** Whether the machine has just been told to reboot, so that it may still look healthy. */
export const mayBeShuttingDown = (node: Node, nowWallMs: number): boolean =>
  node.metadata.annotations?.[maintenanceAnnotation] !== undefined &&
  nowWallMs - Number(rebootMarkOf(node).atMs ?? -Infinity) < addLimits.shutdownMs;
