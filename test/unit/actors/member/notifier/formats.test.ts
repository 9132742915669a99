// Each service shows a message that is sent to the URL from its own settings. Every call goes to a mock on loopback.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { callReceiver } from '../../../../../actors/member/notifier/calls.ts';
import { messageOf, releasesMessage, testMessage } from '../../../../../actors/member/notifier/message.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { createOutbound } from '../../../../../runtime/api/outbound.ts';
import { discord, mattermost, ntfy, slack, teams } from './receivers.ts';

const discordUrl = 'https://discord.com/api/webhooks/1/secret';
const trigger = 'workflows/1/triggers/manual/paths/invoke';
const signature = 'api-version=1&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=secret';
const teamsUrl = `https://default1.ab.environment.api.powerplatform.com:443/powerautomate/automations/direct/${trigger}?${signature}`;
const services = [
  [slack, 'https://hooks.slack.com/services/T1/B1/secret'],
  [mattermost, 'https://chat.example/hooks/secret'],
  [discord, discordUrl],
  [teams, teamsUrl],
  [ntfy, 'https://ntfy.sh/alerts'],
];
const otherSpellings = [
  [discord, `${discordUrl}/slack`],
  [discord, 'https://canary.discordapp.com/api/v10/webhooks/1/secret?thread_id=2'],
  [teams, `https://prod-1.westus.logic.azure.com:443/${trigger}/?${signature}`],
  [ntfy, 'http://push.example:8080/alerts?priority=high'],
  [ntfy, 'https://:tk_secret@push.example/protected'],
];

/** Sends the message over HTTP, but to the mock's address instead of the URL's. */
async function send(mock, url, message) {
  const seen = {};
  const server = createServer(async (request, response) => {
    const body = await readText(request);
    const { headers } = request;
    const { status, answer = '', shown } = mock({ url: new URL(request.url, 'http://mock'), headers, body });
    Object.assign(seen, { shown, path: request.url, json: JSON.parse(body) });
    response
      .writeHead(status, { connection: 'close' })
      .end(answer.length === undefined ? JSON.stringify(answer) : answer);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = { host: '127.0.0.1', port: server.address().port };
  function ask(progress, [{ key, request }], done) {
    const outbound = createOutbound(({ result }) => done(progress.answers.set(key, { result })), {});
    outbound.call(key, { ...request, address, cleartext: true });
  }
  const failure = await new Promise((resolve) =>
    callReceiver({ callouts: { ask }, newUid: () => '' }, url, message, resolve),
  );
  server.close();
  return { ...seen, failure };
}

const notices = (count, message) =>
  Array.from({ length: count }, (_, at) => ({
    state: 'firing',
    reason: `R${at}`,
    subject: `pod/a/${at}`,
    since: '',
    message,
  }));
const releases = (count, failure) =>
  Array.from({ length: count }, (_, release) => ({
    namespace: 'shop',
    at: '2026-05-01T03:12:00Z',
    kind: 'deployFailed',
    release,
    failure,
  }));

test('each service shows the text of a test, a problem, a summary and a release', async () => {
  const messages = [
    testMessage('shop'),
    messageOf('shop', notices(1, 'It says "{{.cluster}}" to @everyone.')),
    messageOf('', notices(3, 'It is broken.')),
    releasesMessage('shop', releases(2, 'web keeps crashing')),
  ];
  for (const [mock, url] of [...services, ...otherSpellings]) {
    for (const message of messages) {
      const { failure, shown } = await send(mock, url, message);
      assert.equal([url, failure, shown], [url, null, message.text]);
    }
  }
});

test('each service shows the start of a message of any size and script', async () => {
  const random = createRandom(1);
  const drawn = ['a', 'é', '語', '🐟', '"'].flatMap((character) => [
    messageOf('shop', notices(150, character.repeat(2_000))),
    messageOf('shop', notices(random.between(1, 20), character.repeat(random.between(1, 1_000)))),
    releasesMessage('shop', releases(12, character.repeat(2_000))),
  ]);
  for (const [mock, url] of services) {
    for (const message of drawn) {
      const { failure, shown = '' } = await send(mock, url, message);
      assert.is(failure, null, url);
      assert.ok(shown.isWellFormed() && shown.length >= Math.min(message.text.length, 1_300), url);
      assert.ok(shown === message.text || (shown.endsWith('…') && message.text.startsWith(shown.slice(0, -1))), url);
    }
  }
});

test('a workflow gets the fields beside its card, and a count of what did not fit', async () => {
  const small = messageOf('shop', notices(3, 'It is broken.'));
  const { type: _, attachments: __, ...fields } = (await send(teams, teamsUrl, small)).json;
  assert.equal(fields, small);
  const storm = (await send(teams, teamsUrl, messageOf('', notices(150, 'a'.repeat(1_000))))).json;
  assert.equal([storm.problems.length, storm.omitted, storm.problems[0].reason], [12, 138, 'R0']);
  const failed = (await send(teams, teamsUrl, releasesMessage('', releases(10, '語'.repeat(1_000))))).json;
  assert.equal([failed.releases.length + failed.omitted, failed.releases.at(-1).release], [10, 9]);
});

test('Discord may mention nobody, and a message that it did not save is a failure', async () => {
  assert.equal((await send(discord, discordUrl, testMessage(''))).json.allowed_mentions, { parse: [] });
  const { failure } = await send(discord, `${discordUrl}?thread_id=404&wait=false`, testMessage(''));
  assert.is(failure, 'it answered with HTTP 400');
});

test("a template in ntfy's URL is kept", async () => {
  const { shown } = await send(ntfy, 'https://ntfy.sh/alerts?tpl=yes&m=Look+at+{{.cluster}}', testMessage('shop'));
  assert.is(shown, 'Look at shop');
});

test('a wrong secret is a failure', async () => {
  const failures = [];
  for (const [mock, url] of [...services.slice(0, 4), otherSpellings.at(-1)])
    failures.push((await send(mock, url.replace('secret', 'wrong'), testMessage(''))).failure);
  assert.equal(
    failures,
    [404, 404, 404, 401, 403].map((status) => `it answered with HTTP ${status}`),
  );
});

test('any other receiver gets the whole JSON at its own path', async () => {
  const message = messageOf('shop', notices(150, 'a'.repeat(1_000)));
  for (const path of ['/', '/hook', '/api/webhooks/1/secret?a=%2F']) {
    const { json, ...rest } = await send(() => ({ status: 200 }), `https://discord.com.example${path}`, message);
    assert.equal([json, rest.path], [message, path]);
  }
});

test.run();
