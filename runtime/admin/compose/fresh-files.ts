// Brings the copies of mounted files up to date for `start` and `restart`. As in Compose, nothing else of the file applies.

import { resolve } from 'node:path';
import { sameContent } from '../../../cluster/canonical.ts';
import { at, fieldsOf, listAt, textAt, withAt, withoutAt } from '../../../cluster/objects/fields.ts';
import { keyWithOwner, ownerInKey } from '../../../cluster/objects/records/projects/file-owners.ts';
import type { FileOwner } from '../../../cluster/objects/records/projects/file-owners.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { withAllProfiles } from '../deploy/compose/compose.ts';
import { findIn, kinds, write } from '../deploy/live/installed.ts';
import { localEdits } from '../deploy/changes/local-edits.ts';
import { shortUserName } from '../deploy/releases/origin.ts';
import type { Origin } from '../deploy/releases/origin.ts';
import { openReleases, readReleases, timeNow } from '../deploy/releases/release-store.ts';
import { amended, currentUnits, deployedUnits } from '../deploy/releases/releases.ts';
import { askCluster, surroundingsOf } from '../deploy/surroundings.ts';
import { hashOf, liveWorkloadOf, selectorOf } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { containerIn, copyMountsOf, notesOf, viewsOf, volumesPath } from '../deploy/translate/deployed.ts';
import { translate } from '../deploy/translate/translate.ts';
import { usageOf } from '../deploy/variables/usage.ts';
import { missedInFile } from '../deploy/variables/vanishing.ts';
import { copyOfJob } from './lifecycle.ts';
import type { LiveProject, LiveService } from './project.ts';

interface Entry {
  /** Empty, or from the slash on. */
  readonly path: string;
  readonly mode: unknown;
  readonly owner: FileOwner | undefined;
  readonly base64: string;
}

/** Stores the new files, which changes no service yet. Call the result once the services have stopped. */
export async function prepareFreshFiles(
  project: LiveProject,
  services: readonly LiveService[],
  warn: (text: string) => void,
): Promise<() => Promise<void>> {
  const { client, namespace, compose, file } = project;
  const starting = [...new Set(services.flatMap((each) => each.workloads))];
  if (compose !== null) (await localEdits(client, namespace, compose.directory, starting)).forEach(warn);
  const workloads = starting.filter((each) => viewsOf(each).flatMap(copyMountsOf).length > 0);
  if (compose === null || file === null || workloads.length === 0) return async () => undefined;
  const facts = await askCluster(client, namespace),
    all = await withAllProfiles(compose, file),
    surroundings = await surroundingsOf(compose, all, facts);
  const { plan, refusalOf } = translate(
    { ...all, name: namespace },
    { ...surroundings, configOf: (service) => notesOf(liveWorkloadOf(surroundings, service))?.config },
  );
  const wanted = plan.units.flatMap(({ workload }) => viewsOf(workload)),
    secrets = plan.units.flatMap((unit) => unit.secrets);
  const [usage, releases] = await Promise.all([usageOf(compose), readReleases(client, namespace)]);
  const deployed = { usage, installed: facts.installed, before: deployedUnits(releases) };

  /** The pod's volume of files, built as a deployment builds it, so that the next one finds nothing to change. */
  async function freshVolume(live: KubeObject, volume: unknown): Promise<unknown> {
    const { name } = live.metadata,
      next = wanted.find(({ metadata }) => metadata.name === name),
      oldName = textAt(volume, 'secret.secretName');
    const entries = copyMountsOf(live).flatMap((mount, index) => {
      const target = textAt(mount, 'mountPath'),
        [before, now] = [live, next].map((each) => notesOf(each)?.copies?.[target]);
      const fresh = (before ?? now) === now ? entriesAt(next, target, secrets) : [];
      const refusal = before === undefined ? undefined : refusalOf(resolve(compose?.directory ?? '', before));
      const [missed] = missedInFile(deployed, textAt(containerIn(live), 'name'), target);
      const problem = missed === undefined ? refusal : `${missed} is not set here`;
      const isFresh = fresh.length > 0 && problem === undefined;
      if (!isFresh)
        warn(
          `${name} keeps its old copy of ${before ?? target}: ${problem ?? 'its mount has changed, which only `up` applies'}`,
        );
      return (isFresh ? fresh : entriesAt(live, target, facts.installed)).map(
        ({ path, mode, owner, base64 }, count) => ({
          item: { key: keyWithOwner(`${index}-${count}`, owner), path: `${index}${path}`, mode },
          base64,
        }),
      );
    });
    const data = Object.fromEntries(entries.map(({ item, base64 }) => [item.key, base64])),
      secretName = oldName.replace(/[^-]*$/, hashOf({ data }));
    const metadata = { name: secretName, namespace, labels: selectorOf(textAt(containerIn(live), 'name')) };
    await write(client, { ...kinds.secret, metadata, immutable: true, data }).catch((error: Error) => {
      throw new Error(`can't copy the mounted files of ${name}, so nothing was changed: ${error.message}`);
    });
    return {
      ...fieldsOf(volume),
      secret: { ...fieldsOf(at(volume, 'secret')), secretName, items: entries.map(({ item }) => item) },
    };
  }

  const changed: KubeObject[] = [];
  for (const workload of workloads) {
    const volumes = await Promise.all(
      listAt(workload, volumesPath).map((volume) => {
        const user = viewsOf(workload).find((view) => textAt(copyMountsOf(view)[0], 'name') === textAt(volume, 'name'));
        return user === undefined ? volume : freshVolume(user, volume);
      }),
    );
    if (!sameContent(volumes, listAt(workload, volumesPath))) changed.push(withAt(workload, volumesPath, volumes));
  }
  const origin = { user: shortUserName(facts.user) };
  return () => applyVolumes(project, changed, origin);
}

async function applyVolumes(
  { client, namespace, name }: LiveProject,
  changed: readonly KubeObject[],
  origin: Origin,
): Promise<void> {
  if (changed.length === 0) return;
  for (const workload of changed)
    if (workload.kind === 'Job') await write(client, withAt(copyOfJob(workload), 'spec.suspend', true));
    else await client.patch(workload, withAt({}, volumesPath, at(workload, volumesPath)));
  const store = await openReleases(client, namespace, name);
  const units = currentUnits(store.get()).map((unit) => {
    const volumes = listAt(unit.workload, volumesPath).map((volume) => {
      const fresh = listAt(findIn(changed, unit.workload), volumesPath).find(
        (each) => textAt(each, 'name') === textAt(volume, 'name'),
      );
      return fresh && textAt(volume, 'name').endsWith('files')
        ? withoutAt(fieldsOf(fresh), 'secret.defaultMode')
        : volume;
    });
    return findIn(changed, unit.workload) ? { ...unit, workload: withAt(unit.workload, volumesPath, volumes) } : unit;
  });
  await store.save(amended(store.get(), units, timeNow(), origin));
}

function entriesAt(workload: unknown, target: string, objects: readonly (Manifest | KubeObject)[]): Entry[] {
  const mount = copyMountsOf(workload).find((each) => textAt(each, 'mountPath') === target),
    top = textAt(mount, 'subPath');
  const volume = listAt(workload, volumesPath).find((each) => textAt(each, 'name') === textAt(mount, 'name'));
  const secret = findIn(objects, { ...kinds.secret, metadata: { name: textAt(volume, 'secret.secretName') } });
  return listAt(volume, 'secret.items')
    .filter((item) => textAt(item, 'path').split('/')[0] === top)
    .map((item) => ({
      path: textAt(item, 'path').slice(top.length),
      mode: at(item, 'mode'),
      owner: ownerInKey(textAt(item, 'key')),
      base64: textAt(secret, `data.${textAt(item, 'key')}`),
    }));
}
