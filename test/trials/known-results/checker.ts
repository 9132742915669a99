// Tests the etcd example's linearizability checker on histories whose verdicts are known.

import { spawnSync } from 'node:child_process';
import * as assert from 'uvu/assert';

const read = (saw: string, start: number) => ({ kind: 'read', saw, start, end: start + 1 });
const write = (wrote: string, saw: string, start: number) => ({ kind: 'write', wrote, saw, start, end: start + 1 });
const unanswered = (wrote: string, start: number) => ({ kind: 'write', wrote, start, error: 'timeout' });

/** Enough progress for a verdict. It ends before time 1000, with the value v20. */
const opening = Array.from({ length: 20 }, (_, i) => [
  write(`v${i + 1}`, i === 0 ? '' : `v${i}`, 10 * i + 1),
  read(`v${i + 1}`, 10 * i + 5),
]).flat();
const manyUnanswered = Array.from({ length: 200 }, (_, i) => unanswered(`u${i}`, 1000));

const legal = {
  'an unanswered write never takes effect': [unanswered('a', 1000), read('v20', 2000)],
  'an unanswered write takes effect late': [unanswered('a', 1000), write('b', 'v20', 2000), read('a', 3000)],
};
/** In each, the last operation is the one to blame. */
const illegal = {
  'a stale read': [read('v19', 1000)],
  'a lost write': [write('a', 'v20', 1000), write('b', 'v20', 2000)],
  'a value that nobody wrote': [read('a', 1000)],
  'a value that is seen before its write begins': [unanswered('a', 2000), read('a', 1000)],
  'an unanswered write that is undone': [unanswered('a', 1000), read('a', 2000), read('v20', 3000)],
  'a stale read among many unanswered writes': [...manyUnanswered, read('v19', 2000)],
};

export function testChecker(program: string): void {
  const check = (history: readonly object[]) =>
    spawnSync(program, { input: history.map((each) => JSON.stringify(each)).join('\n'), encoding: 'utf8' });
  const verdictOn = (ending: readonly object[]) => JSON.parse(check([...opening, ...ending]).stdout);

  for (const history of [[], manyUnanswered]) assert.match(check(history).stderr, 'only 0 reads and 0 writes');
  for (const [title, ending] of Object.entries(legal)) assert.ok(verdictOn(ending).linearizable, title);
  for (const [title, ending] of Object.entries(illegal))
    assert.equal(verdictOn(ending), { linearizable: false, stuckAt: opening.length + ending.length - 1 }, title);
}
