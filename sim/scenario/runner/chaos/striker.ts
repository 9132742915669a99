// Chooses the kind, the victims and the moment of one fault, and strikes.

import type { Random } from '../../../../cluster/random.ts';
import type { Activity } from '../../../programs/kernel/activity.ts';
import { drawSteps } from '../../../programs/kernel/holds.ts';
import type { Aim } from '../../file/aim.ts';
import type { ChaosKind } from '../../file/chaos-kinds.ts';
import { suits } from '../faults/aiming.ts';
import type { Cluster } from '../simulated/cluster.ts';
import { aimAtStep, stepOf } from '../faults/moments.ts';
import type { Moment, Moments } from '../faults/moments.ts';
import { drawDamage } from '../faults/program-faults.ts';
import {
  candidatesFor,
  drawFault,
  drawFaultAtReply,
  drawLengthMs,
  drawLongStop,
  drawTarget,
  isReplyKind,
  pickWeighted,
  replyPoints,
  timeText,
} from './draw.ts';
import type { DrawnFault, PlainKind, ReplyKind } from './draw.ts';
import type { Rarity } from './rarity.ts';
import { ReplyTurns } from './reply-turns.ts';
import type { Script } from './script.ts';
import { serviceOf } from './targets.ts';
import type { Target, Targets } from './targets.ts';

export interface StrikerParts {
  readonly cluster: Cluster;
  readonly script: Script;
  readonly moments: Moments;
  readonly rarity: Rarity;
  readonly random: Random;
}

export type Timing = 'at once' | 'at a step' | 'after a rare event' | 'during a hold';

/** No rule always finds a bug first, so each gets its share. */
const timingWeights: Readonly<Record<Timing, number>> = {
  'at once': 1,
  'at a step': 1,
  'after a rare event': 3,
  'during a hold': 3,
};

const kindWeights: Readonly<Record<ChaosKind, number>> = {
  'power-cuts': 12,
  crashes: 4,
  'clean-stops': 1,
  'long-outages': 1,
  pauses: 2,
  holds: 2,
  partitions: 3,
  'long-partitions': 2,
  'bad-networks': 1,
  'slow-disks': 1,
  'lost-replies': 4,
  'reply-crashes': 4,
  'reply-pauses': 2,
  'long-stops': 1,
  'clock-jumps': 4,
  'full-disks': 4,
  'failing-disks': 4,
  'damaged-files': 4,
};

const aimedActions: Partial<Record<ChaosKind, 'kill' | 'crash'>> = { 'power-cuts': 'kill', crashes: 'crash' };

const momentPatienceSeconds = 1;
/** A workload may idle for four seconds. */
const replyPatienceSeconds = 6;
/** Long enough for a timer of the program to fire meanwhile, and shorter than a lock that spins may wait. */
const holdMs = 1_000;
const holdPatienceMs = 200;
const holdAttemptsMax = 3;
const lullMs = 150;
const lullPatienceMs = 6_000;

export class Striker {
  readonly #parts: StrikerParts;
  readonly #replyTurns = new ReplyTurns();
  /** The services that have had their long stop. */
  readonly #stopped = new Set<string>();

  constructor(parts: StrikerParts) {
    this.#parts = parts;
  }

  /** Undefined if none of them has anything to strike. */
  drawKind(kinds: readonly ChaosKind[], targets: Targets): ChaosKind | undefined {
    const weightOf = (kind: ChaosKind): number => {
      const candidates = kind === 'long-stops' ? this.#notYetStopped(targets) : candidatesFor(kind, targets);
      if (candidates.length === 0 || (kind === 'holds' && !this.#canHold(candidates))) return 0;
      // Without a volume, a power cut is little more than a crash.
      return kind === 'power-cuts' && !candidates.some(({ hasVolume }) => hasVolume) ? 1 : kindWeights[kind];
    };
    return pickWeighted(kinds, weightOf, this.#parts.random);
  }

  drawTiming(kind: ChaosKind, targets: Targets): Timing {
    const endsPrograms = kind in aimedActions;
    const weightOf = (timing: Timing): number => {
      if (timing === 'during a hold' && !(endsPrograms && this.#canHold(candidatesFor(kind, targets)))) return 0;
      return timing === 'at a step' && !endsPrograms ? 0 : timingWeights[timing];
    };
    return pickWeighted(Object.keys(timingWeights) as Timing[], weightOf, this.#parts.random) as Timing;
  }

  /** Resolves once the fault has begun, to its victims. There are none if it found nothing to strike. */
  async strike(kind: ChaosKind, timing: Timing, targets: Targets): Promise<readonly Target[]> {
    const { random } = this.#parts;
    if (isReplyKind(kind)) return this.#strikeAtReply(kind, targets);
    if (kind === 'long-stops') return this.#stopForLong(targets);
    const first = drawTarget(candidatesFor(kind, targets), random);
    if (kind === 'holds') return this.#hold([first], drawLengthMs(60, 4, random));
    if (kind === 'damaged-files') return this.#damage(first, targets);
    if (timing === 'at a step' || timing === 'after a rare event') {
      const victims = await this.#strikeAtMoment(kind, timing, first, targets);
      if (victims !== undefined) return victims;
    }
    const drawn = drawFault(kind, first, targets, random);
    if (timing === 'during a hold' && (await this.#hold(drawn.victims, holdMs)).length > 0)
      await this.#parts.cluster.sleep(random.between(1, 300));
    return this.#begin(drawn);
  }

  async #begin({ fault, victims }: DrawnFault): Promise<readonly Target[]> {
    const isAimable = (fault.kill ?? fault.crash) !== undefined;
    await this.#parts.script.begin({ ...fault, ...(isAimable && { aim: 'none' }) });
    return victims;
  }

  /** Resolves to undefined if no such moment has come in time. */
  #strikeAtMoment(
    kind: PlainKind,
    timing: Timing,
    first: Target,
    targets: Targets,
  ): Promise<readonly Target[] | undefined> {
    const { cluster, script, moments, rarity, random } = this.#parts;
    const action = aimedActions[kind];
    const candidates = candidatesFor(kind, targets).filter(({ hasVolume }) => hasVolume === first.hasVolume);
    const isSuitable = (point: Aim['point']): boolean => action === undefined || suits(action, point);
    const step = timing === 'at a step' ? rarity.takeStep(isSuitable, random) : undefined;
    // One action may take a step several times, as when it writes a header and then a body.
    let skipsLeft = random.below(3);
    const isWanted = (moment: Moment): boolean =>
      step === undefined ? rarity.takesRare(moment, random) : stepOf(moment) === step && (skipsLeft -= 1) < 0;

    return new Promise((resolve) => {
      const listener = (moment: Moment): boolean => {
        const target = candidates.find(({ uid }) => uid === moment.pod.uid);
        if (target === undefined || !isSuitable(moment.point) || !isWanted(moment)) return false;
        moments.listeners.delete(listener);
        cancel();
        const drawn = drawFault(kind, target, targets, random);
        if (action === undefined) {
          resolve(this.#begin(drawn));
          return false;
        }
        const { previous, unsynced } = moment;
        const circumstances = step === undefined && {
          previous,
          unsynced: [...unsynced],
          within: 4 * momentPatienceSeconds,
        };
        const isVictim = ({ pod, node }: Moment): boolean =>
          drawn.victims.some((victim) => (action === 'kill' ? victim.node === node : victim.uid === pod.uid));
        script.beginAt(drawn.fault, { ...aimAtStep(moment), ...circumstances }, moment, isVictim);
        cluster.loop.after(0, () => resolve(drawn.victims));
        return true;
      };
      moments.listeners.add(listener);
      const cancel = cluster.loop.after(momentPatienceSeconds * 1000, () => {
        moments.listeners.delete(listener);
        resolve(undefined);
      });
    });
  }

  #strikeAtReply(kind: ReplyKind, targets: Targets): Promise<readonly Target[]> {
    const { cluster, script, moments, random } = this.#parts;
    const candidates = candidatesFor(kind, targets);
    const startMs = cluster.nowMs();
    return new Promise((resolve) => {
      const listener = (moment: Moment): boolean => {
        const client = candidates.find(({ uid }) => uid === moment.pod.uid);
        if (client === undefined || moment.point !== replyPoints[kind]) return false;
        if (!this.#replyTurns.takes(kind, client, moment, cluster.nowMs() - startMs)) return false;
        moments.replyListeners.delete(listener);
        cancel();
        const aim = { ...aimAtStep(moment), previous: moment.previous, within: replyPatienceSeconds };
        script.beginAt(drawFaultAtReply(kind, client, random).fault, aim, moment, ({ pod }) => pod.uid === client.uid);
        cluster.loop.after(0, () => resolve([client]));
        return true;
      };
      moments.replyListeners.add(listener);
      const cancel = cluster.loop.after(replyPatienceSeconds * 1000, () => {
        moments.replyListeners.delete(listener);
        resolve([]);
      });
    });
  }

  #notYetStopped(targets: Targets): Target[] {
    return candidatesFor('long-stops', targets).filter(({ pod }) => !this.#stopped.has(serviceOf(pod)));
  }

  /** Stops all replicas of one service. Other faults mostly find the programs at work, so this one waits for a lull. */
  async #stopForLong(targets: Targets): Promise<readonly Target[]> {
    const { cluster, random } = this.#parts;
    let isBusy = true;
    const noteSend = ({ kind }: Activity): void => void (isBusy ||= kind === 'send');
    cluster.events.on('activity', noteSend);
    for (let waitedMs = 0; isBusy && waitedMs < lullPatienceMs; waitedMs += lullMs) {
      isBusy = false;
      await cluster.sleep(lullMs);
    }
    cluster.events.off('activity', noteSend);
    const candidates = this.#notYetStopped(targets);
    const service = serviceOf(drawTarget(candidates, random).pod);
    this.#stopped.add(service);
    const replicas = candidates.filter(({ pod }) => serviceOf(pod) === service);
    return this.#begin(drawLongStop(replicas, random));
  }

  #canHold(candidates: readonly Target[]): boolean {
    return candidates.some(({ uid }) => this.#parts.cluster.kernel?.holds.knowsFunctionsOf(uid));
  }

  /** Tries to hold a thread in each of the pods, and resolves to those in which it has. */
  async #hold(pods: readonly Target[], forMs: number): Promise<Target[]> {
    const { cluster, script, random } = this.#parts;
    const held: Target[] = [];
    for (let attempt = 0; attempt < holdAttemptsMax && held.length === 0; attempt += 1) {
      for (const target of pods) {
        const place = cluster.kernel?.holds.drawFunction(target.uid, random);
        if (place === undefined) continue;
        const where = { file: place.file, offset: place.offset, steps: drawSteps(random) };
        await script.hold({ hold: target.name, where, for: timeText(forMs) }, () => held.push(target));
      }
      for (let waitedMs = 0; waitedMs < holdPatienceMs && held.length < pods.length; waitedMs += 20)
        await cluster.sleep(20);
    }
    return held;
  }

  /** A program notices most damage only when it reads the file again. */
  async #damage(target: Target, targets: Targets): Promise<readonly Target[]> {
    const { cluster, script, random } = this.#parts;
    const where = drawDamage(cluster, target.pod, random);
    if (where === undefined) return [];
    await script.begin({ damage: target.name, where });
    return this.#begin(drawFault('crashes', target, { ...targets, mortal: [target] }, random));
  }
}
