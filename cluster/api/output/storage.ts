// One object under two group-versions: it lies in the state in one form, and whoever asks under the other
// sees, changes and watches a view of it. Events are so (core/v1, events.k8s.io/v1), autoscalers
// (autoscaling/v1, v2), and custom kinds of several versions.
//
// What always holds: a view has name, uid and revision of what is stored, so that preconditions mean the same
// in both; viewing a view changes nothing; the same stored object gives an equal view, but where a webhook
// has a say.
// Source: Kubernetes, "API versioning" and "Storage versions".

import { apiVersionOf } from './output.ts';
import type { Resource } from '../model/resource.ts';
import type { KubeObject } from '../../objects/types.ts';
import { heldBytes } from '../../objects/values/weight.ts';
import { WeakCache } from '../../weak-cache.ts';

const views = new WeakCache<Resource, WeakMap<KubeObject, KubeObject>>();
const entryBytes = 48;

/** The stored object, or the view of it, as this resource shows it. */
export function viewOf(resource: Resource, object: KubeObject): KubeObject {
  const { storage } = resource;
  if (storage === undefined) return object;
  if (storage.everyView !== true && object.apiVersion === apiVersionOf(resource)) return object;
  if (storage.unkept === true) return storage.from(object);
  const kept = views.get(resource)?.get(object);
  if (kept !== undefined) return kept;
  const view = storage.from(object);
  views.makeRoom(entryBytes + heldBytes(view, resource.custom === true ? 'custom' : 'fields', object));
  views.set(resource, (views.get(resource) ?? new WeakMap<KubeObject, KubeObject>()).set(object, view));
  return view;
}

/** What is to be stored for this object of the resource. */
export function storedForm(resource: Resource, object: KubeObject): KubeObject {
  const { storage } = resource;
  return storage === undefined || object.apiVersion === apiVersionOf(storage.resource) ? object
    : storage.to(object);
}
