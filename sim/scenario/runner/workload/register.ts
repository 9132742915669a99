// The workload `register`: writes, reads and swaps single values, which must be linearizable. The check's time grows
// steeply with a history's length, so each key gets only a few operations.

import { valuesIn } from '../../workload/history.ts';
import type { Anomaly } from '../../workload/history.ts';
import { judgeRegister } from '../../workload/register.ts';
import type { RegisterCall } from '../../workload/register.ts';
import { timeoutOf } from '../../workload/spells.ts';
import type { Spell } from '../../workload/spells.ts';
import { Unfit } from './driver.ts';
import type { Driver, DriverParts } from './driver.ts';
import { requireEmptyKey } from './first-try.ts';
import { quoted } from './quoting.ts';
import { dataOf, patientMs } from './sessions.ts';
import type { Reply } from './sessions.ts';

interface Register {
  readonly key: string;
  /** Those that have returned. */
  readonly calls: RegisterCall[];
  begun: number;
  /** A history is incomplete while any of its calls is under way. */
  running: number;
}

const callsOfKey = 20;

export class RegisterDriver implements Driver {
  readonly kinds = ['register'] as const;
  readonly #parts: DriverParts;
  readonly #registers: Register[] = [];
  /** Those that get the load. */
  readonly #current: Register[] = [];
  #canSwap = false;

  constructor(parts: DriverParts) {
    this.#parts = parts;
  }

  async tryOut(): Promise<void> {
    const { insist, workload } = this.#parts;
    const { register } = await insist(async () => {
      const fresh = this.#newRegister();
      return { ...(await this.#change(fresh, undefined, patientMs)), register: fresh };
    });
    await insist(() => this.#change(register, undefined, patientMs));
    await insist(() => this.#change(this.#newRegister(), undefined, patientMs));
    await this.#requireLastValue(register, 'write');
    requireEmptyKey(await this.#read(this.#newRegister(), patientMs));
    if (workload.calls.swap.length === 0) return;
    const swap = await this.#change(register, lastValueOf(register), patientMs);
    if (swap.answer.failure?.kind === 'missing') return;
    if (swap.error !== undefined) throw new Unfit(`swap fails although the register holds {from}: ${swap.error}`);
    await this.#requireLastValue(register, 'swap');
    if ((await this.#change(register, this.#parts.newValue(), patientMs)).error === undefined)
      throw new Unfit(
        'swap succeeds although the register does not hold {from}. ' +
          'It must then fail: with an error, by returning false, or by lacking what "expect" names.',
      );
    this.#canSwap = true;
  }

  async step(spell: Spell): Promise<void> {
    const { random } = this.#parts;
    const slot = random.below(spell.keys);
    const current = this.#current[slot];
    const register = current !== undefined && current.begun < callsOfKey ? current : this.#newRegister();
    this.#current[slot] = register;
    const timeoutMs = timeoutOf(spell, random);
    if (random.chance(spell.readPercent, 100)) return void (await this.#read(register, timeoutMs));
    const from = this.#canSwap && random.chance(1, 2) ? lastValueOf(register) : undefined;
    await this.#change(register, from, timeoutMs);
  }

  async finish(): Promise<void> {
    const { insist } = this.#parts;
    await insist(() => this.#change(this.#newRegister(), undefined, patientMs));
    const written = this.#registers.filter((register) => lastValueOf(register) !== undefined);
    for (const register of written) await insist(() => this.#read(register, patientMs));
  }

  anomalies(): Anomaly[] {
    const finished = this.#registers.filter(({ running }) => running === 0);
    const verdicts = finished.map(({ key, calls }) => judgeRegister(key, calls));
    if (verdicts.includes('undecided'))
      this.#parts.note('the check of linearizability gave up on a key with too many overlapping calls');
    return verdicts.filter((verdict) => typeof verdict === 'object').sort((a, b) => a.atMs - b.atMs);
  }

  #newRegister(): Register {
    const register = { key: this.#parts.newKey(), calls: [], begun: 0, running: 0 };
    this.#registers.push(register);
    return register;
  }

  async #requireLastValue(register: Register, operation: string): Promise<void> {
    const expected = lastValueOf(register);
    const reply = await this.#parts.insist(() => this.#read(register, patientMs));
    if (valuesIn(dataOf(reply)).join() === expected) return;
    throw new Unfit(
      `after a ${operation} of ${expected} to ${register.key}, read (${reply.answer.call.text}) gave ${quoted(dataOf(reply))}. ` +
        'It must show that value, once, and no other; "values" can name a part of the answer.',
    );
  }

  /** Without `from`, it is a plain write. */
  async #change(register: Register, from: string | undefined, timeoutMs: number): Promise<Reply> {
    const { sessions, newValue, noteArrival } = this.#parts;
    const kind = from === undefined ? 'write' : 'swap';
    const value = newValue();
    const given = { key: register.key, value, ...(from && { from }) };
    const reply = await counted(
      register,
      sessions.lend((session) => session.call(kind, given, timeoutMs)),
    );
    const { answer: _answer, ...exchange } = reply;
    register.calls.push({ ...exchange, kind, value, from });
    if (reply.error === undefined) noteArrival(reply.calledMs);
    return reply;
  }

  async #read(register: Register, timeoutMs: number): Promise<Reply> {
    const reading = this.#parts.sessions.lend((session) => session.read(register.key, 0, timeoutMs));
    const reply = await counted(register, reading);
    const { answer: _answer, ...exchange } = reply;
    const value = valuesIn(dataOf(reply)).join(' and ');
    if (reply.error === undefined) register.calls.push({ ...exchange, kind: 'read', value });
    return reply;
  }
}

function counted(register: Register, call: Promise<Reply>): Promise<Reply> {
  register.begun += 1;
  register.running += 1;
  return call.finally(() => (register.running -= 1));
}

/** What it held at the last successful call. */
const lastValueOf = ({ calls }: Register): string | undefined =>
  calls.findLast(({ error, value }) => error === undefined && value !== '')?.value;
