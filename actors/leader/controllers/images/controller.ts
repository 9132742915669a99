// Assigns each pushed image to nodes, replaces the copies of lost nodes, and removes images that nothing names.

import { sameContent } from '../../../../cluster/canonical.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { imageStoreLimits } from '../../../../cluster/limits/image-store.ts';
import { domainLabels } from '../../../../cluster/log/domains.ts';
import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { deleteOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { imageKey, imageTags, storedImages } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { StoredImage } from '../../../../cluster/objects/records/images/stored-images.ts';
import { isAhead, parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { digestNeededBy } from '../../../../cluster/state/images/image-revisions.ts';
import {
  imagesIn,
  isReachable,
  storeNodes,
  tagsIn,
  usesByPods,
  usesByWorkloads,
} from '../../../../cluster/state/images/images.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { createStopwatches } from '../../../../cluster/stopwatches.ts';
import type { Stopwatches } from '../../../../cluster/stopwatches.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { place } from './placement.ts';
import type { Candidate } from './placement.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';
import { previewOf } from '../../../../cluster/objects/records/previews.ts';
import { namespaceNamed } from '../../../../cluster/state/projects/previews.ts';
import { isWorkerNode } from '../../../../cluster/objects/records/nodes/workers.ts';

const { absenceMsMax, untaggedKeptMs } = imageStoreLimits;
/** One key for all images, because finding the unused ones reads every pod and workload. */
const untaggedKey = 'images/untagged';
const untaggedCheckMs = untaggedKeptMs / 6;

export function createImageController({ nowMs }: Pick<PeerServices, 'nowMs'>): ControllerDefinition {
  const untaggedFor = createStopwatches(nowMs);
  /** Their images go at once, or opening one preview after another would fill the disks. A new leader forgets them. */
  const closedPreviews = new Set<string>();
  return {
    name: 'image-store',
    component: 'image-store-controller',
    keysOf(state, change) {
      const { resource, name } = splitKey(change.key);
      if (resource === resources.namespaces && change.type === 'DELETED' && previewOf(change.object) !== null) {
        closedPreviews.add(name);
        return [untaggedKey];
      }
      if (resource === storedImages) return isTouched(change) ? [change.key, untaggedKey] : [change.key];
      return resource === resources.nodes &&
        !isOfWorker(change) &&
        imagesIn(state).length > 0 &&
        affectsPlacement(change)
        ? imageKeys(state)
        : [];
    },
    allKeys: (state) => (imagesIn(state).length === 0 ? [] : [...imageKeys(state), untaggedKey]),
    reconcile: (state, key, context) =>
      key === untaggedKey ? removeUnused(state, untaggedFor, closedPreviews) : assign(state, key as ObjectKey, context),
  };
}

const imageKeys = (state: State): string[] => imagesIn(state).map(({ digest }) => imageKey(digest));

const isTouched = ({ object, previous }: Change): boolean =>
  (object as StoredImage).touchedAt !== (previous as StoredImage | null)?.touchedAt;

/** Workers hold no copies. */
const isOfWorker = ({ object, previous }: Change): boolean => isWorkerNode(object) && isWorkerNode(previous ?? object);

const affectsPlacement = ({ type, object, previous }: Change): boolean =>
  type !== 'MODIFIED' ||
  isReachable(object as Node) !== isReachable(previous as Node) ||
  isWitnessNode(object) !== isWitnessNode(previous as Node);

function assign(state: State, key: ObjectKey, { nowWallMs }: ReconcileContext): Reconciliation {
  const image = get<StoredImage>(state, key);
  if (image === null) return nothing;
  const nodes = storeNodes(state),
    next = {
      ...image,
      ...place(
        image,
        nodes.map((node) => candidateOf(node, nowWallMs)),
      ),
    };
  if (!sameContent(next, image)) return { steps: [{ ops: [updateOp(storedImages, image, next)] }] };
  const waits = nodes
    .filter((node) => image.assigned.includes(node.metadata.name) && !isReachable(node))
    .map((node) => patienceLeftMs(node, nowWallMs));
  return waits.length === 0 ? nothing : { steps: [], requeueAfterMs: Math.min(...waits) };
}

function candidateOf(node: Node, nowWallMs: number): Candidate {
  const { name, labels } = node.metadata;
  return {
    name,
    status: isReachable(node) ? 'up' : patienceLeftMs(node, nowWallMs) > 0 ? 'away' : 'lost',
    domains: domainLabels.map((label) => labels?.[label] ?? ''),
    isShortOfDisk: conditionOf(node.status?.conditions, 'DiskPressure')?.status === 'True',
  };
}

/** A time in the future comes from a leader whose clock was wrong, and must not put off the repair. */
function patienceLeftMs(node: Node, nowWallMs: number): number {
  const sinceMs = parseTime(conditionOf(node.status?.conditions, 'Ready')?.lastTransitionTime) ?? 0;
  return isAhead(sinceMs, nowWallMs) ? 0 : sinceMs + absenceMsMax - nowWallMs;
}

/** An image's time starts again with each use of it, and with each leader. */
function removeUnused(state: State, untaggedFor: Stopwatches, closedPreviews: Set<string>): Reconciliation {
  const isGone = (namespace?: string): boolean => namespace !== undefined && namespaceNamed(state, namespace) === null;
  for (const name of closedPreviews)
    if (!isGone(name) || !imagesIn(state).some(({ namespace }) => namespace === name)) closedPreviews.delete(name);
  if (imagesIn(state).length === 0) return nothing;
  const tagged = new Set(tagsIn(state).flatMap(({ namespace, digest }) => (isGone(namespace) ? [] : digest)));
  const untagged = imagesIn(state).filter(({ digest }) => !tagged.has(digest));
  const idOf = ({ digest, touchedAt }: StoredImage): string => `${digest} ${touchedAt}`;
  const agesMs = untaggedFor(untagged.map(idOf));
  const expired = untagged.filter(
    (image) => closedPreviews.has(image.namespace ?? '') || (agesMs.get(idOf(image)) ?? 0) >= untaggedKeptMs,
  );
  const pinned = new Set(
    expired.length === 0
      ? []
      : [...usesByPods(state), ...usesByWorkloads(state)].map((use) => digestNeededBy(state, use)),
  );
  const orphans = tagsIn(state).filter(({ namespace }) => isGone(namespace));
  const ops = [
    ...orphans.map((tag) => deleteOp(imageTags, tag)),
    ...expired.filter(({ digest }) => !pinned.has(digest)).map((image) => deleteOp(storedImages, image)),
  ];
  return {
    steps: ops.length === 0 ? [] : [{ ops: ops.slice(0, limits.collectedPerCommand) }],
    requeueAfterMs: untaggedCheckMs,
  };
}
