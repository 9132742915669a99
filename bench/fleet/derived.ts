// Stores what the controllers would write about the copied objects, so that the leader finds little left to do.

import type { ControllerDefinition } from '../../actors/leader/controllers/controller.ts';
import { createDaemonSetController } from '../../actors/leader/controllers/daemonset/controller.ts';
import { disruptionController } from '../../actors/leader/controllers/disruption.ts';
import { gather } from '../../actors/leader/controllers/endpoints/endpoints.ts';
import { endpointSliceController } from '../../actors/leader/controllers/endpoints/endpointslice.ts';
import { spareImageController } from '../../actors/leader/controllers/images/spares.ts';
import { closedNamespacesController } from '../../actors/leader/controllers/network/closed-namespaces.ts';
import { createQuotaController } from '../../actors/leader/controllers/quota.ts';
import { withAt } from '../../cluster/objects/fields.ts';
import { keyOf, resources } from '../../cluster/objects/objects.ts';
import { spareImages } from '../../cluster/objects/records/images/spare-images.ts';
import type { SpareImages } from '../../cluster/objects/records/images/spare-images.ts';
import { place } from '../../cluster/state/indexes.ts';
import type { Making } from '../../cluster/state/indexes.ts';
import { list } from '../../cluster/state/query.ts';
import { worldEpochMs } from '../../sim/world/ports/clock.ts';

type Controller = Pick<ControllerDefinition, 'allKeys' | 'reconcile'>;

export function addDerived(contents: Making, newUid: () => string): void {
  const context = { newUid, nowWallMs: worldEpochMs + 60_000, suffix: () => newUid().slice(-5), refusal: null };

  function runOnce({ allKeys, reconcile }: Controller): void {
    const before = { ...contents };
    for (const key of new Set(allKeys(before))) {
      if (key === '') continue;
      let planned = reconcile(before, key, context);
      // A count in slices asks to go on at once.
      while (planned.steps.length === 0 && planned.requeueAfterMs === 1) planned = reconcile(before, key, context);
      for (const op of planned.steps.flatMap(({ ops }) => ops)) {
        if (op.op === 'create' || op.op === 'update')
          place(contents, op.key, withAt(op.object, 'metadata.resourceVersion', String(contents.revision)));
      }
    }
  }

  const services = list(contents, resources.services).map((service) => keyOf(resources.services, service));
  const endpoints = { allKeys: () => services, reconcile: gather };
  const stateful = [createQuotaController(), createDaemonSetController()];
  runOnce(closedNamespacesController);
  [endpointSliceController, endpoints, disruptionController, ...stateful, spareImageController].forEach(runOnce);
  for (const record of list<SpareImages>(contents, spareImages)) {
    const holders = record.holders.map((holder) => ({ ...holder, isReady: true }));
    place(contents, keyOf(spareImages, record), { ...record, holders } as SpareImages);
  }
}
