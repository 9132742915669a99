// Which addresses a domain gets, and whose records a name has.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { chooseAddresses } from '../../../../../actors/leader/controllers/zone/addresses.ts';
import { questionsAbout, readingOf } from '../../../../../actors/leader/controllers/zone/reading.ts';

/** Each node is a letter, which is its address too. */
function choose({ listed = 'abc', ready = 'abc', failing = '', cordoned = '' }, track = new Map(), nowMs = 0) {
  const entrances = [...ready].map((node) => ({ node, address: node, isCordoned: cordoned.includes(node) }));
  const results = [...ready].map((node) => ({ node, ...(failing.includes(node) && { fault: 'connection' }) }));
  return chooseAddresses({ listed: [...listed], entrances, results }, track, nowMs).join('');
}

test('a domain keeps the best addresses that there are, and never none', () => {
  for (const [given, expected] of [
    [{ listed: '', failing: 'c' }, 'ab'],
    [{ failing: 'a', cordoned: 'b' }, 'c'],
    [{ failing: 'abc' }, 'abc'],
    [{ failing: 'abc', ready: 'ab' }, 'ab'],
    [{ listed: 'a', ready: '' }, 'a'],
    [{ listed: 'a', ready: 'bc' }, 'bc'],
    [{ listed: 'a', cordoned: 'abc' }, 'a'],
    [{ failing: 'bc', cordoned: 'a' }, 'a'],
  ]) {
    assert.is(choose(given), expected, JSON.stringify(given));
  }
});

test('a node that keeps failing soon stays out', () => {
  for (const [periodSeconds, expected] of [
    [50, 1],
    [100, 3],
    [300, 7],
  ]) {
    const track = new Map();
    let [listed, changes] = ['abc', 0];
    for (let seconds = 10; seconds < 7_200; seconds += 5) {
      const next = choose({ listed, failing: seconds % periodSeconds < 10 ? 'c' : '' }, track, seconds * 1000);
      changes += Number(next !== listed);
      listed = next;
    }
    assert.equal([listed, changes], ['ab', expected]);
  }
});

test("a wildcard's answer is not in the way, and any other foreign record is", () => {
  const settings = { zone: 'z.test', owner: 'us' };
  const read = (host, records) =>
    readingOf(
      host,
      settings,
      { ...Object.fromEntries(questionsAbout(host, settings).map((each) => [each, []])), ...records },
      ['1'],
    );
  const wildcard = { 'A _shoal-check.z.test': ['1'], 'A a.z.test': ['1'] };
  const markOf = (owner) => ({ 'TXT _shoal-a.a.z.test': [`heritage=external-dns,external-dns/owner=${owner},more`] });
  assert.equal(read('a.z.test', wildcard), { addresses: [], foreign: null });
  assert.equal(read('a.z.test', { ...wildcard, ...markOf('us') }), { addresses: ['1'], foreign: null });
  assert.match(
    read('a.z.test', { 'A _shoal-check.z.test': ['2'], 'A a.z.test': ['2'] }).foreign,
    'a wildcard A record',
  );
  assert.match(read('a.b.z.test', { 'NS a.b.z.test': ['b.z.test'] }).foreign, 'the NS record of b.z.test');
  assert.match(read('*.z.test', wildcard).foreign, 'an A record');
  assert.match(read('a.z.test', { ...wildcard, 'A a.z.test': ['2'] }).foreign, 'an A record');
  assert.match(read('a.z.test', { 'CNAME a.z.test': ['b'] }).foreign, 'a CNAME record');
  assert.match(read('a.z.test', { ...markOf('us'), 'AAAA a.z.test': ['::1'] }).foreign, 'an AAAA record');
  assert.match(read('a.z.test', markOf('us-too')).foreign, "another cluster's");
  assert.is(read('a.z.test', { 'A a.z.test': undefined }), null);
});

test.run();
