// Turns a `workload` as it is written into plain data, and checks what its schema can't.

import { BadInput } from '../../world/artefact.ts';
import { readCalls } from './calls/call.ts';
import type { Call, FunctionTarget } from './calls/call.ts';
import { placeholdersIn } from './calls/placeholders.ts';
import type { WrittenCalls } from './calls/schema.ts';
import type { Locate } from './read.ts';
import { workloadKinds } from './workload-schema.ts';
import type { IsolationLevel, WorkloadKind, WrittenWorkload } from './workload-schema.ts';

export interface Workload {
  readonly kind: WorkloadKind;
  /** Empty for an operation that it lacks. */
  readonly calls: Readonly<Record<Operation, readonly Call[]>>;
  /** The calls of each `read`. Only values can have several. */
  readonly views: readonly (readonly Call[])[];
  /** False if the calls ignore {key}, so that all values are in one place. */
  readonly hasKeys: boolean;
  readonly withinMs: number;
  readonly allowsRepeats: boolean;
  readonly isolation: IsolationLevel;
  /** Where it is written, for messages. */
  readonly place: string;
}

const operations = ['setup', 'login', 'add', 'begin', 'commit', 'rollback', 'write', 'swap'] as const;
export type Operation = (typeof operations)[number];

type Field = keyof WrittenWorkload;

const fieldsByKind: Readonly<Record<WorkloadKind, { readonly needed: Field[]; readonly optional: Field[] }>> = {
  values: { needed: ['add', 'read'], optional: ['within', 'twice'] },
  transactions: { needed: ['isolation', 'begin', 'add', 'read', 'commit'], optional: ['rollback'] },
  register: { needed: ['write', 'read'], optional: ['swap'] },
};

/** What Shoal fills in, and so what an operation must mention. Only {key} may be left out. */
const placeholdersByOperation: Partial<Record<Operation | 'read', readonly string[]>> = {
  add: ['key', 'value'],
  read: ['key'],
  write: ['key', 'value'],
  swap: ['key', 'from', 'value'],
};

const fieldsOfKind = (kind: WorkloadKind): Field[] => [...fieldsByKind[kind].needed, ...fieldsByKind[kind].optional];

/** Throws `BadInput` if anything is wrong. */
export function loadWorkload(written: WrittenWorkload, baseDir: string, locate: Locate): Workload {
  const { kind, module } = written;
  checkFields(written, locate);

  function read(name: Operation | 'read', given: WrittenCalls | undefined): Call[] {
    const isPreparation = name === 'setup' || name === 'login';
    const isForKind = isPreparation || fieldsOfKind(kind).includes(name);
    const source = given ?? (isForKind ? module : undefined);
    if (source === undefined) return [];
    // Forms answer with a redirect, but so does an application to a client whose session has ended.
    const context = { baseDir, functionName: name, mayRedirect: isPreparation };
    const calls = placed(locate([given === undefined ? 'module' : name]), () => readCalls(source, context));
    if (given !== undefined) return calls;
    return calls.map((call) => {
      if (call.target.kind !== 'function') throw new BadInput(`${locate(['module'])}: expected a JavaScript file`);
      return functionCall({ ...call.target, name, isOptional: isPreparation }, call.text);
    });
  }

  const own = Object.fromEntries(operations.map((name) => [name, read(name, written[name])])) as Record<
    Operation,
    Call[]
  >;
  const views = (Array.isArray(written.read) ? written.read : [written.read]).map((view) => read('read', view));
  if (views.length > 1 && kind !== 'values')
    throw new BadInput(`${locate(['read'])}: only values have several views; write a sequence of calls as [[…, …]]`);
  const calls = { ...own, login: [...connectCalls([...Object.values(own), ...views].flat()), ...own.login] };
  const workload = {
    kind,
    calls,
    views,
    hasKeys: views.every((view) => mentions(view, 'key')),
    withinMs: written.within ?? 0,
    allowsRepeats: written.twice !== undefined,
    isolation: written.isolation ?? 'serializable',
    place: locate([]),
  };
  checkPlaceholders(workload, locate);
  return workload;
}

export const allCallsOf = ({ calls, views }: Workload): Call[] => [...Object.values(calls), ...views].flat();

function checkFields(written: WrittenWorkload, locate: Locate): void {
  const { kind, module } = written;
  for (const other of workloadKinds) {
    const stray = fieldsOfKind(other).find((name) => written[name] !== undefined && !fieldsOfKind(kind).includes(name));
    if (stray !== undefined) throw new BadInput(`${locate([stray])}: this needs "kind: ${other}"`);
  }
  const missing = fieldsByKind[kind].needed.find(
    (name) => written[name] === undefined && (module === undefined || name === 'isolation'),
  );
  if (missing !== undefined)
    throw new BadInput(`${locate([])}: give "${missing}"${missing === 'isolation' ? '' : ', or a "module"'}`);
}

function placed<T>(place: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof BadInput ? new BadInput(`${place}: ${error.message}`) : error;
  }
}

const functionCall = (target: FunctionTarget, path: string): Call => ({
  text: `${path.replace(/#.*/, '')}#${target.name}`,
  target,
});

/** A client connects as part of its login, so that an impatient call doesn't have to. */
function connectCalls(calls: readonly Call[]): Call[] {
  const byFile = new Map<string, Call>();
  for (const { target, text } of calls) {
    if (target.kind === 'function')
      byFile.set(target.file, functionCall({ ...target, name: 'connect', isOptional: true }, text));
  }
  return [...byFile.values()];
}

/** A function gets every variable. */
const mentions = (calls: readonly Call[], name: string): boolean =>
  calls.some(({ target }) => target.kind === 'function' || placeholdersIn(JSON.stringify(target)).includes(name));

function checkPlaceholders({ kind, calls, views, hasKeys }: Workload, locate: Locate): void {
  const picked = (some: readonly Call[]): string[] => some.flatMap(({ pick = {} }) => Object.keys(pick));
  const sequences = [
    ...operations.map((name) => [name, calls[name]] as const),
    ...views.map((view) => ['read', view] as const),
  ];
  const shared = sequences.flatMap(([name, sequence]) => (name === 'setup' ? [] : picked(sequence)));
  for (const [name, sequence] of sequences.filter(([, { length }]) => length > 0)) {
    const filled = placeholdersByOperation[name] ?? [];
    const known = [...filled, ...(name === 'setup' ? picked(sequence) : shared)];
    const unknown = sequence.flatMap(certainPlaceholdersIn).find((each) => !known.includes(each));
    if (unknown !== undefined) {
      const advice = picked(calls.setup).includes(unknown) ? 'what "setup" picks is only for itself' : 'pick it first';
      throw new BadInput(`${locate([name])}: nothing fills in {${unknown}} here; ${advice}`);
    }
    const needsKey = kind !== 'values' || hasKeys || views.some((view) => mentions(view, 'key'));
    const lacking = filled.find((each) => (each !== 'key' || needsKey) && !mentions(sequence, each));
    if (lacking !== undefined) throw new BadInput(`${locate([name])}: say where {${lacking}} goes`);
  }
}

/** In a script or an inline body, a word in braces may be meant as it stands. */
function certainPlaceholdersIn({ target }: Call): string[] {
  if (target.kind !== 'request') return [];
  const { url, headers, body } = target;
  return placeholdersIn(JSON.stringify([url, headers, typeof body === 'object' && 'form' in body ? body : '']));
}
