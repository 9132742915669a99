// Simulated nodes with the objects of `shoal ingress enable`.

import * as assert from 'uvu/assert';
import { ingressManifest } from '../../../runtime/admin/ingress/manifest.ts';
import { calmPlan, createScene } from '../world.ts';

export function ingressCluster(peers = 3, plan = {}) {
  const scene = createScene({ ...calmPlan(1, peers), ...plan });
  scene.form();
  const call = (...request) => scene.call(scene.leader().number, ...request);

  function callAs(user, method, path, object) {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const body = object === undefined ? null : new TextEncoder().encode(JSON.stringify(object));
    const request = { method, path, query: '', body, headers: { 'content-type': type, 'impersonate-user': user } };
    let answer = null;
    scene.world.request(scene.leader().number, request, {
      answer: ({ status, body: text }) => void (answer = { status, object: JSON.parse(text) }),
      broken: () => assert.unreachable('the connection broke'),
    });
    scene.until('an answer', () => answer !== null, 10_000);
    return answer;
  }

  /** Creates what is missing. */
  function install(objects) {
    for (const object of objects) {
      const { apiVersion, kind, metadata } = object,
        group = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
      const plural = `${kind.toLowerCase()}${kind.endsWith('s') ? 'es' : 's'}`;
      const answer = call(
        'POST',
        `${group}${metadata.namespace ? `/namespaces/${metadata.namespace}` : ''}/${plural}`,
        object,
      );
      assert.ok([201, 409].includes(answer.status), `${kind}: ${answer.object.message}`);
    }
    scene.pass(10_000);
  }
  const enable = (acme) => install(ingressManifest({ image: 'traefik:1', isDefault: true, extraArgs: [], acme }));
  return { scene, call, callAs, enable, install };
}
