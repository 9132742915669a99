// The workload `values`: adds unique values and reads them back. It suits stores, queues, locks and dual writes.

import { oneOf } from '../../../../cluster/random.ts';
import { valuesIn } from '../../workload/history.ts';
import type { Anomaly, AnomalyKind } from '../../workload/history.ts';
import { isAbsent, Ledger } from '../../workload/ledger.ts';
import type { Entry } from '../../workload/ledger.ts';
import { timeoutOf } from '../../workload/spells.ts';
import type { Spell } from '../../workload/spells.ts';
import { ValueStories } from '../../workload/value-stories.ts';
import { lengthOfTime } from '../explain/phrases.ts';
import { graceMs, Unfit } from './driver.ts';
import type { Driver, DriverParts } from './driver.ts';
import { requireEmptyKey } from './first-try.ts';
import { quoted } from './quoting.ts';
import { dataOf, patientMs } from './sessions.ts';
import type { Reply } from './sessions.ts';

/** They fit on the first page of most APIs. A key is put aside before it is full, so that clients can return to it. */
const valuesOfKey = { usual: 6, most: 10 };
/** Without keys, every read returns all values. */
const valuesWithoutKeysMax = 2_000;
const recentKeys = 12;
/** No value is added while so many are on their way. A queue would need longer than `within` to catch up. */
const backlogMax = 30;
/** Enough to meet each of a few replicas. */
const rereads = 10;
/** Fewer, since these are of all keys. */
const lastReadsOfReplicas = 5;

export class ValuesDriver implements Driver {
  readonly kinds: readonly AnomalyKind[];
  readonly #parts: DriverParts;
  readonly #ledger: Ledger;
  readonly #stories: ValueStories;
  readonly #keys: string[] = [];
  /** The keys that get most of the load. */
  readonly #current: string[] = [];
  /** Since when the last checks have waited for each value, without any of the others arriving. */
  readonly #owedSinceMs = new Map<Entry, number>();
  /** The pods that have answered reads. */
  readonly #servers = new Set<string>();
  readonly #found: Anomaly[] = [];
  #arrivals = 0;

  constructor(parts: DriverParts) {
    const { views, withinMs, allowsRepeats } = parts.workload;
    const isImmediate = withinMs === 0;
    const all = ['lost', 'stale', 'doubled', 'foreign', 'partial'] as const;
    this.kinds = all.filter(
      (kind) => !(kind === 'doubled' && allowsRepeats) && !(kind === 'partial' && views.length === 1),
    );
    this.#parts = parts;
    this.#ledger = new Ledger({ views: views.length, isImmediate, allowsRepeats }, ({ sentMs }) => {
      this.#arrivals += 1;
      parts.noteArrival(sentMs);
    });
    this.#stories = new ValueStories(views.map((calls) => `"${calls.at(-1)?.text}"`));
  }

  /** A full key shows whether `read` is paged, and a second key whether it keeps them apart. */
  async tryOut(): Promise<void> {
    const { insist } = this.#parts;
    await insist(() => this.#add(this.#newKey(), patientMs));
    const key = this.#newKey();
    for (let count = 0; count < valuesOfKey.most; count += 1) await insist(() => this.#add(key, patientMs));
    const flaw = this.#flawOfFirstTry(key, await this.#awaitOwed());
    if (flaw !== undefined) throw new Unfit(flaw);
    const { hasKeys, views } = this.#parts.workload;
    for (const view of hasKeys ? views.keys() : [])
      requireEmptyKey(await this.#read(this.#parts.newKey(), view, patientMs));
  }

  async step(spell: Spell): Promise<void> {
    const { random, workload } = this.#parts;
    const timeoutMs = timeoutOf(spell, random);
    const backlog = this.#ledger.backlog();
    const isFull = !workload.hasKeys && this.#ledger.entriesOf(this.#newKey()).length >= valuesWithoutKeysMax;
    if (isFull)
      this.#parts.note(`the workload added only ${valuesWithoutKeysMax} values, because its calls have no {key}`);
    const mayAdd = !isFull && backlog.length < backlogMax;
    if (mayAdd && !random.chance(spell.readPercent, 100))
      return void (await this.#add(this.#keyToAdd(spell), timeoutMs));
    // Reads in the place of adds would only repeat each other.
    if (!mayAdd && random.chance(3, 4)) return;
    const key = backlog.length > 0 && random.chance(2, 3) ? oneOf(backlog, random).key : this.#keyToRead();
    await this.#read(key, random.below(workload.views.length), timeoutMs);
  }

  /** It first waits without adding anything, since a new value could wake a worker that is stuck. */
  async finish(): Promise<void> {
    const { insist, nowMs, sleep, workload } = this.#parts;
    const startMs = nowMs();
    const [before] = await this.#readAll(this.#ledger.usedKeys());
    await this.#awaitOwed();
    const overdue = workload.withinMs === 0 ? [] : [...this.#ledger.owed].filter(hasNeverGoneMissing);
    this.#noteAbsent((entry) => !overdue.includes(entry));
    const { entry: probe } = await insist(() => this.#add(this.#newKey(), patientMs));
    const [after] = await this.#awaitOwed();
    if (!workload.hasKeys && this.#ledger.owed.size > 0) this.#warnOfPages(before, after);
    const allowance = lengthOfTime(this.#allowanceMs());
    if (this.#ledger.owed.has(probe)) {
      this.#noteAbsent(({ sightings }) => sightings.some(({ missedBy, first }) => missedBy && first));
      const oldest = this.#ledger.backlog()[0] ?? probe;
      const summary = `nothing arrives any more: ${oldest.value} did not within ${allowance}, nor did a new value`;
      return this.#noteStall(summary, oldest, probe, startMs);
    }
    // A queue hands out a job again only after a timeout, so a repeat may come long after the first result.
    const dueMs = probe.sentMs + workload.withinMs;
    if (!workload.allowsRepeats && nowMs() < dueMs) await sleep(dueMs - nowMs());
    // Replicas may discard values only as they find each other again.
    for (let left = this.#servers.size > 1 ? lastReadsOfReplicas : 1; left > 0; left -= 1)
      await this.#readAll(this.#ledger.usedKeys());
    await this.#awaitOwed();
    const woken = overdue.find((entry) => !this.#ledger.owed.has(entry));
    if (woken !== undefined) {
      const summary = `${woken.value} had not arrived after ${allowance}, and did only once a new value was added`;
      this.#noteStall(summary, woken, probe, startMs);
    }
    this.#noteAbsent(() => true);
    if (workload.withinMs > 0) await this.#rereadWavering(dueMs);
  }

  anomalies(): Anomaly[] {
    return [...this.#ledger.evidence.values().map((each) => this.#stories.ofEvidence(each)), ...this.#found];
  }

  #allowanceMs(): number {
    return this.#parts.workload.withinMs || graceMs;
  }

  #newKey(): string {
    if (this.#parts.workload.hasKeys || this.#keys.length === 0) this.#keys.push(this.#parts.newKey());
    return this.#keys.at(-1) as string;
  }

  /** A client that has been frozen does harm only if the others still use its key when it wakes. */
  #keyToAdd({ keys }: Spell): string {
    const { random } = this.#parts;
    const hasFewer = (key: string | undefined, count: number): key is string =>
      key !== undefined && this.#ledger.entriesOf(key).length < count;
    const recent = oneOf(this.#keys.slice(-recentKeys), random);
    if (random.chance(1, 4) && hasFewer(recent, valuesOfKey.most)) return recent;
    const slot = random.below(keys);
    const current = this.#current[slot];
    const key = hasFewer(current, valuesOfKey.usual) ? current : this.#newKey();
    this.#current[slot] = key;
    return key;
  }

  #keyToRead(): string {
    const { random } = this.#parts;
    return oneOf(this.#keys.slice(-oneOf([2, recentKeys, this.#keys.length], random)), random);
  }

  async #add(key: string, timeoutMs: number): Promise<Reply & { readonly entry: Entry }> {
    const { sessions, newValue, nowMs } = this.#parts;
    const entry = this.#ledger.send(key, newValue(), nowMs());
    const reply = await sessions.lend((session) => session.call('add', { key, value: entry.value }, timeoutMs));
    this.#ledger.noteAdd(entry, withoutAnswer(reply));
    return { ...reply, entry };
  }

  async #read(key: string, view: number, timeoutMs: number): Promise<KeyReply> {
    const reply = await this.#parts.sessions.lend((session) => session.read(key, view, timeoutMs));
    if (reply.server !== undefined) this.#servers.add(reply.server);
    if (reply.error === undefined)
      this.#ledger.noteRead({ ...withoutAnswer(reply), key, view, values: valuesIn(dataOf(reply)) });
    return { ...reply, key, view };
  }

  async #readAll(keys: Iterable<string>): Promise<KeyReply[]> {
    const { insist, workload } = this.#parts;
    const replies: KeyReply[] = [];
    for (const key of keys)
      for (const view of workload.views.keys()) replies.push(await insist(() => this.#read(key, view, patientMs)));
    return replies;
  }

  /** Reads until each owed value has arrived, or has had its time. Resolves to the last round of reads. */
  async #awaitOwed(): Promise<KeyReply[]> {
    const { nowMs, sleep } = this.#parts;
    const startMs = nowMs();
    const awaited = new Set<Entry>();
    const replies = new Map<string, KeyReply>();
    for (;;) {
      const roundMs = nowMs();
      for (const entry of this.#ledger.owed) {
        if (this.#owedSinceMs.has(entry)) continue;
        this.#owedSinceMs.set(entry, roundMs);
        awaited.add(entry);
      }
      const missing = [...awaited].filter((entry) => this.#ledger.owed.has(entry));
      const arrivals = this.#arrivals;
      for (const reply of await this.#readAll(new Set(missing.map(({ key }) => key))))
        replies.set(`${reply.key} ${reply.view}`, reply);
      // A queue that still works through its backlog is only slow. That may hold values whose callers have given up.
      const queued = missing.filter(isOnItsWay);
      if (queued.length > 0 && roundMs >= this.#deadlineMs())
        await this.#readAll(new Set(this.#ledger.unknown().map(({ key }) => key)));
      if (this.#arrivals > arrivals) for (const entry of queued) this.#owedSinceMs.set(entry, nowMs());
      const endMs = this.#deadlineMs();
      if (roundMs >= endMs) break;
      await sleep(Math.max(1, Math.min(50 + (nowMs() - startMs) / 2, endMs - nowMs())));
    }
    // What has come back may go missing again, and then gets its time anew.
    for (const entry of this.#owedSinceMs.keys()) if (!this.#ledger.owed.has(entry)) this.#owedSinceMs.delete(entry);
    return [...replies.values()];
  }

  /** When the last of the owed values has had its time. */
  #deadlineMs(): number {
    const sinceMs = [...this.#ledger.owed].map((entry) => this.#owedSinceMs.get(entry) ?? this.#parts.nowMs());
    return Math.max(...sinceMs) + this.#allowanceMs();
  }

  /** One of several replicas may lack a value for good. Once its time is up, every read must show it. */
  async #rereadWavering(dueMs: number): Promise<void> {
    const { nowMs, sleep } = this.#parts;
    const back = [...this.#ledger.returned].filter((entry) => !this.#ledger.owed.has(entry));
    if (back.length === 0) return;
    await sleep(Math.max(1, dueMs - nowMs()));
    for (let round = 0; round < rereads; round += 1) {
      await this.#readAll(new Set(back.map(({ key }) => key)));
      const entry = back.find((each) => this.#ledger.owed.has(each));
      if (entry === undefined) continue;
      const summary = `${entry.value} is still missing from some reads after ${lengthOfTime(this.#allowanceMs())}`;
      return void this.#found.push({
        kind: 'stale',
        summary,
        sinceMs: entry.sentMs,
        atMs: nowMs(),
        story: this.#stories.of(entry),
      });
    }
  }

  #flawOfFirstTry(key: string, replies: readonly KeyReply[]): string | undefined {
    const { evidence, owed } = this.#ledger;
    const answerIn = (view: number, ofKey = key): string => {
      const reply = replies.find((each) => each.view === view && each.key === ofKey) as KeyReply;
      return `read (${reply.answer.call.text}) gave ${quoted(dataOf(reply))}`;
    };
    const { foreign, doubled, stale } = Object.fromEntries(evidence);
    if (foreign !== undefined)
      return `${this.#stories.ofEvidence(foreign).summary}. Have "read" return only the values of its key, or leave {key} out of it.\n${answerIn(foreign.read.view)}`;
    if (doubled !== undefined)
      return `${this.#stories.ofEvidence(doubled).summary}. Name the part of the answer that has it once in "values", or say "twice: allowed".\n${answerIn(doubled.read.view)}`;
    const [missing] = owed;
    if (missing !== undefined) {
      const view = missing.sightings.findIndex(isAbsent);
      const entries = this.#ledger.entriesOf(missing.key);
      const shown = entries.filter(({ sightings }) => sightings[view]?.first !== undefined).length;
      const advice =
        shown === 0
          ? 'Check that "add" stores it where "read" looks; many applications answer 200 even to a request that they reject. If it takes longer, raise "within"'
          : `It shows only ${shown} of ${entries.length} values; if the answer has pages, ask for a larger one`;
      return `${missing.value} was acknowledged, but had not shown after ${lengthOfTime(this.#allowanceMs())}. ${advice}.\n${answerIn(view, missing.key)}`;
    }
    if (stale?.entry === undefined) return undefined;
    const lagMs = stale.read.returnedMs - stale.entry.sentMs;
    return `${stale.entry.value} did not show at once, but within ${lengthOfTime(lagMs)}. If values may take time, as in a queue, say how long in "within".`;
  }

  /** The first try adds too few values to fill a large page. `before` and `after` have the last add between them. */
  #warnOfPages(before: Reply | undefined, after: Reply | undefined): void {
    const [count = 0, later] = [before, after].map((reply) => reply && valuesIn(dataOf(reply)).length);
    if (count > 0 && count === later)
      this.#parts.note(
        `"read" showed only ${count} values, even after another add; unless the work has stalled, it has pages, and needs a {key}`,
      );
  }

  /** It replaces what an earlier call has found. */
  #noteAbsent(isCertain: (entry: Entry) => boolean): void {
    const absent = [...this.#ledger.owed].filter(isCertain);
    const byKind = Map.groupBy(absent, ({ sightings }) => (sightings.every(isAbsent) ? 'lost' : 'partial'));
    const stalls = this.#found.splice(0).filter(({ kind }) => kind === 'stalled');
    this.#found.push(...stalls, ...[...byKind].map(([kind, entries]) => this.#stories.ofAbsent(kind, entries)));
  }

  #noteStall(summary: string, entry: Entry, probe: Entry, atMs: number): void {
    const ofProbe = entry === probe ? [] : [{ atMs: probe.sentMs, text: `a client sends a new value, ${probe.value}` }];
    const story = [...this.#stories.of(entry), ...ofProbe];
    this.#found.push({ kind: 'stalled', summary, sinceMs: entry.sentMs, atMs, story });
  }
}

interface KeyReply extends Reply {
  readonly key: string;
  readonly view: number;
}

/** The ledger outlives the answers, which may be large. */
const withoutAnswer = ({ answer: _answer, ...exchange }: Reply): Omit<Reply, 'answer'> => exchange;

const isOnItsWay = ({ sightings }: Entry): boolean => sightings.some(({ first }) => first === undefined);

const hasNeverGoneMissing = ({ sightings }: Entry): boolean =>
  sightings.every(({ missedBy }) => missedBy === undefined);
