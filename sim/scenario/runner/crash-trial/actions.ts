// Steps and looks: calls to the application, or a run of the service that holds the tests.

import { setImmediate } from 'node:timers/promises';
import { objectName } from '../../../../cluster/objects/records/projects/object-name.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { PrintedLine } from '../../../world/pods.ts';
import { readCalls } from '../../file/calls/call.ts';
import type { Call } from '../../file/calls/call.ts';
import type { Variables } from '../../file/calls/placeholders.ts';
import type { WrittenCalls } from '../../file/calls/schema.ts';
import { Client } from '../calls/client.ts';
import { Modules } from '../calls/modules.ts';
import { clientsName } from '../calls/reach.ts';
import type { Answer, Reach } from '../calls/reach.ts';
import type { Host } from './host.ts';
import { crashLimits } from './limits.ts';
import type { PlannedContainer, PlannedPod, Project } from './project.ts';

export type Action = CallAction | SuiteAction;

export interface CallAction {
  readonly kind: 'calls';
  readonly text: string;
  readonly calls: readonly Call[];
  /** Made first, unless the client has logged in since the boot. */
  readonly login: readonly Call[];
  readonly variables?: Variables;
  /** Without a crash, the looks must show this afterwards. */
  readonly adds?: string | undefined;
  /** What it shows of the answers to its calls, if not the text of the last. */
  show?(data: readonly string[]): string;
}

interface SuiteAction {
  readonly kind: 'suite';
  readonly text: string;
  readonly service: string;
  readonly timeoutMs: number;
}

export interface Outcome {
  readonly isOk: boolean;
  /** What it printed, or the response's body. A failure ends with its exit code or status. */
  readonly text: string;
  /** The text is only the beginning. */
  readonly isCut?: boolean;
  /** Of several looks, what each has shown. */
  readonly parts?: readonly Outcome[] | undefined;
}

/** Throws `BadInput` if it is written wrongly. */
export function parseAction(written: WrittenCalls, baseDir = '.', login: readonly Call[] = []): CallAction {
  const calls = readCalls(written, { baseDir, mayRedirect: true });
  return { kind: 'calls', text: calls.map(({ text }) => text).join(', then '), calls, login };
}

export const runsCommand = (action: Action | undefined): action is CallAction =>
  action?.kind === 'calls' && action.calls.some(({ target }) => target.kind === 'command');

/** Throws `BadInput` if the project lacks what the action names. */
export function checkAction(project: Project, action: Action): void {
  if (action.kind === 'suite') return void targetOf(project, action.service);
  for (const { target } of [...action.login, ...action.calls]) {
    if (target.kind === 'command') targetOf(project, target.service);
    if (target.kind !== 'request' || addressOf(project, target.host) !== undefined) continue;
    const known = [...project.addresses.keys()].filter((name) => !name.includes('.')).join(', ');
    throw new BadInput(`${target.url} names no service; use one of ${known}, with the port inside its container`);
  }
}

export function hasTarget(project: Project, action: Action): boolean {
  try {
    checkAction(project, action);
    return true;
  } catch (error) {
    if (error instanceof BadInput) return false;
    throw error;
  }
}

function targetOf({ pods }: Project, given: string): [PlannedPod, PlannedContainer] {
  const name = objectName(given);
  const candidates = pods
    .filter(({ role }) => role !== 'seed')
    .flatMap((pod) =>
      pod.containers.flatMap((own): [PlannedPod, PlannedContainer][] => (own.isInit ? [] : [[pod, own]])),
    );
  const found =
    candidates.find(([pod, { spec }]) => pod.service === name && spec.name === name) ??
    candidates.find(([pod]) => pod.service === name || pod.pod.metadata.name === name) ??
    candidates.find(([, { spec }]) => spec.name === name);
  if (found !== undefined) return found;
  const known = [...new Set(candidates.map(([{ service }]) => service))].join(', ');
  throw new BadInput(`there is no service "${given}"; the project has ${known}`);
}

const addressOf = ({ addresses }: Project, hostname: string): string | undefined =>
  addresses.get(hostname) ?? addresses.get(objectName(hostname));

const callers = new WeakMap<Host, Caller>();

export function perform(host: Host, action: Action, timeoutMs: number): Promise<Outcome> {
  if (action.kind === 'suite') return runSuite(host, action);
  const caller = callers.get(host) ?? new Caller(host);
  callers.set(host, caller);
  return caller.perform(action, timeoutMs);
}

async function runSuite(host: Host, { service, timeoutMs }: SuiteAction): Promise<Outcome> {
  const [planned, own] = targetOf(host.project, service);
  let text = '';
  let code: number | undefined;
  function collect(line: PrintedLine): void {
    const isOwn = line.pod.uid === own.spec.pod.uid && !line.isFromExec;
    if (isOwn && text.length < crashLimits.answerCharactersMax) text += `${line.text}\n`;
  }
  const program = host.start(planned, own, (given) => (code = given));
  host.pods.events.on('line', collect);
  if (!(await host.until(() => code !== undefined, timeoutMs))) host.kill(program);
  host.pods.events.off('line', collect);
  if (code === 0) return { isOk: true, text: text.trimEnd() };
  return {
    isOk: false,
    text: text + (code === undefined ? `(no end after ${timeoutMs / 1000} s)` : `(exit code ${code})`),
  };
}

/** The client of one boot. Without a login, it keeps nothing from one action to the next. */
class Caller {
  readonly #host: Host;
  readonly #client: Client;
  #isLoggedIn = false;
  #isWoken = false;

  constructor(host: Host) {
    const reach = reachOf(host, () => (this.#isWoken = true));
    this.#host = host;
    this.#client = new Client(reach, new Modules(reach), 1);
  }

  async perform(action: CallAction, timeoutMs: number): Promise<Outcome> {
    const outcome = await this.#drive(this.#call(action, timeoutMs));
    this.#isLoggedIn = outcome.isOk && action.login.length > 0;
    if (!this.#isLoggedIn) this.#client.reset();
    return outcome;
  }

  async #call({ calls, login, variables = new Map(), show }: CallAction, timeoutMs: number): Promise<Outcome> {
    const answers: Answer[] = [];
    for (const call of this.#isLoggedIn ? calls : [...login, ...calls]) {
      const answer = await this.#client.call([call], variables, timeoutMs);
      const text = answer.text.slice(0, crashLimits.answerCharactersMax).trimEnd();
      if (answer.failure !== undefined) return { isOk: false, text: `${text}\n(${answer.failure.reason})`.trimStart() };
      if (calls.includes(call)) answers.push({ ...answer, text });
    }
    const shown = show?.(answers.map(({ data, text }) => data ?? text)) ?? answers.at(-1)?.text ?? '';
    return { isOk: true, text: shown, ...(answers.at(-1)?.isCut && { isCut: true }) };
  }

  /** Lets time pass until the task has settled. Each call has a timeout, so something always wakes it. */
  async #drive<T>(task: Promise<T>): Promise<T> {
    let isDone = false;
    const finish = (): void => void (isDone = true);
    task.then(finish, finish);
    for (;;) {
      await setImmediate();
      if (isDone) return task;
      this.#isWoken = false;
      await this.#host.until(() => this.#isWoken, Infinity);
    }
  }
}

function reachOf(host: Host, wake: () => void): Reach {
  const { kernel, project, nowMs } = host;
  return {
    kernel,
    end: { ...host.end, pod: clientsName },
    answerBytesMax: crashLimits.answerCharactersMax,
    nowMs,
    wake,
    after(ms, work) {
      let isCancelled = false;
      host.after(ms, () => {
        if (isCancelled) return;
        wake();
        work();
      });
      return () => void (isCancelled = true);
    },
    addressesOf: (name) => [addressOf(project, name) ?? []].flat(),
    containerOf(service) {
      const [{ pod }, { spec }] = targetOf(project, service);
      return { pod, name: spec.name };
    },
    // No crash comes during a call, and a program that exits by itself is judged for that.
    hasStoppedSince: () => false,
  };
}
