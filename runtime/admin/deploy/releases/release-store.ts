// Reads and writes a project's releases, which have a ConfigMap of their own. The history in the project's record stands
// in where that is missing, damaged or outdated. Each change goes to the list first, and then to the history.

import { canonicalText } from '../../../../cluster/canonical.ts';
import { textAt, textsAt } from '../../../../cluster/objects/fields.ts';
import {
  isListCurrent,
  releaseListIn,
  releasesRecordName,
  stampOf,
} from '../../../../cluster/objects/records/projects/releases.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { computer } from '../../../client/computer.ts';
import { historyOf, withHistory } from './history-conversion.ts';
import { historyRecordIn, ownHistory, unitsOfCopy } from '../live/history.ts';
import { checkAllowed } from './operation.ts';
import type { CommandEvent } from './operation.ts';
import { bounded, noReleases } from './releases.ts';
import type { Releases } from './releases.ts';
import { hashOf, managedByLabel, manager } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import type { Unit } from '../translate/workload.ts';

export interface ReleaseStore {
  /** As they were last read or saved. */
  get(): Releases;
  /** Writes the records that differ from what is stored. The client must hold the project's lock. */
  save(next: Releases): Promise<void>;
}

const recordIn = (namespace: string): Manifest => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: releasesRecordName, namespace, labels: { [managedByLabel]: manager } },
});

export async function openReleases(client: Client, namespace: string, project: string): Promise<ReleaseStore> {
  let [record, historyRecord] = await Promise.all([
    client.get<KubeObject>(recordIn(namespace)),
    client.get<KubeObject>(historyRecordIn(namespace)),
  ]);
  const stored = decodeReleases(record);
  const allUnits = stored?.releases.flatMap(({ units }) => units);
  const { history, original } = await ownHistory(client, namespace, historyRecord, allUnits);
  const own = (units: readonly Unit[]): readonly Unit[] => (original ? unitsOfCopy(units, namespace, original) : units);
  const known = stored ?? noReleases;
  let all: Releases = {
    ...known,
    releases: known.releases.map((each) => ({ ...each, units: own(each.units) })),
    takenDown: own(known.takenDown),
  };
  if (stored === null || !isListCurrent(record, historyRecord)) all = withHistory(all, history);

  async function save(next: Releases): Promise<void> {
    const kept = bounded(next, (each) => Buffer.byteLength(Object.values(encode(each)).join('')));
    const text = canonicalText(historyOf(kept));
    const data = { ...encode(kept), stamp: stampOf(text) };
    const historyData = {
      project,
      history: text,
      stamp: data.stamp,
      ...(original && { original: JSON.stringify(original, ['namespace', 'addresses']) }),
    };
    if (!holds(record, data)) {
      const replacedStamp = stampOf(textAt(historyRecord, 'data.history'));
      record = await client.apply({ ...recordIn(namespace), data: { ...data, replacedStamp } });
    }
    if (!holds(historyRecord, historyData))
      historyRecord = await client.apply({ ...historyRecordIn(namespace), data: historyData });
    all = kept;
  }
  return { get: () => all, save };
}

export const readReleases = async (client: Client, namespace: string): Promise<Releases> =>
  (await openReleases(client, namespace, namespace)).get();

/** Throws unless the project's operation allows the command. A namespace without a project allows everything. */
export async function requireAllowed(client: Client, namespace: string, command: CommandEvent): Promise<void> {
  checkAllowed(await readReleases(client, namespace), command);
}

/** Records that the namespace is this project's, so that one with a similar name doesn't take it. */
export async function claimNamespace(client: Client, namespace: string, project: string): Promise<void> {
  const store = await openReleases(client, namespace, project);
  await store.save(store.get());
}

const holds = (record: KubeObject | null, data: Readonly<Record<string, string>>): boolean =>
  Object.entries(data).every(([key, value]) => textAt(record, `data.${key}`) === value);

/** Most services stay the same from one release to the next, so each unit is stored once, by its hash. */
function encode(all: Releases): { releases: string; units: string } {
  const byHash: Record<string, Unit> = {};
  function hashesOf(units: readonly Unit[]): string[] {
    return units.map((unit) => {
      const hash = hashOf(unit);
      byHash[hash] = unit;
      return hash;
    });
  }
  const releases = all.releases.map((each) => ({ ...each, units: hashesOf(each.units) }));
  const list = canonicalText({ ...all, releases, takenDown: hashesOf(all.takenDown) });
  return { releases: list, units: canonicalText(byHash) };
}

/**
 * Reads a project's releases from their record. Null if the record is missing or damaged. The history then supplies the
 * last two releases.
 */
export function decodeReleases(record: KubeObject | null): Releases | null {
  const list = releaseListIn(record);
  if (list === null) return null;
  try {
    const byHash = new Map(Object.entries(JSON.parse(textAt(record, 'data.units')) as Record<string, Unit>));
    const unitsAt = (owner: object, key: string): Unit[] =>
      textsAt(owner, key).map((hash) => {
        const unit = byHash.get(hash);
        if (unit === undefined || hashOf(unit) !== hash) throw new Error(`the unit ${hash} is damaged`);
        return unit;
      });
    const releases = list.releases.map((each) => ({ ...each, units: unitsAt(each, 'units') }));
    return { ...list, releases, takenDown: unitsAt(list, 'takenDown') };
  } catch {
    return null;
  }
}

export const timeNow = (): string => new Date(computer().wallMs()).toISOString();
