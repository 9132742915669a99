// Restarts a task without its slowest node, once slowness has cost it a given multiple of what a restart would.
//
//   scheduler: {module: stragglers.mts, parameters: {patience: 0}}   # at once
//   scheduler: {module: stragglers.mts, parameters: {patience: 1}}   # once the loss equals a restart's cost

import type { LabPolicy, PolicyContext } from 'shoal/sim';

export default ({ parameters }: PolicyContext<{ patience: number; avoidHours?: number }>): LabPolicy => {
  const { patience, avoidHours = 4 } = parameters;
  /** By task: what the present slowdown has cost since the task's last interruption. */
  const losses = new Map<number, { interruptions: number; ms: number }>();
  return {
    checkProgress({ id, interruptions }, { windowMs, speed, nodes, unsavedMs, restartMs }) {
      if (speed > 0.99) {
        losses.delete(id);
        return null;
      }
      const earlier = losses.get(id);
      const ms = (1 - speed) * windowMs + (earlier?.interruptions === interruptions ? earlier.ms : 0);
      losses.set(id, { interruptions, ms });
      if (ms < patience * (restartMs + unsavedMs)) return null;
      const slowest = nodes.reduce((a, b) => (b.busy > a.busy ? b : a));
      return { avoid: { [slowest.name]: avoidHours * 3_600_000 }, restart: true };
    },
  };
};
