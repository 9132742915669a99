// The record that gives a namespace to a project, with the last two deployments that succeeded. Commands decide
// from the list of releases (`../releases/`), and from this history only where the list is missing or outdated.

import { textAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import { hashOf, managedByLabel, manager, objectName } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import type { Unit } from '../translate/workload.ts';
import { addressesTakenBy, apartFrom, namespaceOf } from '../translate/translate.ts';
import { withNamespaceRenamed } from '../translate/copies.ts';
import type { Original } from '../translate/copies.ts';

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

export const historyRecordIn = (namespace: string): Manifest => ({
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
    client.get(historyRecordIn(namespace)).then(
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
        `name your own with --project-name, run \`shoal preview open\` if it is a preview, or ask for \`shoal access grant YOU --namespace ${plain}\``,
    );
  return other === project || (owner !== '' && owner !== project) ? suffixed : plain;
}

/** Call it under the project's lock, before the first write. */
export async function requireOwnNamespace(client: Client, project: string, namespace: string): Promise<void> {
  if ((await namespaceFor(client, project)) !== namespace)
    throw new Error(`another project has just taken the namespace ${namespace}; run this again`);
}

/** The project that this one was restored from. Undefined unless the project is a restored copy. */
export async function readOriginal(client: Client, namespace: string): Promise<Original | undefined> {
  const { original } = await ownHistory(client, namespace, await client.get(historyRecordIn(namespace)));
  return original;
}

export interface OwnHistory {
  readonly history: History;
  readonly original?: Original;
}

/**
 * Reads the record. A restore copies it as it is, so a history that names another namespace is how a copy is first
 * recognized. `older` are the units of the project's other releases, whose addresses belong to the original too.
 */
export async function ownHistory(
  client: Client,
  namespace: string,
  record: KubeObject | null,
  older: readonly Unit[] = [],
): Promise<OwnHistory> {
  const history = JSON.parse(textAt(record, 'data.history') || '{}') as History;
  const noted = JSON.parse(textAt(record, 'data.original') || 'null') as Original | null;
  const { current, previous, takenDown, attempted } = history;
  const foreign = [current, previous, takenDown, attempted, older]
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
  const own = (units: readonly Unit[] | undefined): Unit[] | undefined =>
    units && unitsOfCopy(units, namespace, original);
  return {
    original,
    history: {
      ...history,
      current: own(current),
      previous: own(previous),
      takenDown: own(takenDown),
      attempted: own(attempted),
    },
  };
}

/** The original's units, moved into the copy's namespace, and without what would act on the original. */
export function unitsOfCopy(units: readonly Unit[], namespace: string, original: Original): Unit[] {
  const moved = (object: Manifest): Manifest => ({
    ...withNamespaceRenamed(object, object.metadata.namespace ?? namespace, namespace),
    metadata: { ...object.metadata, namespace },
  });
  return units.map((unit) =>
    apartFrom(original, { ...unit, workload: moved(unit.workload), network: unit.network.map(moved) }),
  );
}
