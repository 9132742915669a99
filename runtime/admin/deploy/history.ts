// The last two deployments that succeeded, in a ConfigMap. Going back to one undoes a whole deployment, with its ports
// and domains, and leaves alone the services that it didn't change.

import { sameContent } from '../../../cluster/canonical.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { hashOf, managedByLabel, manager, objectName } from './translate/context.ts';
import type { Manifest } from './translate/context.ts';
import type { Plan } from './translate/translate.ts';
import { runsIn } from './translate/workload.ts';
import type { Unit } from './translate/workload.ts';
import { addressesTakenBy, apartFrom, namespaceOf } from './translate/translate.ts';
import type { Original } from './translate/copies.ts';

export interface History {
  readonly current?: readonly Unit[] | undefined;
  readonly previous?: readonly Unit[] | undefined;
  /** What `shoal compose down -v` removed and no deployment has brought back. No rollback leads there. */
  readonly takenDown?: readonly Unit[] | undefined;
  /** When `current` and `previous` were deployed. Releases before 0.7.0 recorded no times. */
  readonly deployedAt?: { readonly current?: string | undefined; readonly previous?: string | undefined } | undefined;
  /** A later deployment has failed or was interrupted. */
  readonly isUnfinished?: boolean;
  /**
   * The services that the unfinished deployment tried to deploy, recorded only if there is a restore point to roll back
   * to. If the user undoes a `--rollback --data`, they are deployed again.
   */
  readonly attempted?: readonly Unit[] | undefined;
  /** The restore point that was taken just before the deployment with this hash was replaced. */
  readonly left?: { readonly hash: string; readonly point: string } | undefined;
  /** Set while a data rollback is unfinished. `undoPoint` is the restore point of the data being replaced. */
  readonly returning?: { readonly hasSwitched: boolean; readonly undoPoint?: string | undefined } | undefined;
}

const recordIn = (namespace: string): Manifest => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: manager, namespace, labels: { [managedByLabel]: manager } },
});

/**
 * The namespace of a project. Compose tells `my_shop` from `my-shop`, which a namespace's name can't, so the record
 * says whose it is, and the later of the two gets a suffix. A record of release 0.4.0 goes to whoever deploys next.
 */
export async function namespaceFor(client: Client, project: string): Promise<string> {
  const ownerOf = (namespace: string): Promise<string | null> =>
    client.get(recordIn(namespace)).then(
      (record) => textAt(record, 'data.project'),
      (error: unknown) => {
        if (error instanceof ApiError && error.code === 403) return null;
        throw error;
      },
    );
  const plain = objectName(project),
    suffixed = objectName(`${plain}-${hashOf(project)}`);
  const [owner, other] = await Promise.all([ownerOf(plain), ownerOf(suffixed)]);
  if (owner === null && other === null)
    throw new Error(
      `you have no access to the namespace ${plain}, where the project ${project} runs; ` +
        `name your own with --project-name, or ask for \`shoal access grant YOU --namespace ${plain}\``,
    );
  return other === project || (owner !== '' && owner !== project) ? suffixed : plain;
}

export const readHistory = async (client: Client, namespace: string): Promise<History> =>
  (await readRecord(client, namespace)).history;

/** Undefined unless the project is a restored copy. */
export const readOriginal = async (client: Client, namespace: string): Promise<Original | undefined> =>
  (await readRecord(client, namespace)).original;

/** A restore copies the record as it is, so a history that names another namespace is how a copy is first recognized. */
async function readRecord(client: Client, namespace: string): Promise<{ history: History; original?: Original }> {
  const record = await client.get(recordIn(namespace));
  const history = JSON.parse(textAt(record, 'data.history') || '{}') as History;
  const noted = JSON.parse(textAt(record, 'data.original') || 'null') as Original | null;
  const { current, previous, takenDown } = history;
  const foreign = [current, previous, takenDown]
    .flatMap((units) => units ?? [])
    .filter(({ workload }) => workload.metadata.namespace !== namespace);
  const source = foreign[0]?.workload.metadata.namespace ?? noted?.namespace;
  if (source === undefined) return { history };
  const addresses = [
    ...new Set([...(noted?.addresses ?? []), ...foreign.flatMap(({ network }) => network.flatMap(addressesTakenBy))]),
  ];
  // Who may not see the original must assume that it exists.
  const isGone = (await client.get(namespaceOf({ namespace: source })).catch(() => undefined)) === null;
  const original = { namespace: source, addresses, isGone };
  const moved = (object: Manifest): Manifest => ({ ...object, metadata: { ...object.metadata, namespace } });
  const own = (units: readonly Unit[] | undefined): Unit[] | undefined =>
    units?.map((unit) =>
      apartFrom(original, { ...unit, workload: moved(unit.workload), network: unit.network.map(moved) }),
    );
  return {
    original,
    history: { ...history, current: own(current), previous: own(previous), takenDown: own(takenDown) },
  };
}

export async function writeHistory(
  client: Client,
  namespace: string,
  project: string,
  history: History,
): Promise<void> {
  const original = await readOriginal(client, namespace);
  const data = {
    project,
    history: JSON.stringify(history),
    ...(original && { original: JSON.stringify(original, ['namespace', 'addresses']) }),
  };
  await client.apply({ ...recordIn(namespace), data });
}

/** Secrets stay out of it. They are kept for as long as it names them. */
const recorded = ({ units }: Plan): Unit[] => units.map(({ seed: _seed, ...unit }) => ({ ...unit, secrets: [] }));

function isSame(a: readonly Unit[] = [], b: readonly Unit[]): boolean {
  const objectsIn = (units: readonly Unit[]): unknown =>
    Object.fromEntries(units.map(({ workload, network }) => [workload.metadata.name, [workload['spec'], network]]));
  return sameContent(objectsIn(a), objectsIn(b));
}

export const begun = (history: History, plan: Plan): History =>
  isSame(history.current, recorded(plan)) ? history : { ...history, isUnfinished: true };

/** Services that are not `inFile` are forgotten. */
export function finished(
  { current, previous, takenDown, left }: History,
  plan: Plan,
  inFile?: readonly string[],
): History {
  const units = recorded(plan);
  return {
    ...(left && { left }),
    current: units,
    previous: isSame(current, units) ? previous : current,
    takenDown: missingFrom(units, takenDown).filter(({ name }) => inFile?.includes(name) ?? true),
  };
}

/**
 * Sets `deployedAt` in the history of a deployment that has just finished. The second argument is the history from
 * before it finished.
 */
export function dated(history: History, { current, deployedAt }: History, now: string): History {
  if (isSame(current, history.current ?? [])) return { ...history, deployedAt };
  return { ...history, deployedAt: { current: now, previous: deployedAt?.current } };
}

const missingFrom = (units: readonly Unit[], others: readonly Unit[] = []): Unit[] =>
  others.filter(({ name }) => !units.some((unit) => runsIn(unit, name)));

/** For a change on the side, by `run` or `restart`. After a failed deployment, a rollback must still undo that one. */
export const amended = (history: History, plan: Plan): History =>
  history.isUnfinished === true || plan.units.length === 0 ? history : { ...history, ...finished(history, plan) };

/** Each service as it was last deployed, even if only others have been started since `down -v`. */
export const lastDeployed = ({ current = [], takenDown }: History): readonly Unit[] => [
  ...current,
  ...missingFrom(current, takenDown),
];

export const rollbackTarget = ({ current, previous, isUnfinished }: History): readonly Unit[] | undefined =>
  isUnfinished === true ? current : previous;

/** Records the restore point, if any, that was taken before deploying `plan`. */
export function leaving({ returning, ...history }: History, plan: Plan, point: string | undefined): History {
  const { current, isUnfinished } = history;
  const units = recorded(plan);
  if (current === undefined) return history;
  if (isSame(current, units)) return returning?.hasSwitched === true ? { ...history, returning } : history;
  // After a failed deployment the data may already be migrated, so keep the earlier restore point for the rollback.
  const hasLeft = isUnfinished === true && returning?.hasSwitched !== true;
  const taken = point === undefined ? undefined : { hash: hashOf(current), point };
  const left = hasLeft ? history.left : taken;
  return { ...history, left, attempted: left && units };
}

/** The name of the restore point that has the data of `rollbackTarget`. */
export function rollbackPoint(history: History): string | undefined {
  const target = rollbackTarget(history);
  return target !== undefined && history.left?.hash === hashOf(target) ? history.left.point : undefined;
}

/** The history once the claims hold the data of `rollbackTarget` again, but before its services have started. */
export function dataReturned(history: History, now: string): History {
  const previous = history.isUnfinished === true ? history.attempted : history.current;
  const point = history.returning?.undoPoint;
  return {
    current: rollbackTarget(history),
    previous,
    takenDown: history.takenDown,
    deployedAt: { current: now, previous: history.isUnfinished === true ? undefined : history.deployedAt?.current },
    isUnfinished: true,
    left: previous && point !== undefined ? { hash: hashOf(previous), point } : undefined,
    returning: { hasSwitched: true },
  };
}

/** Advice on how to retry or roll back, printed as the last line when a deployment fails. */
export function wayBackText(history: History): string {
  if (rollbackTarget(history) === undefined) return 'Fix it and deploy again.';
  if (rollbackPoint(history) === undefined)
    return 'Fix it and deploy again, or go back with `shoal deploy --rollback`.';
  return 'Fix it and deploy again, or go back with `shoal deploy --rollback --data`. Without --data, only the services go back.';
}
