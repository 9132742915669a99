// Mutants of the scheduler, and of the fence that a deposed leader's bindings meet.

import type { Mutant } from './mutant.ts';

const full = { classes: ['crash', 'power', 'partition', 'slow-disk'] } as const;

export const schedulerMutants: readonly Mutant[] = [
  {
    name: 'assumed-pod-forgotten', area: 'scheduler', oracle: 'no-over-commit',
    what: 'a pod is counted on its node again only when its binding is seen: until then its place is free',
    edits: [{
      file: 'actors/leader/scheduler/machine.ts', find: '    context.inFlight += bindings.length;',
      replace: `    context.inFlight += bindings.length;
    for (const { key } of bindings) forgetPod(view, key as ObjectKey);`,
    }],
    draw: full,
  },
  {
    name: 'terminating-pod-freed', area: 'scheduler', oracle: 'no-over-commit',
    what: 'what a pod asks for is given away while it is still on its way out',
    edits: [{
      file: 'actors/leader/scheduler/view.ts', find: '  if (isEnded(pod)) {',
      replace: '  if (isEnded(pod) || pod.metadata.deletionTimestamp !== undefined) {',
    }],
    draw: full,
  },
  {
    name: 'cordon-ignored', area: 'scheduler', oracle: 'placed-where-open',
    what: 'pods are placed on nodes that somebody has closed',
    // Closed by two things: the field, and the taint that follows it.
    edits: [
      {
        file: 'actors/leader/scheduler/filters.ts', find: 'if (node.spec?.unschedulable !== true) return content;',
        replace: 'if (node.spec?.unschedulable !== null) return content;',
      },
      {
        file: 'actors/leader/scheduler/filters.ts', find: 'for (const taint of taints) {',
        replace: 'for (const taint of taints.filter(({ key }) => key !== unschedulableTaint.key)) {',
      },
    ],
    draw: { classes: ['crash', 'partition'], chaosOnly: true },
  },
  {
    name: 'preempts-equals', area: 'scheduler', oracle: 'preempts-lower-only',
    what: 'pods have to make room for others that matter no more than they do',
    edits: [
      {
        file: 'actors/leader/scheduler/preemption.ts', find: 'some((each) => each < priority)',
        replace: 'some((each) => each <= priority)',
      },
      {
        file: 'actors/leader/scheduler/preemption.ts', find: 'weightOf(pod).priority < priority);',
        replace: 'weightOf(pod).priority <= priority);',
      },
    ],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'promised-room-given-away', area: 'scheduler', oracle: 'makes-room-in-need',
    what: 'room that is made for a pod is taken by those that matter less, and others have to go again',
    edits: [{
      file: 'actors/leader/scheduler/view.ts', find: 'nominated.priority < priority',
      replace: 'nominated.priority > priority',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'replicas-piled-up', area: 'scheduler', oracle: 'spreads-out',
    what: 'replicas are put where most of their kind are: one lost machine takes an application down',
    edits: [{
      file: 'actors/leader/scheduler/scores.ts', find: 'Math.floor(((most - n) * 100) / most)',
      replace: 'Math.floor((n * 100) / most)',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'deposed-binding-accepted', area: 'scheduler', oracle: 'one-writer-per-fence',
    what: 'what a leader of an older term wants is written in a later term',
    edits: [{
      file: 'cluster/state/apply.ts', find: 'command.fence !== undefined && command.fence !== entry.term',
      replace: 'command.fence !== undefined && command.fence > entry.term',
    }],
    // Who is cut off again and again loses its place while its commands are on their way, and is soon back;
    // on slow disks they are on their way for longer.
    draw: { classes: ['slow-disk', 'flap', 'partition', 'links', 'clog'], chaosOnly: true },
  },
  {
    name: 'taints-ignored', area: 'scheduler', oracle: 'placed-where-open',
    what: 'a pod is placed on nodes whose taints it does not tolerate',
    edits: [{
      file: 'actors/leader/scheduler/filters.ts', find: 'for (const taint of taints) {',
      replace: 'for (const taint of taints.slice(0, 0)) {',
    }],
    draw: { chaosOnly: true },
  },
  {
    name: 'slot-bound-twice', area: 'scheduler', oracle: 'no-over-commit',
    what: 'a new leader\'s cache does not count the pods that were there before: two get one place',
    edits: [{
      file: 'actors/leader/scheduler/notice.ts', find: 'if (object === null) continue;',
      replace: 'if (object === null || (object as Pod).spec?.nodeName !== undefined) continue;',
    }],
    draw: full,
  },
  {
    name: 'anti-affinity-off-by-one', area: 'scheduler', oracle: 'placement-constraints',
    what: 'two pods that must stay apart may share a node',
    edits: [{
      file: 'actors/leader/scheduler/pod-affinity.ts', find: 'count > 0 ? reasons',
      replace: 'count > 1 ? reasons',
    }],
    draw: { chaosOnly: true },
  },
  {
    name: 'spread-ignored', area: 'scheduler', oracle: 'placement-constraints',
    what: 'pods pile up despite a spread constraint',
    edits: [{
      file: 'actors/leader/scheduler/topology-spread.ts', find: 'minimum > maxSkew ?',
      replace: 'minimum > Infinity ?',
    }],
    draw: { chaosOnly: true },
  },
];
