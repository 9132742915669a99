// Follows the starts, probes and ends of programs, and when faults were in force. The built-in checks judge from this.

import { EventEmitter } from 'node:events';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { ProgramActivity, StartedProgram } from '../../../programs/kernel/activity.ts';
import type { ProgramSource } from '../../../world/pods.ts';
import type { AnyCluster } from '../any-cluster.ts';

/** One start of a container's program. */
export interface Life {
  readonly program: StartedProgram;
  readonly startMs: number;
  /** The container's life before, if it has been restarted. */
  readonly previous: Pick<Life, 'startMs' | 'exitCode'> | undefined;
  isOver: boolean;
  /** Absent if it runs, or was killed. */
  exitCode?: number;
  wasToldToStop: boolean;
  lastProbeMs: number;
  /** The messages of the probes whose last result is a failure, by their actions. */
  readonly failingProbes: Map<string, string>;
}

export class History {
  /** `failure`: a program has exited with an error, although nobody told it to stop. */
  readonly events = new EventEmitter<{ start: [life: Life]; failure: [life: Life] }>();
  firstFaultMs = Infinity;
  /** When a fault last began or ended. */
  lastFaultMs = -Infinity;
  /** Faults in force for which the scenario names no end. */
  endlessFaults = 0;
  readonly #nowMs: () => number;
  /** The latest, by the pod's uid and the container's name. */
  readonly #lives = new Map<string, Map<string, Life>>();

  constructor({ events, pods, nowMs }: AnyCluster) {
    this.#nowMs = nowMs;
    events.on('activity', (activity) => {
      if ('program' in activity) this.#noteActivity(activity);
    });
    events.on('podFault', () => this.#noteFault());
    events.on('fault', (_nodes, phase, _action, willEnd) => {
      this.#noteFault();
      if (!willEnd) this.endlessFaults += phase === 'begin' ? 1 : -1;
    });
    pods.events.on('probe', (source, { action }, { outcome, message }) => {
      const life = this.lifeAt(source);
      if (life === undefined || outcome === 'unknown' || action.type === 'listens') return;
      const key = JSON.stringify(action);
      life.lastProbeMs = nowMs();
      if (outcome === 'success') life.failingProbes.delete(key);
      else life.failingProbes.set(key, message);
    });
  }

  /** The latest of each container that has started. */
  livesOf(pod: Pod): Life[] {
    return [...(this.#lives.get(pod.metadata.uid)?.values() ?? [])];
  }

  lifeAt({ pod, container }: ProgramSource): Life | undefined {
    return this.#lives.get(pod.uid)?.get(container);
  }

  hasStarted = (pod: Pod): boolean => this.#lives.has(pod.metadata.uid);

  /** Of the last exit of any of its containers, even if that has been restarted since. */
  exitCodeOf = (pod: Pod): number | undefined =>
    this.livesOf(pod)
      .map(({ exitCode, previous }) => exitCode ?? previous?.exitCode)
      .findLast((code) => code !== undefined);

  #noteFault(): void {
    this.lastFaultMs = this.#nowMs();
    this.firstFaultMs = Math.min(this.firstFaultMs, this.lastFaultMs);
  }

  #noteActivity(activity: ProgramActivity): void {
    const { program } = activity;
    if (activity.kind === 'start') return this.#noteStart(program);
    const life = this.#lives.get(program.pod.metadata.uid)?.get(program.container);
    if (life?.program !== program) return;
    if (activity.kind === 'signal') life.wasToldToStop = true;
    else life.isOver = true;
    if (activity.kind !== 'exit') return;
    life.exitCode = activity.code;
    if (activity.code !== 0 && !life.wasToldToStop) this.events.emit('failure', life);
  }

  #noteStart(program: StartedProgram): void {
    const { uid } = program.pod.metadata;
    const lives = this.#lives.get(uid) ?? new Map<string, Life>();
    const before = lives.get(program.container);
    const life: Life = {
      program,
      startMs: this.#nowMs(),
      previous: before && {
        startMs: before.startMs,
        ...(before.exitCode !== undefined && { exitCode: before.exitCode }),
      },
      isOver: false,
      wasToldToStop: false,
      lastProbeMs: -Infinity,
      failingProbes: new Map(),
    };
    this.#lives.set(uid, lives.set(program.container, life));
    this.events.emit('start', life);
  }
}
