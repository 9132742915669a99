// How long a pod takes to start and to stop, as far as its spec tells.

import { at, numberAt, textsAt } from '../../../cluster/objects/fields.ts';
import type { Probe } from '../../../cluster/objects/lifecycle-types.ts';
import type { Container, PodSpec } from '../../../cluster/objects/types.ts';
import { defaultTimesMs } from '../../scenario/runner/modelled-containers.ts';
import type { ImageRule } from '../../scenario/file/schema.ts';
import { patternOf } from '../../scenario/file/image-names.ts';

const defaultGraceSeconds = 30;
const unitSeconds: Readonly<Record<string, number>> = { '': 1, s: 1, m: 60, h: 3_600 };

/** A hook that does more than sleep may take its whole grace period. Programs are assumed to obey SIGTERM at once. */
export function stopSecondsOf(spec: PodSpec): number {
  const hookSeconds = [...(spec.initContainers ?? []), ...spec.containers].map(({ lifecycle }) => {
    const hook = lifecycle?.preStop;
    if (hook === undefined) return 0;
    if (at(hook, 'sleep') !== undefined) return numberAt(hook, 'sleep.seconds') ?? 0;
    const [, amount, unit = ''] =
      /^(?:\S*sh -c )?(?:\S*\/)?sleep (\d+(?:\.\d+)?)([smh]?);?$/.exec(
        textsAt(hook, 'exec.command').join(' ').trim(),
      ) ?? [];
    return amount === undefined ? Infinity : Number(amount) * (unitSeconds[unit] ?? 1);
  });
  return Math.min(Math.max(...hookSeconds), Math.max(0, spec.terminationGracePeriodSeconds ?? defaultGraceSeconds));
}

/** Returns a function that gives the time from a pod's placement until it is ready, on a node without its images. */
export function startupEstimator(rules: readonly ImageRule[]): (spec: PodSpec) => number {
  const matchers = rules.map((rule) => ({ rule, pattern: patternOf(rule.match) }));
  const secondsOf = (image: string, phase: 'pull' | 'startup' | 'run', defaultMs: number): number =>
    (matchers.find(({ rule, pattern }) => rule[phase] !== undefined && pattern.matches(image))?.rule[phase] ??
      defaultMs) / 1000;

  function readySeconds({ image, startupProbe, readinessProbe, lifecycle }: Container): number {
    const hookSeconds = numberAt(lifecycle, 'postStart.sleep.seconds') ?? 0;
    const serves = Math.max(secondsOf(image, 'startup', defaultTimesMs.startup), hookSeconds);
    return passesAt(readinessProbe, passesAt(startupProbe, serves));
  }

  return ({ initContainers = [], containers }) => {
    const images = new Set([...initContainers, ...containers].map(({ image }) => image));
    const steps = [
      ...[...images].map((image) => secondsOf(image, 'pull', defaultTimesMs.pull)),
      ...initContainers.map((container) => {
        if (container.restartPolicy !== 'Always') return secondsOf(container.image, 'run', defaultTimesMs.init);
        return container.startupProbe === undefined ? 0 : readySeconds(container);
      }),
      Math.max(...containers.map(readySeconds)),
    ];
    return Math.round(steps.reduce((sum, seconds) => sum + seconds, 0));
  };
}

/** When a probe has passed, if it would from `fromSeconds` on. */
function passesAt(probe: Probe | undefined, fromSeconds: number): number {
  if (probe === undefined) return fromSeconds;
  const { initialDelaySeconds = 0, periodSeconds = 10, successThreshold = 1 } = probe;
  const failures = Math.max(0, Math.ceil((fromSeconds - initialDelaySeconds) / periodSeconds));
  return initialDelaySeconds + (failures + successThreshold - 1) * periodSeconds;
}
