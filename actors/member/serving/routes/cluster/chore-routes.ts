// The routes by which chores keep their records. Each is safe to repeat.

import { addLimits } from '../../../../../cluster/limits/add.ts';
import { epochOf } from '../../../../../cluster/log/recover.ts';
import { fieldsOf } from '../../../../../cluster/objects/fields.ts';
import { createOp, deleteOp, newborn, resources } from '../../../../../cluster/objects/objects.ts';
import { choreKinds, choreRecords, choresPath } from '../../../../../cluster/objects/records/nodes/chores.ts';
import type { ChoreSpec, ListedChore } from '../../../../../cluster/objects/records/nodes/chores.ts';
import { nameError } from '../../../../../cluster/objects/values/names.ts';
import { choresScope } from '../../../../../cluster/protocol/project-fence.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { choreNamed, choresIn, isObsolete } from '../../../../../cluster/state/nodes/chores.ts';
import { list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { advanceChore } from '../../../../leader/controllers/chores/machine.ts';
import { administrators } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { deciding } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';

const reportedEvents = ['succeeded', 'failed', 'displaced', 'cancelled'] as const;

export const choreRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: choresPath,
    callers: administrators,
    summary: 'Lists the unfinished chores.',
    handle: deciding((state) => ({ response: json({ items: listChores(state) }) })),
  },
  {
    method: 'PUT',
    path: `${choresPath}/{name}`,
    callers: administrators,
    summary: "Records a running chore. It needs the fence of the chores' lock.",
    handle: deciding(saveChore),
  },
  {
    method: 'POST',
    path: `${choresPath}/{name}`,
    callers: administrators,
    summary: 'Ends the attempt of `holder` with an `event`: `succeeded`, `failed`, `displaced` or `cancelled`.',
    handle: deciding(endAttempt),
  },
];

const listChores = (state: State): ListedChore[] =>
  choresIn(state).map((chore) => ({ ...chore, isObsolete: isObsolete(state, chore) }));

const refused = (message: string): Decision => ({ response: failure(400, 'BadRequest', message) });

function saveChore(state: State, { params: { name }, request, body: spec, birth }: RouteCall): Decision {
  if (request.projectFence?.namespace !== choresScope)
    return refused("only the holder of the chores' lock may record a chore");
  if (nameError(name, 'label') !== null) return refused("a chore's name must be a DNS label");
  if (!isChoreSpec(spec) || (request.body?.length ?? 0) > addLimits.recordBytesMax)
    return refused(`the body must describe a chore in at most ${addLimits.recordBytesMax} bytes`);
  if (spec.epoch !== epochOf(state.term))
    return {
      response: failure(409, 'Conflict', 'the cluster has been recovered since this command began; run it again'),
    };

  const born = birth();
  const nodeUids = list(state, resources.nodes)
    .filter(({ metadata }) => spec.nodes.includes(metadata.name))
    .map(({ metadata }) => metadata.uid);
  const attempt = { spec, nodeUids, holder: request.projectFence.holder };
  const earlier = choreNamed(state, name);
  if (earlier !== null)
    return { ops: advanceChore(state, earlier, 'active', born.nowWallMs, attempt), response: json({}) };
  const record = {
    apiVersion: 'v1',
    kind: 'Chore',
    metadata: { name },
    ...attempt,
    phase: 'running',
    sinceMs: born.nowWallMs,
  };
  const oldest = choresIn(state)
    .toSorted((a, b) => b.sinceMs - a.sinceMs)
    .slice(addLimits.choresMax - 1);
  const ops = [createOp(choreRecords, newborn(record, born)), ...oldest.map((chore) => deleteOp(choreRecords, chore))];
  return { ops, response: json({}) };
}

/** The request names the attempt, so that it can't end a later one if it arrives late. */
function endAttempt(state: State, { core, params, body }: RouteCall): Decision {
  const event = reportedEvents.find((each) => each === body?.['event']);
  if (event === undefined) return refused(`"event" must be one of ${reportedEvents.join(', ')}`);
  const chore = choreNamed(state, params.name);
  if (chore === null) return { response: json({}) };
  if (chore.holder !== body?.['holder'])
    return { response: failure(409, 'Conflict', `the chore ${params.name} has been taken up by ${chore.holder}`) };
  return { ops: advanceChore(state, chore, event, core.ports.clock.wallMs()), response: json({}) };
}

function isChoreSpec(spec: unknown): spec is ChoreSpec {
  const { kind, nodes, served, reboots, restartsNodes = false, patching = '' } = fieldsOf(spec);
  return (
    choreKinds.some((each) => each === kind) &&
    hasTypes(spec, { command: 'string', epoch: 'number' }) &&
    typeof restartsNodes === 'boolean' &&
    typeof patching === 'string' &&
    isListOf(nodes, (node) => typeof node === 'string') &&
    isListOf(served, (each) => hasTypes(each, { subject: 'string', ready: 'number', wanted: 'number' })) &&
    isListOf(reboots, (each) => hasTypes(each, { node: 'string', run: 'string', boot: 'string', atMs: 'number' }))
  );
}

const isListOf = (value: unknown, holds: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(holds);

const hasTypes = (value: unknown, types: Readonly<Record<string, 'string' | 'number'>>): boolean =>
  Object.entries(types).every(([field, type]) => typeof fieldsOf(value)[field] === type);
