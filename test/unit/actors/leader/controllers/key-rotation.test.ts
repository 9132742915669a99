// The CA replaces itself before it expires, and `shoal status` warns in time.

import { randomUUID, X509Certificate } from 'node:crypto';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keyRotationController } from '../../../../../actors/leader/controllers/key-rotation.ts';
import { trustController } from '../../../../../actors/leader/controllers/trust.ts';
import { keyRingOf } from '../../../../../cluster/api/access/keys.ts';
import { proxyIdentity, trustMapName } from '../../../../../cluster/api/aggregation/trust.ts';
import { newAuthority } from '../../../../../cluster/api/certificates/selfsigned.ts';
import { caBundle, trustIn } from '../../../../../cluster/api/certificates/trust.ts';
import { objectKey } from '../../../../../cluster/ids.ts';
import { createOp, newborn, resources } from '../../../../../cluster/objects/objects.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { authorityObject, tokenKeysObject } from '../../../../../runtime/peer/authority.ts';
import { tlsSans } from '../../../../../runtime/cli/terminal/arguments.ts';
import { expiryWarnings } from '../../../../../runtime/cli/certs/certs.ts';
import { createApiWorld, startWallMs } from '../../../cluster/api/api-world.ts';

const day = 86_400_000;

/** `at` runs the controllers on a day of the cluster's life, and returns the state. */
function foundCluster() {
  const world = createApiWorld(),
    first = newAuthority('shoal-ca', randomUUID, startWallMs);
  const home = { resource: resources.namespaces, object: { kind: 'Namespace', metadata: { name: 'kube-system' } } };
  for (const { resource, object } of [home, authorityObject(first), tokenKeysObject()]) {
    world.write([createOp(resource, newborn({ apiVersion: 'v1', ...object }, { uid: randomUUID(), nowWallMs: 0 }))]);
  }
  function at(days) {
    const context = { nowWallMs: startWallMs + days * day, newUid: randomUUID };
    for (const controller of [keyRotationController, keyRotationController, trustController]) {
      for (const { ops } of controller.reconcile(world.state(), '', context).steps)
        assert.ok(world.write(ops).outcome.ok);
    }
    return world.state();
  }
  return { first: first.cert, at };
}

const proxyAuthorities = (state) =>
  get(state, objectKey(resources.configMaps, 'kube-system', trustMapName)).data['requestheader-client-ca-file'].split(
    /(?=-----BEGIN)/,
  );

test('a new CA takes over a year early, and the old keys are trusted until the old CA expires', () => {
  const { first, at } = foundCluster();
  const oldKey = keyRingOf(at(0)).signing.kid;
  assert.is(caBundle(at(3_284)), first);

  at(3_285);
  const second = trustIn(at(3_286)).authority.cert,
    overlap = at(3_649);
  assert.is(caBundle(overlap), second + first);
  assert.is(trustIn(overlap).expiresAtMs, startWallMs + (3_285 + 3_650) * day);
  assert.ok(keyRingOf(overlap).publicKeys.has(oldKey));
  const [, announced] = proxyAuthorities(overlap);

  const after = at(3_650);
  assert.is(caBundle(after), second);
  assert.not(keyRingOf(after).publicKeys.has(oldKey));
  assert.equal(proxyAuthorities(after), [announced]);
  assert.ok(new X509Certificate(proxyIdentity(after).cert).verify(new X509Certificate(announced).publicKey));
});

test('the new CA is trusted for a minute before it signs', () => {
  const { first, at } = foundCluster(),
    minute = 1 / 1_440;
  const { upcoming } = trustIn(at(3_285));
  assert.ok(upcoming);
  assert.is(trustIn(at(3_285 + minute / 2)).authority.cert, first);
  const trust = trustIn(at(3_285 + 2 * minute));
  assert.equal([trust.authority.cert, trust.previous, trust.upcoming], [upcoming, [first], undefined]);
});

test('a leader whose clock is decades ahead locks nobody out', () => {
  const { first, at } = foundCluster();
  at(20_000);
  const { authority, previous } = trustIn(at(20_001));
  assert.equal(previous, [first]);
  assert.is(new X509Certificate(authority.cert).validFrom, new X509Certificate(first).validFrom);
});

test('warnings begin 30 days before a certificate expires', () => {
  const answer = { caExpiresAt: '1970-04-11T00:00:00Z', rotationEndsAt: null };
  assert.equal(expiryWarnings(answer, 100 * day, 69 * day), []);
  assert.equal(expiryWarnings(answer, 100 * day, 71 * day), [
    'This kubeconfig expires at 1970-04-11T00:00:00Z. Run `shoal certs renew`.',
    "The cluster's CA expires at 1970-04-11T00:00:00Z. Run `shoal certs rotate`.",
  ]);
});

test('--tls-san takes names, wildcards and addresses', () => {
  assert.equal(tlsSans('API.test., *.b.test,2001:DB8:0::1', ['192.0.2.1']), [
    '192.0.2.1',
    'api.test',
    '*.b.test',
    '2001:db8::1',
  ]);
  assert.equal(tlsSans(''), []);
  for (const wrong of ['https://a.test', 'a.test:6443', 'a b', '10.0.0.0/8'])
    assert.throws(() => tlsSans(wrong), /not a DNS name/);
});

test.run();
