// The phases of a project's operation, and which commands each of them allows. The phase is stored in the cluster, so
// no actor runs this chart: each command computes its steps from it.

import { setup, transition } from 'xstate';
import type { Operation, ReleaseList } from '../../../../cluster/objects/records/projects/releases.ts';

export type CommandEvent =
  /** `deploy` or `up` of the whole project. */
  | 'deploy'
  /** `deploy` or `up` of named services. */
  | 'deployPart'
  | 'rollback'
  | 'rollbackData'
  /** `start` and `restart`. */
  | 'start'
  | 'run'
  /** `data import`, `restore`, and `down --volumes` of named services. */
  | 'replaceData'
  /** `stop`, and `down` without `--volumes`. */
  | 'stop'
  /** `pull` and `data export`. */
  | 'copy'
  | 'dismiss'
  /** `down --volumes` of the whole project. */
  | 'remove';

export type OperationEvent = CommandEvent | 'succeeded' | 'failed' | 'switched' | 'cancelled';

/** Nothing of a rollback is half done, so the services can be started as they are. */
const usable = (self: string) => ({
  deployPart: 'deploying',
  start: self,
  run: self,
  replaceData: self,
  dismiss: self,
});

export const operationMachine = setup({
  types: { events: {} as { type: OperationEvent; earlier?: Operation['kind'] | undefined } },
  actions: { proceed: () => undefined },
  guards: {
    afterDeployment: ({ event }) => event.earlier === 'deploy',
    afterRollback: ({ event }) => event.earlier !== undefined,
  },
}).createMachine({
  id: 'operation',
  initial: 'idle',
  on: {
    deploy: '.deploying',
    rollback: '.rollingBack',
    rollbackData: '.restoringData',
    remove: '.idle',
    stop: { actions: 'proceed' },
    copy: { actions: 'proceed' },
  },
  states: {
    idle: { on: usable('idle') },
    deploying: { on: { ...usable('deploying'), succeeded: 'idle', failed: 'deployFailed' } },
    deployFailed: { on: usable('deployFailed') },
    restoringData: {
      on: {
        switched: 'rollingBack',
        cancelled: [
          { guard: 'afterDeployment', target: 'deployFailed' },
          { guard: 'afterRollback', target: 'rollbackFailed' },
          'idle',
        ],
      },
    },
    rollingBack: { on: { succeeded: 'idle', failed: 'rollbackFailed' } },
    rollbackFailed: { on: { replaceData: 'rollbackFailed', dismiss: 'rollbackFailed' } },
  },
});

const snapshotOf = (operation: Operation | undefined) =>
  operationMachine.resolveState({ value: operation?.phase ?? 'idle' });

/**
 * The phase that the event leads to. Callers have checked that it is allowed, and doesn't end the operation. For
 * `cancelled`, `earlier` is the kind of the operation that was unfinished before.
 */
export function phaseAfter(
  operation: Operation | undefined,
  type: OperationEvent,
  earlier?: Operation['kind'],
): Operation['phase'] {
  const before = snapshotOf(operation);
  const [{ value }] = transition(operationMachine, before, { type, earlier });
  if (!before.can({ type }) || value === 'idle') throw new Error(`${type} leads to no phase from ${before.value}`);
  return value as Operation['phase'];
}

/** Throws unless the project's phase allows the command. */
export function checkAllowed({ operation }: ReleaseList, type: CommandEvent): void {
  if (operation === undefined || snapshotOf(operation).can({ type })) return;
  const state = operation.phase === 'rollbackFailed' ? 'has failed' : 'is unfinished';
  throw new Error(
    `nothing was changed, because the rollback to release ${operation.target} ${state}, and the services may not match the data.\n` +
      `Finish it with \`shoal deploy --rollback${operation.kind === 'dataRollback' ? ' --data' : ''}\`, or deploy the whole project.`,
  );
}

/** Whether the volumes hold the data of the operation's target, although its services may not run yet. */
export const hasSwitched = (operation: Operation | undefined): boolean =>
  operation?.kind === 'dataRollback' && operation.phase !== 'restoringData';
