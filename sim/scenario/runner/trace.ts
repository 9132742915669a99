// `--trace`: prints the pods' lines and the faults as they happen, so that a run that never ends leaves them too.

import type { Pod } from '../../../cluster/objects/types.ts';
import { watching } from './explain/reruns.ts';
import type { PodSource, RerunOptions } from './explain/reruns.ts';
import { displayName } from './result.ts';
import { findPod } from './select.ts';

/** `print` gets one line at a time. */
export function tracing(print: (line: string) => void): RerunOptions {
  let originMs: number | undefined;
  /** The column only grows, since later names are unknown. */
  let width = 0;

  function say(atMs: number, source: string, text: string): void {
    const time = originMs === undefined ? 'set-up' : `${((atMs - originMs) / 1000).toFixed(3)} s`;
    width = Math.max(width, source.length);
    print(`${time.padStart(10)}  ${source.padEnd(width)}  ${text}`);
  }

  function follow(cluster: PodSource): void {
    cluster.pods.events.on('line', ({ pod, container, atMs, text }) => {
      const { containers = [], initContainers = [] } = findPod(cluster.state(), pod)?.spec ?? {};
      const name = containers.length + initContainers.length > 1 ? `${pod.name}/${container}` : pod.name;
      say(atMs, displayName({ namespace: pod.namespace, name }), text);
    });
    cluster.events.on('fault', (nodes, phase, action, _willEnd, detail) => {
      const target = detail?.pods === undefined ? `node ${nodes.join(', ')}` : detail.target + nodesOf(detail.pods);
      const title = `${action} ${target}${detail?.how ? `, ${detail.how}` : ''}`;
      say(cluster.nowMs(), 'FAULT', phase === 'end' ? `end of ${title}` : title);
    });
    cluster.events.on('podFault', (pod, action) => {
      if (action === 'kill' || action === 'crash')
        say(cluster.nowMs(), 'FAULT', `${action} pod ${displayName(pod.metadata)}${nodesOf([pod])}`);
    });
  }

  return watching({ onPods: follow, onStart: async ({ nowMs }) => void (originMs = nowMs()) });
}

const nodesOf = (pods: readonly Pod[]): string =>
  ` (${[...new Set(pods.map(({ spec }) => spec.nodeName))].join(', ')})`;
