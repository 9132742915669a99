// Plays a scenario's workload on a simulated cluster: a first try without faults, the load while the timeline runs, and
// the last checks once the faults have healed. It draws only from its own seed and never looks at the faults, so a
// scenario that lists the faults of a search gets the same calls.

import { createRandom, hash32, hashText } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import { BadInput, BadInputAtSeed } from '../../../world/artefact.ts';
import type { FaultResult } from '../../file/faults.ts';
import { scenarioLimits } from '../../limits.ts';
import { keyName, namesMax, valueName } from '../../workload/history.ts';
import type { Anomaly } from '../../workload/history.ts';
import { drawSpell, firstSpell, thinnedOut } from '../../workload/spells.ts';
import type { Spell } from '../../workload/spells.ts';
import type { Workload } from '../../file/workload.ts';
import { clientsName } from '../calls/reach.ts';
import type { Cluster } from '../simulated/cluster.ts';
import { lengthOfTime } from '../explain/phrases.ts';
import type { ExpectationResult } from '../result.ts';
import { healFaults, waitUntil } from '../setup.ts';
import type { WorkloadPlayer } from '../stage.ts';
import { StillFails, Unfit } from './driver.ts';
import type { Driver, DriverParts } from './driver.ts';
import { explainFailure } from './first-try.ts';
import { reachOf } from './reach.ts';
import type { ClusterReach } from './reach.ts';
import { RegisterDriver } from './register.ts';
import { Sessions } from './sessions.ts';
import type { Reply } from './sessions.ts';
import { TransactionsDriver } from './transactions.ts';
import { ValuesDriver } from './values.ts';
import { verdictsOf } from './verdicts.ts';

const drivers = { values: ValuesDriver, transactions: TransactionsDriver, register: RegisterDriver };

/** The load ends here, which leaves names for the last checks. */
const loadNamesMax = namesMax - 1_000;
/** The calls of a burst begin up to this far apart. */
const burstSpreadUs = 3_000;
/** After so many operations in which no value has arrived, the load is light until one does. */
const fruitlessStepsMax = 50;
const retryPauseMs = { least: 100, most: 10_000 };

/** Create it before the applications start. */
export function createWorkloadPlayer(cluster: Cluster, workload: Workload, isDense: boolean): WorkloadPlayer {
  if (cluster.kernel === undefined)
    throw new BadInput(
      `${workload.place}: no program would answer; pass --run-images, or name a "program" in "images"`,
    );
  return new Player(cluster, workload, isDense);
}

class Player implements WorkloadPlayer {
  lastArrivalSentMs = -Infinity;
  readonly #cluster: Cluster;
  readonly #workload: Workload;
  readonly #isDense: boolean;
  readonly #random: Random;
  readonly #reach: ClusterReach;
  readonly #sessions: Sessions;
  readonly #driver: Driver;
  readonly #names = { keys: 0, values: 0 };
  /** Of the load alone. */
  readonly #load = { startMs: Infinity, endMs: Infinity, steps: 0, arrivals: 0 };
  readonly #stalls: Anomaly[] = [];
  #stepsSinceArrival = 0;
  #hasFinished = false;

  constructor(cluster: Cluster, workload: Workload, isDense: boolean) {
    this.#cluster = cluster;
    this.#workload = workload;
    this.#isDense = isDense;
    this.#random = createRandom(hash32(cluster.spec.seed, hashText('workload')));
    this.#reach = reachOf(cluster);
    const mark = (kind: string, text: string, answer?: string): void =>
      void cluster.events.emit('mark', clientsName, kind, text, answer);
    this.#sessions = new Sessions({ workload, reach: this.#reach, sleep: cluster.sleep, mark });
    this.#driver = new drivers[workload.kind](this.#driverParts());
    cluster.events.once('halt', () => this.stop());
  }

  async tryOut(): Promise<void> {
    const { place, calls } = this.#workload;
    try {
      await this.#sessions.lend(async (session) => {
        for (const call of calls.setup) await this.#insist(() => session.setUp(call));
      });
      await this.#driver.tryOut();
    } catch (error) {
      if (!(error instanceof Unfit || error instanceof StillFails)) throw error;
      const flaw = error instanceof Unfit ? error.message : explainFailure(error.reply, this.#reach.serviceNames());
      throw new BadInputAtSeed(
        `${place}: it does not work without any fault (seed ${this.#cluster.spec.seed}): ${flaw}`,
      );
    }
    // Few applications sync their first configuration, and a run is too short for Linux to write that back.
    this.#cluster.kernel?.syncDisks();
  }

  start(): void {
    this.#load.startMs = this.#cluster.nowMs();
    this.#cluster.loop.spawn(this.#generate());
  }

  stop(): void {
    this.#load.endMs = Math.min(this.#load.endMs, this.#cluster.nowMs());
  }

  async finish(heal: () => void): Promise<void> {
    await healFaults(this.#cluster, heal);
    await waitUntil(this.#cluster, () => this.#sessions.busy === 0);
    try {
      await this.#driver.finish();
      this.#hasFinished = true;
    } catch (error) {
      if (!(error instanceof StillFails)) throw error;
      this.#stalls.push(this.#stallOf(error));
    }
  }

  verdicts(faults: readonly FaultResult[]): ExpectationResult[] {
    const { startMs: originMs, steps, arrivals } = this.#load;
    const anomalies = [...this.#driver.anomalies(), ...this.#stalls];
    const { usualFailure } = this.#sessions;
    const played = {
      kinds: this.#driver.kinds,
      anomalies,
      steps,
      arrivals,
      usualFailure,
      isComplete: this.#hasFinished,
    };
    return verdictsOf(this.#workload, played, { faults, originMs });
  }

  #driverParts(): DriverParts {
    const { nowMs, sleep, notes } = this.#cluster;
    return {
      workload: this.#workload,
      sessions: this.#sessions,
      random: this.#random,
      nowMs,
      sleep,
      newKey: () => keyName((this.#names.keys += 1)),
      newValue: () => valueName((this.#names.values += 1)),
      noteArrival: (sentMs) => {
        this.#stepsSinceArrival = 0;
        this.lastArrivalSentMs = Math.max(this.lastArrivalSentMs, sentMs);
        if (sentMs >= this.#load.startMs && sentMs < this.#load.endMs) this.#load.arrivals += 1;
      },
      note: (text) => void notes.add(text),
      insist: (attempt) => this.#insist(attempt),
    };
  }

  #mayGoOn(): boolean {
    if (this.#load.endMs < Infinity) return false;
    if (Math.max(this.#names.keys, this.#names.values) < loadNamesMax) return true;
    this.#cluster.notes.add(`the workload stopped early, after ${loadNamesMax} values`);
    return false;
  }

  /** Operations begin on time, whether or not the earlier ones have returned, as long as there are clients left. */
  async #generate(): Promise<void> {
    const { nowMs, sleep, loop } = this.#cluster;
    const random = this.#random;
    let spell = this.#isDense ? drawSpell(true, random) : firstSpell;
    for (; this.#mayGoOn(); spell = drawSpell(this.#isDense, random)) {
      const endMs = nowMs() + spell.lengthMs;
      if (spell.perSecond === 0) await sleep(spell.lengthMs);
      while (nowMs() < endMs && this.#mayGoOn()) {
        const { burst, perSecond } = this.#stepsSinceArrival > fruitlessStepsMax ? thinnedOut(spell) : spell;
        // Calls that give up early are not meant to arrive.
        if (spell.timeoutMs !== null && !this.#isDense) this.#stepsSinceArrival += burst;
        for (let count = 0; count < burst; count += 1) loop.spawn(this.#step(spell));
        const meanMs = (1_000 * burst) / perSecond;
        await sleep((meanMs * random.between(50, 150)) / 100);
      }
    }
  }

  async #step(spell: Spell): Promise<void> {
    await this.#cluster.sleep(this.#random.between(1, burstSpreadUs) / 1_000);
    if (this.#sessions.areAllBusy || !this.#mayGoOn()) return;
    this.#load.steps += 1;
    await this.#driver.step(spell);
  }

  async #insist<T extends Reply>(attempt: () => Promise<T>): Promise<T> {
    const { nowMs, sleep } = this.#cluster;
    const startMs = nowMs();
    // The read of a queue's results may fail until the first of them is there.
    const patienceMs = scenarioLimits.recoveryPatienceMs + this.#workload.withinMs;
    for (let pauseMs = retryPauseMs.least; ; pauseMs = Math.min(2 * pauseMs, retryPauseMs.most)) {
      const reply = await attempt();
      if (reply.error === undefined) return reply;
      if (reply.answer.failure?.kind === 'missing' || reply.calledMs >= startMs + patienceMs)
        throw new StillFails(reply, startMs);
      await sleep(pauseMs);
    }
  }

  #stallOf({ reply, sinceMs }: StillFails): Anomaly {
    const { operation, client, returnedMs, error } = reply;
    return {
      kind: 'stalled',
      summary: `${operation} still fails after ${lengthOfTime(returnedMs - sinceMs)} without faults: ${error}`,
      sinceMs: this.lastArrivalSentMs,
      atMs: this.#load.endMs,
      story: [
        { atMs: this.lastArrivalSentMs, text: 'the last value that went all the way is sent' },
        { atMs: returnedMs, text: `client ${client} tries "${operation}" for the last time` },
      ],
    };
  }
}
