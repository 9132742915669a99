// Looks into a user's policy before any run: what it decides about tasks, and which files make it up.

import { spawnSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { delimiter, dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { z } from 'zod';
import { sha256 } from '../../scenario/csv/read.ts';
import type { SchedulerSpec } from '../../world/policy/load.ts';

export interface OwnCode {
  /** Changes with any file that the code may read. Null if they are too many or unknown, so no run can be reused. */
  readonly fingerprint: string | null;
  /** False for a program, which may import from anywhere. Its runs are reused only to resume an interrupted study. */
  readonly isTraced: boolean;
}

const taskHooks = ['order', 'rank', 'checkpointEveryMs', 'checkProgress'];
/** A module that takes longer to load fails the same way in its first run. */
const probeMsMax = 60_000;
/** A policy in a home folder must not make every study walk all of it. */
const filesMax = 5_000;

/** Hidden files, caches, packages, and the lab's pages and plots. */
const noCodeNames = /^\.|^(__pycache__|node_modules)$|\.(html|svg|png|md)$/;

/** It runs in a process of its own, because a module may hang, exit or print. */
const probeScript = `
  import { writeSync } from 'node:fs';
  import { registerHooks } from 'node:module';
  import { fileURLToPath } from 'node:url';
  const files = [];
  registerHooks({ load(url, context, next) {
    if (url.startsWith('file:')) files.push(fileURLToPath(url));
    return next(url, context);
  } });
  const exported = (await import(process.argv[1])).default;
  const context = { parameters: JSON.parse(process.argv[2]), nowMs: () => 0, failuresOf: () => [] };
  const policy = typeof exported === 'function' ? await exported(context) : exported;
  const defines = ${JSON.stringify(taskHooks)}.filter((hook) => policy[hook] !== undefined);
  writeSync(3, JSON.stringify({ files, defines }));
  process.exit(0);`;

const probed = z.object({ files: z.array(z.string()), defines: z.array(z.string()) });

/** Inspects each module and folder once. */
export class CodeInspector {
  readonly #baseDir: string;
  readonly #studyFile: string;
  readonly #probes = new Map<string, z.output<typeof probed> | null>();
  readonly #folders = new Map<string, string | null>();

  constructor(baseDir: string, studyFile: string) {
    this.#baseDir = resolve(baseDir);
    this.#studyFile = resolve(studyFile);
  }

  /** Whether it orders tasks, sets their checkpoints or checks their progress, which needs the queue of gangs. */
  decidesOnTasks(scheduler: SchedulerSpec): boolean {
    if (typeof scheduler === 'string') return false;
    const { module, parameters, answers = [] } = scheduler;
    if (module === undefined) return answers.some((each) => each !== 'scores' && each !== 'moves');
    return (this.#probe(module, parameters)?.defines.length ?? 0) > 0;
  }

  /** Undefined for a built-in policy. */
  codeOf(scheduler: SchedulerSpec): OwnCode | undefined {
    if (typeof scheduler === 'string') return undefined;
    const { module, parameters, program } = scheduler;
    if (module === undefined) return program && this.untracedCode(program);
    const files = this.#probe(module, parameters)?.files;
    // The folders cover what the module reads, or imports only later.
    const folders = [this.#baseDir, dirname(resolve(this.#baseDir, module))];
    return { fingerprint: files === undefined ? null : this.#fingerprint(files, folders), isTraced: true };
  }

  /** `words` may name files. */
  untracedCode(words: readonly string[]): OwnCode {
    const files = words.map((word) => resolve(this.#baseDir, word)).filter(isFile);
    const onPath = (process.env.PATH ?? '').split(delimiter).map((dir) => join(dir, words[0] ?? ''));
    const folders = [this.#baseDir, ...files.map(dirname)];
    return { fingerprint: this.#fingerprint([...files, ...onPath], folders), isTraced: false };
  }

  /** Null if the module doesn't load. Its runs then say why. */
  #probe(module: string, parameters: object = {}): z.output<typeof probed> | null {
    const args = [pathToFileURL(resolve(this.#baseDir, module)).href, JSON.stringify(parameters)];
    return this.#probes.getOrInsertComputed(args.join(' '), () => {
      const { status, output } = spawnSync(process.execPath, ['--input-type=module', '-e', probeScript, ...args], {
        stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
        timeout: probeMsMax,
        killSignal: 'SIGKILL',
      });
      const answer = output?.[3]?.toString();
      return status === 0 && answer ? probed.parse(JSON.parse(answer)) : null;
    });
  }

  #fingerprint(files: readonly string[], folders: readonly string[]): string | null {
    const stamps = folders.map((dir) => this.#folders.getOrInsertComputed(dir, () => this.#folderStamp(dir)));
    return stamps.includes(null) ? null : sha256([...stamps, ...files.map(stampOf)].join('\n'));
  }

  #folderStamp(top: string): string | null {
    const paths = [top];
    const stamps: string[] = [];
    // The loop also reaches the paths that it adds.
    for (const path of paths) {
      if (paths.length > filesMax) return null;
      if (isFile(path)) stamps.push(stampOf(path));
      else if (path === top || !isFolderOfOthers(path)) {
        const own = namesIn(path).filter((name) => !noCodeNames.test(name));
        for (const name of own) if (join(path, name) !== this.#studyFile) paths.push(join(path, name));
      }
    }
    return sha256(stamps.join('\n'));
  }
}

/** Results, or the packages of a Python environment. */
const isFolderOfOthers = (dir: string): boolean =>
  ['runs/code.json', 'pyvenv.cfg'].some((name) => isFile(join(dir, name)));

/** None if it isn't a folder that can be read. */
function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir).sort();
  } catch {
    return [];
  }
}

/** Undefined for a path that can't be read, or is no path at all. */
function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

const isFile = (path: string): boolean => statsOf(path)?.isFile() === true;

function stampOf(path: string): string {
  const stats = statsOf(path);
  return `${path} ${stats?.size} ${stats?.ctimeMs}`;
}
