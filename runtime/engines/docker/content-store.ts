// The downloads that Docker's containerd image store keeps for exports. The classic store exports the unpacked files.

import { glob, readFile } from 'node:fs/promises';
import { addAbortSignal } from 'node:stream';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import type Dockerode from 'dockerode';
import { extract } from 'tar-stream';
import { imageStoreLimits } from '../../../cluster/limits/image-store.ts';
import { at, fieldsOf, listAt, textAt, textsAt } from '../../../cluster/objects/fields.ts';
import { dockerHub, registryOf } from '../../../cluster/objects/kinds/docker-config.ts';
import { blobPath } from '../../../cluster/objects/records/images/image-name.ts';
import type { ImageBlob } from '../../../cluster/objects/records/images/stored-images.ts';
import { hostArchitecture } from '../../host/architecture.ts';
import { lazySnapshotter, manifestLayers } from '../images/missing-layers.ts';
import type { ContentStore } from '../images/missing-layers.ts';
import { registryEndpoints } from '../images/registry-blobs.ts';
import type { Endpoint } from '../images/registry-blobs.ts';
import { manifestsQuery } from './api-version.ts';

export function dockerContentStore(docker: Dockerode, add: ContentStore['add']): ContentStore {
  return {
    isComplete: (id) => isComplete(docker, id),
    doubtfulLayers: (id, signal) => doubtfulLayers(docker, id, signal),
    endpoints: (image) => endpoints(docker, image),
    add,
  };
}

/** The classic store lists no manifests, and neither does Docker before 28. */
export async function isComplete(docker: Dockerode, id: string): Promise<boolean> {
  const manifests = await runnableManifests(docker, id);
  return manifests.length === 0 || manifests.some((manifest) => at(manifest, 'Available') === true);
}

/** Those for this host's architecture, or all if there is none. */
async function runnableManifests(docker: Dockerode, id: string): Promise<unknown[]> {
  const dial = promisify(docker.modem.dial.bind(docker.modem));
  // The client drops the last character of a path with a query.
  const request = { path: `/images/${id}/json${manifestsQuery}&`, method: 'GET', statusCodes: { 200: true } };
  const all = listAt(await dial(request), 'Manifests').filter((manifest) => textAt(manifest, 'Kind') === 'image');
  const native = all.filter((manifest) => textAt(manifest, 'ImageData.Platform.architecture') === hostArchitecture());
  return native.length > 0 ? native : all;
}

/** Docker doesn't say which layers it lacks. Its export of an incomplete image holds just the manifests. */
async function doubtfulLayers(docker: Dockerode, id: string, signal: AbortSignal): Promise<ImageBlob[]> {
  if (lazySnapshotter.test(textAt(await docker.info(), 'Driver'))) return [];
  const manifests = await runnableManifests(docker, id);
  const paths = manifests.map((manifest) => blobPath(textAt(manifest, 'ID')));
  const archive = addAbortSignal(signal, (await docker.getImage(id).get()) as Readable);
  const entries = extract();
  const layers: ImageBlob[] = [];
  async function collect(): Promise<void> {
    for await (const entry of entries) {
      const { name, size = 0 } = entry.header;
      if (!paths.includes(name) || size > imageStoreLimits.documentBytesMax) entry.resume();
      else layers.push(...manifestLayers(JSON.parse(await text(entry))));
    }
  }
  await Promise.all([pipeline(archive, entries), collect()]);
  return layers;
}

async function endpoints(docker: Dockerode, image: string): Promise<Endpoint[]> {
  const registry = registryOf(image);
  const settings = at(await docker.info(), 'RegistryConfig');
  const allowsHttp = at(fieldsOf(at(settings, 'IndexConfigs'))[registry], 'Secure') === false;
  const mirrors = registry === dockerHub ? textsAt(settings, 'Mirrors') : [];
  const all = [...mirrors.map((url) => ({ url, isMirror: true })), ...registryEndpoints(image, allowsHttp)];
  return Promise.all(all.map(async (endpoint) => ({ ...endpoint, ca: await privateCa(new URL(endpoint.url).host) })));
}

async function privateCa(host: string): Promise<string | undefined> {
  const folder = `/etc/docker/certs.d/${host}`;
  const certificates: string[] = [];
  for await (const name of glob('*.crt', { cwd: folder }))
    certificates.push(await readFile(`${folder}/${name}`, 'utf8'));
  return certificates.length > 0 ? certificates.join('\n') : undefined;
}
