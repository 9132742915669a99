// What the runs without faults agree on, stage by stage, and how another run differs from it.

import type { ObjectKey } from '../../cluster/ids.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { everything, get } from '../../cluster/state/query.ts';
import { matchesRule } from './ignore.ts';
import { project } from './projection.ts';
import type { Tree } from './projection.ts';
import { nameOf } from './records.ts';
import type { Checkpoint, Run } from './records.ts';
import { mergeTrees, mismatches, pathText, shapeOf } from './shape.ts';
import type { Mismatch } from './shape.ts';

export interface Difference {
  /** See `idOf`. */
  readonly id: string;
  readonly name: string;
  readonly isMissing: boolean;
  /** A sentence without a full stop. */
  readonly text: string;
}

export interface Baseline {
  /** The first clean runs, which decide which names are random. */
  readonly runs: readonly Run[];
  /** The key, or the key with `*` for a name that the clean runs don't share. Such objects are compared as a group. */
  idOf(key: ObjectKey): string;
  /** Accepts one more outcome of a stage without faults. */
  add(stage: number, checkpoint: Checkpoint): void;
  sampleCount(stage: number): number;
  differences(stage: number, checkpoint: Checkpoint): Difference[];
  /** Whether every clean run has the object at the end of the stage. */
  keeps(stage: number, key: ObjectKey): boolean;
  /** The most deletions of this id that any clean run has had by the end of the stage. */
  deletionsMax(stage: number, id: string): number;
  /** Whether the object's content differs between clean runs, as a generated password does. */
  varies(stage: number, key: ObjectKey): boolean;
  isIgnored(object: KubeObject, field?: string): boolean;
}

export interface BaselineOptions {
  readonly nodes: ReadonlySet<string>;
  readonly ignore: readonly string[];
}

const valueCharsMax = 80;
const countField = '(count)';

export function createBaseline(runs: readonly Run[], { nodes, ignore }: BaselineOptions): Baseline {
  const samples = (runs[0]?.checkpoints ?? []).map((_, stage) => runs.flatMap((run) => run.checkpoints[stage] ?? []));
  const isStable = (key: ObjectKey): boolean => runs.every((run) => run.keys.has(key));
  const idOf = (key: ObjectKey): string => (isStable(key) ? key : `${key.slice(0, key.lastIndexOf('/'))}/*`);
  const isIgnored = (object: KubeObject, field?: string): boolean => matchesRule(ignore, object, field);

  /** The compared objects of a checkpoint, by id. */
  function viewOf({ state, written }: Checkpoint, compared: ReadonlySet<ObjectKey>): Map<string, View> {
    const all = everything(state);
    const names = new Map<string | undefined, string>(
      all.map(({ key, object }) => [object.metadata.uid, isStable(key) ? nameOf(object) : `a ${object.kind}`]),
    );
    const context = { nodes, nameOfUid: (uid: string) => names.get(uid) };
    const wanted = all.filter(({ key }) => (isStable(key) ? compared : written).has(key));
    return new Map(
      [...Map.groupBy(wanted, ({ key }) => idOf(key))].map(([id, group]) => {
        const objects = group.map(({ object }) => object);
        const trees = objects.map((object) => project(object, context));
        return [
          id,
          { objects, tree: mergeTrees(id.endsWith('*') ? [{ [countField]: `${objects.length}` }, ...trees] : trees) },
        ];
      }),
    );
  }

  function differences(stage: number, checkpoint: Checkpoint): Difference[] {
    const clean = samples[stage] ?? [];
    const compared = new Set([checkpoint, ...clean].flatMap(({ written }) => [...written]));
    const actual = viewOf(checkpoint, compared),
      views = clean.map((each) => viewOf(each, compared));
    return [...new Set([...views, actual].flatMap((view) => [...view.keys()]))].flatMap((id) => {
      const seen = actual.get(id),
        usual = views.find((view) => view.has(id))?.get(id);
      const object = (seen ?? usual)?.objects[0] as KubeObject;
      const found = [...mismatches(shapeOf(views.map((view) => view.get(id)?.tree)), seen?.tree)];
      const isGroup = id.endsWith('*'),
        name = isGroup ? `${object.kind} objects with generated names` : nameOf(object);
      if (isGroup && found.some(({ path: [field = countField] }) => field === countField)) {
        const text = `there ${countText(seen, object.kind)}, but without the fault there ${countText(usual, object.kind, false)}`;
        const isMissing = (seen?.objects.length ?? 0) < (usual?.objects.length ?? 0);
        return isIgnored(object) ? [] : { id, name: `the number of ${object.kind} objects`, isMissing, text };
      }
      return found
        .filter(({ path }) => !isIgnored(object, pathText(path)))
        .map((mismatch) => ({ id, name, isMissing: seen === undefined, text: describe(name, object, mismatch) }));
    });
  }

  return {
    runs,
    idOf,
    differences,
    isIgnored,
    add: (stage, checkpoint) => void samples[stage]?.push(checkpoint),
    sampleCount: (stage) => samples[stage]?.length ?? 0,
    keeps: (stage, key) => (samples[stage] ?? []).every(({ state }) => get(state, key) !== null),
    deletionsMax: (stage, id) =>
      Math.max(
        0,
        ...(samples[stage] ?? []).map(({ deletions }) =>
          [...deletions].reduce((sum, [key, count]) => sum + (idOf(key) === id ? count : 0), 0),
        ),
      ),
    varies(stage, key) {
      const texts = (samples[stage] ?? []).map((each) => JSON.stringify(viewOf(each, new Set([key])).get(key)?.tree));
      return new Set(texts).size > 1;
    },
  };
}

interface View {
  readonly objects: readonly KubeObject[];
  readonly tree: Tree;
}

function countText(view: View | undefined, kind: string, withNames = true): string {
  const names = view?.objects.map(({ metadata }) => metadata.name) ?? [];
  const amount = `${names.length === 1 ? 'is' : 'are'} ${names.length}`;
  if (!withNames) return amount;
  const listed = names.length === 0 ? '' : ` (${names.slice(0, 5).join(', ')}${names.length > 5 ? ', …' : ''})`;
  return `${amount} ${kind} ${names.length === 1 ? 'object' : 'objects'}${listed}`;
}

function describe(name: string, { kind }: KubeObject, { path, expected, actual }: Mismatch): string {
  if (path.length === 0)
    return actual === undefined ? `${name} is missing` : `${name} exists, but not without the fault`;
  const field = `${name}: ${pathText(path)}`;
  if (actual !== undefined && expected !== undefined && kind === 'Secret' && path[0] === 'data')
    return `${field} differs`;
  const shown = (value: Tree | undefined): string => {
    if (typeof value !== 'string' || (kind === 'Secret' && path[0] === 'data'))
      return value === undefined ? 'absent' : 'set';
    return value.length > valueCharsMax ? `${value.slice(0, valueCharsMax)}…` : value;
  };
  const usual = expected?.type === 'value' ? expected.value : expected && {};
  return `${field} is ${shown(actual)}, but ${shown(usual)} without the fault`;
}
