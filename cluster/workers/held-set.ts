// The objects that a worker holds, and the `State` that its agents see.
//
// The shared objects and the worker's own are kept apart, so that simulated workers can share one copy of the former.

import { sameContent } from '../canonical.ts';
import type { ObjectKey, Revision } from '../ids.ts';
import type { Change } from '../objects/commands.ts';
import { keyOf, resources } from '../objects/objects.ts';
import type { KubeObject } from '../objects/types.ts';
import type { OncePort } from '../ports.ts';
import type { Piece, UpdateHead } from '../protocol/workers.ts';
import { concernsOf } from '../state/concerns.ts';
import type { Concerns } from '../state/concerns.ts';
import { place } from '../state/indexes.ts';
import type { Making } from '../state/indexes.ts';
import { inTurn } from '../state/query.ts';
import { defaultServiceCidr, emptyContents } from '../state/state.ts';
import type { Contents } from '../state/state.ts';
import { linesIn } from './lines.ts';
import type { Line } from './lines.ts';
import { patched } from './patches.ts';

export interface HeldSet {
  readonly own: Contents;
  readonly shared: Contents;
  /** Names the version of the shared objects. */
  readonly sharedId: string;
  /** Both together. `get` prefers the worker's own Node; a list of Nodes has the slim forms. */
  readonly contents: Contents;
}

export interface Changed {
  readonly changes: readonly Change[];
  readonly concerns: Concerns;
}

const empty = emptyContents(defaultServiceCidr);
export const nothingHeld: HeldSet = { own: empty, shared: empty, sharedId: '', contents: empty };

/**
 * Applies a member's update to what a worker holds. Null if the update relies on an object that the worker doesn't
 * hold.
 */
export function applyUpdate(
  held: HeldSet,
  head: UpdateHead,
  pieces: readonly Piece[],
  once: OncePort,
): { readonly held: HeldSet; readonly changed: readonly Changed[] } | null {
  const { revision, level, serviceCidr, complete } = head,
    sharedId = `${head.epoch}.${head.sharedRevision}`;
  const own = applyLines(held.own, linesIn(pieces, 'own', once), complete.own, revision);
  const hasShared = complete.shared || pieces.some(({ section }) => section === 'shared');
  const shared = !hasShared
    ? { contents: held.shared, changes: [], concerns: concernsOf([]) }
    : once.named(`${held.sharedId}-${sharedId}`, () => {
        const step = applyLines(held.shared, linesIn(pieces, 'shared', once), complete.shared, head.sharedRevision);
        return step && { ...step, contents: once.named(sharedId, () => step.contents), concerns: sharedConcerns(step) };
      });
  if (own === null || shared === null) return null;

  const contents: Contents = {
    ...own.contents,
    revision,
    level,
    serviceCidr,
    objects: together(own.contents, shared.contents),
    slicesByService: shared.contents.slicesByService,
    allocations: shared.contents.allocations,
  };
  return {
    held: { own: own.contents, shared: shared.contents, sharedId, contents },
    changed: [shared, own].filter(({ changes }) => changes.length > 0),
  };
}

export function* linesOf(contents: Contents): Generator<Line, void, void> {
  for (const { key, object } of inTurn(contents)) yield [key, object];
}

function together(own: Contents, shared: Contents): Contents['objects'] {
  const ownPods = shared.objects.count(resources.pods) === 0 ? [] : own.objects.list(resources.pods);
  return ownPods
    .reduce((objects, pod) => objects.with(keyOf(resources.pods, pod), pod), shared.objects)
    .beneath(own.objects);
}

/** The shared pods name no node, and matter only to policies. Never `nobody`: a worker gets only what some agent needs. */
function sharedConcerns({ changes, concerns }: Changed): Concerns {
  return {
    ...concerns,
    ...(changes.some(({ key }) => key.startsWith(`${resources.pods}/`)) && { networkPolicies: true }),
  };
}

function applyLines(
  before: Contents,
  lines: Iterable<Line>,
  isComplete: boolean,
  revision: Revision,
): (Changed & { readonly contents: Contents }) | null {
  const wanted = new Map<ObjectKey, KubeObject | null>();
  for (const [key, given, patch] of lines) {
    const object = typeof given === 'string' ? before.objects.get(key) : given;
    if (object === undefined) return null;
    wanted.set(key, patch === undefined ? object : (patched(object, patch) as KubeObject));
  }
  if (isComplete) for (const { key } of inTurn(before)) if (!wanted.has(key)) wanted.set(key, null);
  const made: Making = { ...before },
    changes: Change[] = [];
  for (const [key, object] of wanted) {
    const old = before.objects.get(key) ?? null;
    if (sameContent(object, old)) continue;
    place(made, key, object);
    changes.push(...changesBetween(key, old, object, revision));
  }
  return { contents: changes.length === 0 ? before : made, changes, concerns: concernsOf(changes) };
}

function changesBetween(
  key: ObjectKey,
  old: KubeObject | null,
  object: KubeObject | null,
  revision: Revision,
): readonly Change[] {
  if (object !== null && old?.metadata.uid === object.metadata.uid)
    return [{ type: 'MODIFIED', key, revision, object, previous: old }];
  return [
    ...(old === null ? [] : [{ type: 'DELETED', key, revision, object: old, previous: old } as const]),
    ...(object === null ? [] : [{ type: 'ADDED', key, revision, object, previous: null } as const]),
  ];
}
