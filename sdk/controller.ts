// The two ways to write a controller: a reconcile function, or an XState machine for each object.

import type { AnyStateMachine } from 'xstate';
import type { KubeObject } from '../cluster/objects/types.ts';
import type { Client, Kind } from './client.ts';

/** A controller that takes time, randomness and I/O only from here behaves the same in every run of a seed. */
export interface ControllerContext {
  readonly client: Client;
  /** Milliseconds since the Unix epoch. */
  readonly now: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  readonly random: () => number;
  readonly log: (message: string) => void;
}

interface Watches {
  /** Also the field manager of its writes. */
  readonly name: string;
  readonly for: Kind;
  /** A change to an object of these kinds wakes the object that owns it. */
  readonly owns?: readonly Kind[];
  /** All namespaces by default. */
  readonly namespace?: string;
}

export type ReconcileResult = { readonly requeueAfterMs?: number } | undefined | void;

export interface ReconcileController<T extends KubeObject = KubeObject> extends Watches {
  /** Never runs twice at once for one object. If it throws, it is retried with backoff. */
  reconcile(object: T, context: ControllerContext): ReconcileResult | Promise<ReconcileResult>;
}

export interface MachineController extends Watches {
  /** Started with a `MachineInput` and sent `MachineEvent`s. If it fails, it is restarted with backoff. */
  readonly machine: AnyStateMachine;
}

export interface MachineInput<T extends KubeObject = KubeObject> extends ControllerContext {
  readonly object: T;
}
export interface MachineEvent<T extends KubeObject = KubeObject> {
  readonly type: 'changed';
  readonly object: T;
}

export type Controller<T extends KubeObject = KubeObject> = ReconcileController<T> | MachineController;

/** Runs the user's code for the objects of the controller's kind. */
export interface Driver {
  changed(object: KubeObject): void;
  deleted(uid: string): void;
}

/** Told how the user's code fares with each object. A machine succeeds by finishing, or by running for a while. */
export interface ControllerObserver {
  succeeded(object: KubeObject): void;
  failed(object: KubeObject, error: unknown): void;
}

export function defineController<T extends KubeObject = KubeObject>(controller: Controller<T>): Controller<T> {
  const error = controllerError(controller);
  if (error !== null) throw new TypeError(error);
  return controller;
}

/** Why the value is not a controller, or null. */
export function controllerError(value: unknown): string | null {
  const given = (value ?? {}) as Partial<ReconcileController & MachineController>;
  const isKind = (kind?: Kind): boolean => typeof kind?.apiVersion === 'string' && typeof kind.kind === 'string';
  if (typeof given.name !== 'string' || given.name === '') return 'a controller needs a "name"';
  if (!isKind(given.for)) return 'a controller needs "for": { apiVersion, kind }';
  const { owns = [] } = given;
  if (!Array.isArray(owns) || !owns.every(isKind)) return '"owns" must be a list of { apiVersion, kind }';
  if ((typeof given.reconcile === 'function') === (typeof given.machine?.transition === 'function')) {
    return 'a controller needs either a "reconcile" function or an XState "machine"';
  }
  return null;
}
