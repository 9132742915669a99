// Gives the file operations the three forms that Node calls: synchronous, with a callback, and with a promise.

import type * as NodeFs from 'node:fs';
import { CallFailure } from '../protocol/messages.ts';
import { isKernelFile, syncFile, syncsWrites } from './descriptors.ts';
import { systemError } from './errors.ts';
import { absolute, entriesOf, fileOperations, readWhole, statusOf, writeWhole } from './file-operations.ts';
import { FileRange, simulateFilePipe } from './file-pipe.ts';
import { binding, builtin, override, patchBuiltin, refusal, replaceBinding } from './internals.ts';
import type { Members } from './internals.ts';
import { runJob, takeThread } from './jobs.ts';
import { after, request, tell } from './kernel.ts';
import { moduleStat } from './modules.ts';

type Operation = (...args: never[]) => unknown;
type Callback = (error: unknown, ...results: unknown[]) => void;

const { kUsePromises, FSReqCallback } = binding<{
  kUsePromises: symbol;
  FSReqCallback: new () => { oncomplete: Callback };
}>('fs');

const operationMs = 0.1;
const writes = ['writeBuffer', 'writeBuffers', 'writeString'];
const syncs = ['fsync', 'fdatasync'];
/** Node leaves it to the binding to check their first argument. */
const withDescriptor = new Set([
  ...writes,
  ...syncs,
  ...'close read readBuffers ftruncate fstat fchmod fchown futimes'.split(' '),
]);
const { getValidatedFd } = builtin<{ getValidatedFd(fd: unknown): void }>('internal/fs/utils');
const withTwoPaths = ['rename', 'link', 'symlink', 'copyFile'];
/** The names in error messages, where they differ. */
const syscalls: Readonly<Record<string, string>> = {
  ...Object.fromEntries(writes.map((name) => [name, 'write'])),
  openFileHandle: 'open',
  readFileUtf8: 'open',
  writeFileUtf8: 'open',
  readdir: 'scandir',
  readdirRecursive: 'scandir',
  copyFile: 'copyfile',
  rmSync: 'rm',
};

export function simulateFiles(): void {
  const functions = Object.entries({ ...fileOperations, openFileHandle }).map(([name, operation]) => [
    name,
    inAllForms(name, operation),
  ]);
  replaceBinding('fs', () => ({
    ...Object.fromEntries(functions),
    existsSync,
    internalModuleStat: moduleStat,
    FileHandle: FileRange,
    ReadFileJob,
    WriteFileJob,
  }));
  simulateFilePipe();
  replaceBinding('fs_dir', () => ({
    opendir: inAllForms('opendir', openFolder),
    opendirSync: inAllForms('opendir', openFolder),
  }));
  override(builtin('fs'), { openAsBlob: refusal('fs.openAsBlob') });
  override(builtin('internal/blob'), { createBlobFromFilePath: refusal('fs.openAsBlob') });
  // Without a filter, Node 26 copies a folder in native code.
  patchBuiltin<{ cpFn(from: string, to: string, options: Members): unknown }>('internal/fs/cp/cp', (exports) => {
    const { cpFn } = exports;
    exports.cpFn = (from, to, options) => cpFn(from, to, { ...options, filter: options['filter'] ?? (() => true) });
  });
  if ('ReadFileJob' in binding('fs')) {
    openFirst('readFile', 0, 'r');
    openFirst('writeFile', 1, 'w');
  }
}

/** In Node 26 these two hold on to the real jobs, but don't use them for a file that is open already. */
function openFirst(name: string, optionsIndex: number, usualFlag: string): void {
  const fs = builtin<typeof NodeFs>('fs');
  const original = (fs as unknown as Members)[name] as (...args: unknown[]) => void;
  function replacement(path: NodeFs.PathLike | number, ...rest: unknown[]): void {
    const done = rest.at(-1) as Callback;
    if (typeof path === 'number' || typeof done !== 'function') return original(path, ...rest);
    const { flag = usualFlag, mode } = Object(rest[optionsIndex]) as { flag?: string; mode?: number };
    fs.open(path, flag, mode ?? 0o666, (error, fd) => {
      if (error !== null) return done(error);
      original(fd, ...rest.slice(0, -1), (...outcome: [unknown]) => fs.close(fd, () => done(...outcome)));
    });
  }
  override(fs, { [name]: replacement });
}

function inAllForms(name: string, operation: Operation): (...args: unknown[]) => unknown {
  return (...args) => {
    if (withDescriptor.has(name)) getValidatedFd(args[0]);
    const index = args.findIndex((each) => each === kUsePromises || each instanceof FSReqCallback);
    if (index < 0) return perform(name, operation, args, true);
    const [completion] = args.splice(index, 1, undefined);
    if (completion instanceof FSReqCallback) {
      return start(name, operation, args, (...outcome) => completion.oncomplete(...outcome));
    }
    return new Promise((resolve, reject) => {
      start(name, operation, args, (error, value) => (error === null ? resolve(value) : reject(error)));
    });
  };
}

function perform(name: string, operation: Operation, args: unknown[], mayBlock: boolean): unknown {
  try {
    const result = operation(...(args as never[]));
    if (mayBlock && writes.includes(name) && syncsWrites(args[0] as number)) syncFile(args[0] as number);
    return result;
  } catch (failure) {
    throw failure instanceof CallFailure ? errorOf(failure.code, name, args) : failure;
  }
}

function errorOf(code: string, name: string, [first, second]: unknown[]): Error {
  return systemError(code, {
    syscall: syscalls[name] ?? name,
    ...(typeof first !== 'number' && { path: String(first) }),
    ...(withTwoPaths.includes(name) && { dest: String(second) }),
  });
}

function start(name: string, operation: Operation, args: unknown[], done: Callback): void {
  const fd = args[0] as number;
  if (syncs.includes(name) && isKernelFile(fd)) return startSync(name, fd, done);
  let outcome: Parameters<Callback> = [null];
  function effect(): void {
    try {
      const result = perform(name, operation, args, false);
      if (result !== undefined) outcome = [null, result];
    } catch (error) {
      outcome = [error];
    }
  }
  if (!writes.includes(name) || !syncsWrites(fd)) return runJob(operationMs, () => done(...outcome), effect);
  function syncWritten(): void {
    if (outcome[0] !== null) return done(...outcome);
    startSync(name, fd, (error) => (error === null ? done(...outcome) : done(error)));
  }
  runJob(operationMs, syncWritten, effect);
}

function startSync(name: string, fd: number, done: Callback): void {
  takeThread((release) => {
    function synced(code: string | null): void {
      release();
      done(code && errorOf(code, name, [fd]));
    }
    // The program may have closed the file while the job waited for a thread.
    if (isKernelFile(fd)) tell('startSync', fd, request(synced));
    else after(0, () => synced('EBADF'));
  });
}

function existsSync(path: string): boolean {
  try {
    return statusOf(absolute(path), true) !== null;
  } catch (failure) {
    if (failure instanceof CallFailure) return false;
    throw failure;
  }
}

function openFileHandle(path: string, flags: number, mode: number): Members {
  const fd = fileOperations.open(path, flags, mode);
  const close = inAllForms('close', fileOperations.close);
  return { fd, getAsyncId: () => 0, close: () => close(fd, kUsePromises), closeSync: () => close(fd) };
}

function openFolder(path: string): Members {
  const entries = entriesOf(absolute(path));
  return {
    read: inAllForms('readdir', () => (entries.length === 0 ? null : entries.splice(0).flat())),
    close: inAllForms('closedir', () => undefined),
  };
}

/** Node 26 reads a whole file with one job. */
class ReadFileJob {
  ondone!: Callback;
  readonly run: () => void;

  constructor(path: string, flags: number) {
    this.run = () => start('open', readWhole, [path, flags], (error, data) => this.ondone(error, data, -1));
  }
}

class WriteFileJob {
  ondone!: Callback;
  readonly run: () => void;

  constructor(path: string, flags: number, mode: number, data: Uint8Array) {
    this.run = () => start('open', writeWhole, [path, data, flags, mode], (error) => this.ondone(error));
  }
}
