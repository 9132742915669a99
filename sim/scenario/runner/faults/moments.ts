// The steps of programs, each with its circumstances. The same write is a different moment after another step, or
// while another file is unsynced, and many bugs need one such moment.

import { RE2JS } from 're2js';
import type { PodIdentity } from '../../../../cluster/ports.ts';
import type { Activity } from '../../../programs/kernel/activity.ts';
import { isAtReply } from '../../file/aim.ts';
import type { Aim } from '../../file/aim.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { watchReplies } from './replies.ts';

export interface Moment {
  readonly pod: PodIdentity;
  readonly node: string;
  readonly point: Aim['point'];
  /** Empty for an answer, a line or a reply. */
  readonly path: string;
  /** The path or the line, with `*` for the parts that vary. For a reply, the first words of its request. */
  readonly shape: string;
  /** The pod's last different step. For a reply, the connection's request before. */
  readonly previous: string;
  /** The shapes of the files that it has written and not synced, sorted. */
  readonly unsynced: readonly string[];
}

export interface Moments {
  /** One returns true if a fault is about to strike the moment's pod. */
  readonly listeners: Set<(moment: Moment) => boolean>;
  /** Only these hear of replies, which are no steps of the program itself. */
  readonly replyListeners: Moments['listeners'];
  /** Whether any pod has got one so far. */
  hasReplies(): boolean;
}

interface PodSteps {
  last: string;
  previous: string;
  unsynced: readonly string[];
}

const shapeCharactersMax = 80;
/** A program that syncs few of its files would otherwise make each moment unlike all others. */
const unsyncedFilesMax = 8;

/** Words with a digit vary from one line or file to the next. */
export const shapeOf = (text: string): string =>
  text
    .slice(0, 4 * shapeCharactersMax)
    .replaceAll(/[a-z\d]+/gi, (word) => (/\d/.test(word) ? '*' : word))
    .slice(0, shapeCharactersMax);

export const stepOf = ({ point, shape }: Pick<Moment, 'point' | 'shape'>): string => `${point} ${shape}`.trimEnd();

/** Watching draws nothing, so it never changes a run. */
export function watchMoments({ kernel, pods, events }: AnyCluster): Moments {
  const listeners: Moments['listeners'] = new Set();
  const replyListeners: Moments['listeners'] = new Set();
  if (kernel === undefined) return { listeners, replyListeners, hasReplies: () => false };
  const byUid = new Map<string, PodSteps>();

  function stepsOf(uid: string): PodSteps {
    const steps = byUid.get(uid) ?? { last: '', previous: '', unsynced: [] };
    byUid.set(uid, steps);
    return steps;
  }

  function pass(step: Omit<Moment, 'previous' | 'unsynced'>): boolean {
    const steps = stepsOf(step.pod.uid);
    const { point, path } = step;
    if (point === 'after write') noteWrite(steps, shapeOf(path));
    // Each write passes two points, and the first says nothing about the step before.
    if (point !== 'during write' && stepOf(step) !== steps.last) {
      steps.previous = steps.last;
      steps.last = stepOf(step);
    }
    const moment = {
      ...step,
      previous: point === 'during write' ? steps.last : steps.previous,
      unsynced: steps.unsynced,
    };
    let isStruck = false;
    for (const listener of listeners) if (listener(moment)) isStruck = true;
    return isStruck;
  }

  function noteActivity(activity: Activity): void {
    if (activity.kind === 'stop') byUid.delete(activity.program.pod.metadata.uid);
    if (activity.kind !== 'sync') return;
    const steps = stepsOf(activity.sync.pod.uid);
    steps.unsynced = steps.unsynced.filter((shape) => shape !== shapeOf(activity.sync.path));
  }

  events.on('activity', noteActivity);
  kernel.crashPoints.listeners.add(({ pod, node, kind, file }, path) =>
    pass({ pod, node, point: kind, path, shape: file }),
  );
  pods.events.on('line', ({ pod, node, text }) =>
    pass({ pod, node, point: 'after line', path: '', shape: shapeOf(text) }),
  );
  const hasReplies = watchReplies(kernel, events, {
    isWanted: () => replyListeners.size > 0,
    onReply(reply) {
      for (const listener of replyListeners) listener({ ...reply, path: '', unsynced: [] });
    },
  });
  return { listeners, replyListeners, hasReplies };
}

function noteWrite(steps: PodSteps, shape: string): void {
  if (!steps.unsynced.includes(shape) && steps.unsynced.length < unsyncedFilesMax)
    steps.unsynced = [...steps.unsynced, shape].sort();
}

export function momentMatcher({
  point,
  file = '*',
  line = '',
  request = '',
  previous,
  unsynced,
}: Aim): (moment: Moment) => boolean {
  const literals = file.split('*').map((text) => RE2JS.quote(text));
  const pattern = RE2JS.compile(literals.join('.*'), RE2JS.DOTALL);
  return (moment) =>
    moment.point === point &&
    moment.shape.startsWith(line || request) &&
    (previous === undefined || moment.previous === previous) &&
    (unsynced === undefined || moment.unsynced.join('\n') === unsynced.toSorted().join('\n')) &&
    pattern.matches(moment.path);
}

/** The aim that waits for a step like this one, whatever its circumstances. */
export function aimAtStep({ point, shape }: Pick<Moment, 'point' | 'shape'>): Aim {
  if (point === 'after answer') return { point };
  if (isAtReply(point)) return { point, request: shape };
  return point === 'after line' ? { point, line: shape } : { point, file: shape };
}
