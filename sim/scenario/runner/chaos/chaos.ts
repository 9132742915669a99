// Plays a scenario's `chaos`: it strikes, waits until the application has recovered, and strikes again. A fault at a
// time that was drawn beforehand mostly hits an application that is still down.

import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { createRandom, hash32, hashText } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import type { ChaosKind } from '../../file/chaos-kinds.ts';
import type { Chaos } from '../../file/chaos.ts';
import { scenarioLimits } from '../../limits.ts';
import type { Scenario } from '../../file/load.ts';
import { unreadyApplications } from '../applications.ts';
import type { Cluster } from '../simulated/cluster.ts';
import type { ChaosResult } from '../result.ts';
import { toSeconds } from '../result.ts';
import { findPod } from '../select.ts';
import type { ChaosSetting, FaultPlayer, Stage } from '../stage.ts';
import { isReplyKind } from './draw.ts';
import { Progress } from './progress.ts';
import { Rarity } from './rarity.ts';
import { Script } from './script.ts';
import { Striker } from './striker.ts';
import type { Timing } from './striker.ts';
import { findTargets } from './targets.ts';
import type { Target, Targets } from './targets.ts';

const pollMs = 25;
const learningMs = { least: 2_500, most: 10_000 };
const paceMsDefault = 200;
/** Answers that were under way when a fault ended prove nothing. */
const echoMs = 50;
/** After its programs run, besides the time of the set-up. */
const resumeMsMax = 15_000;
/** The kubelet's longest back-off, and a little more. */
const restartMsMax = 330_000;
/** One fault in this many is followed by another before the application has recovered. */
const followUpOdds = 6;
const longOutagesMax = 2;
/** Rounds in a row, of a second each, that may find nothing to strike. */
const idleRoundsMax = 10;
/** What a run gets after its last recovery, and after the last of the scenario's own times. */
const aftermathMs = 2_000;
/** A saved failure lasts this much longer than its faults, so that a corrected program shows its recovery. */
const savedAftermathMs = 10_000;

/** Of a workload's `within`, for a new value. A run that waits longer has time for few faults anyway. */
const arrivalMsMax = 60_000;

export class ChaosPlayer implements FaultPlayer {
  readonly #cluster: Cluster;
  readonly #scenario: Scenario;
  readonly #chaos: Chaos;
  readonly #stage: Stage;
  readonly #setting: ChaosSetting;
  readonly #random: Random;
  readonly #script: Script;
  readonly #progress: Progress;
  readonly #rarity = new Rarity();
  readonly #striker: Striker;
  readonly #patienceMs: number;
  readonly #counts: ChaosResult['kinds'] = {};
  #drawn = 0;
  #idleRounds = 0;
  #isWorking = true;
  #endMs: number | undefined;

  /** Create it as the clock starts. */
  constructor(cluster: Cluster, scenario: Scenario & { readonly chaos: Chaos }, stage: Stage, setting: ChaosSetting) {
    const { moments } = stage;
    this.#cluster = cluster;
    this.#scenario = scenario;
    this.#chaos = scenario.chaos;
    this.#stage = stage;
    this.#setting = setting;
    this.#random = createRandom(hash32(cluster.spec.seed, hashText('chaos')));
    this.#script = new Script(cluster, stage, this.#chaos.kinds.some(isReplyKind));
    this.#progress = new Progress(cluster, moments);
    this.#patienceMs = resumeMsMax + Math.min(cluster.nowMs(), scenarioLimits.programStartMsMax);
    moments.listeners.add((moment) => {
      this.#rarity.note(moment, this.#isWorking);
      return false;
    });
    this.#striker = new Striker({ cluster, moments, script: this.#script, rarity: this.#rarity, random: this.#random });
  }

  async play(): Promise<void> {
    const { durationMs } = this.#scenario;
    const unreadyAtFirst = this.#countUnready();
    // Some drivers are over within a second.
    let mayLearn =
      this.#chaos.pace === undefined && (this.#setting.hasWorkload === undefined || this.#random.chance(3, 4));
    for (let round = 0; round < 4 * this.#chaos.faults && this.#mayStrike(); round += 1) {
      if (mayLearn) await this.#learn();
      mayLearn = this.#chaos.pace === undefined && round === 0 && !this.#knowsWork();
      if (!(await this.#playRound())) break;
    }
    if (this.#drawn === 0 && this.#idleRounds > 0 && this.#mayStrike()) {
      const kinds = this.#chaos.kinds.join(', ');
      this.#cluster.notes.add(`a run got no drawn fault, because no program could be struck by ${kinds}`);
    }
    const leftMs = (): number => durationMs - this.#script.elapsedMs() - 2 * aftermathMs;
    await this.#waitFor(() => this.#hasPlayedScenario(), leftMs());
    // What is expected at the end may need the probes to have noticed the recovery.
    await this.#waitFor(() => this.#countUnready() <= unreadyAtFirst, Math.min(this.#patienceMs, leftMs()));
    const endMs = Math.min(durationMs, this.#lastMs() + aftermathMs);
    await this.#script.until(endMs, () => void (this.#endMs = endMs));
  }

  result(): ChaosResult {
    const savedMs = Math.min(this.#scenario.durationMs, this.#lastMs() + savedAftermathMs);
    return {
      faults: this.#script.faults.toSorted((a, b) => Number.parseFloat(String(a.at)) - Number.parseFloat(String(b.at))),
      seconds: toSeconds(this.#endMs ?? savedMs),
      kinds: this.#counts,
      events: this.#rarity.eventHashes(),
    };
  }

  #countUnready(): number {
    return unreadyApplications(this.#cluster, '').length;
  }

  /** Whether all that the scenario itself asks for has had its time. */
  #hasPlayedScenario(): boolean {
    const { expectations, hasWorkload, isTimeUp } = this.#setting;
    if (!expectations.hasPrintedAll() || !this.#stage.areStepsOver() || !this.#stage.isCalm()) return false;
    if (hasWorkload?.() === false || isTimeUp?.() === true) return true;
    return this.#script.elapsedMs() + aftermathMs >= (this.#chaos.atLeast ?? 0);
  }

  /** The latest of all times that a scenario with these faults would name, and of the time now. */
  #lastMs(): number {
    const ownMs = Math.max(this.#stage.lastWrittenMs, ...this.#scenario.expect.map(({ after = 0 }) => after));
    return Math.ceil(Math.max(ownMs, this.#script.endMs, this.#script.elapsedMs()));
  }

  #mayStrike(): boolean {
    const { expectations, hasWorkload, isTimeUp } = this.#setting;
    // The last third is left for the last fault and its recovery.
    const isLate = this.#script.elapsedMs() > (2 / 3) * this.#scenario.durationMs;
    if (this.#drawn >= this.#chaos.faults || isLate || expectations.isViolated() || this.#stage.isOver()) return false;
    // The rest is for the last recovery, since a run that prints too much can't be judged.
    if (this.#drawn > 0 && this.#setting.output.isHalfFull()) return false;
    // What a driver has left behind should survive a fault too.
    if (this.#drawn === 0) return this.#scenario.suite === undefined || hasWorkload?.() !== false;
    return hasWorkload?.() !== false && isTimeUp?.() !== true;
  }

  /** Whether the run can tell when the application works. */
  #knowsWork(): boolean {
    return this.#setting.workload !== undefined || this.#progress.hasHabits;
  }

  async #learn(): Promise<void> {
    if (this.#setting.workload !== undefined) return void (await this.#awaitArrival(this.#cluster.nowMs()));
    this.#progress.beginLearning();
    await this.#cluster.sleep(learningMs.least);
    await this.#waitFor(() => this.#progress.hasHabits, learningMs.most - learningMs.least);
    this.#progress.endLearning();
  }

  /** Resolves to whether the application works again. */
  async #playRound(): Promise<boolean> {
    const { kernel, sleep } = this.#cluster;
    await sleep(this.#random.below(this.#chaos.pace ?? paceMsDefault));
    await this.#waitFor(() => !this.#stage.isQuiet(), Infinity);
    const targets = findTargets(this.#cluster, this.#scenario.spare ?? [], this.#setting.testers?.() ?? []);
    const serving = targets.all.filter(({ ip }) => kernel?.serves(ip));
    const victims = [...(await this.#strike(targets, this.#kinds()))];
    if (victims.length === 0) return this.#idle();
    this.#idleRounds = 0;
    this.#isWorking = false;
    if (this.#random.chance(1, followUpOdds)) victims.push(...(await this.#followUp(targets)));
    this.#isWorking = await this.#awaitRecovery(victims, serving);
    return this.#isWorking;
  }

  /** Resolves to whether another round may find something to strike. */
  async #idle(): Promise<boolean> {
    await this.#cluster.sleep(1_000);
    // A step may still start a program.
    if (this.#stage.areStepsOver()) this.#idleRounds += 1;
    return this.#idleRounds < idleRoundsMax;
  }

  #kinds(): ChaosKind[] {
    const hasHadOutages = (this.#counts['long-outages']?.faults ?? 0) >= longOutagesMax;
    return this.#chaos.kinds.filter((kind) => kind !== 'long-outages' || !hasHadOutages);
  }

  /** A second fault while the first lasts, or at a step of the recovery from it. */
  async #followUp(targets: Targets): Promise<readonly Target[]> {
    const leftMs = Math.max(0, Math.floor(this.#script.lastEndMs - this.#script.elapsedMs()));
    const kinds = this.#kinds().filter((kind) => kind !== 'long-outages' && kind !== 'long-stops');
    const hitsRecovery = this.#random.chance(1, 2);
    await this.#cluster.sleep(hitsRecovery ? leftMs + 1 : this.#random.below(leftMs));
    return this.#strike(targets, kinds, hitsRecovery ? 'after a rare event' : 'at once');
  }

  async #strike(targets: Targets, kinds: readonly ChaosKind[], timing?: Timing): Promise<readonly Target[]> {
    const kind = this.#striker.drawKind(kinds, targets);
    if (kind === undefined || !this.#mayStrike()) return [];
    // A suite may be over before a rare event comes.
    const usual =
      this.#chaos.pace !== undefined && this.#drawn === 0 ? 'at once' : this.#striker.drawTiming(kind, targets);
    const victims = await this.#striker.strike(kind, timing ?? usual, targets);
    if (victims.length === 0) return victims;
    const hasWork = this.#setting.hasWorkload?.() !== false && (this.#knowsWork() || this.#drawn === 0);
    const { faults = 0, whileWorking = 0 } = this.#counts[kind] ?? {};
    this.#counts[kind] = { faults: faults + 1, whileWorking: whileWorking + Number(this.#isWorking && hasWork) };
    this.#drawn += 1;
    return victims;
  }

  async #awaitRecovery(victims: readonly Target[], serving: readonly Target[]): Promise<boolean> {
    const { kernel, nowMs, sleep, notes, offline, hosts } = this.#cluster;
    await sleep(1);
    // The scenario's own faults may keep other nodes down for good.
    const areNodesBack = (): boolean => victims.every(({ node }) => !offline.has(node));
    await this.#waitFor(() => this.#stage.isCalm() && !hosts.isBusy() && areNodesBack(), restartMsMax);
    const sinceMs = nowMs() + echoMs;
    const lasting = (): Target[] =>
      victims.filter(({ pod }) => pod.spec.restartPolicy === 'Always' && this.#stillExists(pod));
    const runs = ({ uid }: Target): boolean => kernel?.programs().some(({ pod }) => pod.metadata.uid === uid) === true;
    await this.#waitFor(() => lasting().every(runs), restartMsMax);
    const listens = ({ uid }: Target): boolean =>
      !serving.some((each) => each.uid === uid) ||
      kernel?.programs().some(({ pod, ip }) => pod.metadata.uid === uid && kernel.serves(ip)) === true;
    if (this.#setting.workload !== undefined) {
      if (!(await this.#waitFor(() => lasting().every(listens), this.#patienceMs))) return false;
      if (await this.#awaitArrival(sinceMs)) return true;
      // A further fault could cure a stall before the last checks see it.
      if (!this.#stage.isOver()) notes.add('a run got no further faults, because no new value had gone all the way');
      return false;
    }
    const isBack = (): boolean =>
      lasting().every(listens) &&
      this.#progress.hasResumed(
        sinceMs,
        lasting().map(({ uid }) => uid),
      );
    if (await this.#waitFor(() => isBack() || this.#setting.hasWorkload?.() === false, this.#patienceMs)) return true;
    if (this.#stage.isOver() || !lasting().every(listens)) return false;
    const missed = this.#progress.adapt(sinceMs);
    if (missed !== undefined)
      notes.add(`a run got no further faults, because the programs had stopped their regular work (${missed})`);
    return missed === undefined;
  }

  /** Resolves to whether a value that the workload has sent since then has arrived. */
  #awaitArrival(sinceMs: number): Promise<boolean> {
    const patienceMs = this.#patienceMs + Math.min(this.#scenario.workload?.withinMs ?? 0, arrivalMsMax);
    return this.#waitFor(() => (this.#setting.workload?.lastArrivalSentMs ?? Infinity) >= sinceMs, patienceMs);
  }

  #stillExists({ metadata: { uid, namespace = '', name } }: Pod): boolean {
    const pod = findPod(this.#cluster.state(), { uid, namespace, name });
    return pod !== null && isActive(pod);
  }

  /** Resolves to whether the condition holds. */
  async #waitFor(condition: () => boolean, patienceMs: number): Promise<boolean> {
    const { nowMs, sleep } = this.#cluster;
    const startMs = nowMs();
    while (!condition()) {
      if (nowMs() - startMs >= patienceMs || this.#stage.isOver()) return false;
      await sleep(Math.max(pollMs, (nowMs() - startMs) / 20));
    }
    return true;
  }
}
