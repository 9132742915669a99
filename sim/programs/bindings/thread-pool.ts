// The work that Node does on other threads: cryptography, compression and compiling WebAssembly. The results are real,
// but the simulator decides when they arrive.

import { parentPort } from 'node:worker_threads';
import { fillRandomly } from './chance.ts';
import { codeCache } from './compiled.ts';
import { override, replaceBinding } from './internals.ts';
import type { Members } from './internals.ts';
import { runJob } from './jobs.ts';
import { report } from './kernel.ts';
import { awaitRealWork } from './loop.ts';

const quickCryptoMs = 0.2;
const primeSearchMs = 100;
const compressionMs = 0.1;

export function simulateThreadPool(): void {
  replaceBinding('crypto', replaceCrypto);
  replaceBinding('zlib', replaceZlib);
  override(WebAssembly, {
    Module: new Proxy(WebAssembly.Module, { construct: compileAndShare }),
    compile: async (bytes: unknown) => new WebAssembly.Module(bytes),
    instantiate,
    compileStreaming: async (response: Promise<Response>) => new WebAssembly.Module(await (await response).bytes()),
    instantiateStreaming: async (response: Promise<Response>, imports: unknown) =>
      instantiate(await (await response).bytes(), imports),
  });
}

declare const WebAssembly: {
  Module: new (bytes: unknown) => object;
  Instance: new (module: unknown, imports: unknown) => object;
};

const sendToKernel = parentPort?.postMessage.bind(parentPort);

/** The kernel's side keeps the module, so that later threads needn't compile it. */
function compileAndShare(Module: typeof WebAssembly.Module, args: [ArrayBuffer], target: Function): object {
  const module = Reflect.construct(Module, args, target) as object;
  const key = `wasm ${args[0].byteLength}`;
  if (codeCache.get(key) !== undefined) return module;
  codeCache.set(key, new Uint8Array());
  sendToKernel?.([args[0].byteLength, module]);
  return module;
}

async function instantiate(source: unknown, imports: unknown): Promise<object> {
  if (source instanceof WebAssembly.Module) return new WebAssembly.Instance(source, imports);
  const module = new WebAssembly.Module(source);
  return { module, instance: new WebAssembly.Instance(module, imports) };
}

interface Job {
  run(): unknown;
  ondone?(...result: unknown[]): void;
}
type JobClass = new (mode: number, ...args: never[]) => Job;
type CryptoBinding = Members & Record<'kCryptoJobAsync' | 'kCryptoJobSync', number>;

/** OpenSSL's generator can't be seeded. */
const unseededJobs = /KeyPairGen|KeyGen|RandomPrime|Encapsulate/;
const warnOfOpenSsl = (): void =>
  report('warning', "generates keys or primes with OpenSSL's own randomness, so its runs may not repeat");

/** About what the job takes on a server's core. A password's hash has its cost in its arguments, after the salt. */
function cryptoMs(name: string, args: readonly unknown[]): number {
  const product = (start: number, end: number): number =>
    args.slice(start, end).reduce((total: number, each) => total * (typeof each === 'number' ? each : 1), 1);
  if (name === 'ScryptJob') return product(2, 5) / 3_000;
  if (name === 'PBKDF2Job') return quickCryptoMs + product(2, 3) / 3_000;
  if (name === 'Argon2Job') return product(4, 6) / 1_000;
  return /^([RD]saKeyPairGen|RandomPrime)/.test(name) ? primeSearchMs : quickCryptoMs;
}

function replaceCrypto(real: CryptoBinding): Members {
  function wrap(name: string, RealJob: JobClass): (mode: number, ...args: never[]) => Job {
    return function SimulatedJob(mode, ...args) {
      if (unseededJobs.test(name)) warnOfOpenSsl();
      if (mode === real.kCryptoJobSync) return new RealJob(mode, ...args);
      const usualMs = cryptoMs(name, args);
      if (mode !== real.kCryptoJobAsync) return promisedJob(new RealJob(mode, ...args), usualMs);
      const job = new RealJob(real.kCryptoJobSync, ...args);
      return {
        run() {
          const result = job.run() as unknown[];
          runJob(usualMs, () => this.ondone?.(...result));
        },
      };
    };
  }

  for (const name of ['ECDH', 'DiffieHellman', 'DiffieHellmanGroup']) {
    const { prototype } = real[name] as { prototype: { generateKeys(): unknown } };
    const { generateKeys } = prototype;
    prototype.generateKeys = function () {
      warnOfOpenSsl();
      return generateKeys.call(this);
    };
  }
  const jobs = { ...real, RandomBytesJob };
  const names = Object.keys(jobs).filter((name) => name.endsWith('Job'));
  return {
    ...Object.fromEntries(names.map((name) => [name, wrap(name, (jobs as Members)[name] as JobClass)])),
    randomFillSync: fillRandomly,
    startLoadingCertificatesOffThread() {},
    getSystemCACertificates: () => [],
    getExtraCACertificates: () => [],
    getUserRootCertificates: () => [],
  };
}

/** A job of `crypto.subtle` has no synchronous form. */
function promisedJob(job: Job, usualMs: number): Job {
  return {
    run() {
      const result = job.run() as Promise<unknown>;
      awaitRealWork(result);
      return new Promise((resolve) => runJob(usualMs, () => resolve(result)));
    },
  };
}

class RandomBytesJob implements Job {
  readonly run: () => unknown[];

  constructor(_mode: number, target: ArrayBufferView, offset: number, size: number) {
    this.run = () => {
      fillRandomly(target, offset, size);
      return [undefined, undefined];
    };
  }
}

interface Compressor {
  init(...args: unknown[]): unknown;
  write(...args: unknown[]): void;
  writeSync(...args: unknown[]): void;
  onerror(...args: unknown[]): void;
}

function replaceZlib(real: Record<string, { prototype?: Compressor } | undefined>): Members {
  const callbacks = new WeakMap<Compressor, () => void>();
  for (const member of Object.values(real)) {
    const prototype = member?.prototype;
    if (prototype?.writeSync === undefined) continue;
    const { init } = prototype;
    prototype.init = function (...args) {
      callbacks.set(this, args.find((each) => typeof each === 'function') as () => void);
      return init.apply(this, args);
    };
    prototype.write = function (...args) {
      const { onerror } = this;
      let done = (): void => callbacks.get(this)?.call(this);
      this.onerror = (...failure) => {
        done = () => onerror.apply(this, failure);
      };
      this.writeSync(...args);
      this.onerror = onerror;
      runJob(compressionMs, done);
    };
  }
  return {};
}
