// Where a program's time went, by the part of the code it belongs to: from the profile that Node writes with
// `--cpu-prof`. What always holds: the shares of all parts make one.

import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

interface Profile {
  readonly nodes: readonly {
    readonly id: number;
    readonly callFrame: { readonly url: string; readonly functionName: string };
  }[];
  readonly samples: readonly number[];
  /** Microseconds before each sample. */
  readonly timeDeltas: readonly number[];
}

/** Parts by what is in a function's address; the first that fits. */
const parts: readonly (readonly [part: string, of: RegExp])[] = [
  ['encoding', /\/cluster\/wire|\/msgpackr\//],
  ['state', /\/cluster\/state\//],
  ['log', /\/cluster\/log\//],
  ['gossip', /\/cluster\/gossip\//],
  ['API', /\/cluster\/api\//],
  ['XState', /\/xstate\//],
  ['actors', /\/actors\//],
  ['oracles', /\/sim\/world\/check/],
  ['simulated world', /\/sim\//],
];

/** The largest share first. `dir`: what `--cpu-prof-dir` named, with one profile in it. */
export function sharesIn(dir: string): readonly (readonly [part: string, share: number])[] {
  const [file] = readdirSync(dir).filter((name) => name.endsWith('.cpuprofile'));
  if (file === undefined) throw new Error('the program wrote no profile');
  const { nodes, samples, timeDeltas } = JSON.parse(readFileSync(join(dir, file), 'utf8')) as Profile;
  const partOf = new Map(nodes.map(({ id, callFrame }) => [id, named(callFrame)]));
  const sums = new Map<string, number>();
  let total = 0;
  samples.forEach((id, at) => {
    const part = partOf.get(id) ?? 'other', time = timeDeltas[at] ?? 0;
    if (part === 'idle') return;
    sums.set(part, (sums.get(part) ?? 0) + time);
    total += time;
  });
  return [...sums].map(([part, time]) => [part, time / total] as const).sort((a, b) => b[1] - a[1]);
}

function named({ url, functionName }: Profile['nodes'][number]['callFrame']): string {
  if (functionName === '(idle)') return 'idle';
  if (functionName === '(garbage collector)') return 'garbage collection';
  return parts.find(([, of]) => of.test(url))?.[0] ?? 'other';
}
