// The workload `transactions`: short transactions that add to lists and read them. They come in groups, each with keys
// of its own, so that a history stays small however long the run is.

import { oneOf } from '../../../../cluster/random.ts';
import { valuesIn } from '../../workload/history.ts';
import type { Anomaly, StoryEvent } from '../../workload/history.ts';
import { timeoutOf } from '../../workload/spells.ts';
import type { Spell } from '../../workload/spells.ts';
import { addsOf, committedIn, findViolation } from '../../workload/transactions.ts';
import type { Step, Transaction } from '../../workload/transactions.ts';
import { graceMs, Unfit } from './driver.ts';
import type { Driver, DriverParts } from './driver.ts';
import { quoted } from './quoting.ts';
import { dataOf, patientMs } from './sessions.ts';
import type { Reply, Session } from './sessions.ts';

interface Group {
  readonly keys: readonly string[];
  /** Those that have ended. */
  readonly history: Made[];
  begun: number;
  /** A history is incomplete while any of its transactions runs. */
  running: number;
}

interface Made extends Transaction, Pick<Reply, 'client' | 'server' | 'error'> {}

/** An add has its value. */
type Plan = readonly { readonly key: string; readonly value?: string }[];

interface Pacing {
  timeoutMs(): number;
  pauseMs(): number;
}

/** Rows that are new to the database take other paths through it than old ones, so keys are soon replaced. */
const groupSize = 12;
const stepsMax = 4;
/**
 * Each transaction draws the longest pause between its steps. Computing takes no simulated time, and many anomalies
 * need one slow transaction during which several quick ones begin and commit.
 */
const pausesMsMax = [0, 0, 0, 5, 30, 100];
const unhurried: Pacing = { timeoutMs: () => patientMs, pauseMs: () => 0 };
const rereadMs = 2_000;

export class TransactionsDriver implements Driver {
  readonly kinds = ['isolation', 'lost'] as const;
  readonly #parts: DriverParts;
  readonly #groups: Group[] = [];
  readonly #found: Anomaly[] = [];
  #count = 0;

  constructor(parts: DriverParts) {
    this.#parts = parts;
  }

  async tryOut(): Promise<void> {
    const { insist, newValue, sleep, nowMs } = this.#parts;
    const { made: writer, group } = await insist(async () => {
      const fresh = this.#newGroup(2);
      const [key = '', other = ''] = fresh.keys;
      // They are in neither alphabetical order, which gives away a read that sorts them.
      const [last, ...values] = [newValue(), newValue(), newValue()];
      const adds = [...[...values, last].map((value) => ({ key, value })), { key: other, value: newValue() }];
      return { ...(await this.#transact(fresh, [{ key }, ...adds], unhurried)), group: fresh };
    });
    const [key = ''] = group.keys;
    const added = addsOf(writer).flatMap((add) => (add.key === key ? add.value : []));
    const endMs = nowMs() + graceMs;
    for (;;) {
      const { made } = await insist(() => this.#transact(group, [{ key }], unhurried));
      const shown = made.steps.flatMap((step) => (step.kind === 'read' ? step.values : []));
      if (shown.join() === added.join()) break;
      if (shown.length > 0 || nowMs() >= endMs)
        throw new Unfit(
          `a transaction added ${added.join(' and then ')} to ${key}, but the next one read ${quoted(shown.join(', '))}. ` +
            '"add" must append to a list, and "read" must return the list of its key, once and in the order of adding.',
        );
      await sleep(rereadMs);
    }
    group.begun = groupSize;
  }

  async step(spell: Spell): Promise<void> {
    const { random, newValue } = this.#parts;
    const last = this.#groups.at(-1);
    const group = last !== undefined && last.begun < groupSize ? last : this.#newGroup(spell.keys + 1);
    group.begun += 1;
    const plan = Array.from({ length: random.between(1, stepsMax) }, () => ({
      key: oneOf(group.keys, random),
      ...(!random.chance(spell.readPercent, 100) && { value: newValue() }),
    }));
    // If every call were impatient, hardly any transaction would get as far as its commit.
    const timeoutMs = (): number => (random.chance(1, stepsMax) ? timeoutOf(spell, random) : patientMs);
    const pauseMsMax = oneOf(pausesMsMax, random);
    await this.#transact(group, plan, { timeoutMs, pauseMs: () => random.between(0, pauseMsMax) });
  }

  /** Only a read of its keys tells in which order a group's last transactions wrote, and which of them committed. */
  async finish(): Promise<void> {
    const { insist, nowMs, sleep, newValue } = this.#parts;
    const fresh = this.#newGroup(1);
    await insist(() => this.#transact(fresh, [{ key: fresh.keys[0] ?? '', value: newValue() }], unhurried));
    const endMs = nowMs() + graceMs;
    for (const group of this.#groups) {
      const plan = group.keys.map((key) => ({ key }));
      for (;;) {
        const { made } = await insist(() => this.#transact(group, plan, unhurried));
        const loss = lossIn(group, made);
        if (loss !== undefined && made.calledMs >= endMs) this.#found.push(loss);
        if (loss === undefined || made.calledMs >= endMs) break;
        await sleep(rereadMs);
      }
    }
  }

  anomalies(): Anomaly[] {
    const { isolation } = this.#parts.workload;
    const finished = this.#groups.filter(({ running }) => running === 0);
    const violations = finished.flatMap(({ history }) => findViolation(history, isolation) ?? []);
    const [smallest] = violations.sort((a, b) => a.transactions.length - b.transactions.length);
    if (smallest === undefined) return this.#found;
    const { summary, transactions, reasons } = smallest;
    const atMs = Math.max(...transactions.map(({ returnedMs }) => returnedMs));
    const sinceMs = Math.min(...transactions.map(({ calledMs }) => calledMs));
    const story = [...transactions.map(eventOf), ...reasons.map((text) => ({ atMs, text }))];
    return [{ kind: 'isolation', summary, sinceMs, atMs, story }, ...this.#found];
  }

  #newGroup(keyCount: number): Group {
    const group = { keys: Array.from({ length: keyCount }, this.#parts.newKey), history: [], begun: 0, running: 0 };
    this.#groups.push(group);
    return group;
  }

  /** Resolves to its last reply. */
  async #transact(group: Group, plan: Plan, pacing: Pacing): Promise<Reply & { readonly made: Made }> {
    const { sessions, nowMs, noteArrival } = this.#parts;
    this.#count += 1;
    const name = `T${this.#count}`;
    const calledMs = nowMs();
    const steps: Step[] = [];
    group.running += 1;
    const reply = await sessions.lend(async (session) => {
      const last = await this.#takeSteps(session, plan, pacing, steps);
      if (last.error !== undefined) await session.rollBack(last);
      return last;
    });
    group.running -= 1;
    const { client, server, error, returnedMs } = reply;
    const outcomeAfterError = reply.operation === 'commit' ? 'unknown' : 'aborted';
    const outcome = error === undefined ? 'committed' : outcomeAfterError;
    const made: Made = { name, steps, outcome, calledMs, returnedMs, client, server, error };
    group.history.push(made);
    if (outcome === 'committed' && addsOf(made).length > 0) noteArrival(calledMs);
    return { ...reply, made };
  }

  /** Resolves to the commit's reply, or to the first error. It records an add that fails too, since that may be seen. */
  async #takeSteps(session: Session, plan: Plan, { timeoutMs, pauseMs }: Pacing, steps: Step[]): Promise<Reply> {
    const begin = await session.call('begin', {}, timeoutMs());
    if (begin.error !== undefined) return begin;
    for (const { key, value } of plan) {
      if (value !== undefined) steps.push({ kind: 'add', key, value });
      const reply = await (value === undefined
        ? session.read(key, 0, timeoutMs())
        : session.call('add', { key, value }, timeoutMs()));
      if (reply.error !== undefined) return reply;
      if (value === undefined) steps.push({ kind: 'read', key, values: valuesIn(dataOf(reply)) });
      await this.#parts.sleep(pauseMs());
    }
    return session.call('commit', {}, timeoutMs());
  }
}

/** `reader` has read all of the group's keys. */
function lossIn({ history }: Group, reader: Made): Anomaly | undefined {
  const shown = new Set(reader.steps.flatMap((step) => (step.kind === 'read' ? step.values : [])));
  for (const writer of committedIn(history)) {
    const lost = addsOf(writer).find(({ value }) => !shown.has(value));
    if (lost === undefined) continue;
    const sees = ({ steps }: Made): boolean =>
      steps.some((step) => step.kind === 'read' && step.values.includes(lost.value));
    const witness = history.findLast((each) => each !== writer && sees(each));
    return {
      kind: 'lost',
      summary: `${writer.name} committed ${lost.value} to ${lost.key}, but it is gone`,
      sinceMs: (witness ?? writer).calledMs,
      atMs: reader.returnedMs,
      story: [writer, witness ?? [], reader].flat().map(eventOf),
    };
  }
  return undefined;
}

function eventOf({ name, client, server, steps, outcome, error, calledMs, returnedMs }: Made): StoryEvent {
  const told = steps.map((step) =>
    step.kind === 'add' ? `adds ${step.value} to ${step.key}` : `reads ${step.key} as [${step.values.join(', ')}]`,
  );
  const endings = {
    committed: 'commits',
    aborted: `gives up: ${error}`,
    unknown: `gets an error for its commit: ${error}`,
  };
  const who = `client ${client}${server === undefined ? '' : ` on ${server}`}, for ${Math.ceil(returnedMs - calledMs)} ms`;
  return { atMs: calledMs, text: `${name} (${who}) ${[...told, endings[outcome]].join('; ')}` };
}
