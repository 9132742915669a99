// One user of the application, who makes one call at a time. It keeps the cookies that it gets, the variables that its
// calls pick, and a connection in each module.

import type { Call } from '../../file/calls/call.ts';
import { fill } from '../../file/calls/placeholders.ts';
import type { Variables } from '../../file/calls/placeholders.ts';
import { select } from '../../file/calls/selectors.ts';
import { runCommand } from './command.ts';
import type { Modules } from './modules.ts';
import { failed } from './reach.ts';
import type { Answer, Reach } from './reach.ts';
import { sendRequest } from './request.ts';

export interface Answered extends Answer {
  /** The last call that was made. */
  readonly call: Call;
}

const firstPort = 50_000;

export class Client {
  /** From 1. */
  readonly number: number;
  readonly #reach: Reach;
  readonly #modules: Modules;
  readonly #variables = new Map<string, string>();
  /** By host, and then by name. */
  readonly #cookies = new Map<string, Map<string, string>>();
  #connection: number | undefined;

  constructor(reach: Reach, modules: Modules, number: number) {
    this.number = number;
    this.#reach = reach;
    this.#modules = modules;
  }

  /** Makes the calls in turn, until one fails. Each of them gets the whole timeout. */
  async call(calls: readonly Call[], given: Variables, timeoutMs: number): Promise<Answered> {
    let answered: Answered | undefined;
    for (const call of calls) {
      const variables = new Map([...this.#variables, ...given]);
      const answer = await this.#send(call, variables, timeoutMs);
      answered = { ...(answer.failure === undefined ? this.#read(call, answer, variables) : answer), call };
      if (answered.failure !== undefined) break;
    }
    return answered as Answered;
  }

  /** Afterwards it is like a new client. */
  reset(): void {
    if (this.#connection !== undefined) this.#modules.close(this.#connection);
    this.#connection = undefined;
    this.#variables.clear();
    this.#cookies.clear();
  }

  async #send({ target }: Call, variables: Variables, timeoutMs: number): Promise<Answer> {
    if (target.kind === 'command') return runCommand(this.#reach, target, variables, timeoutMs);
    if (target.kind === 'function') {
      this.#connection ??= this.#modules.newConnection();
      return this.#modules.call(target, this.#connection, variables, timeoutMs);
    }
    const cookies = this.#cookies.get(target.host) ?? new Map<string, string>();
    this.#cookies.set(target.host, cookies);
    const answer = await sendRequest(
      this.#reach,
      target,
      { variables, cookies, port: firstPort + this.number },
      timeoutMs,
    );
    for (const line of answer.headers?.['set-cookie']?.split('\n') ?? []) storeCookie(cookies, line);
    return answer;
  }

  /** Applies the call's `expect`, `pick` and `values`. */
  #read({ target, expect, pick = {}, values }: Call, answer: Answer, variables: Variables): Answer {
    const { headers = {}, data: text = answer.text } = answer;
    const cookies = (target.kind === 'request' && this.#cookies.get(target.host)) || new Map<string, string>();
    const lacking = (what: string): Answer => ({
      ...failed('unexpected', `the answer lacks ${what}`),
      text: answer.text,
    });
    const expected = expect && fill(expect, variables);
    if (expected && !hasText(answer, expected)) return lacking(`"${expected}"`);
    for (const [name, selector] of Object.entries(pick)) {
      const [picked] = select(selector, { text, headers, cookies }) ?? [];
      if (picked === undefined) return lacking(selector.text);
      this.#variables.set(name, picked);
    }
    // A call that accepts 404 takes it for an empty list.
    if (values === undefined || answer.status === 404) return answer;
    const selected = select(values, { text, headers, cookies })?.join('\n');
    return selected === undefined ? lacking(values.text) : { ...answer, text: selected, data: selected };
  }
}

/** A redirect to a login page often names the wanted page in its query, so that counts only if `expected` has one. */
function hasText({ text, data = text, status = 0, headers = {} }: Answer, expected: string): boolean {
  const { location = '' } = headers;
  const address = /[?=]/.test(expected) ? location : location.replace(/\?.*/s, '');
  const isRedirect = status >= 300 && status < 400 && location !== '';
  return address.includes(expected) || (!isRedirect && data.includes(expected));
}

/** Paths and lifetimes are ignored: a client whose session has ended logs in again. */
function storeCookie(cookies: Map<string, string>, line: string): void {
  const [, name, value = ''] = /^\s*([^=;\s]+)\s*=\s*([^;]*)/.exec(line) ?? [];
  if (name === undefined) return;
  const isRemoved = value === '' || /;\s*(max-age=(0|-\d+)\s*(;|$)|expires=[^;]*\b1970\b)/i.test(line);
  if (isRemoved) cookies.delete(name);
  else cookies.set(name, value.trim());
}
