// Runs as a simulated program, before a user's module, and calls that module's functions for modules.ts.

import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import type { FunctionCall, ModuleReply, ModuleRequest } from './module-protocol.ts';

type Functions = Readonly<Record<string, ((argument?: object) => unknown) | undefined>>;

/** Client libraries differ in what they call it. The abrupt ones come first, since the server may be gone. */
const closingMethods = ['destroy', 'disconnect', 'close', 'end'];

// Libraries report a lost connection as an event that nobody listens to. The call that used it fails by itself.
process.on('uncaughtException', () => {});
process.on('unhandledRejection', () => {});

const [, file = '', port] = process.argv;
const loading: Promise<Functions> = import(pathToFileURL(file).href).then((exported) => ({
  ...exported.default,
  ...exported,
}));
const clients = new Map<number, Promise<unknown>>();
/** Whether `connect` always returns the same client, such as a pool. Closing that would end every client's work. */
let isShared: boolean | undefined;

createServer((socket) => {
  createInterface({ input: socket }).on('line', async (line) => {
    const request = JSON.parse(line) as ModuleRequest;
    if ('close' in request) return close(request.close);
    socket.write(`${JSON.stringify({ id: request.id, ...(await answer(request)) })}\n`);
  });
}).listen(Number(port), '127.0.0.1');

async function answer({ connection, name, variables }: FunctionCall): Promise<Omit<ModuleReply, 'id'>> {
  let functions: Functions;
  try {
    functions = await loading;
  } catch (error) {
    return { outcome: 'not loaded', text: describe(error) };
  }
  const wanted = functions[name];
  if (typeof wanted !== 'function') return { outcome: 'missing', text: '' };
  try {
    if (!clients.has(connection)) clients.set(connection, connect(functions));
    const client = await clients.get(connection);
    const result = name === 'connect' ? undefined : await bodyOf(await wanted({ ...variables, client }));
    return { outcome: result === false ? 'returned false' : 'returned', text: textOf(result) };
  } catch (error) {
    return { outcome: 'threw', text: describe(error) };
  }
}

/** `fetch` resolves whatever the status is, and an error must not pass for an acknowledgement. */
async function bodyOf(result: unknown): Promise<unknown> {
  // Naming the class would load all of fetch.
  if (Object.prototype.toString.call(result) !== '[object Response]') return result;
  const response = result as Response;
  const body = await response.text();
  if (!response.ok) throw new Error(`status ${response.status}`);
  return body;
}

async function connect(functions: Functions): Promise<unknown> {
  const client = await functions['connect']?.();
  if (client === undefined || isShared !== undefined || functions['close'] !== undefined) return client;
  const second = await functions['connect']?.();
  isShared = second === client;
  closeByMethod(second);
  return client;
}

async function close(connection: number): Promise<void> {
  const functions = await loading;
  const connecting = clients.get(connection);
  clients.delete(connection);
  const client = await connecting;
  if (client === undefined) return;
  if (functions['close'] === undefined) closeByMethod(client);
  else void functions['close']({ client });
}

function closeByMethod(client: unknown): void {
  const methods = Object(client) as Functions;
  const method = closingMethods.find((name) => typeof methods[name] === 'function');
  if (method !== undefined && !isShared) methods[method]?.();
}

function textOf(result: unknown): string {
  const plain = asPlain(result);
  try {
    return typeof plain === 'string' ? plain : (JSON.stringify(plain, (_name, value) => asPlain(value)) ?? '');
  } catch {
    // A function that writes may return whatever its library does, cycles included.
    return '';
  }
}

/** A Buffer has been through its `toJSON` by the time that a replacer sees it. */
function asPlain(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (value instanceof Set || value instanceof Map) return [...value];
  if (value instanceof Uint8Array) return Buffer.from(value).toString();
  const { type, data } = Object(value) as { type?: unknown; data?: unknown };
  return type === 'Buffer' && Array.isArray(data) ? Buffer.from(data).toString() : value;
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const own = error.message || String((error as NodeJS.ErrnoException).code ?? error.name);
  return error.cause instanceof Error ? `${own}: ${error.cause.message}` : own;
}
