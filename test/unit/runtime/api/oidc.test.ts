// Sign-in with OpenID Connect, through the real HTTPS server and against a small provider on loopback.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { exportJWK, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createAuthority, issueServing } from '../../../../runtime/api/http/certificates.ts';
import { createClients } from '../../../../runtime/api/http/server.ts';
import { createAuthenticator } from '../../../../runtime/api/oidc/authenticator.ts';
import { issuerNames, userOf } from '../../../../runtime/api/oidc/claims.ts';
import { oidcSettings } from '../../../../runtime/cli/start/oidc-flags.ts';
import { reviewToken } from '../../../../cluster/api/access/tokenreview.ts';
import { createState } from '../../../../cluster/state/state.ts';
import { freePort } from '../../../ports.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-oidc-')),
  ca = await createAuthority('test');
const serving = await issueServing(ca, 'localhost', [], ['127.0.0.1']);
const newKey = async (kid) => ({ kid, ...(await generateKeyPair('RS256')) });
const [first, second] = await Promise.all([newKey('one'), newKey('two')]);
const provider = { keys: [first], held: null, forms: [] },
  logged = [];

const idp = createServer(serving, async (incoming, response) => {
  await provider.held?.promise;
  if (provider.isDown) return response.writeHead(502).end();
  const send = (value) => response.end(JSON.stringify(value));
  if (incoming.url === '/keys') {
    return send({
      keys: await Promise.all(
        provider.keys.map(async ({ kid, publicKey }) => ({ kid, ...(await exportJWK(publicKey)) })),
      ),
    });
  }
  if (incoming.url === '/token') {
    if (provider.origin !== incoming.headers.origin) {
      response.statusCode = 400;
      return send({
        error_description: `${provider.origin ? 'AADSTS9002327' : 'AADSTS9002326'}: wrong kind of client`,
      });
    }
    provider.forms.push({
      ...Object.fromEntries(new URLSearchParams(await text(incoming))),
      basic: atob(incoming.headers.authorization.slice(6)),
    });
    return send({ id_token: await sign({}, provider.keys[0]) });
  }
  send({
    issuer: url,
    jwks_uri: `${url}/keys`,
    token_endpoint: `${url}/token`,
    authorization_endpoint: `${url}/auth`,
    scopes_supported: ['openid', 'email', 'groups', 'phone'],
  });
}).listen(0, '127.0.0.1');
await once(idp, 'listening');
const url = `https://127.0.0.1:${idp.address().port}`;

const claimsWith = (changes) => ({
  iss: url,
  aud: 'shoal',
  sub: 'ada',
  groups: ['ops'],
  exp: Math.floor(Date.now() / 1000) + 600,
  ...changes,
});
const sign = (changes = {}, { kid, privateKey } = first) =>
  new SignJWT(claimsWith(changes)).setProtectedHeader({ alg: 'RS256', kid }).sign(privateKey);

// As Notepad saves them.
writeFileSync(join(dir, 'ca.crt'), `\uFEFF${ca.cert.replaceAll('\n', '\r\n')}`);
writeFileSync(join(dir, 'secret'), 'sesame\r\n');
const settings = {
  issuerUrl: url,
  clientId: 'shoal',
  caFile: join(dir, 'ca.crt'),
  clientSecretFile: join(dir, 'secret'),
  usernamePrefix: 'idp:',
  groupsClaim: 'groups',
  groupsPrefix: 'idp:',
};
const port = await freePort();
const clients = createClients(
  ({ type, request: got }) => {
    if (type !== 'request') return;
    const body = JSON.stringify({
      user: got.user,
      isLeftToPeer: got.token !== undefined,
      reviewed: got.reviewed?.name,
    });
    clients.respond(got.id, { status: 200, headers: {}, body });
  },
  undefined,
  createAuthenticator(settings, (line) => logged.push(line)),
);
await clients.listen({ host: '127.0.0.1', port, ca: ca.cert, serving });

test.after(async () => {
  await clients.close();
  idp.close().closeAllConnections();
  rmSync(dir, { recursive: true });
});

async function call(token, path = '/api', body) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const outgoing = request({
    host: '127.0.0.1',
    port,
    path,
    headers,
    method: body ? 'POST' : 'GET',
    ca: ca.cert,
    agent: false,
  });
  const [response] = await once(outgoing.end(body && JSON.stringify(body)), 'response');
  return JSON.parse(await text(response));
}
const nameFor = async (token) => (await call(await token)).user.name;

test('a valid token names its user and groups', async () => {
  assert.equal(await call(await sign({ aud: ['other', 'shoal'] })), {
    user: { name: 'idp:ada', groups: ['idp:ops', 'system:authenticated'] },
    isLeftToPeer: false,
  });
});

test('expired, foreign, unsigned and forged tokens name nobody, and the log says why', async () => {
  const now = Math.floor(Date.now() / 1000);
  const tokens = await Promise.all([
    sign({ exp: now - 5 }),
    sign({ exp: undefined }),
    sign({ nbf: now + 3600 }),
    sign({ aud: 'other' }),
    sign({ iss: 'https://elsewhere.example' }),
    sign({ sub: '' }),
    sign({ groups: [1] }),
    new UnsecuredJWT(claimsWith({})).encode(),
    new SignJWT(claimsWith({})).setProtectedHeader({ alg: 'HS256', kid: 'one' }).sign(new Uint8Array(32)),
    sign({}, { ...second, kid: 'one' }),
    'not.a.token',
  ]);
  for (const answer of await Promise.all(tokens.map((token) => call(token)))) {
    assert.equal([answer.user.name, answer.isLeftToPeer], ['system:anonymous', true]);
  }
  for (const reason of [
    'the token has expired',
    'aud',
    'signature verification failed',
    'but https://elsewhere.example',
  ])
    assert.match(logged.join('\n'), reason);
});

test("a TokenReview knows the token, for the API's audience only", async () => {
  const review = (spec) => ({ apiVersion: 'authentication.k8s.io/v1', kind: 'TokenReview', spec });
  const path = '/apis/authentication.k8s.io/v1/tokenreviews';
  assert.is((await call('a-service-account', path, review({ token: await sign() }))).reviewed, 'idp:ada');
  assert.is(
    (await call('a-service-account', path, review({ token: await sign({ aud: 'other' }) }))).reviewed,
    undefined,
  );
  const status = (spec) =>
    reviewToken({ value: review({ token: 't', ...spec }), duplicates: [] }, createState(), 0, {
      name: 'ada',
      groups: [],
    }).status;
  assert.is(status({}).user.username, 'ada');
  assert.is(status({ audiences: ['vault'] }).authenticated, undefined);
});

test('the dashboard learns where to sign in, and has its code redeemed with the secret', async () => {
  assert.equal(await call(null, '/dashboard/sign-in'), {
    endpoint: `${url}/auth`,
    clientId: 'shoal',
    scope: 'openid email groups',
  });
  const { token } = await call(null, '/dashboard/sign-in', {
    code: 'c',
    verifier: 'v',
    redirectUri: 'https://peer/dashboard/',
  });
  assert.is(await nameFor(token), 'idp:ada');
  assert.equal(provider.forms, [
    {
      grant_type: 'authorization_code',
      client_id: 'shoal',
      code: 'c',
      code_verifier: 'v',
      redirect_uri: 'https://peer/dashboard/',
      basic: 'shoal:sesame',
    },
  ]);
  assert.match(
    (await call(null, '/dashboard/sign-in', { code: 'c' })).message,
    'expected code, verifier and redirectUri',
  );
});

test('an Origin header is sent only to a provider that asks for one, and a failed sign-in is logged', async () => {
  const redeem = () =>
    call(null, '/dashboard/sign-in', { code: 'c', verifier: 'v', redirectUri: 'https://peer/dashboard/' });
  for (const origin of ['https://peer', undefined]) {
    provider.origin = origin;
    assert.ok((await redeem()).token, `a token from a provider that wants the origin ${origin}`);
  }
  provider.origin = 'https://other';
  assert.match((await redeem()).message, 'AADSTS9002327');
  assert.match(logged.at(-1), /^a sign-in failed: .*AADSTS9002327/);
});

test('--oidc-scopes replaces the scopes that the provider lists', async () => {
  const issuer = createAuthenticator(oidcSettings({ oidcScopes: ['email', 'roles'] }, settings), () => {});
  assert.is(JSON.parse((await issuer.signIn('GET', null)).body).scope, 'openid email roles');
  issuer.close();
});

test("only Google's tokens may name their issuer without the scheme", () => {
  assert.equal(issuerNames('https://accounts.google.com'), ['https://accounts.google.com', 'accounts.google.com']);
  assert.equal(issuerNames('https://id.example.com'), ['https://id.example.com']);
});

test('a provider that hangs or fails holds up only tokens with unknown keys, and rotated keys are picked up', async () => {
  Object.assign(provider, { held: Promise.withResolvers(), isDown: true });
  const waiting = nameFor(sign({}, second));
  await once(idp, 'request');
  assert.is(await nameFor(sign()), 'idp:ada');
  assert.ok((await call('a-service-account')).isLeftToPeer);
  provider.held.resolve();
  assert.is(await waiting, 'system:anonymous');
  assert.match(logged.join('\n'), 'so its last keys stay in use');
  assert.is(await nameFor(sign()), 'idp:ada');

  Object.assign(provider, { isDown: false, keys: [second] });
  assert.is(await nameFor(sign({}, second)), 'idp:ada');
  assert.is(await nameFor(sign()), 'system:anonymous');
});

test('claims map to users as in Kubernetes', () => {
  const base = { issuerUrl: 'https://idp', clientId: 'c' },
    email = { ...base, usernameClaim: 'email' };
  assert.equal(userOf({ sub: 'a', groups: ['system:masters'] }, base), {
    name: 'https://idp#a',
    groups: ['system:authenticated'],
  });
  assert.is(userOf({ sub: 'a' }, { ...base, usernamePrefix: '-' }).name, 'a');
  assert.is(userOf({ email: 'a@b' }, email).name, 'a@b');
  assert.equal(userOf({ sub: 'a', team: 'x' }, { ...base, groupsClaim: 'team' }).groups, ['x', 'system:authenticated']);
  assert.throws(() => userOf({ email: 'a@b', email_verified: 'true' }, email), /not verified/);
  assert.throws(() => userOf({ sub: 'a', hd: 'x' }, { ...base, requiredClaims: { hd: 'y' } }), /"hd" does not have/);
  assert.throws(() => userOf({ sub: 'a', _claim_names: { g: 's' } }, { ...base, groupsClaim: 'g' }), /distributed/);
});

test("a provider can't hand out the cluster's own names", () => {
  const base = { issuerUrl: 'https://idp', clientId: 'c', groupsClaim: 'groups' };
  const claims = { sub: 'a', groups: ['system:masters', 'ops', 'system:nodes'] };
  assert.equal(userOf(claims, base).groups, ['ops', 'system:authenticated']);
  assert.is(userOf(claims, { ...base, groupsPrefix: 'idp:' }).groups[0], 'idp:system:masters');
  assert.equal(userOf({ sub: 'a', groups: 'masters' }, { ...base, groupsPrefix: 'system:' }).groups, [
    'system:authenticated',
  ]);
  assert.throws(() => userOf({ sub: 'system:node:a' }, { ...base, usernamePrefix: '-' }), /reserved/);
  assert.throws(() => userOf({ email: 'system:kube-scheduler' }, { ...base, usernameClaim: 'email' }), /reserved/);
});

test('flags change what the peer keeps, and unusable ones are refused', () => {
  const kept = oidcSettings({ oidcIssuerUrl: 'https://idp', oidcClientId: 'c', oidcGroupsClaim: 'g' }, undefined);
  assert.equal(oidcSettings({}, kept), kept);
  assert.is(oidcSettings({ oidcGroupsClaim: '' }, kept).groupsClaim, undefined);
  assert.is(oidcSettings({ oidcIssuerUrl: '' }, kept), undefined);
  assert.is(oidcSettings({}, undefined), undefined);
  assert.throws(() => oidcSettings({ oidcGroupsClaim: 'g' }, undefined), /needs both/);
  assert.throws(
    () => createAuthenticator({ ...settings, caFile: join(dir, 'secret') }, () => {}),
    /holds no certificate/,
  );
});

test.run();
