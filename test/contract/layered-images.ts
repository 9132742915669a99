// Images with chosen layers, and a node that loads them into a real engine as if they had been pushed.

import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import Dockerode from 'dockerode';
import { pack } from 'tar-stream';
import { connectCri } from '../../runtime/engines/containerd/client.ts';
import { containerdImageDisk } from '../../runtime/engines/containerd/image-disk.ts';
import { containerdImages } from '../../runtime/engines/containerd/images.ts';
import { withApiVersion } from '../../runtime/engines/docker/api-version.ts';
import { dockerImageDisk } from '../../runtime/engines/docker/image-disk.ts';
import { dockerImages } from '../../runtime/engines/docker/images.ts';
import { architecture } from '../../runtime/engines/images/archive.ts';
import { podImages } from '../../runtime/engines/images/pod-images.ts';
import { openPulledImages } from '../../runtime/engines/images/pulled-images.ts';
import { digestOf } from '../../runtime/engines/images/store/streams.ts';
import { writeArchive } from '../../runtime/engines/images/store/write-archive.ts';

const blobOf = (data) => ({ data, size: data.length, digest: digestOf(data) });

/** The files of a layer follow from its name. Each has 4 KiB that don't compress. */
export function filesOf(layer, count) {
  const content = (path) => createHash('shake256', { outputLength: 4_096 }).update(path).digest();
  return Array.from({ length: count }, (_, n) => `${layer}/${n}`).map((path) => ({ path, data: content(path) }));
}

async function layerOf(name, fileCount) {
  const tar = pack();
  for (const { path, data } of filesOf(name, fileCount)) tar.entry({ name: path, mtime: new Date(0) }, data);
  tar.finalize();
  return { name, ...blobOf(await buffer(tar)) };
}

/** `fileCountOf` gives the number of files for a layer's name. */
export async function imageOf(names, fileCountOf = () => 1) {
  const layers = await Promise.all(names.map((name) => layerOf(name, fileCountOf(name))));
  const rootfs = { type: 'layers', diff_ids: layers.map(({ digest }) => digest) };
  const history = names.map((name) => ({ created_by: name }));
  const config = blobOf(
    Buffer.from(JSON.stringify({ architecture: architecture(), os: 'linux', config: {}, rootfs, history })),
  );
  const builds = [{ platform: `linux/${architecture()}`, config, layers }];
  return { name: `app@${config.digest}`, digest: config.digest, builds, copies: ['a'] };
}

export function connectEngine(kind, socketPath) {
  if (kind === 'containerd') {
    const cri = connectCri(socketPath);
    const none = { list: async () => [] };
    return { store: containerdImages(cri), disk: containerdImageDisk(cri, none, none), close: () => cri.close() };
  }
  const docker = withApiVersion(new Dockerode({ socketPath }));
  const disk = dockerImageDisk(docker, 'us', (id) => docker.getContainer(id).remove());
  return { store: dockerImages(docker), disk, docker, close() {} };
}

/** `read` yields a blob's bytes for an archive. */
export function openNode({ store, disk }, dir, read = ({ data }) => [data]) {
  const known = new Map();
  const fetch = (_image, build, _signal, load, reused) =>
    load(build, (name) => writeArchive(name, build, read, reused));
  const cluster = {
    node: 'a',
    architecture: architecture(),
    pushed: (name) => known.get(name) ?? null,
    store: async () => ({ fetch }),
    lend() {},
  };
  const images = podImages({ store, disk, pulled: openPulledImages(dir) }, dir, cluster);
  function asSpare(image) {
    known.set(image.name, image);
    return { image: image.name, spare: { policy: 'IfNotPresent', ref: '', bytesMax: Infinity } };
  }
  return {
    /** Returns the image's id once it is flushed. */
    fetchSpare: async (image) => (await images.pull(asSpare(image))).value,
    /** The image's id if it counts as a spare, or else ''. */
    findSpare: (image) => images.find(asSpare(image)),
    close: images.close,
  };
}
