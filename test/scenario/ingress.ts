// Three simulated nodes with the objects of `shoal ingress enable`.

import * as assert from 'uvu/assert';
import { ingressManifest } from '../../runtime/cli/ingress/manifest.ts';
import { calmPlan, createScene } from './world.ts';

export function ingressCluster() {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  const call = (...request) => scene.call(scene.leader().number, ...request);

  /** Creates what is missing. */
  function enable(acme) {
    for (const object of ingressManifest({ image: 'traefik:1', isDefault: true, extraArgs: [], acme })) {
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
    scene.pass(6_000);
  }
  return { scene, call, enable };
}
