// A child process for calls that may hang in the kernel. It is killed when idle, and keeps the peer alive only while a
// call is pending. What to do about a call that hangs is up to the caller.

import { spawn } from 'node:child_process';
import { compileCacheDir } from './compile-cache.ts';

export interface HelperOptions<Message> {
  /** Names the process in errors. */
  readonly title: string;
  /** The script and its arguments. It should call `flushCompileCache`, which Node does only at an ordinary exit. */
  readonly args: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  readonly idleMs: number;
  onMessage(message: Message): void;
  onEnd(): void;
}

export interface HelperProcess<Request, Reply> {
  send(request: Request): void;
  /** Resolves when `answer` is called with this id, and rejects if the process ends first. */
  expect(id: number): Promise<Reply>;
  answer(id: number, reply: Reply): void;
  kill(): void;
}

export function startHelperProcess<Request extends object, Message, Reply>(
  options: HelperOptions<Message>,
): HelperProcess<Request, Reply> {
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', ...options.args], {
    cwd: '/',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    env: { ...process.env, NODE_COMPILE_CACHE: compileCacheDir(), ...options.env },
  });
  const pending = new Map<number, PromiseWithResolvers<Reply>>();
  const idle = setTimeout(() => pending.size === 0 && end('was idle'), options.idleMs).unref();
  let failure: Error | null = null;

  function end(cause: string): void {
    if (failure !== null) return;
    failure = new Error(`${options.title} ${cause}`);
    options.onEnd();
    clearTimeout(idle);
    if (child.pid !== undefined) child.kill('SIGKILL');
    child.channel?.unref();
    for (const call of pending.values()) call.reject(failure);
    pending.clear();
  }

  child
    .on('message', (message) => options.onMessage(message as Message))
    .on('disconnect', () => end('exited'))
    .on('error', ({ message }) => end(`failed: ${message}`))
    .unref();
  return {
    // A child that could not be started has no `send`.
    send: (request) => void child.send?.(request, (error) => error !== null && end('exited')),
    expect(id) {
      if (failure !== null) return Promise.reject(failure);
      const call = Promise.withResolvers<Reply>();
      pending.set(id, call);
      child.channel?.ref();
      return call.promise;
    },
    answer(id, reply) {
      pending.get(id)?.resolve(reply);
      pending.delete(id);
      idle.refresh();
      if (pending.size === 0) child.channel?.unref();
    },
    kill: () => end('exited'),
  };
}
