// Tells from a pod's probes and from the lives of its programs whether it is healthy, and whether it has had its chance.

import {
  isMarked,
  finishOnSuccessAnnotation,
} from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { scenarioLimits } from '../../limits.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { isAvailable } from '../applications.ts';
import type { History, Life } from './history.ts';

type Container = Pod['spec']['containers'][number];

/** Of a probe's output, in a verdict. */
const quotedCharactersMax = 200;

export class Health {
  readonly #cluster: AnyCluster;
  readonly #history: History;

  constructor(cluster: AnyCluster, history: History) {
    this.#cluster = cluster;
    this.#history = history;
  }

  /** Its programs run, and not just for a moment of a crash loop, or they have done their work. */
  isRunning = (pod: Pod): boolean => {
    const lives = this.#mainLives(pod);
    // Modelled containers have no lives, and may follow an init container that runs a program.
    if (lives.length === 0) return pod.status?.phase === 'Running';
    return lives.every((life) => this.#isSteady(life) || hasDoneItsWork(life));
  };

  isHealthy = (pod: Pod): boolean => {
    if (!this.isRunning(pod)) return false;
    const lives = this.#mainLives(pod);
    if (lives.some(hasDoneItsWork)) return true;
    return isAvailable(this.#cluster, pod) && lives.every((life) => this.#probesAgree(life));
  };

  /**
   * Since `fromMs`, it has run for `patienceMs` and the time that its probes allow, or it has been started again
   * after that patience and has ended. So a pod that waits out a back-off is never blamed.
   */
  hasHadItsChance(pod: Pod, fromMs: number, patienceMs: number): boolean {
    const lives = this.#history.livesOf(pod).filter((life) => !isFinishedInit(life));
    const endedStartMs = (life: Life): number => (life.isOver ? life.startMs : (life.previous?.startMs ?? -Infinity));
    if (lives.some((life) => endedStartMs(life) >= fromMs + patienceMs)) return true;
    const dueMs = (life: Life): number => Math.max(life.startMs, fromMs) + patienceMs + allowanceMs(pod);
    return lives.length > 0 && lives.every((life) => !life.isOver && this.#cluster.nowMs() >= dueMs(life));
  }

  /** What is wrong with a pod that isn't healthy. It reads after the pod's name. */
  complaintAbout(pod: Pod): string {
    const lives = this.#history.livesOf(pod).filter((life) => !isFinishedInit(life));
    const [probe] = lives.flatMap(({ failingProbes }) => [...failingProbes.values()]);
    const code = lives.find((life) => !this.#isSteady(life)) && this.#history.exitCodeOf(pod);
    if (code !== undefined) return `kept exiting with code ${code}`;
    if (probe === undefined) return 'was not ready';
    const lastLine = probe.trim().split('\n').at(-1) ?? '';
    return `still failed its health check: ${lastLine.slice(0, quotedCharactersMax)}`;
  }

  #mainLives(pod: Pod): Life[] {
    return this.#history.livesOf(pod).filter((life) => containerOf(life) !== undefined);
  }

  #isSteady({ isOver, previous, startMs }: Life): boolean {
    if (isOver) return false;
    const isUndisturbed = previous === undefined && startMs < this.#history.firstFaultMs;
    return isUndisturbed || this.#cluster.nowMs() - startMs >= scenarioLimits.steadyAfterMs;
  }

  /** A pod stays Ready until several probes have failed, so its status may predate a fault's damage. */
  #probesAgree(life: Life): boolean {
    const { lastFaultMs } = this.#history;
    if (life.failingProbes.size > 0) return false;
    if (life.lastProbeMs > lastFaultMs) return true;
    const { readinessProbe, livenessProbe } = containerOf(life) ?? {};
    const noticeMs = Math.max(verdictMs(readinessProbe), verdictMs(livenessProbe));
    return this.#cluster.nowMs() >= lastFaultMs + noticeMs;
  }
}

/** The time that a pod's probes give it to start. */
export function allowanceMs({ spec }: Pod): number {
  const times = spec.containers.map(
    ({ startupProbe, readinessProbe, livenessProbe }) =>
      verdictMs(startupProbe) + Math.max(verdictMs(readinessProbe), verdictMs(livenessProbe)),
  );
  return Math.max(0, ...times);
}

/** The longest time from a container's start until this probe has decided, either way. */
function verdictMs(probe: Container['readinessProbe']): number {
  if (probe === undefined) return 0;
  const { initialDelaySeconds = 0, periodSeconds = 10, timeoutSeconds = 1 } = probe;
  const tries = Math.max(probe.failureThreshold ?? 3, probe.successThreshold ?? 1);
  return (initialDelaySeconds + tries * (periodSeconds + timeoutSeconds)) * 1000;
}

/** Undefined for an init container. */
const containerOf = ({ program: { pod, container } }: Life): Container | undefined =>
  pod.spec.containers.find(({ name }) => name === container);

const isFinishedInit = (life: Life): boolean => life.exitCode === 0 && containerOf(life) === undefined;

/** A worker may end after each batch, and rely on being restarted. A server with a probe is meant to stay. */
function hasDoneItsWork(life: Life): boolean {
  if (life.exitCode !== 0 || life.wasToldToStop) return false;
  return containerOf(life)?.readinessProbe === undefined || isMarked(life.program.pod, finishOnSuccessAnnotation);
}
