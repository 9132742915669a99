// A workload's clients. Each logs in when it has to, and makes one operation or transaction at a time.

import type { Call } from '../../file/calls/call.ts';
import { valuesIn } from '../../workload/history.ts';
import type { Exchange } from '../../workload/history.ts';
import type { Operation, Workload } from '../../file/workload.ts';
import { Client } from '../calls/client.ts';
import type { Answered } from '../calls/client.ts';
import { Modules } from '../calls/modules.ts';
import { tooManyRequests } from '../calls/request.ts';
import { quoted, wordsOf } from './quoting.ts';
import type { ClusterReach } from './reach.ts';

export interface Reply extends Exchange {
  /** `login` if the client never got to the operation. */
  readonly operation: Operation | 'read';
  readonly answer: Answered;
}

export type Arguments = Readonly<Partial<Record<'key' | 'value' | 'from', string>>>;

export interface SessionParts {
  readonly workload: Workload;
  readonly reach: ClusterReach;
  sleep(ms: number): Promise<void>;
  /** For the debugger's page, which shows `answer` only with payloads. */
  mark(kind: string, text: string, answer?: string): void;
}

/** For the calls that must not fail for lack of time: logins, the first try and the last reads. */
export const patientMs = 30_000;
/** More of them wait on a frozen server than most servers have workers. */
const clientsMax = 16;
/** An application may answer a lost session with nothing but errors of its own. */
const failuresInRowMax = 5;
/** After a login was refused as one too many. Limits are mostly for a minute, and many count refused attempts too. */
const loginPauseMs = 61_000;
const reasonsMax = 20;

export class Sessions {
  readonly #parts: SessionParts;
  readonly #modules: Modules;
  /** The last one was used last. Preferring it saves logins and connections. */
  readonly #idle: Session[] = [];
  /** How many operations have failed for each reason. */
  readonly #failures = new Map<string, number>();
  #count = 0;
  #operations = 0;
  #loginsResumeMs = 0;

  constructor(parts: SessionParts) {
    this.#parts = parts;
    this.#modules = new Modules(parts.reach);
  }

  get busy(): number {
    return this.#count - this.#idle.length;
  }

  /** Whether `lend` would have to wait, or go beyond the limit. */
  get areAllBusy(): boolean {
    if (this.busy >= clientsMax) return true;
    return this.#parts.reach.nowMs() < this.#loginsResumeMs && !this.#idle.some(({ isLoggedIn }) => isLoggedIn);
  }

  /** The most common reason, if most operations have failed. */
  get usualFailure(): string | undefined {
    const failed = this.#failures.values().reduce((sum, count) => sum + count, 0);
    const [usual] = [...this.#failures].sort(([, a], [, b]) => b - a);
    return failed > this.#operations / 2 ? usual?.[0] : undefined;
  }

  async lend<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const { reach, sleep } = this.#parts;
    const session = this.#take();
    try {
      if (!session.isLoggedIn && reach.nowMs() < this.#loginsResumeMs)
        await sleep(this.#loginsResumeMs - reach.nowMs());
      return await work(session);
    } finally {
      session.resetIfSpoiled();
      this.#idle.push(session);
    }
  }

  #take(): Session {
    const index = this.#idle.findLastIndex(({ isLoggedIn }) => isLoggedIn);
    // If none is logged in, -1 takes the last.
    const [idle] = this.#idle.splice(index, 1);
    if (idle !== undefined) return idle;
    this.#count += 1;
    const client = new Client(this.#parts.reach, this.#modules, this.#count);
    return new Session(client, this.#parts, (reply) => this.#note(reply));
  }

  #note({ operation, answer: { failure, status }, returnedMs }: Reply): void {
    if (operation === 'login' && status === tooManyRequests) this.#loginsResumeMs = returnedMs + loginPauseMs;
    if (operation === 'setup' || (operation === 'login' && failure === undefined)) return;
    this.#operations += 1;
    const reason = failure && `${operation}: ${failure.reason}`;
    if (reason !== undefined && (this.#failures.has(reason) || this.#failures.size < reasonsMax))
      this.#failures.set(reason, (this.#failures.get(reason) ?? 0) + 1);
  }
}

export class Session {
  readonly #client: Client;
  readonly #parts: SessionParts;
  readonly #onReply: (reply: Reply) => void;
  #isLoggedIn = false;
  /** Its session or connection may be unfit for further calls. */
  #isSpoiled = false;
  #failuresInRow = 0;

  constructor(client: Client, parts: SessionParts, onReply: (reply: Reply) => void) {
    this.#client = client;
    this.#parts = parts;
    this.#onReply = onReply;
  }

  get isLoggedIn(): boolean {
    return this.#isLoggedIn;
  }

  call(operation: Operation, given: Arguments, timeoutMs: number): Promise<Reply> {
    return this.#callLoggedIn(operation, this.#parts.workload.calls[operation], given, timeoutMs);
  }

  read(key: string, view: number, timeoutMs: number): Promise<Reply> {
    return this.#callLoggedIn('read', this.#parts.workload.views[view] ?? [], { key }, timeoutMs);
  }

  /** Makes one call of the set-up, which comes before any login. The next client starts afresh. */
  async setUp(call: Call): Promise<Reply> {
    const reply = await this.#exchange('setup', [call], {}, patientMs);
    if (reply.error !== undefined && call.target.kind === 'function') this.#client.reset();
    this.#isSpoiled = true;
    return reply;
  }

  /** After a step of a transaction has failed. A client that can't roll back starts afresh, which must do that too. */
  async rollBack({ operation, answer }: Reply): Promise<void> {
    const { failure, call } = answer;
    const isFunction = call.target.kind === 'function';
    // The connection of a function that has not returned is still in use.
    const isStuck = isFunction && failure?.kind === 'unanswered';
    const canRollBack = operation !== 'login' && !isStuck && this.#parts.workload.calls.rollback.length > 0;
    const hasRolledBack = canRollBack && (await this.call('rollback', {}, patientMs)).error === undefined;
    // Any other step may still be on its way, and would then land in the session's next transaction.
    const isOver = failure?.kind === 'declined' || (isFunction && failure?.kind === 'failed');
    this.#isSpoiled = !(hasRolledBack && isOver);
  }

  resetIfSpoiled(): void {
    if (!this.#isSpoiled) return;
    this.#client.reset();
    this.#isLoggedIn = false;
    this.#isSpoiled = false;
    this.#failuresInRow = 0;
  }

  async #callLoggedIn(
    operation: Reply['operation'],
    calls: readonly Call[],
    given: Arguments,
    timeoutMs: number,
  ): Promise<Reply> {
    const { login } = this.#parts.workload.calls;
    if (!this.#isLoggedIn && login.length > 0) {
      const reply = await this.#exchange('login', login, {}, patientMs);
      this.#isSpoiled ||= reply.error !== undefined;
      if (reply.error !== undefined) return reply;
    }
    this.#isLoggedIn = true;
    return this.#exchange(operation, calls, given, timeoutMs);
  }

  async #exchange(
    operation: Reply['operation'],
    calls: readonly Call[],
    given: Arguments,
    timeoutMs: number,
  ): Promise<Reply> {
    const { reach, mark } = this.#parts;
    const client = this.#client.number;
    const subject = [`client ${client}`, given.key, given.from, given.value].filter(Boolean).join(' ');
    const calledMs = reach.nowMs();
    mark(operation, `${subject} begins`);
    const answer = await this.#client.call(calls, new Map(Object.entries(given)), timeoutMs);
    const error = errorOf(answer, operation);
    mark(operation, `${subject} ${outcomeOf(answer, error)}`, quoted(answer.text));
    this.#failuresInRow = error === undefined ? 0 : this.#failuresInRow + 1;
    this.#isSpoiled ||= spoilsSession(answer) || this.#failuresInRow >= failuresInRowMax;
    const server = reach.serverName(answer.server, calledMs);
    const reply = { operation, answer, client, calledMs, returnedMs: reach.nowMs(), server, error };
    this.#onReply(reply);
    return reply;
  }
}

/** Reports get passed around, so this quotes the application's errors, but not its data or its answers to a login. */
function errorOf(answer: Answered, operation: Reply['operation']): string | undefined {
  const { failure, isCut } = answer;
  // The rest may hold values, which must not count as lost.
  if (failure === undefined)
    return isCut && operation === 'read' ? 'the answer is too long to be read whole' : undefined;
  const isData = operation === 'login' || failure.kind === 'unexpected' || failure.kind === 'unanswered';
  // A redirect's query may hold a token.
  return isData ? failure.reason.replace(/(, to [^?#]*).*/s, '$1') : failureWithAnswer(answer);
}

export function failureWithAnswer({ failure, text }: Answered): string | undefined {
  if (failure === undefined) return undefined;
  return text.trim() === '' ? failure.reason : `${failure.reason}, ${quoted(wordsOf(text))}`;
}

/** Of the answer, it names only the workload's own values. */
function outcomeOf({ text }: Answered, error: string | undefined): string {
  if (error !== undefined) return `fails: ${error}`;
  const values = valuesIn(text);
  return values.length === 0 ? 'succeeds' : `gives ${quoted(values.join(' '))}`;
}

/** A connection is suspect after any error. A login outlasts an outage, and is costly to repeat. */
function spoilsSession({ failure, call }: Answered): boolean {
  if (failure === undefined || failure.kind === 'declined') return false;
  return call.target.kind === 'function' || failure.kind === 'unexpected';
}

/** What a read has shown. A command's errors are no part of that. */
export const dataOf = ({ answer }: Reply): string => answer.data ?? answer.text;
