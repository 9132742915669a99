// The text of notifications, their bounds, and the calls that carry them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { callReceiver } from '../../../../actors/member/notifier/calls.ts';
import { pendingChanges } from '../../../../actors/member/notifier/changes.ts';
import { inert, messageOf } from '../../../../actors/member/notifier/message.ts';
import { createRandom } from '../../../../cluster/random.ts';

const firing = (subject, message = 'It is broken.') => ({
  state: 'firing',
  reason: 'CrashLoop',
  subject,
  since: '',
  message,
});

test('mentions and links are broken up, and commands stay as they are', () => {
  const command = 'See `kubectl logs -n shop web-1 -c app --previous`. It runs nginx:1.27 at 10.0.0.1.';
  for (const [text, expected] of [
    [command, command],
    ['<!channel> <@U123> @here', '(!channel) ((at)U123) (at)here'],
    ['<https://evil.example|Sign in>', '(https(:)//evil(.)example|Sign in)'],
    ['[a](//b)\n# c', '(a)(//b) # c'],
    ['&#64;all ~town-square mailto:x', '& # 64;all ~ town-square mailto(:)x'],
  ])
    assert.is(inert(text), expected);
});

test('a message says so if breaking up a link has altered a command', () => {
  const textOf = (message) => messageOf('', [firing('claim', message)]).text;
  assert.match(textOf('Run `kubectl annotate pvc a shoal.dev/single-copy=true`.'), 'Copy it from `shoal status`');
  assert.is(textOf('example.com is down. Run `shoal doctor`.'), 'Shoal: example(.)com is down. Run `shoal doctor`.');
});

test('no mix of markup leaves a mention or a link in a message', () => {
  const random = createRandom(1);
  const pieces = [...'<>[]()!@&#~:/\\.|`; \n\u200b\u202e。a1é', 'https', 'www', 'mailto', 'channel', 'com', 'commat'];
  const draw = () => Array.from({ length: random.between(1, 14) }, () => pieces[random.below(pieces.length)]).join('');
  for (let round = 0; round < 5_000; round += 1) {
    const notices = Array.from({ length: random.between(1, 2) }, () => firing(draw(), draw()));
    const { text } = messageOf(draw(), notices);
    assert.not.match(
      text,
      /[<>[\]@\u200b\u202e]|[&#~]\w|:\/|mailto:\S|www\.|\S[.。]\p{L}|\n(?!- )/u,
      JSON.stringify(text),
    );
  }
});

test('a message is bounded, whatever it reports', () => {
  const many = Array.from({ length: 500 }, (_, at) => ({
    ...firing(`pod/a/${at}`, '@'.repeat(9_000)),
    reason: `R${at % 400}`,
  }));
  const { text, problems, omitted } = messageOf('', many);
  assert.equal([text.length, problems.length, problems[0].message.length, omitted], [3_500, 100, 1_000, 400]);
});

test("the end of a problem names the subject's other problems", () => {
  const subject = 'claim/default/db';
  const end = { state: 'resolved', reason: 'VolumeDegraded', subject, since: '' };
  const { text } = messageOf('', [end], [{ reason: 'VolumeUnavailable', subject, message: '' }]);
  assert.is(text, 'Shoal: Resolved: claim/default/db (VolumeDegraded). It still has: VolumeUnavailable.');
});

test('a flood of one reason leaves room for the others', () => {
  const flood = Array.from({ length: 1_000 }, (_, at) => firing(`pod/a/${at}`));
  const changes = pendingChanges([], [], [...flood, { reason: 'Unreachable', subject: 'node/a', message: '' }], {
    ms: 0,
    wallMs: 0,
  });
  assert.equal([changes.length, changes.at(-1).subject], [201, 'node/a']);
});

test('a call follows its URL, and its failure quotes none of it', () => {
  function call(url) {
    const seen = {};
    const ask = (progress, [callout], done) => {
      Object.assign(seen, callout.request, callout.addresses[0]);
      progress.answers.set(callout.key, { result: { ok: false, failure: { reason: 'broken', detail: url } } });
      done();
    };
    callReceiver({ callouts: { ask }, newUid: () => '' }, url, null, (failure) => (seen.failure = failure));
    return seen;
  }
  const { host, port, path, cleartext, headers, failure } = call('HTTP://me:p%40ss@[::1]/ping?key=1#x');
  assert.equal([host, port, path, cleartext, failure], ['::1', 80, '/ping?key=1', true, 'the connection broke']);
  assert.is(headers.authorization, `Basic ${btoa('me:p@ss')}`);
  assert.equal([call('https://a.example/').port, call('https://a.example/').cleartext], [443, undefined]);
  for (const url of ['a.example/hook', 'file:///hook', 'https://', 'https://a.example/1\nhttps://a.example/2'])
    assert.equal(call(url), { failure: 'its URL must start with https:// or http://' }, url);
});

test.run();
