// An EndpointSlice may leave out `endpoints`. Every peer reads it, so it must not crash any.

import { test } from 'uvu';
import { ownerReference } from '../../../cluster/objects/objects.ts';
import { accepted, calmPlan, createScene } from '../world.ts';

for (const manager of ['someone-else', 'endpointslice-controller.k8s.io']) {
  test(`a slice without endpoints, managed by ${manager}`, () => {
    const scene = createScene(calmPlan(1, 1));
    const labels = { 'kubernetes.io/service-name': 'web', 'endpointslice.kubernetes.io/managed-by': manager };
    const spec = {
      type: 'LoadBalancer',
      externalTrafficPolicy: 'Local',
      selector: { app: 'web' },
      ports: [{ port: 80 }],
    };
    scene.form();
    const service = scene.call(1, 'POST', '/api/v1/namespaces/default/services', { metadata: { name: 'web' }, spec });
    const ownerReferences = [ownerReference(service.object)];
    accepted(
      scene.call(1, 'POST', '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices', {
        metadata: { name: 'empty', labels, ownerReferences },
        addressType: 'IPv4',
        ports: [{ port: 80 }],
      }),
      201,
    );
    scene.pass(2_000);
    scene.settle();
  });
}

test.run();
