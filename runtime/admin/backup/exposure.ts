// What a restore in place would open: it leaves a project's closed ports closed, and names the guards that sites lose.

import { at, fieldsOf, listAt, withAt } from '../../../cluster/objects/fields.ts';
import {
  audienceOf,
  oldPublicPortsAnnotation,
  portsFor,
  publicPortsAnnotation,
} from '../../../cluster/objects/network/public-ports.ts';
import { nameOfPort } from '../../../cluster/objects/network/service-claims.ts';
import { releasesRecordName } from '../../../cluster/objects/records/projects/releases.ts';
import type { KubeObject, Service } from '../../../cluster/objects/types.ts';
import type { RawClient } from '../../client/requests.ts';
import { guardLosses } from '../deploy/changes/exposures.ts';
import { balancersIn, narrowedTo } from '../deploy/changes/port-access.ts';
import { isOurs } from '../deploy/live/installed.ts';
import { decodeReleases } from '../deploy/releases/release-store.ts';
import { deployedUnits, noReleases } from '../deploy/releases/releases.ts';
import { manager } from '../deploy/translate/context.ts';
import type { Print } from './claim-restore.ts';
import type { RestoredObject } from './namespace-objects.ts';

/** The objects of a backup, changed as those of a rollback are. In a namespace without a project, they stay as they are. */
export async function withoutOpenedPorts(
  client: RawClient,
  namespace: string,
  objects: readonly RestoredObject[],
  print: Print,
): Promise<readonly RestoredObject[]> {
  if (balancersIn(objects.map(({ object }) => object)).length === 0) return objects;
  const path = `/api/v1/namespaces/${namespace}`;
  const [record = null] = await itemsAt(client, `${path}/configmaps?fieldSelector=metadata.name=${releasesRecordName}`);
  // The last release counts too, since `compose down` removes a service's objects.
  const present = [
    ...deployedUnits(decodeReleases(record) ?? noReleases).flatMap(({ network }) => network),
    ...(await itemsAt(client, `${path}/services`)).filter(isOurs),
  ];
  if (present.length === 0) return objects;
  return objects.map((each) => {
    const [service] = balancersIn([each.object]);
    if (service === undefined) return each;
    const object = narrowedTo(present, service);
    const closed = portsFor(object, 'private').filter((port) => audienceOf(service, port) !== 'private');
    if (closed.length === 0) return each;
    print(`Unlike in the backup, only private networks may connect to ${closed.map(nameOfPort).join(', ')}.`);
    return { ...each, object, saved: withListsOwned(each.saved, object) };
  });
}

/** One sentence for each guard that a site has now, and lacks in the backup. */
export async function lostGuards(
  client: RawClient,
  namespace: string,
  objects: readonly RestoredObject[],
): Promise<string[]> {
  const saved = objects.map(({ object }) => object).filter(({ kind }) => kind === 'Ingress');
  if (saved.length === 0) return [];
  const present = await itemsAt(client, `/apis/networking.k8s.io/v1/namespaces/${namespace}/ingresses`);
  const kept = present.filter(({ metadata }) => !saved.some((each) => each.metadata.name === metadata.name));
  return guardLosses(present, [...saved, ...kept]);
}

const itemsAt = async (client: RawClient, path: string): Promise<KubeObject[]> =>
  (await client.json<{ items: KubeObject[] }>('GET', path)).items;

/** Gives the lists of ports to `shoal deploy`, because a deployment removes only the annotations that it manages. */
function withListsOwned(saved: KubeObject, { metadata }: Service): KubeObject {
  const path = 'fieldsV1.f:metadata.f:annotations';
  const lists = [publicPortsAnnotation, oldPublicPortsAnnotation].filter((key) => metadata.annotations?.[key]);
  const owned = Object.fromEntries(lists.map((key) => [`f:${key}`, {}]));
  const entries = listAt(saved, 'metadata.managedFields').map((entry) =>
    at(entry, 'manager') === manager
      ? withAt(fieldsOf(entry), path, { ...fieldsOf(at(entry, path)), ...owned })
      : entry,
  );
  return withAt(saved, 'metadata.managedFields', entries);
}
